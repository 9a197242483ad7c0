"""The connection test: every connection of the cluster file with its result and the fix of a failure."""

import asyncio
from contextlib import aclosing
from datetime import datetime
from functools import partial
from pathlib import Path

from textual.app import ComposeResult
from textual.content import Content
from textual.timer import Timer

from console.cluster.base.times import format_with_age
from console.ports.connections import Row as Tried
from console.ports.connections import TrialResult
from console.tui import shell_command as equivalent
from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.list_view import ListView
from console.tui.screens.head import compose_head
from console.tui.screens.text import TextScreen
from console.tui.screens.verdict import LiveLine
from console.tui.widgets.common import TextBlock
from console.tui.widgets.sheet import Column, Row, Sheet
from console.tui.widgets.styled_text import CHANGING, DOWN, OFF, QUIET, STRONG, UP, Cell, heading, line, paragraph
from console.tui.widgets.table import Table

VERDICT = {
    TrialResult.FAILED: Cell("■ failed", DOWN),
    TrialResult.TRYING: Cell("◎ testing", CHANGING),
    TrialResult.OK: Cell("● ok", UP),
    TrialResult.SKIPPED: Cell("· skipped", OFF),
}
"""The worst first, then tests in progress."""
SHOWN_EVERY_S = 0.1
COLUMNS = (
    Column("outcome", 9),
    Column("about", 5, 16),
    Column("what", 4, 10),
    Column("message", 20, rest=True),
    Column("time", 6, 7, right=True, weight=3),
)


class ConnectionsScreen(ListView[Tried]):
    """Tests every connection when it is opened, and again on request; one test at a time."""

    BINDINGS = bindings("connections", "view")
    where = "connections"

    def __init__(self, feed: Feed, state_dir: Path) -> None:
        super().__init__()
        self._feed = feed
        self._state_dir = state_dir
        self._tries: list[Tried] = []
        self._begun: dict[tuple[str, str], list[int]] = {}
        """The tests in progress with their rows: a host and a member may have the same name."""
        self._at: datetime | None = None
        """The end of the test; None while it is running."""
        self._one = asyncio.Lock()
        self._due: Timer | None = None
        """Collects rows before they are shown, because hundreds may arrive at once."""

    def compose(self) -> ComposeResult:
        """The progress, the rows, and the complete text of the selected one."""
        yield from compose_head(self._feed, "Connections")
        yield LiveLine(self._feed, self._standing, "standing")
        yield from self.compose_list()

    def on_mount(self) -> None:
        """Start the test when the layout is complete."""
        self._show()
        self.call_after_refresh(self.action_again)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Enable `detail` only while a row is selected."""
        return self.selected_item is not None if action == "detail" else super().check_action(action, parameters)

    def action_detail(self) -> None:
        """Open the complete text of the selected row."""
        if one := self.selected_item:
            draw = partial(_result_lines, one)
            self.app.push_screen(TextScreen(f"{one.subject}: {one.what}", draw, self._feed, copied=self.copied))

    def action_again(self) -> None:
        """Start the test again; a running test is stopped first."""
        self.run_worker(self._try(), group="connections", exclusive=True)

    @property
    def copied(self) -> str:
        """The fix of the selected row, if possible as a command; its message if there is no fix."""
        one = self.selected_item
        return one.command or one.mend or one.says if one else ""

    async def _try(self) -> None:
        async with self._one:  # the previous test has closed its connections
            self._tries, self._begun, self._at = [], {}, None
            self._show()
            async with aclosing(self._feed.session.connections(self._state_dir)) as rows:
                async for row in rows:
                    self._take(row)
            self._at = self._feed.session.snapshot.at
            self._show()

    def _take(self, row: Tried) -> None:
        """Add a row, or replace the row of a test that has ended."""
        thing = row.subject, row.what
        begun = self._begun.setdefault(thing, [])
        if row.verdict is not TrialResult.TRYING and begun:
            self._tries[begun.pop(0)] = row
        else:
            if row.verdict is TrialResult.TRYING:
                begun.append(len(self._tries))
            self._tries.append(row)
        if self._due is None:
            self._due = self.set_timer(SHOWN_EVERY_S, self._show)

    def _show(self) -> None:
        if self._due is not None:
            self._due.stop()
            self._due = None
        table = self.query_one(Table)
        self.items = {str(number): tried for number, tried in enumerate(self._tries)}
        at_top = table.cursor == 0
        table.show(Sheet("CONNECTIONS", self._summary(), COLUMNS, self._rows(), "starting…"))
        if at_top:  # no other row was selected: stay on the worst
            table.cursor = 0
        self.query_one("#standing", TextBlock).draw_again()
        self.on_table_moved()

    def _rows(self) -> tuple[Row, ...]:
        """Failures first, then tests in progress, then the rest; grouped by host or member."""
        worst = list(VERDICT)[:2]
        subjects = {subject: place for place, subject in enumerate(dict.fromkeys(one.subject for one in self._tries))}

        def place(numbered: tuple[int, Tried]) -> tuple[int, int, int]:
            number, one = numbered
            rank = worst.index(one.verdict) if one.verdict in worst else len(worst)
            return rank, subjects[one.subject], number

        return tuple(Row(str(number), _cells(one)) for number, one in sorted(enumerate(self._tries), key=place))

    def _summary(self) -> Cell:
        many = {verdict: sum(one.verdict is verdict for one in self._tries) for verdict in VERDICT}
        words = [f"{number} {'in progress' if v is TrialResult.TRYING else v}" for v, number in many.items() if number]
        if many[TrialResult.FAILED]:
            return Cell(", ".join(words), DOWN)
        return Cell(", ".join(words), CHANGING) if self._at is None else Cell(f"● no failures: {', '.join(words)}", UP)

    def _standing(self, width: int) -> Content:
        if self._at is None:
            return line(Cell(" testing every connection of the cluster file…", CHANGING))
        now = self._feed.snapshot.at if self._feed.snapshot else self._at
        return line(Cell(f" tested {format_with_age(self._at, now)}", QUIET))

    def draw_item(self, one: Tried, width: int) -> list[Content]:
        """Its message, its fix, and the equivalent command."""
        says, *mend = _result_lines(one, width)
        rows, others = says.split("\n"), 2 + sum(1 + part.plain.count("\n") for part in mend)
        room = max(1, self.app.size.height // 2 - others)
        if len(rows) > room:  # keep room for the fix and for some rows of the table
            says = Content("\n").join([*rows[: room - 1], Content.assemble(rows[room - 1][: width - 2], " …")])
        same = equivalent.shown(equivalent.connections(), width)
        return [heading(f"{one.subject}: {one.what}", width), says, *mend, same]


def _result_lines(one: Tried, width: int) -> list[Content]:
    """The message and the fix."""
    word = VERDICT[one.verdict]
    lines = [paragraph((Cell(f" {word.text:<10}", word.style),), one.says or "waiting for the result", width)]
    if one.mend:
        lines.append(paragraph((Cell(" fix       ", STRONG),), one.mend, width, CHANGING))
    return lines


def _cells(one: Tried) -> tuple[Cell, ...]:
    says = Cell(one.says, DOWN if one.verdict is TrialResult.FAILED else "")
    return VERDICT[one.verdict], Cell(one.subject, STRONG), Cell(one.what), says, Cell(_lasted(one), QUIET)


def _lasted(one: Tried) -> str:
    if one.verdict in (TrialResult.TRYING, TrialResult.SKIPPED):
        return "-"
    return f"{one.took_s:.1f} s" if one.took_s >= 1 else f"{one.took_s * 1000:.0f} ms"
