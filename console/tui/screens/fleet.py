"""All clusters of the configuration directory, worst first; Enter opens one."""

from contextlib import aclosing

from textual.app import ComposeResult
from textual.content import Content

from console.base.values.text import clean, pluralize
from console.base.values.times import format_time_of_day
from console.cluster.snapshot import Severity
from console.presentation.states import present_availability, present_finding
from console.tui.list_view import ListView
from console.tui.screens.title import format_environment
from console.tui.view import catch_errors, get_navigator
from console.tui.widgets import styles
from console.tui.widgets.common import make_label
from console.tui.widgets.rows import draw_rows
from console.tui.widgets.styled_text import Cell, draw_line, draw_paragraph
from console.tui.widgets.symbols import CELL_BY_SEVERITY
from console.tui.widgets.table_data import Column, Row, TableData
from console.watch.fleet import ClusterStatus, Fleet

COLUMNS = (
    Column("cluster", 7, 24),
    Column("environment", 11, 14, priority=5),
    Column("status", 10, 12),
    Column("can lose", 8, 20, priority=7),
    Column("Primary", 7, 12, priority=4),
    Column("seen UTC", 8, 8, priority=3),
    Column("worst finding", 20, expands=True),
)


class FleetScreen(ListView[ClusterStatus]):
    """Reads the state of all clusters while it is open."""

    key_scope = "fleet"
    open_action = "open"

    def __init__(self, fleet: Fleet, current: str) -> None:
        super().__init__()
        self._fleet = fleet
        self._current = current

    def compose(self) -> ComposeResult:
        """The clusters, and the findings of the selected one."""
        yield make_label(" Fleet, worst first   read every 10 s, no changes possible", id="title")
        yield from self.compose_list()

    def on_mount(self) -> None:
        self._show(())
        self.run_worker(self._follow(), exclusive=True)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Enable `open` only for a valid cluster file."""
        if action == "open":
            state = self.selected_item
            return state is not None and (state.snapshot is not None or not state.problem)
        return super().check_action(action, parameters)

    def action_open(self) -> None:
        if self.selected_item is not None:
            self.app.call_later(get_navigator(self.app).go_to_cluster, self.selected_item.name)

    async def _follow(self) -> None:
        async with aclosing(self._fleet.follow()) as rounds:
            async for states in rounds:
                with catch_errors(self.app):
                    self._show(states)

    def _show(self, states: tuple[ClusterStatus, ...]) -> None:
        self.items = {state.name: state for state in states}
        rows = tuple(Row(state.name, _make_cells(state, self._current)) for state in states)
        failing = sum(state.sort_key[0] == 0 for state in states)
        total = pluralize(len(rows), "cluster")
        empty_text = "no cluster files in clusters/ of the configuration directory"
        summary = Cell(f"{failing} of {total} need attention", styles.DOWN) if failing else Cell(total, styles.MUTED)
        self.show_table(TableData("CLUSTERS", summary, COLUMNS, rows, empty_text))

    def name_item(self, state: ClusterStatus) -> str:
        return state.name

    def draw_item(self, state: ClusterStatus, width: int) -> list[Content]:
        """Draw the file of a cluster, what its clients get, and its worst findings."""
        lines = [draw_paragraph(Cell("  file  ", styles.MUTED), str(state.path), width)]
        if state.problem:
            return [*lines, draw_paragraph(Cell("  ■ ", styles.DOWN), clean(state.problem, limit=1000), width)]
        if state.snapshot is None:
            return [*lines, draw_line(Cell("  loading…", styles.CHANGING))]
        lines += draw_rows(present_availability(state.snapshot.availability), width)
        lines += draw_rows([present_finding(finding) for finding in state.snapshot.findings[:3]], width)
        return lines if state.snapshot.findings else [*lines, draw_line(Cell("  ● no findings", styles.UP))]


def _make_cells(state: ClusterStatus, current: str) -> tuple[Cell, ...]:
    name = Cell(f"{state.name} ◄" if state.name == current else state.name, styles.BOLD)
    seen = Cell(format_time_of_day(state.at, zone=False) if state.at else "-", styles.MUTED)
    none = Cell("-", styles.MUTED)
    snapshot = state.snapshot
    if snapshot is None:
        status = Cell("■ error", styles.DOWN) if state.problem else Cell("loading…", styles.CHANGING)
        return name, none, status, none, none, seen, Cell(clean(state.problem), styles.DOWN)
    tolerance = snapshot.fault_tolerance
    primary = snapshot.replica_set.primary
    status = CELL_BY_SEVERITY[state.worst_finding.severity] if state.worst_finding else Cell("● ok", styles.UP)
    status = CELL_BY_SEVERITY[Severity.CRITICAL] if snapshot.availability.is_failing else status
    can_lose = Cell(tolerance.short_description, styles.UP if tolerance.lowest_count else styles.DOWN)
    message = Cell(state.worst_finding.message if state.worst_finding else "")
    missing = (
        Cell("none", styles.DOWN) if snapshot.replica_set.has_primary is False else Cell("unknown", styles.UNKNOWN)
    )
    primary_cell = Cell(primary.name) if primary else missing
    return name, format_environment(snapshot.environment or "-"), status, can_lose, primary_cell, seen, message
