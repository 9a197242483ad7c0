"""The timeline, newest first: one row for each failure, and one for each change of an operator."""

import asyncio
from datetime import datetime
from pathlib import Path

from textual.app import ComposeResult
from textual.content import Content

from console.change.journal import JournalError
from console.change.journal.history import done
from console.change.reports.timeline_document import export
from console.cluster.base.times import format_clock, format_time
from console.cluster.events.timeline import Entry, Incident, incidents, seen
from console.cluster.snapshot import Snapshot
from console.cluster.text import count
from console.tui.commands import bindings
from console.tui.feed import KEPT, Feed
from console.tui.list_view import ListView
from console.tui.screens.head import compose_head
from console.tui.screens.text import TextScreen
from console.tui.widgets.common import TextBlock
from console.tui.widgets.sheet import Column, Row, Sheet
from console.tui.widgets.styled_text import DOWN, OFF, QUIET, WARN, Cell, heading, paragraph, span
from console.tui.widgets.symbols import outcome_cell
from console.tui.widgets.table import Table

COLUMNS = (
    Column("UTC", 8, 19),
    Column("lasted", 4, 7, right=True, weight=5),
    Column("what", 6, 13),
    Column("message", 24, rest=True),
)


class TimelineScreen(ListView[Incident]):
    """The list of incidents and changes; Enter shows their events."""

    BINDINGS = bindings("timeline", "view")
    where = "timeline"

    def __init__(self, feed: Feed, folder: Path, cluster: str) -> None:
        super().__init__()
        self._feed = feed
        self._folder = folder
        """The directory of the journal and of exports."""
        self._cluster = cluster
        self._done: tuple[Entry, ...] = ()
        self._problem = "reading the journal…"
        self._read: object = None
        """The progress of the run when the journal was last read."""
        self._found: tuple[Incident, ...] = ()

    def compose(self) -> ComposeResult:
        """The period that the list covers, and the list."""
        yield from compose_head(self._feed, "Timeline, newest first")
        yield TextBlock(self._since, id="since")
        yield from self.compose_list()

    def on_mount(self) -> None:
        """Follow the cluster and read the journal."""
        self._feed.changed.subscribe(self, self._show)
        self._fill()
        self.run_worker(self._read_journal(), exclusive=True)

    def action_detail(self) -> None:
        """Open the complete incident or change, with each of its events."""
        if incident := self.selected_item:
            lines = _whole(incident)
            draw = lambda width: [paragraph((Cell(" "),), one, width, indent=4) for one in lines]  # noqa: E731
            self.app.push_screen(
                TextScreen(incident.title, draw, self._feed, copied="\n".join([incident.title, *lines]))
            )

    async def action_export(self) -> None:
        """Export the timeline as Markdown to the directory of the journal."""
        made = self._feed.snapshot.at if self._feed.snapshot else None
        try:
            path = await asyncio.to_thread(export, self._folder, self._cluster, self._found, made, self._says())
        except OSError as error:
            self.notify(f"Export failed: {error.strerror} ({self._folder})", severity="error", markup=False)
        else:
            self.notify(f"Exported to {path}", markup=False, timeout=12)

    @property
    def copied(self) -> str:
        """The complete message of the selected row."""
        return self.selected_item.says if self.selected_item else ""

    def _show(self, _: Snapshot) -> None:
        self._fill()
        run = self._feed.session.run
        if run is not None and self._read != (run.id, len(run.events), run.outcome):
            self.run_worker(self._read_journal(), exclusive=True)

    async def _read_journal(self) -> None:
        session = self._feed.session if self._feed.connected else None
        run = session.run if session else None
        self._read = (run.id, len(run.events), run.outcome) if run else None
        journal = session.journal if session else None
        try:
            self._done = await asyncio.to_thread(done, journal, self._folder, self._cluster)
            self._problem = ""
        except JournalError as error:
            self._problem = str(error)
        self._fill()

    def _fill(self) -> None:
        changes = [seen(at, change) for at, change in self._feed.events.changes]
        self._found = incidents([*reversed(changes), *self._done])
        today = self._feed.snapshot.at if self._feed.snapshot else None
        self.items = {f"{one.begin.timestamp()} {one.run}": one for one in self._found}
        rows = tuple(Row(key, _cells(one, today)) for key, one in self.items.items())
        nothing = "no events since this console was started, and no changes in the journal"
        if self._problem:
            nothing = "no events since this console was started; the journal cannot be read"
        failures, made = sum(one.failure for one in self._found), sum(bool(one.change) for one in self._found)
        summary = Cell(f"{count(failures, 'incident')}, {count(made, 'change')}", QUIET) if rows else Cell("")
        self.query_one(Table).show(Sheet("TIMELINE", summary, COLUMNS, rows, nothing))
        self.query_one("#since", TextBlock).show(self._since)
        self.on_table_moved()

    def draw_item(self, item: Incident, width: int) -> list[Content]:
        """Its start, and its complete message."""
        return [heading(format_time(item.begin), width), paragraph((Cell("  "),), item.says, width)]

    def _says(self) -> str:
        since = self._feed.since
        if since is None:
            return "Not connected yet: only changes from the journal are shown."
        kept = f" Only the newest {KEPT} events are kept." if len(self._feed.events.changes) >= KEPT else ""
        return f"Events since {format_clock(since)}; before that, only changes from the journal.{kept}"

    def _since(self, width: int) -> list[Content]:
        lines = [paragraph((Cell(" ", QUIET),), f"{self._says()} Times use this host's clock.", width, QUIET)]
        return [*lines, paragraph((Cell(" ▲ ", WARN),), self._problem, width, WARN)] if self._problem else lines


def _cells(incident: Incident, today: datetime | None) -> tuple[Cell, ...]:
    style = DOWN if incident.failure and incident.not_back else ""
    return (
        Cell(format_time(incident.begin, now=today, zone=False)),
        Cell(span(incident.lasted_s), QUIET),
        _what(incident),
        Cell(incident.short, style),
    )


def _what(incident: Incident) -> Cell:
    if incident.change:
        return outcome_cell(incident.change.outcome)
    if not incident.failure:
        return Cell("· event", OFF)
    return Cell("■ INCIDENT", DOWN) if incident.not_back else Cell("○ incident", WARN)


def _whole(incident: Incident) -> list[str]:
    """The main events, then every single one."""
    facts = (*incident.milestones, incident.recovered, incident.not_back, incident.writes)
    events = (f"t+{incident.after_s(entry):<7.1f} {entry.says}" for entry in incident.entries)
    return [f"Began at {format_time(incident.begin)}.", *filter(None, facts), "", "All events:", *events]
