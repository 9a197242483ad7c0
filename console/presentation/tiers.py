"""The table of each tier: its columns and their values, for the dashboard and for the text of `status`.

The dashboard has little room, so it shows the short form of a value. Text has the long one, with reasons and units.
"""

from collections.abc import Callable, Sequence
from functools import partial
from itertools import groupby
from operator import attrgetter
from typing import Any, NamedTuple

from msgspec.structs import replace

from console.base.values.bytesize import format_short_bytes
from console.base.values.duration import format_rounded_duration
from console.base.values.freshness import is_not_read_yet
from console.cluster.findings.machines import SILENT_MACHINE_CODE
from console.cluster.history.samples import sum_known_values
from console.cluster.replication.oplog import get_full_oplog_window_s
from console.cluster.routing.serving import find_unusual_weights, format_weight, group_by_state
from console.cluster.simulated_hosts import is_lab
from console.cluster.snapshot import (
    Admin,
    AppServer,
    Balancer,
    Fault,
    Health,
    Member,
    Node,
    PoolMember,
    Snapshot,
    SpareMember,
)
from console.cluster.snapshot.machines import (
    MachineNodes,
    find_shared_machine,
    list_machines,
    list_shared_machines,
)
from console.cluster.snapshot.outcomes import add_up
from console.presentation.replication_tree import draw_replication_tree, list_sync_sources
from console.presentation.rows import Status, StatusLevel, format_number, format_value
from console.presentation.states import (
    SPARE_NODE_STATUS,
    STATUS_BY_HEALTH,
    UNMANAGED_STATUS,
    classify_member,
    classify_pool_member,
    describe_special_purpose,
    format_age,
    get_shown_check,
    present_balancer_health,
)

STALE_AFTER_S = 6.0
STALE_AFTER_INTERVALS = 2.0
"""Data is shown with its age if it is older than STALE_AFTER_S, and than so many intervals of its source."""
MAX_BALANCER_COLUMNS = 4
LAG_WARNING_S = 10
LAB_MACHINE_NAME = "localhost"
USAGE_WARNING_SHARE = 0.85
SHORT_NOUN_BY_ROLE = {"balancer": "lb", "app": "app", "member": "db"}


class Phrase(NamedTuple):
    """A text in the colour of a level; unlike a `Status`, it gets no symbol."""

    text: str
    level: StatusLevel = StatusLevel.PLAIN


class Usage(NamedTuple):
    """How much of a resource is used."""

    used: float | None
    total: float | None
    is_limit: bool = True
    """Whether it is a problem to come near the total."""


TableValue = str | Phrase | Status | Usage
ObservedNode = AppServer | Balancer | Member | SpareMember
NO_VALUE = Phrase("-", StatusLevel.QUIET)
PHRASE_BY_FAILOVER_ROLE = {
    "holder": Phrase("◆ IP", StatusLevel.PROMINENT),
    "stopped": Phrase("▲ IP", StatusLevel.WARNING),
    "fault": Phrase("▲ IP", StatusLevel.WARNING),
    "unknown": Phrase("? IP", StatusLevel.UNKNOWN),
}
"""The mark of a load balancer that holds the virtual address, could not take it, or for which that is unknown."""


class ShortForm(NamedTuple):
    """The title and the values of a column on the dashboard."""

    title: str
    read: Callable[[Any], TableValue]


class LongForm(NamedTuple):
    """The title and the values of a column in text."""

    title: str
    read: Callable[[Any], str | Phrase]


class TierColumn(NamedTuple):
    """One fact about each node of a tier; a front end leaves it out if it lacks the form that it needs."""

    short: ShortForm | None = None
    long: LongForm | None = None


class TierTable(NamedTuple):
    """The nodes of a tier, and the columns after their names."""

    noun: str
    nodes: Sequence[Any]
    spares: Sequence[Any]
    """The spare nodes, which only the dashboard lists."""
    columns: Sequence[TierColumn]
    get_label: Callable[[Any], str] = attrgetter("name")
    """What is shown as the name of a row."""


AGE_COLUMN = TierColumn(long=LongForm("seen", lambda node: format_age(node.age_s)))


def present_disk_usage(snapshot: Snapshot, node: Node) -> Usage:
    """Return the disk usage of a node. It is unknown while a member's data disk cannot be measured.

    The root disk would otherwise pass for the data disk. One that is nearly full is still shown, because it may be why
    the member is down.
    """
    usage = _get_disk_usage(node)
    member = snapshot.find_member(node.name)
    lacks_data_disk = member and member.health is not Health.UP and not node.data_disk
    return Usage(None, None) if lacks_data_disk and _compute_disk_fraction(node) <= USAGE_WARNING_SHARE else usage


def _get_disk_usage(node: Node) -> Usage:
    """Return the usage of space, or that of inodes if only they run out: such a disk is full despite its free space."""
    if (disk := node.data_disk) and disk.lacks_inodes and not disk.lacks_space:
        return Usage(disk.inodes - disk.free_inodes, disk.inodes)
    return Usage(node.disk_used_bytes, node.disk_bytes)


def present_servers(snapshot: Snapshot) -> TierTable:
    """Each server's own health check, its state on every balancer, and what becomes of its requests."""
    reweighted = find_unusual_weights(snapshot)

    def present_weight(server: AppServer) -> Phrase:
        return Phrase(format_weight(server), StatusLevel.WARNING if server.name in reweighted else StatusLevel.PLAIN)

    def present_state(server: AppServer, balancer: str) -> TableValue:
        return "" if server in snapshot.spare_servers else present_pool_state(snapshot, server, balancer)

    def present_health(server: AppServer) -> Status:
        return _present_spare(server) if server in snapshot.spare_servers else _present_health(server)

    def present_share(server: AppServer) -> TableValue:
        return Usage(_sum_requests_per_s(server), snapshot.load.requests_per_s, is_limit=False)

    def if_counted(title: str, read: Callable[[AppServer], TableValue]) -> TierColumn:
        return TierColumn(ShortForm(title, read) if is_counted else None)

    is_counted = snapshot.may_count_requests
    columns = [
        TierColumn(ShortForm("health", present_health), LongForm("health", _describe_health)),
        *(TierColumn(ShortForm(name, partial(present_state, balancer=name))) for name in list_balancer_names(snapshot)),
        TierColumn(ShortForm("backends", _present_backends) if snapshot.managed_balancers else None),
        TierColumn(long=LongForm("pools", partial(_describe_pools, show_weight=bool(reweighted)))),
        TierColumn(long=LongForm("sessions", lambda server: format_number(server.sessions, "{}", "-"))),
        if_counted("req/s", lambda server: _present_number(_sum_requests_per_s(server))),
        if_counted("err", _present_errors),
        _make_response_time_column(snapshot),
        if_counted("sess", _present_sessions),
        if_counted("traffic", present_share),
        TierColumn(ShortForm("wgt", present_weight) if reweighted else None),
        AGE_COLUMN,
    ]
    return TierTable("application server", snapshot.app_servers, snapshot.spare_servers, columns)


def present_balancers(snapshot: Snapshot) -> TierTable:
    """Each balancer process, and its virtual address if any of them has one."""
    if snapshot.unmanaged_balancer:
        column = TierColumn(ShortForm("status", present_balancer_state), LongForm("health", _describe_unmanaged))
        return TierTable("balancer", snapshot.balancers, (), [column])
    failover = TierColumn(
        ShortForm("IP", _present_failover_role),
        LongForm("virtual address", lambda balancer: balancer.failover.describe() if balancer.failover else ""),
    )
    columns = [
        TierColumn(ShortForm("health", present_balancer_state), LongForm("health", _describe_health)),
        *([failover] if any(balancer.failover for balancer in snapshot.balancers) else []),
        TierColumn(ShortForm("req/s", _present_balancer_requests) if snapshot.may_count_requests else None),
        TierColumn(long=LongForm("version", lambda balancer: balancer.version)),
        TierColumn(long=LongForm("up for", lambda balancer: format_number(balancer.uptime_s, "{} s", ""))),
        AGE_COLUMN,
    ]
    return TierTable("balancer", snapshot.balancers, (), columns)


def present_members(snapshot: Snapshot) -> TierTable:
    """Each member of the replica set: from whom it copies, its state, replication lag and oplog window."""
    tree = draw_replication_tree(snapshot.replica_set)
    sources = list_sync_sources(snapshot.replica_set)
    columns = [
        TierColumn(ShortForm("from", lambda member: Phrase(tree.get(member.name, ""), StatusLevel.QUIET))),
        TierColumn(ShortForm("state", _present_state_and_purpose), LongForm("state", _describe_member_state)),
        TierColumn(long=LongForm("health", _describe_health)),
        TierColumn(long=LongForm("votes", lambda member: str(member.votes))),
        TierColumn(
            _unless_spare("lag", _present_lag), LongForm("lag", lambda member: format_number(member.lag_s, "{:.0f} s"))
        ),
        TierColumn(_unless_spare("vote", partial(_present_member_vote, snapshot.replica_set.is_known))),
        TierColumn(
            _unless_spare("copies from", lambda member: Phrase(sources.get(member.name, ""), StatusLevel.QUIET))
        ),
        TierColumn(_unless_spare("memory", partial(_present_memory_limit, snapshot))),
        TierColumn(_unless_spare("oplog", _present_oplog_window)),
        TierColumn(_unless_spare("domain", lambda member: Phrase(member.domain or "-", StatusLevel.QUIET))),
        TierColumn(_unless_spare("version", _present_version), LongForm("version", lambda member: member.version)),
        AGE_COLUMN,
    ]
    return TierTable("member", snapshot.replica_set.members, snapshot.spare_members, columns)


def present_hosts(snapshot: Snapshot, *, joins_lab: bool = True) -> TierTable:
    """Each machine with its size and load. The row of a machine with several roles belongs to its main node.

    The hosts of a lab are one row. Its load is no warning, because it includes all other programs of the user.
    """
    shows_lab = joins_lab and is_lab(snapshot.nodes)
    has_shared = shows_lab or bool(list_shared_machines(snapshot.nodes))
    silent = {finding.subject for finding in snapshot.findings if finding.code == SILENT_MACHINE_CODE}

    def present_health(node: Node) -> Status:
        return Status("silent", StatusLevel.UNKNOWN) if node.name in silent else _present_host_health(node)

    def describe_services(node: Node) -> str:
        machine = find_shared_machine(snapshot.nodes, node.name)
        if machine is None or len(machine.nodes) == 1:
            return str(node.service_state)
        return ", ".join(f"{other.name} {other.service_state}" for other in machine.nodes)

    columns = [
        TierColumn(ShortForm("host", present_health), LongForm("health", _describe_health)),
        TierColumn(
            ShortForm("roles", _present_roles) if has_shared else None,
            LongForm("roles", lambda node: format_value(node.roles)),
        ),
        TierColumn(
            ShortForm("domain", lambda node: Phrase(node.domain or "-", StatusLevel.QUIET)),
            LongForm("domain", lambda node: node.domain or "not set"),
        ),
        TierColumn(
            ShortForm("load per cpu", lambda node: Usage(node.load1, node.cpus, is_limit=not shows_lab)),
            LongForm("load", lambda node: format_number(node.load1, "{:.2f}")),
        ),
        TierColumn(ShortForm("memory", lambda node: Usage(node.memory_used_bytes, node.memory_bytes))),
        TierColumn(ShortForm("disk", partial(present_disk_usage, snapshot))),
        TierColumn(long=LongForm("service", describe_services)),
        AGE_COLUMN,
    ]
    if shows_lab:
        return TierTable("machine", _join_lab_hosts(snapshot.nodes), (), columns, attrgetter("machine_name"))
    if not has_shared:
        return TierTable("node", snapshot.nodes, (), columns)
    hosts = [sum_up_machine(machine) for machine in list_machines(snapshot.nodes)]
    return TierTable("machine", hosts, (), columns, lambda node: node.machine_name)


def _join_lab_hosts(nodes: Sequence[Node]) -> list[Node]:
    """Join the hosts of a lab into one row.

    One that gives no answer keeps its own, so that the others do not hide it.
    """
    silent = {node.name: node for node in nodes if node.health is not Health.UP and not is_not_read_yet(node)}
    others = tuple(node for node in nodes if node.name not in silent)
    joined = [sum_up_machine(MachineNodes(LAB_MACHINE_NAME, others))] if others else []
    return [*(replace(host, machine=LAB_MACHINE_NAME, domain="") for host in joined), *silent.values()]


def sum_up_machine(machine: MachineNodes) -> Node:
    """Return one node for a whole machine: with all roles, the latest reading of the host, and the fullest disk."""
    disk = max(machine.nodes, key=_compute_disk_fraction)
    return replace(
        machine.latest_read_node,
        name=machine.main_node.name,
        domain=machine.main_node.domain,
        roles=machine.roles,
        disk_bytes=disk.disk_bytes,
        disk_used_bytes=disk.disk_used_bytes,
        data_disk=disk.data_disk,
    )


def _compute_disk_fraction(node: Node) -> float:
    used, total, _ = _get_disk_usage(node)
    return (used or 0) / total if total else 0.0


def _present_roles(node: Node) -> Phrase:
    return Phrase(" ".join(SHORT_NOUN_BY_ROLE[role] for role in node.roles), StatusLevel.QUIET)


TABLE_BY_TIER: dict[str, Callable[[Snapshot], TierTable]] = {
    "app": present_servers,
    "balancer": present_balancers,
    "replica_set": present_members,
    "node": partial(present_hosts, joins_lab=False),
}


def list_balancer_names(snapshot: Snapshot) -> list[str]:
    """The load balancers for whose columns there is room."""
    return [balancer.name for balancer in snapshot.balancers[:MAX_BALANCER_COLUMNS]]


def present_impairment(impaired: Sequence[PoolMember]) -> Phrase:
    """The one word for a server that is in service, but whose requests wait, fail or find no free connection."""
    if all(entry.fault is Fault.STALLED for entry in impaired):
        return Phrase("waiting", StatusLevel.WARNING)
    if any(entry.fault for entry in impaired):
        return Phrase("failing", StatusLevel.FAILED)
    return Phrase("full", StatusLevel.WARNING)


def present_pool_state(snapshot: Snapshot, server: AppServer, balancer: str) -> TableValue:
    """The state of one server on one balancer, over all backends."""
    pools = [pool for pool in server.entries if pool.balancer == balancer]
    is_read = any(other.name == balancer and other.health is Health.UP for other in snapshot.balancers)
    if not pools and (is_read or not server.entries):
        return Phrase("absent", StatusLevel.QUIET) if server.entries else NO_VALUE
    if not pools or not all(pool.known for pool in pools):
        return Phrase("unknown", StatusLevel.UNKNOWN)
    if impaired := [pool for pool in pools if pool.serving and pool.is_impaired]:
        return present_impairment(impaired)
    states = {present_server_state(pool.admin, get_shown_check(pool)) for pool in pools}
    if len(states) == 1:
        return states.pop()
    if snapshot.is_being_changed(server.name) and all(pool.check is not Health.DOWN for pool in pools):
        return Phrase("changing", StatusLevel.CHANGING)
    return Phrase("differs", StatusLevel.WARNING)


def present_server_state(admin: Admin, check: Health) -> Phrase:
    """The state of a server in one backend; its check is named only if it does not pass: `DOWN`, `drain ?`."""
    level = classify_pool_member(admin, check)
    if level is StatusLevel.FAILED:
        return Phrase("DOWN" if admin is Admin.READY else f"{admin} ■", level)
    lacks_result = check is Health.UNKNOWN and admin is not Admin.MAINT  # no check runs in maintenance
    text = f"{admin} ?" if lacks_result else str(admin)
    return Phrase(text, StatusLevel.QUIET if level is StatusLevel.OK else level)


def present_balancer_state(balancer: Balancer) -> Status:
    """Return the health of a load balancer, or why it takes no clients."""
    if not balancer.is_managed:
        return present_balancer_health(balancer)
    blocked = next((frontend for frontend in balancer.facts.frontends if frontend.is_blocking_clients), None)
    if blocked is None:
        return _present_health(balancer)
    return Status("closed" if blocked.closed else "full", StatusLevel.FAILED)


def present_member_state(member: Member | SpareMember) -> Status:
    if isinstance(member, SpareMember):
        return _present_spare(member)
    return _present_old_data(member) or classify_member(member.state, member.health)


def is_stale(node: ObservedNode) -> bool:
    interval_s = node.poll_interval_s if isinstance(node, AppServer) else 0.0
    return node.age_s is None or node.age_s > max(STALE_AFTER_S, STALE_AFTER_INTERVALS * interval_s)


def _present_old_data(node: ObservedNode) -> Status | None:
    """Return the age as the status of a node that is up by old data only; None for any other node."""
    if node.health is Health.UP and node.age_s is not None and is_stale(node):
        return Status(f"{format_rounded_duration(node.age_s)} old", StatusLevel.UNKNOWN)
    return None


def _present_health(node: AppServer | Balancer) -> Status:
    """Return the health of a node, or `stale` for old data: the column is too narrow for the age."""
    return Status("stale", StatusLevel.UNKNOWN) if _present_old_data(node) else STATUS_BY_HEALTH[node.health]


def _present_host_health(node: Node) -> Status:
    return Status("reading", StatusLevel.QUIET) if is_not_read_yet(node) else STATUS_BY_HEALTH[node.health]


def _present_spare(node: AppServer | SpareMember) -> Status:
    if node.health is Health.UP:
        return SPARE_NODE_STATUS
    return Status("spare", STATUS_BY_HEALTH[node.health].severity)


def _describe_health(node: ObservedNode | Node) -> Phrase:
    text = f"{node.health}: {node.reason}" if node.reason and node.health is not Health.UP else str(node.health)
    return Phrase(text, STATUS_BY_HEALTH[node.health].severity)


def _describe_unmanaged(balancer: Balancer) -> Phrase:
    return Phrase(UNMANAGED_STATUS.label) if balancer.health is Health.UP else _describe_health(balancer)


def list_backend_sets(snapshot: Snapshot) -> set[str]:
    """Each combination of backends that a server is in, such as `app, web`. A server in a change is ignored."""
    servers = (group[0] for group in group_by_state(snapshot.app_servers))
    return {_present_backends(s).text for s in servers if s.entries and not snapshot.is_being_changed(s.name)}


def _present_backends(server: AppServer) -> Phrase:
    return Phrase(", ".join(sorted({entry.backend for entry in server.entries})), StatusLevel.QUIET)


def _describe_pools(server: AppServer, show_weight: bool) -> str:
    pools = []
    for balancer, entries in groupby(server.entries, lambda entry: entry.balancer):
        states = [(entry.backend, entry.state) for entry in entries]
        is_uniform = len({state for _, state in states}) == 1
        pools.append(f"{balancer} {states[0][1] if is_uniform else ' '.join(map('='.join, states))}")
    if show_weight and server.known_pool_entries:
        pools.append(f"weight {format_weight(server)}")
    return ", ".join(pools) or "in no pool"


def _present_number(value: float | None, level: StatusLevel = StatusLevel.PLAIN) -> Phrase:
    return NO_VALUE if value is None else Phrase(f"{value:.0f}", level)


def _sum_requests_per_s(server: AppServer) -> float | None:
    return sum_known_values(entry.requests_s for entry in server.known_pool_entries)


def _present_balancer_requests(balancer: Balancer) -> Phrase:
    backends = balancer.facts.backends if balancer.health is Health.UP else ()
    return _present_number(sum_known_values(backend.requests_s for backend in backends))


def _present_sessions(server: AppServer) -> Phrase:
    return _present_number(server.sessions if server.known_pool_entries else None)


def _present_errors(server: AppServer) -> Phrase:
    """Return the share of a server's answers that are errors. A single one is not rounded to 0."""
    traffic = add_up([entry.traffic for entry in server.known_pool_entries if entry.traffic])
    if not traffic.failed:
        return Phrase("0 %", StatusLevel.QUIET) if traffic.answered else NO_VALUE
    level = StatusLevel.FAILED if _has_fault(server, Fault.ERRORS) else StatusLevel.PLAIN
    return Phrase(f"{max(1, round(100 * traffic.failure_ratio))} %", level)


def _has_fault(server: AppServer, fault: Fault) -> bool:
    return any(entry.fault is fault for entry in server.known_pool_entries)


def _make_response_time_column(snapshot: Snapshot) -> TierColumn:
    """The response time for clients; where the load balancers do not measure it, that of the health checks."""
    is_measured = snapshot.availability.requests.traffic.response_ms is not None
    counters = (route.answers for balancer in snapshot.balancers for route in balancer.facts.backends)
    is_measurable = is_measured or any(answers and answers.mean_response_ms is not None for answers in counters)

    def present_time(server: AppServer) -> Phrase:
        level = StatusLevel.WARNING if _has_fault(server, Fault.STALLED) else StatusLevel.PLAIN
        return _present_number(server.response_ms if is_measurable else server.latency_ms, level)

    def format_time(server: AppServer) -> str:
        return format_number(server.response_ms if is_measured else server.latency_ms, "{:.0f}", "")

    return TierColumn(
        ShortForm("ms" if is_measurable else "check", present_time),
        LongForm("ms" if is_measured else "health check ms", format_time),
    )


def _present_failover_role(balancer: Balancer) -> Phrase:
    return PHRASE_BY_FAILOVER_ROLE.get(balancer.failover.role if balancer.failover else "", Phrase(""))


def _unless_spare(title: str, read: Callable[[Member], TableValue]) -> ShortForm:
    return ShortForm(title, lambda node: read(node) if isinstance(node, Member) else "")


def _present_state_and_purpose(member: Member | SpareMember) -> Status:
    """Return the state of a member, followed by `delayed` or `hidden`.

    The column has room for one more word, and a delay explains more: such a member is usually hidden too.
    """
    status = present_member_state(member)
    if isinstance(member, SpareMember) or not (member.hidden or member.delay_s):
        return status
    return status._replace(label=f"{status.label} {'delayed' if member.delay_s else 'hidden'}")


def _describe_member_state(member: Member) -> Phrase:
    text = ", ".join(filter(None, (str(member.state), describe_special_purpose(member))))
    return Phrase(text, StatusLevel.PROMINENT if member.writable else StatusLevel.PLAIN)


def _present_member_vote(is_known: bool, member: Member) -> Phrase:
    if not is_known:
        return NO_VALUE
    return Phrase("yes", StatusLevel.QUIET) if member.voting else Phrase("no vote", StatusLevel.PROMINENT)


def _present_memory_limit(snapshot: Snapshot, member: Member) -> Phrase:
    """Return the memory that a member may use: its own limit, or else that of its host."""
    node = snapshot.find_node(member.name)
    if node is None or (node.has_size_config and not node.size):
        return NO_VALUE
    memory_bytes = (node.size and node.size.memory_bytes) or node.memory_bytes
    return Phrase(format_short_bytes(memory_bytes), StatusLevel.QUIET) if memory_bytes else NO_VALUE


def _present_version(member: Member) -> Phrase:
    return Phrase(member.version, StatusLevel.QUIET) if member.version else NO_VALUE


def _present_lag(member: Member) -> Phrase:
    if member.backup_lock:
        return Phrase("locked", StatusLevel.WARNING)
    if member.lag_s is None:
        return NO_VALUE
    level = StatusLevel.WARNING if member.lag_s > LAG_WARNING_S + member.delay_s else StatusLevel.QUIET
    return Phrase("" if member.writable else format_rounded_duration(member.lag_s), level)


def _present_oplog_window(member: Member) -> TableValue:
    window_s = get_full_oplog_window_s(member)
    return NO_VALUE if window_s is None else Phrase(format_rounded_duration(window_s), StatusLevel.QUIET)
