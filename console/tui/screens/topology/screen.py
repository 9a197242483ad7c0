"""The request path from the load balancers to the replica set, and the impact of losing a failure domain."""

from textual.app import ComposeResult
from textual.containers import Container
from textual.content import Content

from console.cluster.assessment.topology import domains
from console.cluster.snapshot import Snapshot
from console.presentation.states import present_finding
from console.presentation.topology import present_domain, present_reports
from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.nodes_view import NodesView
from console.tui.screens.head import compose_head
from console.tui.screens.text import TextScreen
from console.tui.screens.topology import tables as topology_tables
from console.tui.widgets.common import KeyBar, TextBlock
from console.tui.widgets.rows import draw_rows
from console.tui.widgets.styled_text import QUIET, Cell, heading, paragraph
from console.tui.widgets.table import Table

WIDE = 100
"""From this width the path goes from left to right, otherwise from top to bottom."""
TIERS = ("balancer", "app", "replica_set")
ABOUT = 3
"""The minimum number of lines for the selected node."""
LEAST = {"replica_set": 3, "balancer": 3, "domain": 3, "app": 5}
"""The minimum height of each table; further lines are given to the tables in this order."""


class TopologyScreen(NodesView):
    """Where requests go, whether the sources agree on the state of each node, and the failure domains."""

    BINDINGS = bindings("topology", "view")
    AUTO_FOCUS = "#app"
    where = "topology"

    def __init__(self, feed: Feed) -> None:
        super().__init__()
        self._feed = feed

    def compose(self) -> ComposeResult:
        """The path, the failure domains, and the selected node."""
        yield from compose_head(self._feed, "Topology")
        with Container(id="path"):
            for tier in TIERS:
                yield Table(tier, tells_changes=True)
        yield Table("domain")
        yield TextBlock(self._about, id="about-node", fixed=True)
        yield from self.foot()

    def on_mount(self) -> None:
        """Follow the cluster."""
        self._feed.changed.subscribe(self, self._show)
        self._reveal(self._feed.snapshot is not None)
        if self._feed.snapshot is not None:
            self._show(self._feed.snapshot)

    def on_resize(self) -> None:
        """Arrange the parts for the new size."""
        self._arrange()

    def on_key_bar_height_changed(self) -> None:
        """Arrange the parts for the lines that are left."""
        self._arrange()

    def on_table_moved(self) -> None:
        """Show the selected node."""
        self._tell()

    def on_descendant_focus(self) -> None:
        """Show the selected node of the other table."""
        self._tell()

    @property
    def selected(self) -> tuple[str, str] | None:
        """(tier, name) of the selected node; `domain` and its name for a failure domain, or an empty row of one."""
        found = super().selected
        if found is not None and found[1].startswith(topology_tables.FILLS):
            return "domain", found[1].strip(topology_tables.FILLS).rpartition(topology_tables.FILLS)[0]
        return found

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Failure domains have no actions."""
        if action in ("actions", "mark", "wanted") and self.is_mounted:
            return bool(self.selected and self.selected[0] != "domain")
        return super().check_action(action, parameters)

    def action_detail(self) -> None:
        """Open the details of a node, or the complete text about a failure domain."""
        if self.selected and self.selected[0] == "domain":
            self.app.push_screen(TextScreen(f"Failure domain {self.selected[1]}", self._about, self._feed))
        else:
            super().action_detail()

    def _show(self, snapshot: Snapshot) -> None:
        self._fill(snapshot)
        self._tell()
        self._arrange()

    def _reveal(self, known: bool) -> None:
        """Hide the tables until there is a snapshot."""
        self.query_one("#path").display = self.query_one("#domain").display = known

    def _fill(self, snapshot: Snapshot) -> None:
        self._reveal(True)
        sheets = {tier: sheet(snapshot) for tier, sheet in topology_tables.SHEETS.items()}
        if self.has_class("wide"):
            sheets |= topology_tables.banded(snapshot)
        for tier, sheet in sheets.items():
            self.query_one(f"#{tier}", Table).show(sheet)

    def _tell(self) -> None:
        self.query_one("#about-node", TextBlock).show(self._about)
        self.query_one(KeyBar).redraw()

    def _arrange(self) -> None:
        """Set the height of every part; the selected node gets the remaining lines."""
        wide = self.size.width >= WIDE
        if wide != self.has_class("wide") and self._feed.snapshot is not None:
            self.set_class(wide, "wide")
            self._fill(self._feed.snapshot)
        wishes = {tier: self.query_one(f"#{tier}", Table).lines for tier in (*TIERS, "domain")}
        room = self.size.height - 2 - self.query_one(KeyBar).rows - (ABOUT if self.size.height > 21 else 2)
        if wide:
            lost = min(wishes["domain"], room // 2)
            path = min(max(wishes[tier] for tier in TIERS), room - lost)
            heights = {**dict.fromkeys(TIERS, path), "domain": lost}
        else:
            heights = _shared(wishes, room)
            path = sum(heights[tier] for tier in TIERS)
        for tier, height in heights.items():
            self.query_one(f"#{tier}", Table).styles.height = height
        self.query_one("#path").styles.height = path

    def _about(self, width: int) -> list[Content]:
        snapshot = self._feed.snapshot
        if snapshot is None:
            return [paragraph((Cell(" "),), "Reading the state of every node for the first time…", width, QUIET)]
        if not self.is_mounted or self.selected is None:
            return []
        tier, name = self.selected
        parts = {"app": snapshot.app_server, "balancer": snapshot.balancer, "replica_set": snapshot.member}
        if tier == "domain":
            found = next((one for one in domains(snapshot) if (one.name or topology_tables.NONE.text) == name), None)
            section = present_domain(found) if found else None
        else:
            section = present_reports(snapshot, part) if (part := parts[tier](name)) else None
        findings = [present_finding(finding) for finding in snapshot.findings if finding.subject == name]
        return [heading(section.title, width), *draw_rows([*section.rows, *findings], width)] if section else []


def _shared(wishes: dict[str, int], room: int) -> dict[str, int]:
    """The height of each table: the minimum first, then more while there is room."""
    heights = {tier: min(wishes[tier], least) for tier, least in LEAST.items()}
    left = room - sum(heights.values())
    for tier, height in heights.items():
        more = max(0, min(wishes[tier] - height, left))
        heights[tier], left = height + more, left - more
    return heights
