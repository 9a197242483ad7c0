"""The table WHERE EACH NODE IS. Its lines have one node of each tier, so the selection is a line and a tier."""

from collections.abc import Iterator, Sequence
from itertools import zip_longest
from typing import NamedTuple

from console.presentation.places import Place, PlacedNode
from console.presentation.rows import Status, StatusLevel
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell
from console.tui.widgets.symbols import SYMBOL_BY_STATUS_LEVEL, format_status
from console.tui.widgets.table import Table
from console.tui.widgets.table_data import Column, Row, TableData

TITLE = "WHERE EACH NODE IS"
COLUMN_BY_TIER = {
    "balancer": Column("balancer", 17, 40, max_share=0.23),
    "app": Column("server", 22, 48, max_share=0.33),
    "replica_set": Column("member", 8, expands=True),
}
"""The columns in the order of a request's path. Each has room for a remark, so that none moves when one appears."""
TIERS = tuple(COLUMN_BY_TIER)
PLACE_COLUMNS = {
    "domain": Column("domain", 6, max_share=0.16),
    "machine": Column("machine", 7, priority=5, max_share=0.16),
}
ARROW_COLUMN = Column("", 2, 2, priority=1)
MIN_WIDTH_FOR_ARROWS = 90
MAX_SERVERS_IN_PLACE = 6
LISTED_SERVER_COUNT = 2
"""How many servers are listed of a place that has too many, the unusual ones first. A filter finds the others."""
LEVELS_BY_URGENCY = (StatusLevel.FAILED, StatusLevel.WARNING, StatusLevel.UNKNOWN)


class Line(NamedTuple):
    """One line of a place. A node without a name stands for the servers that are not listed."""

    place: Place
    number: int
    node_by_tier: dict[str, PlacedNode | None]

    def get_name(self, tier: str) -> str | None:
        node = self.node_by_tier[tier]
        return node.name if node else None

    def get_key(self, tier: str) -> str:
        """The name of the node, so that marks and copying work as in any table of nodes."""
        return self.get_name(tier) or f" {self.place.domain} {self.place.machine} {self.number}"


class PlacesTable(Table):
    """The table of nodes by place. The selected node has brackets.

    Where the line has no node of the selected tier, its failure domain is selected.
    """

    def __init__(self) -> None:
        super().__init__("places", title=TITLE)
        self.add_class("framed")
        self.tier = "app"
        self._places: Sequence[Place] = ()
        self._summary = Status()
        self._line_by_key: dict[str, Line] = {}

    @property
    def selected_line(self) -> Line | None:
        return self._line_by_key.get(self.selected_key or "")

    @property
    def line_count(self) -> int:
        """The number of lines without a filter."""
        return sum(1 for _ in _list_lines(self._places, is_complete=False))

    def show_places(self, places: Sequence[Place], summary: Status) -> None:
        self._places = places
        self._summary = summary
        self.redraw_places()

    def select_tier(self, tier: str) -> None:
        """Select the node of another tier on the same line."""
        cursor = self.cursor
        self.tier = tier
        self.redraw_places()
        self.select(cursor)

    def toggle_mark(self) -> None:
        """Mark or unmark the selection if it is a node, because only nodes have actions."""
        if self.selected_line and self.selected_line.get_name(self.tier):
            super().toggle_mark()

    def redraw_places(self) -> None:
        """Build the rows again, after a change of the selection, the focus, the filter or the width."""
        lines = _list_lines(self._places, is_complete=bool(self.filter_text or self.problems_only))
        self._line_by_key = {line.get_key(self.tier): line for line in lines}
        labels = _list_labels(self._places)
        has_arrows = self.app.size.width >= MIN_WIDTH_FOR_ARROWS
        columns = [PLACE_COLUMNS[label] for label in labels]
        for tier, column in COLUMN_BY_TIER.items():
            columns += [ARROW_COLUMN, column] if has_arrows and tier != TIERS[0] else [column]
        selected_key = self.selected_key if self.has_focus else None
        rows = [
            Row(key, tuple(_draw_line(line, labels, self.tier if key == selected_key else "", has_arrows)))
            for key, line in self._line_by_key.items()
        ]
        summary = Cell(self._summary.label, SYMBOL_BY_STATUS_LEVEL[self._summary.severity].style)
        self.show(TableData(TITLE, summary, tuple(columns), rows, "the cluster file has no nodes"))


def _list_labels(places: Sequence[Place]) -> list[str]:
    """The columns that say something about these places."""
    labels = ["domain"] if any(place.domain for place in places) else []
    return [*labels, "machine"] if any(place.machine not in ("", place.domain) for place in places) else labels


def _list_lines(places: Sequence[Place], *, is_complete: bool) -> Iterator[Line]:
    for place in places:
        nodes = dict(place.nodes_by_tier)
        if not is_complete and len(nodes["app"]) > MAX_SERVERS_IN_PLACE:
            nodes["app"] = _shorten(nodes["app"])
        for number, line in enumerate(zip_longest(*(nodes[tier] for tier in TIERS))):
            yield Line(place, number, dict(zip(TIERS, line, strict=True)))


def _shorten(servers: Sequence[PlacedNode]) -> list[PlacedNode]:
    """Return the first servers, the unusual ones first, and a line for the rest: always the same number of lines."""
    unusual = [server for server in servers if server.status.label]
    unusual.sort(key=lambda server: [server.status.severity is not level for level in LEVELS_BY_URGENCY])
    ordered = [*unusual, *(server for server in servers if not server.status.label)]
    others = ordered[LISTED_SERVER_COUNT:]
    unusual_count = len(unusual[LISTED_SERVER_COUNT:])
    label = f"{len(others)} more, {unusual_count} unusual" if unusual_count else f"{len(others)} more"
    return [*ordered[:LISTED_SERVER_COUNT], PlacedNode("", Status(label, others[0].status.severity))]


def _draw_line(line: Line, labels: Sequence[str], selected_tier: str, has_arrows: bool) -> Iterator[Cell]:
    for label in labels:
        name = getattr(line.place, label)
        yield Cell(name or "-", styles.MUTED if line.number or not name else "")
    previous = None
    for tier, node in line.node_by_tier.items():
        if has_arrows and tier != TIERS[0]:
            yield Cell("─►" if node and previous else "", styles.MUTED)
        yield _draw_node(node, is_selected=tier == selected_tier)
        previous = node


def _draw_node(node: PlacedNode | None, *, is_selected: bool) -> Cell:
    if node is None:
        return Cell(" [ ]" if is_selected else "")
    symbol = format_status(node.status)
    name = node.name or node.status.label
    remark = f" {node.status.label}" if node.name else ""
    return Cell(f"{symbol.text[0]}{f'[{name}]' if is_selected else f' {name} '}{remark}".rstrip(), symbol.style)
