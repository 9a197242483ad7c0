"""The timeline, newest first: one row for each failure, and one for each change of an operator."""

import asyncio
from datetime import datetime
from functools import partial
from pathlib import Path

from textual.app import ComposeResult
from textual.content import Content

from console.change.journal import JournalError
from console.change.journal.history import read_timeline
from console.change.reports.timeline_document import export_timeline
from console.cluster.base.times import format_time
from console.cluster.events.timeline_entry import TimelineEntry
from console.cluster.incidents.incident import Incident
from console.cluster.incidents.observation import NOT_OBSERVED_CODE
from console.cluster.incidents.timeline import build_timeline
from console.cluster.snapshot import Snapshot
from console.cluster.text import pluralize
from console.presentation.incidents import (
    DATA_SOURCES_NOTE,
    EMPTY_TIMELINE_TEXT,
    describe_election_history_error,
    present_events,
    present_incident,
)
from console.presentation.rows import Section
from console.replay.player import find_detection_time
from console.replay.report import build_incident_report
from console.tui.feed import SnapshotFeed
from console.tui.list_view import ListView
from console.tui.screens.report import ReportScreen
from console.tui.screens.text import TextScreen
from console.tui.screens.title import compose_header
from console.tui.widgets import styles
from console.tui.widgets.common import TextBlock, redraw_text_blocks
from console.tui.widgets.rows import draw_rows, draw_sections
from console.tui.widgets.styled_text import Cell, draw_heading, draw_paragraph, draw_warning, format_duration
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

    key_scope = "timeline"

    def __init__(self, feed: SnapshotFeed, folder: Path, cluster: str) -> None:
        super().__init__()
        self._feed = feed
        self._folder = folder
        """The directory of the journal and of exports."""
        self._cluster = cluster
        self._journal_entries: tuple[TimelineEntry, ...] = ()
        self._problem = "" if feed.is_replay else "reading the journal…"
        self._run_state: object = None
        """The progress of the run when the journal was last read."""
        self._sources: object = None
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
        if not self._feed.is_replay:
            self.run_worker(self._read_journal(), exclusive=True)

    def action_detail(self) -> None:
        """Open the complete incident or change, with each of its events."""
        if incident := self.selected_item:
            sections = [Section(format_time(incident.started_at), present_incident(incident))]
            sections += [Section("events", present_events(incident))] if incident.entries else []
            text = "\n".join([incident.title, *(f"{row.label}  {row.value}" for _, rows in sections for row in rows)])
            draw = partial(draw_sections, sections)
            self.app.push_screen(TextScreen(incident.title, draw, self._feed, text, self.selected_time))

    @property
    def selected_time(self) -> datetime | None:
        return find_detection_time(self.selected_item) if self.selected_item else None

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Only an incident has a report."""
        if action == "report":
            return bool(self._feed.archive and self.selected_item and self.selected_item.is_failure)
        return super().check_action(action, parameters)

    async def action_report(self) -> None:
        if incident := self.selected_item:
            report = await asyncio.to_thread(
                build_incident_report, self._feed.require_archive(), incident, self._feed.newest_snapshot_time
            )
            self.app.push_screen(ReportScreen(self._feed, report, self._folder))

    async def action_save(self) -> None:
        """Export the timeline as Markdown to the directory of the journal."""
        now = self._feed.snapshot.at if self._feed.snapshot else None
        try:
            path = await asyncio.to_thread(
                export_timeline, self._folder, self._cluster, self._incidents, now, DATA_SOURCES_NOTE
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
        run = self._feed.run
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
        tracker = self._feed.tracker
        incidents, events = (tracker.incidents, tuple(tracker.events)) if tracker else ((), ())
        if (sources := (incidents, (*events, *self._journal_entries, *self._feed.recorded_actions))) != self._sources:
            self._sources = sources
            self._incidents = build_timeline(*sources)
        today = self._feed.snapshot.at if self._feed.snapshot else None
        is_first_list = not self.items
        self.items = {item.id: item for item in self._incidents}
        rows = tuple(Row(key, _make_cells(item, today)) for key, item in self.items.items())
        empty_text = "no incidents are known; the journal has not been read" if self._problem else EMPTY_TIMELINE_TEXT
        failures = pluralize(sum(item.is_failure for item in self._incidents), "incident")
        changed = pluralize(sum(item.kind == "change" for item in self._incidents), "change")
        summary = Cell(f"{failures}, {changed}", styles.MUTED) if rows else Cell("")
        self.query_one(Table).show(TableData("TIMELINE", summary, COLUMNS, rows, empty_text))
        if is_first_list and rows and today and self._feed.is_replay:
            self.query_one(Table).cursor = _find_row_at(self._incidents, today)
        redraw_text_blocks(self, "since")
        self.on_table_cursor_moved()

    def draw_item(self, item: Incident, width: int) -> list[Content]:
        """Its start, its complete title, and its details."""
        title = draw_paragraph("  ", item.title, width)
        return [draw_heading(format_time(item.started_at), width), title, *draw_rows(present_incident(item), width)]

    def _draw_period(self, width: int) -> list[Content]:
        tracker = self._feed.tracker
        gap = tracker.monitoring_gap_reason if tracker else ""
        obstacle = f"Not observed at present: {gap}." if gap else ""
        snapshot = self._feed.snapshot
        sources = DATA_SOURCES_NOTE if snapshot else "Not connected yet: only changes from the journal are shown."
        problems = (self._problem, *self._feed.damage, obstacle, describe_election_history_error(snapshot))
        warnings = (draw_warning(problem, width) for problem in problems if problem)
        return [draw_paragraph(Cell(" ", styles.MUTED), sources, width, styles.MUTED), *warnings]


def _find_row_at(rows: tuple[Incident, ...], at: datetime) -> int:
    """The index of the incident that was open at that time, else of the last row that began before it."""
    begun = [index for index, row in enumerate(rows) if row.started_at <= at]
    still_open = (index for index in begun if rows[index].is_failure and at <= (rows[index].ended_at or at))
    return next(still_open, begun[0] if begun else len(rows) - 1)


def _make_cells(incident: Incident, now: datetime | None) -> tuple[Cell, ...]:
    return (
        Cell(format_time(incident.started_at, now=now, zone=False)),
        Cell("open" if incident.is_open else format_duration(incident.duration_s), styles.MUTED),
        _format_kind(incident),
        Cell(incident.summary, styles.DOWN if incident.is_open else ""),
    )


def _format_kind(incident: Incident) -> Cell:
    if incident.kind == "change":
        return format_outcome(next(entry.outcome for entry in incident.entries if entry.operator))
    if incident.cause.code == NOT_OBSERVED_CODE:
        return Cell("? gap", styles.UNKNOWN)
    if not incident.is_failure:
        return Cell("· event", styles.INACTIVE)
    return Cell("■ INCIDENT", styles.DOWN) if incident.is_open else Cell("○ incident", styles.WARNING)
