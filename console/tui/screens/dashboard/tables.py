"""The tables of the dashboard: one row for each server, balancer, member and node of a snapshot."""

from collections.abc import Callable, Iterable

from console.cluster.analysis.oplog import reach_s
from console.cluster.analysis.serving import alike
from console.cluster.snapshot import AppServer, Balancer, Health, Member, Node, PoolMember, Snapshot, SpareMember
from console.presentation.states import rate_member
from console.tui.widgets.chart import bar
from console.tui.widgets.sheet import UNUSUAL, Column, LazyRows, Row, Sheet
from console.tui.widgets.styled_text import DOWN, QUIET, UNKNOWN, WARN, Cell, span
from console.tui.widgets.symbols import HEALTH, SPARE, admin_and_check, mark_status

OLD_S, LATE_TIMES = 6.0, 2.0
"""Data is shown with its age if it is older than this, and than so many intervals of its source."""
COLUMNS_OF_BALANCERS = 4
MANY = 200
"""From this number of application servers on, only those that differ have rows; all are shown as one character."""
NO_VALUE = Cell("-", QUIET)
LOADING = "loading…"
BAR = 6
METER = BAR + 6
"""The width of a bar with its percentage."""

Aged = AppServer | Balancer | Member | SpareMember


def app_servers(snapshot: Snapshot) -> Sheet:
    """Each server's own health check, its state on every balancer, sessions and latency."""
    servers, groups = snapshot.app_servers, alike(snapshot.app_servers)
    balancers = balancers_of(group[0] for group in groups)[:COLUMNS_OF_BALANCERS]
    serving = sum(len(group) for group in groups if group[0].serving)
    with_spares = (*servers, *snapshot.spare_servers)
    old = [server.name for server in with_spares if _old(server)]
    aged = bool(old)

    def row(number: int) -> Row:
        server = with_spares[number]
        return Row(server.name, (*_server(server, balancers), *_age(server, aged=aged)))

    # The cells of servers in the same state differ only in numbers.
    unusual = [group for group in groups if any(cell.style in UNUSUAL for cell in _server(group[0], balancers))]
    differing = {*old, *(server.name for group in (*unusual, snapshot.spare_servers) for server in group)}
    return Sheet(
        "APP SERVERS",
        of(serving, len(servers), "serving", any(group[0].health is Health.UNKNOWN for group in groups)),
        (
            Column("name", 4, 14),
            Column("health", 9),
            *(Column(balancer, 9, 14) for balancer in balancers),
            Column("sess", right=True, weight=5),
            Column("ms", 2, right=True, weight=3),
            *_age_column(aged),
        ),
        LazyRows([server.name for server in with_spares], row),
        "no application servers configured",
        many=len(servers) >= MANY,
        differing=frozenset(differing),
    )


def balancers(snapshot: Snapshot) -> Sheet:
    """Each balancer process."""
    there = snapshot.balancers
    up = sum(balancer.health is Health.UP for balancer in there)
    aged = any(map(_old, there))
    columns = (
        Column("name", 3, 10),
        Column("health", 9),
        Column("version", 3, 8, weight=4),
        Column("up for", right=True, weight=3),
        *_age_column(aged),
    )
    return Sheet(
        "BALANCERS",
        of(up, len(there), "up", any(b.health is Health.UNKNOWN for b in there)),
        columns,
        tuple(
            Row(
                b.name,
                (
                    Cell(b.name),
                    balancer_state(b),
                    Cell(b.version or "-"),
                    Cell(span(b.uptime_s if b.health is Health.UP else None)),
                    *_age(b, aged=aged),
                ),
            )
            for b in there
        ),
        "no balancers configured",
    )


def balancer_state(balancer: Balancer) -> Cell:
    """Its health, or why it takes no clients."""
    blocked = next((frontend for frontend in balancer.facts.frontends if frontend.blocked), None)
    return HEALTH[balancer.health] if blocked is None else Cell("■ closed" if blocked.closed else "■ full", DOWN)


def members(snapshot: Snapshot) -> Sheet:
    """Each member of the replica set: state, vote, priority, replication lag and oplog window."""
    replica_set = snapshot.replica_set
    there = replica_set.members
    with_spares: tuple[Aged, ...] = (*there, *snapshot.spare_members)
    aged = any(map(_old, with_spares))
    enough = replica_set.voters_up >= replica_set.majority > 0
    says = f"{replica_set.voters_up} of {replica_set.votes} votes, {replica_set.majority} needed"
    some_unknown = any(member.health is Health.UNKNOWN for member in there)
    if replica_set.primary is None:
        missing = "NO PRIMARY" if replica_set.has_primary is False else "Primary unknown"
        says = f"{missing}, {replica_set.voters_up} of {replica_set.votes} votes"
    if not replica_set.known:
        says = "not read yet"
    style = (
        UNKNOWN
        if some_unknown or replica_set.has_primary is None
        else QUIET
        if enough and replica_set.primary
        else DOWN
    )
    columns = (
        Column("name", 3, 10),
        Column("state", 11),
        Column("vote", right=True, weight=5),
        Column("prio", right=True, weight=4),
        Column("lag", 4, right=True, weight=8),
        Column("oplog", right=True, weight=6),
        Column("version", 3, 8, weight=3),
        *_age_column(aged),
    )
    rows = [Row(m.name, (*_member(m), *_age(m, aged=aged))) for m in there]
    rows += [Row(spare.name, (*_spare_member(spare), *_age(spare, aged=aged))) for spare in snapshot.spare_members]
    return Sheet(
        f"REPLICA SET {replica_set.name}".strip(),
        Cell(says, style) if there else Cell(""),
        columns,
        tuple(rows),
        "no replica set configured" if snapshot.looked_at else LOADING,
    )


def nodes(snapshot: Snapshot) -> Sheet:
    """Each host with its size and load."""
    there = snapshot.nodes
    columns = (
        Column("name", 4, 12),
        Column("host", 9),
        Column("domain", 4, 10, weight=5),
        Column("load per cpu", METER, right=True, weight=6),
        Column("memory", METER, right=True, weight=7),
        Column("disk", METER, right=True, weight=7),
    )
    up = sum(node.health is Health.UP for node in there)
    summary = of(up, len(there), "seen", any(node.health is Health.UNKNOWN for node in there))
    rows = LazyRows([node.name for node in there], lambda number: Row(there[number].name, _node(there[number])))
    return Sheet("NODES", summary, columns, rows, "no nodes configured")


def _server(server: AppServer, balancers: list[str]) -> Iterable[Cell]:
    yield Cell(server.name)
    yield HEALTH[server.health]
    for balancer in balancers:
        yield opinion([pool for pool in server.pools if pool.balancer == balancer]) if server.pools else SPARE
    known = any(pool.known for pool in server.pools)
    yield Cell(str(server.sessions)) if known and server.sessions is not None else NO_VALUE
    yield NO_VALUE if server.latency_ms is None else Cell(f"{server.latency_ms:.0f}")


def balancers_of(servers: Iterable[AppServer]) -> list[str]:
    """The names of the balancers that have one of these servers in a backend."""
    return sorted({pool.balancer for server in servers for pool in server.pools})


def opinion(pools: list[PoolMember]) -> Cell:
    """The state of one server on one balancer, over all backends."""
    if not pools:
        return Cell("absent", QUIET)
    if not all(pool.known for pool in pools):
        return HEALTH[Health.UNKNOWN]
    if impaired := [pool for pool in pools if pool.serving and pool.impaired]:
        return Cell("■ failing", DOWN) if any(pool.fault for pool in impaired) else Cell("▲ full", WARN)
    opinions = {admin_and_check(pool.admin, pool.check) for pool in pools}
    return opinions.pop() if len(opinions) == 1 else Cell("differs", WARN)


def _member(member: Member) -> Iterable[Cell]:
    yield Cell(member.name)
    yield mark_status(rate_member(member.state, member.health))
    yield Cell(f"{member.votes}" if member.voting else "none", "" if member.voting else QUIET)
    yield Cell(f"{member.priority:g}")
    lag = NO_VALUE if member.lag_s is None else Cell(f"{member.lag_s:.0f} s", WARN if member.lag_s > 10 else "")
    yield Cell("locked", WARN) if member.backup_lock else lag
    window_s = reach_s(member)
    yield NO_VALUE if window_s is None else Cell(span(window_s))
    yield Cell(member.version) if member.version else NO_VALUE


def _spare_member(spare: SpareMember) -> Iterable[Cell]:
    yield Cell(spare.name)
    yield SPARE if spare.health is Health.UP else Cell(f"{SPARE.text} {spare.health}", HEALTH[spare.health].style)
    for _ in ("vote", "prio", "lag", "oplog"):
        yield NO_VALUE
    yield Cell(spare.version) if spare.version else NO_VALUE


def _node(node: Node) -> tuple[Cell, ...]:
    return (
        Cell(node.name),
        HEALTH[node.health],
        Cell(node.domain or "-", QUIET),
        meter(node.load1, node.cpus),
        meter(node.memory_used_bytes, node.memory_bytes),
        meter(node.disk_used_bytes, node.disk_bytes),
    )


def meter(used: float | None, there: int | None) -> Cell:
    """A share as a bar with its percentage; a load may be above 100 %."""
    if used is None or not there:
        return NO_VALUE
    percent = 100 * used / there
    style = DOWN if percent > 95 else WARN if percent > 85 else QUIET
    return Cell(f"{bar(percent / 100, BAR)} {percent:3.0f} %", style)


def of(good: int, all_of_them: int, word: str, some_unknown: bool) -> Cell:
    """`2 of 3 up`; empty when there are none."""
    style = QUIET if good == all_of_them else UNKNOWN if some_unknown else WARN if good else DOWN
    return Cell(f"{good} of {all_of_them} {word}", style) if all_of_them else Cell("")


SHEETS: dict[str, Callable[[Snapshot], Sheet]] = {
    "app": app_servers,
    "balancer": balancers,
    "replica_set": members,
    "node": nodes,
}
"""By tier."""


def _age_column(aged: bool) -> tuple[Column, ...]:
    return (Column("seen", 4, right=True, weight=8),) if aged else ()


def _age(thing: Aged, *, aged: bool) -> tuple[Cell, ...]:
    """How old the data of a row is, if there is a column for it."""
    if not aged:
        return ()
    return (Cell("never" if thing.age_s is None else span(thing.age_s), UNKNOWN) if _old(thing) else Cell(""),)


def _old(thing: Aged) -> bool:
    every_s = thing.every_s if isinstance(thing, AppServer) else 0.0
    return thing.age_s is None or thing.age_s > max(OLD_S, LATE_TIMES * every_s)
