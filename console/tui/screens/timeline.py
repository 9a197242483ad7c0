"""The timeline, newest first: one row for each failure, and one for each change of an operator."""

import asyncio
from datetime import datetime
from pathlib import Path

from textual.app import ComposeResult
from textual.content import Content

from console.change.journal import JournalError
from console.change.journal.history import read_timeline
from console.change.reports.timeline_document import export_timeline
from console.cluster.base.times import format_clock, format_time
from console.cluster.events.timeline import Incident, TimelineEntry, group_incidents, to_timeline_entry
from console.cluster.snapshot import Snapshot
from console.cluster.text import pluralize
from console.tui.commands import make_bindings
from console.tui.feed import MAX_EVENTS, Feed
from console.tui.list_view import ListView
from console.tui.screens.text import TextScreen
from console.tui.screens.title import compose_header
from console.tui.widgets.common import TextBlock, redraw_blocks
from console.tui.widgets.styled_text import DOWN, INACTIVE, MUTED, WARN, Cell, format_duration, heading, paragraph
from console.tui.widgets.symbols import format_outcome
from console.tui.widgets.table import Table
from console.tui.widgets.table_data import Column, Row, TableData

COLUMNS = (
    Column("UTC", 8, 19),
    Column("lasted", 4, 7, align_right=True, priority=5),
    Column("what", 6, 13),
    Column("message", 24, expands=True),
)


class TimelineScreen(ListView[Incident]):
    """The list of incidents and changes; Enter shows their events."""

    BINDINGS = make_bindings("timeline", "view")
    key_scope = "timeline"

    def __init__(self, feed: Feed, folder: Path, cluster: str) -> None:
        super().__init__()
        self._feed = feed
        self._folder = folder
        """The directory of the journal and of exports."""
        self._cluster = cluster
        self._journal_entries: tuple[TimelineEntry, ...] = ()
        self._problem = "reading the journal…"
        self._run_state: object = None
        """The progress of the run when the journal was last read."""
        self._incidents: tuple[Incident, ...] = ()

    def compose(self) -> ComposeResult:
        """The period that the list covers, and the list."""
        yield from compose_header(self._feed, "Timeline, newest first")
        yield TextBlock(self._draw_period, id="since")
        yield from self.compose_list()

    def on_mount(self) -> None:
        """Follow the cluster and read the journal."""
        self._feed.change_signal.subscribe(self, self._show)
        self._fill_table()
        self.run_worker(self._read_journal(), exclusive=True)

    def action_detail(self) -> None:
        """Open the complete incident or change, with each of its events."""
        if incident := self.selected_item:
            lines = _describe_incident(incident)
            draw = lambda width: [paragraph(" ", text, width, indent=4) for text in lines]  # noqa: E731
            self.app.push_screen(TextScreen(incident.title, draw, self._feed, "\n".join([incident.title, *lines])))

    async def action_export(self) -> None:
        """Export the timeline as Markdown to the directory of the journal."""
        now = self._feed.snapshot.at if self._feed.snapshot else None
        try:
            path = await asyncio.to_thread(
                export_timeline, self._folder, self._cluster, self._incidents, now, self._describe_period()
            )
        except OSError as error:
            self.notify(f"Export failed: {error.strerror} ({self._folder})", severity="error", markup=False)
        else:
            self.notify(f"Exported to {path}", markup=False, timeout=12)

    @property
    def clipboard_text(self) -> str:
        """The complete message of the selected row."""
        return self.selected_item.summary if self.selected_item else ""

    def _show(self, _: Snapshot) -> None:
        self._fill_table()
        run = self._feed.session.run
        if run is not None and self._run_state != (run.id, len(run.events), run.outcome):
            self.run_worker(self._read_journal(), exclusive=True)

    async def _read_journal(self) -> None:
        session = self._feed.session if self._feed.connected else None
        run = session.run if session else None
        self._run_state = (run.id, len(run.events), run.outcome) if run else None
        journal = session.journal if session else None
        try:
            self._journal_entries = await asyncio.to_thread(read_timeline, journal, self._folder, self._cluster)
            self._problem = ""
        except JournalError as error:
            self._problem = str(error)
        self._fill_table()

    def _fill_table(self) -> None:
        changes = [to_timeline_entry(at, change) for at, change in self._feed.events.changes]
        self._incidents = group_incidents([*reversed(changes), *self._journal_entries])
        today = self._feed.snapshot.at if self._feed.snapshot else None
        self.items = {f"{item.started_at.timestamp()} {item.run}": item for item in self._incidents}
        rows = tuple(Row(key, _make_cells(item, today)) for key, item in self.items.items())
        empty_text = "no events since this console was started, and no changes in the journal"
        if self._problem:
            empty_text = "no events since this console was started; the journal cannot be read"
        failures = pluralize(sum(item.is_failure for item in self._incidents), "incident")
        changed = pluralize(sum(bool(item.change) for item in self._incidents), "change")
        summary = Cell(f"{failures}, {changed}", MUTED) if rows else Cell("")
        self.query_one(Table).show(TableData("TIMELINE", summary, COLUMNS, rows, empty_text))
        redraw_blocks(self, "since")
        self.on_table_moved()

    def draw_item(self, item: Incident, width: int) -> list[Content]:
        """Its start, and its complete message."""
        return [heading(format_time(item.started_at), width), paragraph("  ", item.summary, width)]

    def _describe_period(self) -> str:
        since = self._feed.recording_since
        if since is None:
            return "Not connected yet: only changes from the journal are shown."
        is_full = len(self._feed.events.changes) >= MAX_EVENTS
        limit_note = f" Only the newest {MAX_EVENTS} events are kept." if is_full else ""
        return f"Events since {format_clock(since)}; before that, only changes from the journal.{limit_note}"

    def _draw_period(self, width: int) -> list[Content]:
        lines = [paragraph(Cell(" ", MUTED), f"{self._describe_period()} Times use this host's clock.", width, MUTED)]
        return [*lines, paragraph(Cell(" ▲ ", WARN), self._problem, width, WARN)] if self._problem else lines


def _make_cells(incident: Incident, today: datetime | None) -> tuple[Cell, ...]:
    style = DOWN if incident.is_failure and incident.unrecovered_text else ""
    return (
        Cell(format_time(incident.started_at, now=today, zone=False)),
        Cell(format_duration(incident.duration_s), MUTED),
        _format_kind(incident),
        Cell(incident.short_summary, style),
    )


def _format_kind(incident: Incident) -> Cell:
    if incident.change:
        return format_outcome(incident.change.outcome)
    if not incident.is_failure:
        return Cell("· event", INACTIVE)
    return Cell("■ INCIDENT", DOWN) if incident.unrecovered_text else Cell("○ incident", WARN)


def _describe_incident(incident: Incident) -> list[str]:
    """The main events, then every single one."""
    facts = (*incident.milestones, incident.recovery_text, incident.unrecovered_text, incident.write_outage_text)
    events = (f"t+{incident.get_offset_s(entry):<7.1f} {entry.message}" for entry in incident.entries)
    return [f"Began at {format_time(incident.started_at)}.", *filter(None, facts), "", "All events:", *events]
