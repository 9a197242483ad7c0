"""Draws the tables of `console.presentation.tiers`: their titles, summaries and the widths of their columns."""

from collections.abc import Callable
from typing import Any

from msgspec.structs import replace
from rich.cells import cell_len

from console.cluster.routing.serving import find_unusual_weights, group_by_state
from console.cluster.snapshot import Snapshot
from console.presentation.rows import Status
from console.presentation.summaries import count_balancers, count_seen_hosts, count_serving, count_votes
from console.presentation.tiers import (
    NO_VALUE,
    USAGE_WARNING_SHARE,
    Phrase,
    TableValue,
    TierTable,
    Usage,
    is_stale,
    list_backend_sets,
    present_balancers,
    present_hosts,
    present_members,
    present_servers,
)
from console.tui.widgets import styles
from console.tui.widgets.chart import draw_bar
from console.tui.widgets.styled_text import Cell
from console.tui.widgets.symbols import SYMBOL_BY_STATUS_LEVEL, format_status
from console.tui.widgets.table_data import Column, LazyRows, Row, TableData, list_row_keys

MIN_SERVERS_FOR_GRID = 200
"""The number of servers from which only those that differ have rows, and each is one character in a grid."""
MAX_ROWS_BELOW_ONE_LINE = 8
"""The most rows for which title and headings share one line.

The title of a longer table needs a line of its own, for the number of rows that are not visible.
"""
MAX_NAME_WIDTH = 28
BACKENDS_TITLE = "backends"
MAX_BACKENDS_WIDTH = 20
BAR_WIDTH = 6
USAGE_METER_WIDTH = BAR_WIDTH + 6
"""The width of a bar with its percentage."""
MEMORY_LIMIT_COLUMN = Column("memory", 8, 8, align_right=True, priority=6)
COLUMN_BY_TITLE = {
    column.title: column
    for column in (
        Column("from"),
        Column("health", 9, 9),
        Column("status", 13, 13),
        Column("IP", 4),
        Column("req/s", 5, 5, align_right=True, priority=8),
        Column("err", 5, 5, align_right=True, priority=8),
        Column("ms", 5, 5, align_right=True, priority=7),
        Column("check", 5, 5, align_right=True, priority=7),
        Column("sess", 4, 4, align_right=True, priority=5),
        Column("wgt", align_right=True, priority=6),
        Column("traffic", USAGE_METER_WIDTH, align_right=True, priority=2),
        Column("state", 12, 12),
        Column("lag", 6, 6, align_right=True, priority=8),
        Column("vote", 7, 7, align_right=True, priority=8),
        Column("copies from", 11, 11, priority=5, replaces_covered_heading=True),
        Column("version", 7, 7, priority=2),
        Column("oplog", 6, 6, align_right=True, priority=4),
        Column("host", 9),
        Column("roles", 9, 9, priority=8),
        Column("domain", 4, 10, priority=3),
        Column("load per cpu", USAGE_METER_WIDTH, align_right=True, priority=6),
        Column("memory", USAGE_METER_WIDTH, align_right=True, priority=7),
        Column("disk", USAGE_METER_WIDTH, align_right=True, priority=7),
    )
}
"""The columns of the tiers. Each is as wide as its widest value can be, so that none moves when a value changes."""


def make_server_table(snapshot: Snapshot) -> TableData:
    servers = snapshot.app_servers
    groups = group_by_state(servers)
    summary = count_serving(snapshot)
    data = _make_table(present_servers(snapshot), "SERVERS", summary, 14, "no application servers configured")
    data = _name_backends(data, snapshot)
    index_by_name = {name: index for index, name in enumerate(list_row_keys(data.rows))}
    # The cells of servers in the same state differ only in numbers.
    unusual = [group for group in groups if data.rows[index_by_name[group[0].name]].has_abnormal_state]
    unusual += [snapshot.spare_servers, [server for server in servers if is_stale(server)]]
    unusual_keys = frozenset(server.name for group in unusual for server in group) | find_unusual_weights(snapshot)
    return replace(data, hide_normal_rows=len(servers) >= MIN_SERVERS_FOR_GRID, abnormal_row_keys=unusual_keys)


def _name_backends(data: TableData, snapshot: Snapshot) -> TableData:
    """Return the table with its column of backends sized, and with the backends that all servers share in its frame.

    Such backends make the column less important: it is needed only without a frame.
    """
    sets = list_backend_sets(snapshot) if snapshot.managed_balancers else set()
    common = min(sets) if len(sets) == 1 else ""
    names = {name for balancer in snapshot.balancers for name in balancer.backend_names}
    names.update(entry.backend for group in group_by_state(snapshot.app_servers) for entry in group[0].entries)
    width = min(MAX_BACKENDS_WIDTH, max(len(BACKENDS_TITLE), cell_len(common or ", ".join(names))))
    backends = Column(BACKENDS_TITLE, width, width, priority=9 if len(sets) > 1 else 6)
    return replace(_replace_columns(data, backends), frame_note=common and f"in {common}")


def _replace_columns(data: TableData, *columns: Column) -> TableData:
    """The table with these columns in the place of those that have their titles."""
    by_title = {column.title: column for column in columns}
    return replace(data, columns=tuple(by_title.get(column.title, column) for column in data.columns))


def make_balancer_table(snapshot: Snapshot) -> TableData:
    summary = count_balancers(snapshot.managed_balancers)
    return _make_table(present_balancers(snapshot), "BALANCERS", summary, 10, "no load balancers configured")


def make_member_table(snapshot: Snapshot) -> TableData:
    title = f"REPLICA SET {snapshot.replica_set.name}".strip()
    empty_text = "no replica set configured" if snapshot.has_been_read else "loading…"
    data = _make_table(present_members(snapshot), title, count_votes(snapshot.replica_set), 10, empty_text)
    tree_width = cell_len(data.rows[0].cells[1].text) if snapshot.replica_set.members else len("from")
    return _replace_columns(data, Column("from", tree_width, tree_width, is_drawing=True), MEMORY_LIMIT_COLUMN)


def make_node_table(snapshot: Snapshot) -> TableData:
    table = present_hosts(snapshot)
    return _make_table(table, "HOSTS", count_seen_hosts(table.nodes), 12, "no nodes configured")


TABLE_BUILDERS: dict[str, Callable[[Snapshot], TableData]] = {
    "app": make_server_table,
    "balancer": make_balancer_table,
    "replica_set": make_member_table,
    "node": make_node_table,
}
"""The function that makes the table of each tier."""


def _make_table(table: TierTable, title: str, summary: Phrase, name_width: int, empty_text: str) -> TableData:
    titles = [column.short.title for column in table.columns if column.short]
    # The other columns are named after balancers.
    columns = (COLUMN_BY_TITLE.get(title) or Column(title, max(7, len(title))) for title in titles)
    nodes = (*table.nodes, *table.spares)
    names = [node.name for node in nodes]
    rows = LazyRows(names, lambda index: _make_row(table, nodes[index]))
    width = _choose_name_width(list(map(table.get_label, nodes)), name_width)
    data = TableData(title, make_cell(summary), (Column("name", width, width), *columns), rows, empty_text)
    return (
        replace(data, title_columns=3 if titles[0] == "from" else 2) if len(nodes) <= MAX_ROWS_BELOW_ONE_LINE else data
    )


def _choose_name_width(names: list[str], usual_limit: int) -> int:
    """Return the width of the names. Long ones are cut off, unless two would then look the same.

    That would happen to `mongo-repl-1` and `mongo-repl-2`.
    """
    longest = max([4, *map(cell_len, names)])
    if longest <= usual_limit:
        return longest
    beginnings = {name[: usual_limit - 1] for name in names}
    return usual_limit if len(beginnings) == len(names) else min(longest, MAX_NAME_WIDTH)


def _make_row(table: TierTable, node: Any) -> Row:
    cells = (make_cell(column.short.read(node)) for column in table.columns if column.short)
    return Row(node.name, (Cell(table.get_label(node)), *cells))


def make_cell(value: TableValue | Cell) -> Cell:
    match value:
        case Cell():
            return value
        case Status():
            return format_status(value)
        case Phrase():
            return Cell(value.text, SYMBOL_BY_STATUS_LEVEL[value.level].style)
        case Usage():
            return format_usage_meter(*value)
    return Cell(value)


def format_usage_meter(used: float | None, total: float | None, is_limit: bool = True) -> Cell:
    """A share as a bar with its percentage; a load may be above 100 %."""
    if used is None or not total:
        return make_cell(NO_VALUE)
    percent = 100 * used / total
    text = f"{percent:3.0f} % {draw_bar(percent / 100, BAR_WIDTH)}"
    if is_limit and percent > 95:
        return Cell(text, styles.DOWN)
    return Cell(text, styles.WARNING if is_limit and percent > 100 * USAGE_WARNING_SHARE else styles.MUTED)
