"""Three parts with fixed places: where each node is, what each loss would do, and the selected row."""

import asyncio
import time
from collections.abc import Callable
from functools import partial

from textual import on
from textual.app import ComposeResult
from textual.content import Content
from textual.css.query import QueryType
from textual.events import DescendantFocus, Resize
from textual.widget import Widget

from console.cluster.incidents.pauses import list_measured_pauses
from console.cluster.readiness.results import Result
from console.cluster.snapshot import Snapshot
from console.presentation.joined_readiness import JoinedRow, summarize_joined_rows
from console.presentation.joined_tests import list_main_answers
from console.presentation.places import summarize_domains
from console.presentation.rows import StatusLevel
from console.tui.feed import SnapshotFeed
from console.tui.screens.text import TextScreen
from console.tui.screens.title import compose_header
from console.tui.screens.what_if.assessment import Assessment, make_assessment
from console.tui.screens.what_if.details import draw_all_tests, draw_place
from console.tui.screens.what_if.losses import LossesTable, draw_tests
from console.tui.screens.what_if.places import TIERS, Line, PlacesTable
from console.tui.view import NodesView, catch_errors, get_navigator
from console.tui.widgets import styles
from console.tui.widgets.common import KeyBar
from console.tui.widgets.panel import Panel, PanelContent
from console.tui.widgets.styled_text import Cell, cut_lines, draw_note
from console.tui.widgets.symbols import format_status
from console.tui.widgets.table import Table

HEADER_AND_KEYS_HEIGHT = 3
FRAME_HEIGHT = 2
TABLE_MARGINS_HEIGHT = FRAME_HEIGHT + 1
"""The lines of a table's frame and headings."""
MAX_NODES_WITHOUT_THREAD = 50
"""The most nodes that are assessed in the event loop. 1,000 servers take over 0.1 s, for which no key may wait."""
REST_FACTOR = 10
"""The pause after an assessment in a thread, as a multiple of the time that it has taken."""
TESTING_CELL = Cell("testing…", styles.CHANGING)
CHOOSE_NODE_NOTICE = "Actions need one node: select it in the table WHERE EACH NODE IS"


class WhatIfScreen(NodesView):
    """Shows where each node is, and what its loss would do. It has the keys of `topology` and `readiness`."""

    AUTO_FOCUS = "#losses"
    key_scope = "topology"
    further_key_scopes = ("readiness",)
    manual_topic = "check-readiness"

    def __init__(self, feed: SnapshotFeed) -> None:
        super().__init__()
        self._feed = feed
        self._places = PlacesTable()
        self._losses = LossesTable()
        self._details = Panel(id="selection")
        self._details.add_class("framed")
        self._assessment: Assessment | None = None
        self._drills = feed.session.drill_history.list_takeovers() if feed.connected else []
        self._is_testing = False
        self._is_outdated = asyncio.Event()

    def compose(self) -> ComposeResult:
        yield from compose_header(self._feed, view="topology")
        yield from (self._places, self._losses, self._details)
        yield from self.compose_footer()

    def on_mount(self) -> None:
        self._feed.request_database_access(interval_s=0.0)
        self._feed.change_signal.subscribe(self, self._show)
        self.watch(self._places, "filter_text", self._show_selection, init=False)
        self.watch(self._places, "problems_only", self._show_selection, init=False)
        self.run_worker(self._assess_in_thread())
        self._draw()
        if self._feed.connected:
            self._feed.session.readiness.watch()
        if snapshot := self._feed.snapshot:
            self._show(snapshot)
            if not snapshot.reboot_reports:
                self.action_test_again()

    @property
    def current_table(self) -> Table:
        """The table with the focus; while a filter is typed, the table that it is for."""
        return self.focused if isinstance(self.focused, Table) else self._prompt_table or self._losses

    @property
    def selected_node(self) -> tuple[str, str] | None:
        """The tier and name of the selected node; None for a failure domain, and for a row with several nodes."""
        if line := self._selected_line:
            name = line.get_name(self._places.tier)
            return (self._places.tier, name) if name else None
        machines = [row.prediction for row in self._selected_loss.rows] if self._selected_loss else []
        names = [name for machine in machines if machine.kind == "machine" for name in machine.nodes]
        return ("node", names[0]) if len(names) == 1 else None

    @property
    def clipboard_text(self) -> str:
        """The correction of the first fault; without one, the selected names."""
        if joined := self._selected_loss:
            fixes = (each.advice for each in list_main_answers(joined) if each.level is StatusLevel.FAILED)
            return next(filter(None, fixes), " ".join(joined.names))
        line = self._selected_line
        return line.get_name(self._places.tier) or line.place.domain if line else ""

    def focus_next(self, selector: str | type[QueryType] = "*") -> Widget | None:
        return self._move_along_path(1)

    def focus_previous(self, selector: str | type[QueryType] = "*") -> Widget | None:
        return self._move_along_path(-1)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action == "mark":
            return self.current_table is self._places
        if action == "test_again":
            return not self._feed.is_replay
        return super().check_action(action, parameters)

    def action_open_menu(self) -> None:
        if not self._feed.is_replay and not (self.selected_node or self.marked_names):
            self.notify(CHOOSE_NODE_NOTICE)
        super().action_open_menu()

    def action_detail(self) -> None:
        """Open all tests of a loss, the details of a node, or the whole text about a failure domain."""
        if joined := self._selected_loss:
            self._open_text(f"Tests of {joined.format_names()}", partial(self._draw_all_tests, joined.names[0]))
        elif self.selected_node:
            super().action_detail()
        elif line := self._selected_line:
            title = f"Failure domain {line.place.domain}" if line.place.domain else "No failure domain"
            self._open_text(title, lambda width: list(self._draw_place(line, width)[1]))

    def action_open_next_step(self) -> None:
        """Open the next step for a failed test of the row, or for the selected node; without a finding, the details."""
        findings = self._feed.snapshot.findings if self._feed.snapshot else ()
        if joined := self._selected_loss:
            failed = {(t.code, t.subject) for row in joined.rows for t in row.tests if t.result is Result.FAILED}
            finding = next((finding for finding in findings if finding.key in failed), None)
        else:
            finding = next((finding for finding in findings if finding.subject == self.shell_node), None)
        if finding:
            get_navigator(self.app).open_next_step(finding)
        else:
            self.action_detail()

    def action_test_again(self) -> None:
        if self._feed.connected and not self._is_testing:
            self._is_testing = True
            self.run_worker(self._test())

    @property
    def _selected_line(self) -> Line | None:
        return self._places.selected_line if self.current_table is self._places else None

    @property
    def _selected_loss(self) -> JoinedRow | None:
        return self._losses.selected_row if self.current_table is self._losses else None

    def _move_along_path(self, step: int) -> Widget:
        """Move the focus by a step: through the tiers of the first table, then to the second table."""
        position = TIERS.index(self._places.tier) if self.current_table is self._places else len(TIERS)
        position = (position + step) % (len(TIERS) + 1)
        table = self._places if position < len(TIERS) else self._losses
        if position < len(TIERS):
            self._places.select_tier(TIERS[position])
        self.set_focus(table)
        self._show_selection()
        return table

    def _open_text(self, title: str, draw: Callable[[int], list[Content]]) -> None:
        self.app.push_screen(TextScreen(title, draw, self._feed))

    async def _test(self) -> None:
        try:
            self._feed.refresh()
            await self._feed.session.refresh()
            await self._feed.session.readiness.test_all()
        finally:
            self._is_testing = False
        self._feed.refresh()

    def _show(self, snapshot: Snapshot) -> None:
        if self.is_current:
            self._feed.request_database_access()
        if len(snapshot.nodes) > MAX_NODES_WITHOUT_THREAD:
            self._is_outdated.set()
        else:
            self._assessment = self._prepare_assessment(snapshot)()
            self._draw()

    async def _assess_in_thread(self) -> None:
        while await self._is_outdated.wait():
            self._is_outdated.clear()
            started_s = time.monotonic()
            with catch_errors(self.app):
                if snapshot := self._feed.snapshot:
                    self._assessment = await asyncio.to_thread(self._prepare_assessment(snapshot))
                    self._draw()
            await asyncio.sleep(REST_FACTOR * (time.monotonic() - started_s))

    def _prepare_assessment(self, snapshot: Snapshot) -> Callable[[], Assessment]:
        """Return a function that assesses the snapshot, with the pauses that were measured until its time.

        A replay also knows later incidents, which must not count.
        """
        incidents = self._feed.tracker.incidents if self._feed.tracker else ()
        earlier = (incident for incident in incidents if incident.started_at <= snapshot.at)
        return partial(make_assessment, snapshot, list_measured_pauses(snapshot, earlier), self._drills)

    @on(Resize)
    @on(KeyBar.HeightChanged)
    def _draw(self) -> None:
        if assessment := self._assessment:
            summary = format_status(summarize_joined_rows(assessment.losses))
            self._places.show_places(assessment.places, summarize_domains(assessment.domains))
            self._losses.show_rows(assessment.losses, TESTING_CELL if self._is_testing else summary)
        self._arrange()
        self._show_selection()

    def _arrange(self) -> None:
        """Set the heights of the tables.

        They depend on the terminal and on which nodes exist, but not on their states.
        """
        room = self.app.size.height - HEADER_AND_KEYS_HEIGHT
        places_height = min(max(1, self._places.line_count) + TABLE_MARGINS_HEIGHT, room * 2 // 5)
        loss_count = len(self._assessment.readiness.rows) if self._assessment else 0
        self._places.styles.height = places_height
        losses_height = min(max(1, loss_count) + TABLE_MARGINS_HEIGHT, (room - places_height) * 3 // 5)
        self._losses.styles.height = losses_height

    @on(Table.CursorMoved)
    @on(DescendantFocus)
    def _show_selection(self) -> None:
        if self._assessment:
            self._places.redraw_places()
        self._details.set_content(self._draw_selection)
        self.query_one(KeyBar).redraw()

    def _draw_selection(self, width: int) -> PanelContent:
        used_height = sum(int(table.styles.height.value) for table in self.query(Table) if table.styles.height)
        other_height = HEADER_AND_KEYS_HEIGHT - 1 + self.query_one(KeyBar).line_count + FRAME_HEIGHT
        height = max(1, self.app.size.height - used_height - other_height)
        title = ""
        lines = [] if self._assessment else [draw_note(" Reading the state of every node for the first time…")]
        if self._assessment and (joined := self._selected_loss):
            title = joined.format_names(width - 4)
            lines = draw_tests(self._assessment, joined, width - 1, height)
        elif line := self._selected_line:
            title, paragraphs = self._draw_place(line, width - 1)
            lines = [each for paragraph in paragraphs for each in paragraph.split("\n")]
        return title, cut_lines(lines, height)

    def _draw_place(self, line: Line, width: int) -> PanelContent:
        return draw_place(self._assessment, line, self._places.tier, width) if self._assessment else ("", [])

    def _draw_all_tests(self, name: str, width: int) -> list[Content]:
        return draw_all_tests(self._assessment, name, width) if self._assessment else []
