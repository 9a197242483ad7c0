"""The connection test: every connection of the cluster file with its result and the fix of a failure."""

import asyncio
from contextlib import aclosing
from datetime import datetime
from functools import partial

from textual.app import ComposeResult
from textual.content import Content
from textual.timer import Timer

from console.base.values.duration import format_short_duration
from console.base.values.times import format_time_with_age
from console.tui import shell_command as shell
from console.tui.feed import SnapshotFeed
from console.tui.list_view import ListView
from console.tui.screens.text import TextScreen
from console.tui.screens.title import compose_header
from console.tui.screens.verdict import AutoRefreshLine
from console.tui.widgets import styles
from console.tui.widgets.common import redraw_text_blocks
from console.tui.widgets.styled_text import (
    QUOTED_COMMAND_PATTERN,
    Cell,
    draw_line,
    draw_note,
    draw_paragraph,
)
from console.tui.widgets.table import Table
from console.tui.widgets.table_data import Column, Row, TableData
from console.watch.connections.row import ConnectionTestResult, ConnectionTestStatus

RESULT_CELLS = {
    ConnectionTestStatus.FAILED: Cell("■ failed", styles.DOWN),
    ConnectionTestStatus.TRYING: Cell("◎ testing", styles.CHANGING),
    ConnectionTestStatus.OK: Cell("● ok", styles.UP),
    ConnectionTestStatus.SKIPPED: Cell("· skipped", styles.INACTIVE),
}
"""The cell for each result, in the order of the rows: the worst first, then tests in progress."""
WARNING_CELL = Cell("▲ warning", styles.WARNING)
REDRAW_INTERVAL_S = 0.1
COLUMNS = (
    Column("outcome", 9),
    Column("about", 5, 16),
    Column("what", 4, 10),
    Column("message", 20, expands=True),
    Column("time", 6, 7, align_right=True, priority=3),
)


class ConnectionsScreen(ListView[ConnectionTestResult]):
    """Tests every connection when it is opened, and again on request; one test at a time."""

    key_scope = "connections"
    max_list_share = 0.45
    hides_open_key = True

    def __init__(self, feed: SnapshotFeed) -> None:
        super().__init__()
        self._feed = feed
        self._tests: list[ConnectionTestResult] = []
        self._pending: dict[tuple[str, str], list[int]] = {}
        """The tests in progress with their rows: a host and a member may have the same name."""
        self._finished_at: datetime | None = None
        """The end of the test; None while it is running."""
        self._test_lock = asyncio.Lock()
        self._redraw_timer: Timer | None = None
        """Collects rows before they are shown, because hundreds may arrive at once."""

    def compose(self) -> ComposeResult:
        """The progress, the rows, and the complete text of the selected one."""
        yield from compose_header(self._feed, "Connections")
        yield AutoRefreshLine(self._feed, self._draw_status, "standing")
        yield from self.compose_list()

    def on_mount(self) -> None:
        """Start the test when the layout is complete."""
        self._show()
        self.call_after_refresh(self.action_reload)

    def action_detail(self) -> None:
        """Open the complete text of the selected row."""
        if test := self.selected_item:
            draw = partial(_draw_result, test)
            self.app.push_screen(TextScreen(f"{test.subject}: {test.test}", draw, self._feed, self.clipboard_text))

    def action_reload(self) -> None:
        """Start the test again; a running test is stopped first."""
        self.run_worker(self._run_tests(), group="connections", exclusive=True)

    @property
    def clipboard_text(self) -> str:
        """The fix of the selected row, if possible as a command; its message if there is no fix."""
        test = self.selected_item
        return test.command or test.fix or test.message if test else ""

    async def _run_tests(self) -> None:
        async with self._test_lock:  # the previous test has closed its connections
            self._tests = []
            self._pending = {}
            self._finished_at = None
            self._show()
            async with aclosing(self._feed.session.test_connections()) as rows:
                async for row in rows:
                    self._add_row(row)
            self._finished_at = self._feed.session.snapshot.at
            self._show()

    def _add_row(self, row: ConnectionTestResult) -> None:
        """Add a row, or replace the row of a test that has ended."""
        key = row.subject, row.test
        pending = self._pending.setdefault(key, [])
        if row.status is not ConnectionTestStatus.TRYING and pending:
            self._tests[pending.pop(0)] = row
        else:
            if row.status is ConnectionTestStatus.TRYING:
                pending.append(len(self._tests))
            self._tests.append(row)
        if self._redraw_timer is None:
            self._redraw_timer = self.set_timer(REDRAW_INTERVAL_S, self._show)

    def _show(self) -> None:
        if self._redraw_timer is not None:
            self._redraw_timer.stop()
            self._redraw_timer = None
        table = self.query_one(Table)
        self.items = {str(number): test for number, test in enumerate(self._tests)}
        at_top = table.cursor == 0
        self.show_table(TableData("CONNECTIONS", self._summarize(), COLUMNS, self._make_rows(), "starting…"))
        if at_top:  # no other row was selected: stay on the worst
            table.cursor = 0
        redraw_text_blocks(self, "standing")

    def _make_rows(self) -> tuple[Row, ...]:
        """Return the rows: failures first, then tests in progress, then the rest, grouped by host or member."""
        worst = list(RESULT_CELLS)[:2]
        subjects = {subject: index for index, subject in enumerate(dict.fromkeys(test.subject for test in self._tests))}

        def sort_key(numbered: tuple[int, ConnectionTestResult]) -> tuple[int, int, int]:
            number, test = numbered
            rank = worst.index(test.status) if test.status in worst else len(worst)
            return rank - test.is_warning, subjects[test.subject], number

        tests = sorted(enumerate(self._tests), key=sort_key)
        return tuple(Row(str(number), _make_cells(test)) for number, test in tests)

    def _summarize(self) -> Cell:
        counts = {verdict: sum(test.status is verdict for test in self._tests) for verdict in RESULT_CELLS}
        labels = {ConnectionTestStatus.TRYING: "in progress"}
        text = ", ".join(f"{number} {labels.get(status, status)}" for status, number in counts.items() if number)
        if counts[ConnectionTestStatus.FAILED]:
            return Cell(text, styles.DOWN)
        return Cell(text, styles.CHANGING) if self._finished_at is None else Cell(f"● no failures: {text}", styles.UP)

    def _draw_status(self, width: int) -> Content:
        if self._finished_at is None:
            return draw_line(Cell(" testing every connection of the cluster file…", styles.CHANGING))
        now = self._feed.snapshot.at if self._feed.snapshot else self._finished_at
        return draw_note(f" tested {format_time_with_age(self._finished_at, now)}")

    def name_item(self, test: ConnectionTestResult) -> str:
        return f"{test.subject}: {test.test}"

    def draw_item(self, test: ConnectionTestResult, width: int) -> list[Content]:
        """Draw the message of a test, its fix, and the equivalent command."""
        message, *fix = _draw_result(test, width)
        rows = message.split("\n")
        other_lines = 1 + sum(1 + part.plain.count("\n") for part in fix)
        room = max(1, self.query_one("#whole").size.height - other_lines)
        if len(rows) > room:  # keep room for the fix
            message = Content("\n").join([*rows[: room - 1], Content.assemble(rows[room - 1][: width - 2], " …")])
        command = shell.draw_wrapped_command(shell.format_command("config", "test"), width)
        return [message, *fix, command]


def _draw_result(test: ConnectionTestResult, width: int) -> list[Content]:
    """The message and the fix."""
    status = _get_result_cell(test)
    lines = [draw_paragraph(Cell(f" {status.text:<10}", status.style), test.message or "waiting for the result", width)]
    if test.fix:
        lines.append(draw_paragraph(Cell(" fix       ", styles.BOLD), test.fix, width, styles.CHANGING))
    return lines


def _make_cells(test: ConnectionTestResult) -> tuple[Cell, ...]:
    text = QUOTED_COMMAND_PATTERN.sub(r"\1", test.message)
    message = Cell(text, styles.DOWN if test.status is ConnectionTestStatus.FAILED else "")
    has_run = test.status not in (ConnectionTestStatus.TRYING, ConnectionTestStatus.SKIPPED)
    duration = Cell(format_short_duration(test.duration_s) if has_run else "-", styles.MUTED)
    return (
        _get_result_cell(test),
        Cell(test.subject.removeprefix("$."), styles.BOLD),
        Cell(test.test),
        message,
        duration,
    )


def _get_result_cell(test: ConnectionTestResult) -> Cell:
    return WARNING_CELL if test.is_warning else RESULT_CELLS[test.status]
