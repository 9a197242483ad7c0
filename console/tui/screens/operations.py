"""The running operations of the members, the longest first; Enter plans to end the selected one."""

from collections.abc import Sequence
from typing import NamedTuple

from textual.app import ComposeResult
from textual.content import Content

from console.base.system.error import OperatorError
from console.base.values.duration import format_short_duration
from console.base.values.text import join_names
from console.cluster.snapshot.inspection import MemberOperations, RunningOperation
from console.presentation.running import present_backup_lock, present_operation, present_operation_list_warnings
from console.tui.feed import SnapshotFeed
from console.tui.list_view import ListView
from console.tui.screens.title import compose_header
from console.tui.view import get_navigator
from console.tui.widgets import styles
from console.tui.widgets.common import TextBlock
from console.tui.widgets.rows import draw_rows
from console.tui.widgets.styled_text import Cell, draw_paragraph
from console.tui.widgets.table import Table
from console.tui.widgets.table_data import Column, Row, TableData
from console.watch.inspection.running import POLL_INTERVAL_S, read_operations

TITLE = "OPERATIONS"
SLOW_OPERATION_THRESHOLD_S = 5.0
COLUMNS = (
    Column("member", 6, 16),
    Column("duration", 8, 9, align_right=True),
    Column("command", 7, 13, priority=3),
    Column("collection", 10, 24),
    Column("plan", 8, 12, priority=5),
    Column("lock", 5, 6),
    Column("client", 6, 21, priority=4),
    Column("query", 16, expands=True, priority=1),
)


class OperationRow(NamedTuple):
    """An operation of a member; None stands for its backup lock."""

    member: str
    operation: RunningOperation | None


class OperationsScreen(ListView[OperationRow]):
    """Lists the operations of one member, or of all. It reads them only while no other screen covers it."""

    key_scope = "operations"
    open_action = "end_operation"
    hides_open_key = True

    def __init__(self, feed: SnapshotFeed, member: str = "") -> None:
        super().__init__()
        self._feed = feed
        self._member = member
        self._is_reading = False

    def compose(self) -> ComposeResult:
        yield from compose_header(self._feed, "Running operations, longest first")
        yield TextBlock(lambda _: [Content("")], id="evidence")
        yield from self.compose_list()

    def on_mount(self) -> None:
        self.set_interval(POLL_INTERVAL_S, self._start_read)

    def on_screen_resume(self) -> None:
        """Read the operations. Textual also calls this when the screen opens."""
        self._start_read()

    def action_end_operation(self) -> None:
        """Open the plan at once, not by a message: the next keys belong to it."""
        if self.selected_item:
            member, operation = self.selected_item
            action, values = ("end-operation", {"id": operation.id}) if operation else ("release-backup-lock", {})
            get_navigator(self.app).open_plan(action, member, values)

    @property
    def clipboard_text(self) -> str:
        """The ID of the selected operation."""
        entry = self.selected_item
        return entry.operation.id if entry and entry.operation else ""

    def name_item(self, item: OperationRow) -> str:
        return f"{present_operation(item.operation).label} on {item.member}" if item.operation else item.member

    def draw_item(self, item: OperationRow, width: int) -> list[Content]:
        """Draw all facts of an operation, also those whose columns are hidden."""
        if item.operation is None:
            return draw_rows([present_backup_lock(item.member)], width)
        row = present_operation(item.operation)
        return [draw_paragraph("  ", row.value, width), *draw_rows(row.details, width)]

    def _start_read(self) -> None:
        if self.is_active and not self._is_reading:
            self._is_reading = True
            self.run_worker(self._read())

    async def _read(self) -> None:
        try:
            session = self._feed.session
            self._show(await read_operations(session.plugins, session.snapshot, self._member))
        except OperatorError as error:
            self.query_one(Table).show(TableData(TITLE, Cell(""), COLUMNS, (), str(error)))
        finally:
            self._is_reading = False

    def _show(self, members: Sequence[MemberOperations]) -> None:
        operations = [(running.member, operation) for running in members for operation in running.operations]
        operations.sort(key=lambda pair: -pair[1].duration_s)
        self.items = {
            **{running.member: OperationRow(running.member, None) for running in members if running.backup_lock_id},
            **{f"{member} {operation.id}": OperationRow(member, operation) for member, operation in operations},
        }
        rows = tuple(Row(key, _make_cells(*entry)) for key, entry in self.items.items())
        answered = [running.member for running in members if not running.problem]
        summary = Cell(
            f"{len(operations)} on {join_names(answered)}; values in queries are hidden" if answered else "",
            styles.MUTED,
        )
        empty_text = "no running operations of clients" if answered else "no member can be read"
        missing = [
            row._replace(label=running.member)
            for running in members
            for row in present_operation_list_warnings(running)
        ]
        self.query_one("#evidence", TextBlock).show(lambda width: draw_rows(missing, width) or [Content("")])
        self.show_table(TableData(TITLE, summary, COLUMNS, rows, empty_text))


def _make_cells(member: str, operation: RunningOperation | None) -> tuple[Cell, ...]:
    if operation is None:
        return Cell(member), *(Cell(text, styles.WARNING) for text in ("-", "backup lock", "all", "", "holds", "", ""))
    is_slow = operation.duration_s >= SLOW_OPERATION_THRESHOLD_S
    return (
        Cell(member),
        Cell(format_short_duration(operation.duration_s), styles.WARNING if is_slow else ""),
        *map(Cell, (operation.command, operation.collection, operation.plan.partition(" ")[0])),
        Cell("waits", styles.WARNING) if operation.waits_for_lock else Cell(""),
        Cell(operation.client.rpartition(":")[0] or operation.client),
        Cell(operation.query, styles.MUTED),
    )
