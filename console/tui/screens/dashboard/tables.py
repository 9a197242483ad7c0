"""The tables of the dashboard: one row for each server, balancer, member and node of a snapshot."""

from collections.abc import Callable, Iterable

from console.cluster.analysis.oplog import get_full_oplog_window_s
from console.cluster.analysis.serving import group_by_state
from console.cluster.analysis.weights import find_unusual_weights, format_weight
from console.cluster.snapshot import AppServer, Balancer, Health, Member, Node, Snapshot, SpareMember
from console.presentation.states import classify_member
from console.tui.widgets.chart import draw_bar
from console.tui.widgets.styled_text import DOWN_STYLE, MUTED_STYLE, UNKNOWN_STYLE, WARNING_STYLE, Cell, format_duration
from console.tui.widgets.symbols import CELL_BY_HEALTH, SPARE_NODE_CELL, format_server_state, format_status
from console.tui.widgets.table_data import Column, LazyRows, Row, TableData

STALE_AFTER_S, STALE_AFTER_INTERVALS = 6.0, 2.0
"""Data is shown with its age if it is older than this, and than so many intervals of its source."""
MAX_BALANCER_COLUMNS = 4
MIN_SERVERS_FOR_GRID = 200
"""From this number of application servers on, only those that differ have rows; all are shown as one character."""
NO_VALUE_CELL = Cell("-", MUTED_STYLE)
STYLE_BY_FAILOVER_ROLE = {"holder": "bold", "stopped": WARNING_STYLE, "fault": WARNING_STYLE, "unknown": UNKNOWN_STYLE}
LOADING_TEXT = "loading…"
BAR_WIDTH = 6
USAGE_METER_WIDTH = BAR_WIDTH + 6
"""The width of a bar with its percentage."""

ObservedNode = AppServer | Balancer | Member | SpareMember


def make_server_table(snapshot: Snapshot) -> TableData:
    """Each server's own health check, its state on every balancer, sessions and latency."""
    servers, groups = snapshot.app_servers, group_by_state(snapshot.app_servers)
    balancers = list_balancer_names(group[0] for group in groups)[:MAX_BALANCER_COLUMNS]
    serving = sum(len(group) for group in groups if group[0].is_serving)
    with_spares = (*servers, *snapshot.spare_servers)
    stale = [server.name for server in with_spares if _is_stale(server)]
    show_age, reweighted = bool(stale), find_unusual_weights(snapshot)

    def make_row(index: int) -> Row:
        server = with_spares[index]
        weight = [Cell(format_weight(server), WARNING_STYLE if server.name in reweighted else "")] if reweighted else []
        return Row(server.name, (*_make_server_cells(server, balancers), *weight, *_format_age(server, show_age)))

    # The cells of servers in the same state differ only in numbers.
    unusual = [group for group in groups if Row("", tuple(_make_server_cells(group[0], balancers))).has_abnormal_state]
    unusual_keys = {*stale, *(server.name for group in (*unusual, snapshot.spare_servers) for server in group)}
    return TableData(
        "APP SERVERS",
        format_ratio(serving, len(servers), "serving", any(group[0].health is Health.UNKNOWN for group in groups)),
        (
            Column("name", 4, 14),
            Column("health", 9),
            *(Column(balancer, 9, 14) for balancer in balancers),
            Column("sess", align_right=True, priority=5),
            Column("ms", 2, align_right=True, priority=3),
            *([Column("wgt", align_right=True, priority=7)] if reweighted else []),
            *_make_age_column(show_age),
        ),
        LazyRows([server.name for server in with_spares], make_row),
        "no application servers configured",
        hide_normal_rows=len(servers) >= MIN_SERVERS_FOR_GRID,
        abnormal_row_keys=frozenset(unusual_keys | reweighted),
    )


def make_balancer_table(snapshot: Snapshot) -> TableData:
    """Each balancer process."""
    balancers = snapshot.balancers
    up = sum(balancer.health is Health.UP for balancer in balancers)
    show_age = any(map(_is_stale, balancers))
    show_failover = any(balancer.failover for balancer in balancers)
    columns = (
        Column("name", 3, 10),
        Column("health", 9),
        *([Column("address", 7, priority=7)] if show_failover else []),
        Column("version", 3, 8, priority=4),
        Column("up for", align_right=True, priority=3),
        *_make_age_column(show_age),
    )
    summary = format_ratio(up, len(balancers), "up", any(b.health is Health.UNKNOWN for b in balancers))
    rows = tuple(Row(b.name, (*_make_balancer_cells(b, show_failover), *_format_age(b, show_age))) for b in balancers)
    return TableData("BALANCERS", summary, columns, rows, "no balancers configured")


def _make_balancer_cells(balancer: Balancer, show_failover: bool) -> Iterable[Cell]:
    uptime = format_duration(balancer.uptime_s if balancer.health is Health.UP else None)
    role = balancer.failover.role if balancer.failover else "-"
    failover = [Cell(role, STYLE_BY_FAILOVER_ROLE.get(role, MUTED_STYLE))] if show_failover else []
    return Cell(balancer.name), format_balancer_state(balancer), *failover, Cell(balancer.version or "-"), Cell(uptime)


def format_balancer_state(balancer: Balancer) -> Cell:
    """Its health, or why it takes no clients."""
    blocked = next((frontend for frontend in balancer.facts.frontends if frontend.is_blocking_clients), None)
    return (
        CELL_BY_HEALTH[balancer.health]
        if blocked is None
        else Cell("■ closed" if blocked.closed else "■ full", DOWN_STYLE)
    )


def make_member_table(snapshot: Snapshot) -> TableData:
    """Each member of the replica set: state, vote, priority, replication lag and oplog window."""
    replica_set = snapshot.replica_set
    members = replica_set.members
    with_spares: tuple[ObservedNode, ...] = (*members, *snapshot.spare_members)
    show_age = any(map(_is_stale, with_spares))
    has_majority = replica_set.voters_up >= replica_set.majority > 0
    summary = f"{replica_set.voters_up} of {replica_set.votes} votes, {replica_set.majority} needed"
    some_unknown = any(member.health is Health.UNKNOWN for member in members)
    if replica_set.primary is None:
        missing = "NO PRIMARY" if replica_set.has_primary is False else "Primary unknown"
        summary = f"{missing}, {replica_set.voters_up} of {replica_set.votes} votes"
    if not replica_set.is_known:
        summary = "not read yet"
    style = MUTED_STYLE if has_majority and replica_set.primary else DOWN_STYLE
    if some_unknown or replica_set.has_primary is None:
        style = UNKNOWN_STYLE
    columns = (
        Column("name", 3, 10),
        Column("state", 11),
        Column("vote", align_right=True, priority=5),
        Column("prio", align_right=True, priority=4),
        Column("lag", 4, align_right=True, priority=8),
        Column("oplog", align_right=True, priority=6),
        Column("version", 3, 8, priority=3),
        *_make_age_column(show_age),
    )
    rows = [Row(m.name, (*_make_member_cells(m), *_format_age(m, show_age))) for m in members]
    rows += [Row(m.name, (*_make_spare_cells(m), *_format_age(m, show_age))) for m in snapshot.spare_members]
    title = f"REPLICA SET {replica_set.name}".strip()
    empty_text = "no replica set configured" if snapshot.has_been_read else LOADING_TEXT
    return TableData(title, Cell(summary, style) if members else Cell(""), columns, tuple(rows), empty_text)


def make_node_table(snapshot: Snapshot) -> TableData:
    """Each host with its size and load."""
    nodes = snapshot.nodes
    columns = (
        Column("name", 4, 12),
        Column("host", 9),
        Column("domain", 4, 10, priority=5),
        Column("load per cpu", USAGE_METER_WIDTH, align_right=True, priority=6),
        Column("memory", USAGE_METER_WIDTH, align_right=True, priority=7),
        Column("disk", USAGE_METER_WIDTH, align_right=True, priority=7),
    )
    up = sum(node.health is Health.UP for node in nodes)
    summary = format_ratio(up, len(nodes), "seen", any(node.health is Health.UNKNOWN for node in nodes))
    rows = LazyRows([node.name for node in nodes], lambda index: Row(nodes[index].name, _make_node_cells(nodes[index])))
    return TableData("NODES", summary, columns, rows, "no nodes configured")


def _make_server_cells(server: AppServer, balancers: list[str]) -> Iterable[Cell]:
    yield Cell(server.name)
    yield CELL_BY_HEALTH[server.health]
    for balancer in balancers:
        yield format_pool_state(server, balancer) if server.entries else SPARE_NODE_CELL
    known = any(pool.known for pool in server.entries)
    yield Cell(str(server.sessions)) if known and server.sessions is not None else NO_VALUE_CELL
    yield NO_VALUE_CELL if server.latency_ms is None else Cell(f"{server.latency_ms:.0f}")


def list_balancer_names(servers: Iterable[AppServer]) -> list[str]:
    """The names of the balancers that have one of these servers in a backend."""
    return sorted({pool.balancer for server in servers for pool in server.entries})


def format_pool_state(server: AppServer, balancer: str) -> Cell:
    """The state of one server on one balancer, over all backends."""
    pools = [pool for pool in server.entries if pool.balancer == balancer]
    if not pools:
        return Cell("absent", MUTED_STYLE)
    if not all(pool.known for pool in pools):
        return CELL_BY_HEALTH[Health.UNKNOWN]
    if impaired := [pool for pool in pools if pool.serving and pool.is_impaired]:
        return Cell("■ failing", DOWN_STYLE) if any(pool.fault for pool in impaired) else Cell("▲ full", WARNING_STYLE)
    states = {format_server_state(pool.admin, pool.check) for pool in pools}
    return states.pop() if len(states) == 1 else Cell("differs", WARNING_STYLE)


def _make_member_cells(member: Member) -> Iterable[Cell]:
    yield Cell(member.name)
    yield format_status(classify_member(member.state, member.health))
    yield Cell(f"{member.votes}" if member.voting else "none", "" if member.voting else MUTED_STYLE)
    yield Cell(f"{member.priority:g}")
    lag = (
        NO_VALUE_CELL
        if member.lag_s is None
        else Cell(f"{member.lag_s:.0f} s", WARNING_STYLE if member.lag_s > 10 else "")
    )
    yield Cell("locked", WARNING_STYLE) if member.backup_lock else lag
    window_s = get_full_oplog_window_s(member)
    yield NO_VALUE_CELL if window_s is None else Cell(format_duration(window_s))
    yield Cell(member.version) if member.version else NO_VALUE_CELL


def _make_spare_cells(spare: SpareMember) -> Iterable[Cell]:
    yield Cell(spare.name)
    style = CELL_BY_HEALTH[spare.health].style
    yield SPARE_NODE_CELL if spare.health is Health.UP else Cell(f"{SPARE_NODE_CELL.text} {spare.health}", style)
    for _ in ("vote", "prio", "lag", "oplog"):
        yield NO_VALUE_CELL
    yield Cell(spare.version) if spare.version else NO_VALUE_CELL


def _make_node_cells(node: Node) -> tuple[Cell, ...]:
    return (
        Cell(node.name),
        CELL_BY_HEALTH[node.health],
        Cell(node.domain or "-", MUTED_STYLE),
        format_usage_meter(node.load1, node.cpus),
        format_usage_meter(node.memory_used_bytes, node.memory_bytes),
        format_usage_meter(node.disk_used_bytes, node.disk_bytes),
    )


def format_usage_meter(used: float | None, total: int | None) -> Cell:
    """A share as a bar with its percentage; a load may be above 100 %."""
    if used is None or not total:
        return NO_VALUE_CELL
    percent = 100 * used / total
    style = DOWN_STYLE if percent > 95 else WARNING_STYLE if percent > 85 else MUTED_STYLE
    return Cell(f"{draw_bar(percent / 100, BAR_WIDTH)} {percent:3.0f} %", style)


def format_ratio(good: int, total: int, label: str, some_unknown: bool) -> Cell:
    """`2 of 3 up`; empty when there are none."""
    style = MUTED_STYLE if good == total else UNKNOWN_STYLE if some_unknown else WARNING_STYLE if good else DOWN_STYLE
    return Cell(f"{good} of {total} {label}", style) if total else Cell("")


TABLE_BUILDERS: dict[str, Callable[[Snapshot], TableData]] = {
    "app": make_server_table,
    "balancer": make_balancer_table,
    "replica_set": make_member_table,
    "node": make_node_table,
}
"""By tier."""


def _make_age_column(show_age: bool) -> tuple[Column, ...]:
    return (Column("seen", 4, align_right=True, priority=8),) if show_age else ()


def _format_age(node: ObservedNode, show_age: bool) -> tuple[Cell, ...]:
    """How old the data of a row is, if there is a column for it."""
    if not show_age:
        return ()
    age = "never" if node.age_s is None else format_duration(node.age_s)
    return (Cell(age, UNKNOWN_STYLE) if _is_stale(node) else Cell(""),)


def _is_stale(node: ObservedNode) -> bool:
    interval_s = node.poll_interval_s if isinstance(node, AppServer) else 0.0
    return node.age_s is None or node.age_s > max(STALE_AFTER_S, STALE_AFTER_INTERVALS * interval_s)
