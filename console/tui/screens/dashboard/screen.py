"""The dashboard: application servers, load balancers, replica set, nodes, findings and events.

The first frame appears before the first snapshot, so widgets and modules for a snapshot are loaded later.
"""

from contextlib import suppress
from typing import TYPE_CHECKING, ClassVar

from textual.app import ComposeResult
from textual.containers import Container
from textual.content import Content
from textual.worker import WorkType

from console.ports.system.error import OperatorError
from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.last_state import LastState, lines
from console.tui.nodes_view import NodesView
from console.tui.runbook_driver import RunbookDriver
from console.tui.screens.dashboard.layout import SteadyHeights
from console.tui.terminal.internals import get_time
from console.tui.widgets.common import KeyBar, Prompt, TextBlock
from console.tui.widgets.panel import Panel
from console.tui.widgets.styled_text import CHANGING, KEY, QUIET, Cell, line, paragraph
from console.tui.widgets.table import Table

if TYPE_CHECKING:
    from console.cluster.snapshot import Snapshot

WIDE = 120
"""From this width the tiers are side by side, in frames."""
WAIT_EVERY_S = 1.0
LONG_S = 3.0
"""From this time the status line shows how long the first snapshot has taken."""
BEFORE = (
    "Loading the cluster file and its plugins, then reading the state of every node. Nodes that do not answer are "
    "shown as unknown, with the reason. Press 0 then to test every connection."
)

TIERS = ("balancer", "app", "replica_set")
"""The path of a request."""


class Dashboard(NodesView):
    """The whole cluster on one screen."""

    BINDINGS = bindings("dashboard", "view")
    AUTO_FOCUS = "#app"
    where: ClassVar[str] = "dashboard"

    def __init__(self, feed: Feed, guide: RunbookDriver, cluster: str, last: LastState | None = None) -> None:
        super().__init__()
        self._feed = feed
        self._guide = guide
        self._cluster = cluster
        self._last = last
        self._complete = False
        self._waited_s = 0.0
        self._steady = SteadyHeights()
        self._changing = ""
        """The run that holds the lease."""

    def compose(self) -> ComposeResult:
        """Header, status line and keys; the rest follows with the first snapshot."""
        yield TextBlock(self._header, id="header", fixed=True)
        yield TextBlock(self._standing, id="standing", fixed=True)
        yield TextBlock(self._before, id="before")
        yield KeyBar("dashboard", "view")

    def on_mount(self) -> None:
        """Follow the cluster."""
        self._waits = self.set_interval(WAIT_EVERY_S, self._wait_on)
        self._feed.changed.subscribe(self, self._show)
        self._guide.changed.subscribe(self, lambda _: self.query_one("#header", TextBlock).show(self._header))

    def on_resize(self) -> None:
        """Arrange the parts for the new size."""
        self._steady = SteadyHeights()
        self.set_class(self.size.width >= WIDE, "wide")  # before the parts exist: otherwise each is styled twice
        self._arrange()

    def on_key_bar_height_changed(self) -> None:
        """Arrange the parts for the lines that are left."""
        self._arrange()

    def on_screen_resume(self) -> None:
        """Arrange the parts for the current snapshot; another screen may have ended or left a change."""
        self._arrange()
        if self._complete:
            self._update_interrupted()

    def on_screen_suspend(self) -> None:
        """End a pause: other screens show live data."""
        self._feed.pause(False)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Before the first snapshot allow only help and quit; `progress` and `way_back` need a run."""
        if not self._complete:
            return action in ("help", "leave")
        if action == "progress":
            return self._feed.session.run is not None
        if action == "way_back":
            return self._feed.reversal is not None
        return super().check_action(action, parameters)

    async def _show(self, snapshot: "Snapshot") -> None:
        from console.tui.screens.dashboard.tables import SHEETS

        with self.app.batch_update():  # one frame, also when the parts have just been created
            if not self._complete:
                await self._complete_it()
            for tier, sheet in SHEETS.items():
                self.query_one(f"#{tier}", Table).show(sheet(snapshot))
            self.query_one("#header", TextBlock).show(self._header)
            self.query_one("#standing", TextBlock).show(self._standing)
            self.query_one(KeyBar).redraw()
            self._arrange()
        changing = snapshot.lease.run if snapshot.lease else ""
        if changing != self._changing:  # the former run has ended, or was interrupted
            self._changing = changing
            self._update_interrupted()

    def _wait_on(self) -> None:
        self._waited_s += WAIT_EVERY_S
        self.query_one("#standing", TextBlock).show(self._standing)
        self.query_one("#before", TextBlock).show(self._before)

    def _before(self, width: int) -> list[Content]:
        """Until the first snapshot: the last known state with its age, or an explanation."""
        return lines(self._last, width) if self._last else [paragraph((Cell(" "),), BEFORE, width, QUIET)]

    async def _complete_it(self) -> None:
        self._waits.stop()
        await self.query_one("#before").remove()
        await self.mount(
            Container(*(Table(tier, tells_changes=True) for tier in TIERS), id="tiers"),
            Panel(id="grid"),
            Panel(id="findings"),
            Panel(id="trends"),
            Container(
                Table("node", tells_changes=True), Container(Panel(id="now"), Panel(id="events"), id="side"), id="below"
            ),
            Panel(id="domains"),
            Prompt(self._names),
            before=self.query_one(KeyBar),
        )
        self._complete = True
        self.query_one("#app").focus()

    def _update_interrupted(self) -> None:
        # Not a coroutine: that of a worker that is cancelled before its start would never be awaited.
        work: WorkType[None] = self._read_interrupted
        self.run_worker(work, exclusive=True, group="interrupted")

    async def _read_interrupted(self) -> None:
        from console.tui.leaving import interrupted

        with suppress(OperatorError):  # the console has shown the problem when it started
            self._feed.interrupted = await interrupted(self._feed)

    def _arrange(self) -> None:
        """Set the height of every part, and fill the panels."""
        snapshot = self._feed.snapshot
        if not self._complete or snapshot is None:
            return
        from console.tui.screens.dashboard.layout import narrow, wide
        from console.tui.screens.dashboard.panels import fill, grid_height
        from console.tui.screens.dashboard.text import FindingsText

        now_s = get_time()
        tables = {tier: self.query_one(f"#{tier}", Table).lines for tier in (*TIERS, "node")}
        lines = {tier: self._steady.of(tier, needed, now_s) for tier, needed in tables.items()}
        room = self.size.height - 2 - self.query_one(KeyBar).rows
        text = FindingsText(snapshot, self.size.width - 2)
        findings = self._steady.of("findings", len(text.part(room)[1]) if snapshot.findings else 0, now_s)
        grid = grid_height(snapshot, self.size.width - 2)
        if self.has_class("wide"):
            found = wide(room, lines, findings, grid)
        else:
            focused = self.focused if isinstance(self.focused, Table) else self._filtered
            found = narrow(room, lines, findings, grid, (focused and focused.id) or "")
        for name, height in found.items():
            part = self.query_one(f"#{name}")
            part.display = height > 0
            part.styles.height = height
        fill(self, self._feed, self._guide, found, text)

    def _header(self, width: int) -> list[Content]:
        if self._feed.snapshot is None:
            return [line(Cell(" Watchkeeper  ", KEY), Cell(self._cluster, "bold"))]
        from console.tui.screens.dashboard import text as dashboard_text

        session = self._feed.session
        why = (session.journal_problem or "read-only") if session.read_only else ""
        return [dashboard_text.header(self._feed, width, why, self._guide)]

    def _standing(self, width: int) -> list[Content]:
        if self._feed.snapshot is None:
            waited = f" for {self._waited_s:.0f} s" if self._waited_s >= LONG_S else ""
            return [line(Cell(f" connecting…{waited}", CHANGING))]
        from console.tui.screens.verdict import verdict_line

        return [verdict_line(self._feed, width)]
