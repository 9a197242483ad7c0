"""The journal: one row for each change, newest first; Enter shows its records, and `v` verifies all of them."""

import asyncio
from datetime import datetime
from pathlib import Path
from typing import ClassVar

from textual.app import ComposeResult
from textual.content import Content

from console.change.journal import FILE, Journal, JournalError, PastChange, VerificationResult, past_changes, verify
from console.cluster.base.times import format_time
from console.cluster.text import clean, count
from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.screens.dashboard.text import titled
from console.tui.screens.records import RecordsScreen, change_lines
from console.tui.screens.verdict import VerdictLine
from console.tui.view import View
from console.tui.widgets.common import KeyBar, TextBlock
from console.tui.widgets.sheet import Column, Row, Sheet
from console.tui.widgets.styled_text import CHANGING, DOWN, QUIET, UNKNOWN, UP, WARN, Cell, heading, line, paragraph
from console.tui.widgets.symbols import outcome_cell
from console.tui.widgets.table import Table

COLUMNS = (
    Column("UTC", 5, 16),
    Column("who", 3, 12),
    Column("what", 4, 32),
    Column("result", 6, 13),
    Column("why", 12, rest=True),
)
NOTHING = "no changes yet"


class JournalScreen(View[None]):
    """All changes, and the result of verifying their records."""

    BINDINGS = bindings("journal", "view")
    where: ClassVar[str] = "journal"

    def __init__(self, feed: Feed, folder: Path, cluster: str) -> None:
        super().__init__()
        self._feed = feed
        self._journal = feed.session.journal if feed.connected else None
        self._folder = folder
        self._cluster = cluster
        self._changes: dict[str, PastChange] = {}
        self._verdict: VerificationResult | None = None

    def compose(self) -> ComposeResult:
        """Result of the verification, changes, and the selected one in full."""
        yield TextBlock(self._title, id="title", fixed=True)
        yield VerdictLine(self._feed)
        yield TextBlock(self._says, id="verdict")
        yield Table(id="records")
        yield TextBlock(self._whole, id="whole")
        yield from self.foot()

    def on_mount(self) -> None:
        """Read the journal in a thread, because it may be long."""
        self._feed.changed.subscribe(self, lambda _: self.query_one("#title", TextBlock).show(self._title))
        summary = Cell("reading…", CHANGING)
        self.query_one(Table).show(Sheet("CHANGES", summary, COLUMNS, (), "reading the journal…"))

    def on_screen_resume(self) -> None:
        """Read the journal again: there may be new changes."""
        self.run_worker(self._read(), exclusive=True)

    async def action_verify(self) -> None:
        """Verify every record against the hash chain."""
        self._verdict = await asyncio.to_thread(verify, self._folder / FILE)
        self.query_one("#verdict", TextBlock).show(self._says)

    def action_detail(self) -> None:
        """Open the records of the change."""
        if self._selected is not None:
            self.app.push_screen(RecordsScreen(self._feed, self._selected))

    @property
    def copied(self) -> str:
        """The change as one line."""
        one = self._selected
        return f"{format_time(one.at, 'minutes')} {one.who}: {one.what}: {one.outcome} ({one.why})" if one else ""

    def on_table_moved(self) -> None:
        """Show the selected change."""
        self.query_one("#whole", TextBlock).show(self._whole)

    def on_table_opened(self) -> None:
        """Open the change on a second click."""
        self.action_detail()

    @property
    def _selected(self) -> PastChange | None:
        return self._changes.get(self.query_one(Table).selected or "") if self.is_mounted else None

    async def _read(self) -> None:
        try:
            found, problem = await asyncio.to_thread(self._load), ""
        except JournalError as error:
            found, problem = (), str(error)
        self._changes = {str(change.records[0].seq): change for change in found}
        corrupt = sum(change.outcome == "CORRUPT" for change in found)
        summary = Cell(f"{corrupt} CORRUPT", DOWN) if corrupt else Cell(count(len(found), "change"), QUIET)
        if problem:
            summary = Cell("? not read", UNKNOWN)
        today = self._feed.snapshot.at if self._feed.snapshot else None
        rows = tuple(Row(key, _cells(change, self._cluster, today)) for key, change in self._changes.items())
        self.query_one(Table).show(Sheet("CHANGES", summary, COLUMNS, rows, problem or NOTHING))
        self.query_one("#verdict", TextBlock).show(self._says)
        self.on_table_moved()
        self.query_one(KeyBar).redraw()

    def _load(self) -> tuple[PastChange, ...]:
        if self._journal is not None:
            return past_changes(self._journal.records())
        if not (self._folder / FILE).exists():
            return ()
        journal = Journal.open(self._folder, self._cluster, read_only=True)
        try:
            return past_changes(journal.records())
        finally:
            journal.close()

    def _title(self, width: int) -> list[Content]:
        return [titled("Journal, newest first", self._feed, width)]

    def _whole(self, width: int) -> list[Content]:
        one = self._selected
        return [heading(one.title or one.what, width), *change_lines(one, width)] if one else []

    def _says(self, width: int) -> list[Content]:
        left = [change.what for change in self._changes.values() if change.outcome == "interrupted"]
        says = f"{', '.join(left)}. Press u to resume, roll back or close."
        lines = [paragraph((Cell(" ▲ interrupted  ", WARN),), says, width)] if left else []
        found = self._verdict
        if found is None:
            return [*lines, line(Cell(" not verified: press v to verify every record", QUIET))]
        if found.ok:
            head = found.head[:16] or "none"
            says = f" ● verified: {count(found.records, 'record')}, all unchanged; head {head}"
            return [*lines, line(Cell(says, UP))]
        return lines + [paragraph((Cell(f" ■ {p.kind}  ", DOWN),), p.says, width, DOWN) for p in found.problems[:5]]


def _cells(change: PastChange, cluster: str, today: datetime | None) -> tuple[Cell, ...]:
    when = format_time(change.at, "minutes", today, zone=False)
    where = f" on {change.cluster}" if change.cluster not in ("", cluster) else ""
    texts = when, change.who, f"{change.title or change.what}{where}"
    why = change.reason if change.outcome == "refused" else change.why or change.says
    return (*(Cell(clean(text)) for text in texts), outcome_cell(change.outcome), Cell(clean(why, limit=400)))
