"""The journal: one row for each change, newest first; Enter shows its records, and `v` verifies all of them."""

import asyncio
from contextlib import closing
from datetime import datetime
from pathlib import Path

from textual.app import ComposeResult
from textual.content import Content

from console.change.journal import FILE, Journal, JournalError, PastChange, VerificationResult, past_changes, verify
from console.cluster.base.times import format_time
from console.cluster.text import clean, count
from console.presentation.records import summarize_change
from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.list_view import ListView
from console.tui.screens.head import compose_head
from console.tui.screens.records import RecordsScreen, change_lines
from console.tui.widgets.common import TextBlock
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


class JournalScreen(ListView[PastChange]):
    """All changes, and the result of verifying their records."""

    BINDINGS = bindings("journal", "view")
    where = "journal"

    def __init__(self, feed: Feed, folder: Path, cluster: str) -> None:
        super().__init__()
        self._feed = feed
        self._journal = feed.session.journal if feed.connected else None
        self._folder = folder
        self._cluster = cluster
        self._verdict: VerificationResult | None = None

    def compose(self) -> ComposeResult:
        """Result of the verification, changes, and the selected one in full."""
        yield from compose_head(self._feed, "Journal, newest first")
        yield TextBlock(self._says, id="verdict")
        yield from self.compose_list()

    def on_mount(self) -> None:
        """Read the journal in a thread, because it may be long."""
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
        if self.selected_item is not None:
            self.app.push_screen(RecordsScreen(self._feed, self.selected_item))

    @property
    def copied(self) -> str:
        """The change as one line."""
        return summarize_change(self.selected_item) if self.selected_item else ""

    async def _read(self) -> None:
        try:
            found, problem = await asyncio.to_thread(self._load), ""
        except JournalError as error:
            found, problem = (), str(error)
        self.items = {str(change.records[0].seq): change for change in found}
        corrupt = sum(change.outcome == "CORRUPT" for change in found)
        summary = Cell(f"{corrupt} CORRUPT", DOWN) if corrupt else Cell(count(len(found), "change"), QUIET)
        if problem:
            summary = Cell("? not read", UNKNOWN)
        today = self._feed.snapshot.at if self._feed.snapshot else None
        rows = tuple(Row(key, _cells(change, self._cluster, today)) for key, change in self.items.items())
        self.query_one(Table).show(Sheet("CHANGES", summary, COLUMNS, rows, problem or NOTHING))
        self.query_one("#verdict", TextBlock).show(self._says)
        self.on_table_moved()

    def _load(self) -> tuple[PastChange, ...]:
        if self._journal is not None:
            return past_changes(self._journal.records())
        if not (self._folder / FILE).exists():
            return ()
        with closing(Journal.open(self._folder, self._cluster, read_only=True)) as journal:
            return past_changes(journal.records())

    def draw_item(self, item: PastChange, width: int) -> list[Content]:
        """Who made the change, why, and how it ended."""
        return [heading(item.title or item.what, width), *change_lines(item, width)]

    def _says(self, width: int) -> list[Content]:
        left = [change.what for change in self.items.values() if change.outcome == "interrupted"]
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
