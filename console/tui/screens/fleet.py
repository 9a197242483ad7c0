"""All clusters of the configuration directory, worst first; Enter opens one."""

from contextlib import aclosing

from textual.app import ComposeResult
from textual.content import Content
from textual.message import Message

from console.cluster.base.times import format_clock
from console.cluster.snapshot import Severity
from console.cluster.text import clean, count
from console.fleet import Fleet, Look
from console.presentation.states import present_finding, present_service
from console.tui.commands import bindings
from console.tui.list_view import ListView
from console.tui.screens.head import environment
from console.tui.widgets.common import TextBlock
from console.tui.widgets.rows import draw_rows
from console.tui.widgets.sheet import Column, Row, Sheet
from console.tui.widgets.styled_text import CHANGING, DOWN, QUIET, STRONG, UNKNOWN, UP, Cell, heading, line, paragraph
from console.tui.widgets.symbols import SEVERITY
from console.tui.widgets.table import Table

COLUMNS = (
    Column("cluster", 7, 24),
    Column("environment", 11, 14, weight=5),
    Column("status", 10, 12),
    Column("may lose", 8, 20, weight=7),
    Column("Primary", 7, 12, weight=4),
    Column("seen UTC", 8, 8, weight=3),
    Column("worst finding", 20, rest=True),
)


class FleetScreen(ListView[Look]):
    """Reads the state of all clusters while it is open."""

    BINDINGS = bindings("fleet", "view")
    where = "fleet"
    open_action = "open"

    class Chosen(Message):
        """The operator selected a cluster to open."""

        def __init__(self, name: str) -> None:
            super().__init__()
            self.name = name

    def __init__(self, fleet: Fleet, here: str) -> None:
        super().__init__()
        self._fleet = fleet
        self._here = here

    def compose(self) -> ComposeResult:
        """The clusters, and the findings of the selected one."""
        yield TextBlock(
            lambda _: [line(" Fleet, worst first   read every 10 s, no changes possible")], id="title", fixed=True
        )
        yield from self.compose_list()

    def on_mount(self) -> None:
        """Start reading."""
        self._show(())
        self.run_worker(self._follow(), exclusive=True)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Enable `open` only for a valid cluster file."""
        if action == "open":
            look = self.selected_item
            return look is not None and (look.snapshot is not None or not look.problem)
        return super().check_action(action, parameters)

    def action_open(self) -> None:
        """Open the selected cluster."""
        if self.selected_item is not None:
            self.post_message(self.Chosen(self.selected_item.name))

    async def _follow(self) -> None:
        async with aclosing(self._fleet.follow()) as rounds:
            async for looks in rounds:
                self._show(looks)

    def _show(self, looks: tuple[Look, ...]) -> None:
        self.items = {look.name: look for look in looks}
        rows = tuple(Row(look.name, _cells(look, self._here)) for look in looks)
        wrong = sum(look.rank[0] == 0 for look in looks)
        says = f"{wrong} of {count(len(rows), 'cluster')} need attention" if wrong else count(len(rows), "cluster")
        nothing = "no cluster files in clusters/ of the configuration directory"
        summary = Cell(says, DOWN if wrong else QUIET)
        self.query_one(Table).show(Sheet("CLUSTERS", summary, COLUMNS, rows, nothing))
        self.on_table_moved()

    def draw_item(self, look: Look, width: int) -> list[Content]:
        """Its file, what its clients get, and its worst findings."""
        lines = [heading(look.name, width), paragraph((Cell("  file  ", QUIET),), str(look.path), width)]
        if look.problem:
            return [*lines, paragraph((Cell("  ■ ", DOWN),), clean(look.problem, limit=1000), width)]
        if look.snapshot is None:
            return [*lines, line(Cell("  loading…", CHANGING))]
        lines += draw_rows(present_service(look.snapshot.service), width)
        lines += draw_rows([present_finding(finding) for finding in look.snapshot.findings[:3]], width)
        return lines if look.snapshot.findings else [*lines, line(Cell("  ● no findings", UP))]


def _cells(look: Look, here: str) -> tuple[Cell, ...]:
    name = Cell(f"{look.name} ◄" if look.name == here else look.name, STRONG)
    seen = Cell(format_clock(look.at, zone=False) if look.at else "-", QUIET)
    none = Cell("-", QUIET)
    snapshot = look.snapshot
    if snapshot is None:
        word = Cell("■ error", DOWN) if look.problem else Cell("loading…", CHANGING)
        return name, none, word, none, none, seen, Cell(clean(look.problem), DOWN)
    left, primary = snapshot.tolerates, snapshot.replica_set.primary
    word = SEVERITY[look.worst.severity] if look.worst else Cell("● ok", UP)
    word = SEVERITY[Severity.CRITICAL] if snapshot.service.failing else word
    lose = Cell(left.abbreviated, UP if left.app_servers and left.members else DOWN)
    says = Cell(look.worst.says if look.worst else "")
    missing = Cell("none", DOWN) if snapshot.replica_set.has_primary is False else Cell("unknown", UNKNOWN)
    leads = Cell(primary.name) if primary else missing
    return name, environment(snapshot.environment or "-"), word, lose, leads, seen, says
