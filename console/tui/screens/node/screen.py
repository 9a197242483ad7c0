"""The details of one server, balancer, member or node: facts, charts, events and changes."""

import asyncio
from datetime import datetime, timedelta
from pathlib import Path

from textual.app import ComposeResult
from textual.containers import Container, VerticalScroll
from textual.content import Content

from console.base.values.times import format_time_with_age
from console.change.journal import JournalError, RunState, read_recent_changes
from console.cluster.history.series import METRICS_BY_TIER, NODE_LABEL_BY_TIER, make_node_series
from console.cluster.snapshot import Snapshot
from console.cluster.verdict.next_step import list_row_findings
from console.presentation.nodes import present_node, present_size
from console.presentation.rows import Row, Section
from console.presentation.states import present_finding
from console.tui.chart_history import format_chart_title
from console.tui.feed import SnapshotFeed
from console.tui.screens.dashboard.panels import draw_axis
from console.tui.screens.dashboard.text import draw_events_panel
from console.tui.screens.title import compose_header
from console.tui.view import View, get_navigator
from console.tui.widgets import styles
from console.tui.widgets.chart import draw_chart_grid
from console.tui.widgets.common import TextBlock, redraw_text_blocks
from console.tui.widgets.rows import draw_sections
from console.tui.widgets.styled_text import Cell, draw_heading, draw_line, draw_note, draw_paragraph
from console.tui.widgets.symbols import format_outcome

WIDE_LAYOUT_MIN_WIDTH = 120
"""The width from which the charts are beside the text."""
CHART_HEIGHT_BY_IS_WIDE = {True: 5, False: 3}
"""The height of a chart beside the text, and between the text."""
MAX_RECENT_ITEMS = 8
"""The maximum number of events and of changes."""


class DetailScreen(View[None]):
    """The details of one row, updated with each snapshot."""

    key_scope = "detail"

    def __init__(self, feed: SnapshotFeed, tier: str, name: str, folder: Path) -> None:
        super().__init__()
        self._feed = feed
        self._tier = tier
        self._node_name = name
        self._folder = folder
        """The directory of the journal."""
        self._changes: tuple[RunState, ...] | None = None
        self._problem = ""
        self._chart_state: tuple[float, int] | None = None
        """The time of the newest sample in the charts, and the revision of their history."""
        self._last_run_id: object = None
        """The last run that had ended when the journal was read."""

    def compose(self) -> ComposeResult:
        """Yield the parts. Charts are on the right of a wide screen, and between facts and events on a narrow one."""
        yield from compose_header(self._feed, f"{self._node_name}, {NODE_LABEL_BY_TIER[self._tier]}")
        with VerticalScroll(id="page", classes="framed"), Container(id="sides"):
            with Container(id="side"):
                yield TextBlock(self._draw_facts, id="facts")
                yield TextBlock(self._draw_charts, id="charts-between")
                yield TextBlock(self._draw_events, id="changed")
                yield TextBlock(self._draw_changes, id="done")
            yield TextBlock(self._draw_charts, id="charts")
        yield from self.compose_footer()

    def on_mount(self) -> None:
        self.set_class(self.app.size.width >= WIDE_LAYOUT_MIN_WIDTH, "wide")
        self._feed.change_signal.subscribe(self, self._show)

    def on_resize(self) -> None:
        self.set_class(self.size.width >= WIDE_LAYOUT_MIN_WIDTH, "wide")

    def on_screen_resume(self) -> None:
        """Read the journal again: there may be new records."""
        if self._feed.connected:
            self.run_worker(self._read_journal(), group="journal", exclusive=True)

    def action_open_menu(self) -> None:
        get_navigator(self.app).open_action_menu((self._node_name,))

    def action_open_page(self, page: str) -> None:
        """Open the raw output or the log."""
        get_navigator(self.app).open_page(page, self._tier, self._node_name)

    @property
    def shell_node(self) -> str:
        return self._node_name

    @property
    def clipboard_text(self) -> str:
        """The name of the row."""
        return self._node_name

    @property
    def selected_time(self) -> datetime | None:
        return next((event.at for event in self._feed.events.list_for_node(self._node_name)), None)

    def _show(self, _: Snapshot) -> None:
        redraw_text_blocks(self, "facts", "changed", "done")
        samples = self._feed.chart_samples
        if samples and (state := (samples[-1].at_s, self._feed.charts.revision)) != self._chart_state:
            self._chart_state = state  # there are several snapshots between two samples
            redraw_text_blocks(self, "charts" if self.has_class("wide") else "charts-between")
        run = self._feed.run
        if run is not None and run.outcome is not None and run.id != self._last_run_id:
            self._last_run_id = run.id
            self.on_screen_resume()

    async def _read_journal(self) -> None:
        session = self._feed.session
        try:
            self._changes = await asyncio.to_thread(
                read_recent_changes, session.journal, self._folder, session.cluster, self._node_name
            )
            self._problem = ""
        except JournalError as error:
            self._problem = str(error)
        redraw_text_blocks(self, "done")

    def _draw_facts(self, width: int) -> list[Content]:
        """The findings, which may contain the command that fixes them, and the facts."""
        snapshot = self._feed.snapshot
        if snapshot is None:
            return []
        findings = [present_finding(finding) for finding in list_row_findings(snapshot, self._tier, self._node_name)]
        gone = Section("Facts", [Row("", f"{self._node_name} is no longer in the cluster")])
        sections = [Section("Findings", findings), *(present_node(snapshot, self._tier, self._node_name) or [gone])]
        if self._tier != "node" and (node := snapshot.find_node(self._node_name)):
            sections.append(present_size(node))
        return [text for part in sections if part.rows for text in (*draw_sections([part], width), Content(""))]

    def _draw_charts(self, width: int) -> list[Content]:
        """One chart per line on a wide screen, two on a narrow one."""
        snapshot = self._feed.snapshot
        samples = self._feed.chart_samples
        if snapshot is None or self._tier not in METRICS_BY_TIER or width < 40:
            return []
        wide = self.has_class("wide")
        span_s = self._feed.charts.fit_span_s(samples)
        curves = make_node_series(samples, self._tier, self._node_name, span_s)
        if not any(curve.known_values for curve in curves):
            return []
        now = self._feed.newest_snapshot_time
        since = format_time_with_age(now - timedelta(seconds=samples[-1].at_s - samples[0].at_s), now)
        columns = 1 if wide else 2
        size = width // columns - 1, CHART_HEIGHT_BY_IS_WIDE[wide]
        axis = draw_axis(self._feed, span_s, size[0])
        charts = draw_chart_grid(curves, samples[-1].at_s, size, columns, axis, shrinks_flat=True)
        title = draw_heading(format_chart_title(span_s), width)
        return [title, *charts, draw_paragraph(" ", f"data since {since}", width, styles.MUTED), Content("")]

    def _draw_events(self, width: int) -> list[Content]:
        events = self._feed.events.list_for_node(self._node_name)
        _, rows = draw_events_panel(events[:MAX_RECENT_ITEMS], width, None, self._feed.no_events_text)
        lines = [draw_heading("RECENT EVENTS", width), *rows]
        if len(events) > MAX_RECENT_ITEMS:
            lines.append(draw_note(f"  and {len(events) - MAX_RECENT_ITEMS} more: press e on the dashboard"))
        return [*lines, Content("")]

    def _draw_changes(self, width: int) -> list[Content]:
        lines = [draw_heading("RECENT CHANGES", width)]
        if self._feed.is_replay:
            return [*lines, *self._draw_recorded_changes(width)]
        if self._problem:
            return [*lines, draw_paragraph(Cell("  ? unknown  ", styles.UNKNOWN), self._problem, width)]
        if self._changes is None:
            return [*lines, draw_note("  reading the journal…")]
        for change in self._changes[:MAX_RECENT_ITEMS]:
            lines += self._draw_change(change, width)
        if (more := len(self._changes) - MAX_RECENT_ITEMS) > 0:
            lines.append(draw_note(f"  and {more} more: press e on the dashboard"))
        if not self._changes:
            lines.append(draw_note("  none in the newest journal records"))
        return lines

    def _draw_recorded_changes(self, width: int) -> list[Content]:
        now = self._feed.newest_snapshot_time
        key = ("action", self._node_name)
        own = (entry for entry in self._feed.recorded_actions if (entry.kind, entry.subject) == key and entry.at <= now)
        return [
            draw_paragraph(
                Cell(f"  {format_time_with_age(entry.at, now)}  ", styles.MUTED), entry.message, width, indent=4
            )
            for entry in reversed(list(own)[-MAX_RECENT_ITEMS:])
        ] or [draw_note("  none is known before this time")]

    def _draw_change(self, change: RunState, width: int) -> list[Content]:
        now = self._feed.snapshot.at if self._feed.snapshot else change.at
        when = f"  {format_time_with_age(change.at, now)}  "
        head = draw_line(
            Cell(when, styles.MUTED), format_outcome(change.outcome), Cell(f"  {change.action} by {change.operator}")
        )
        return [head, draw_paragraph("    ", change.explanation, width, styles.MUTED)] if change.explanation else [head]
