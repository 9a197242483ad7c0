"""The facts about one application server, load balancer, member or node."""

from collections.abc import Sequence

from console.base.values.bytesize import format_bytes
from console.base.values.duration import format_rounded_duration
from console.base.values.text import pluralize
from console.base.values.times import format_date, format_time
from console.cluster.findings.sync_progress import describe_sync
from console.cluster.installations import list_differences, list_servers_reporting_item
from console.cluster.replication.oplog import get_full_oplog_window_s
from console.cluster.snapshot import (
    AppServer,
    Balancer,
    Health,
    Member,
    Node,
    PoolMember,
    ReplicaSet,
    Route,
    Snapshot,
    SpareMember,
)
from console.cluster.snapshot.failover import FailoverStatus, VirtualRouter
from console.cluster.snapshot.installation import ComparedItemKind, Installation
from console.cluster.snapshot.machines import MachineNodes, find_shared_machine
from console.cluster.snapshot.node import format_size
from console.presentation.rows import Row, Section, format_number, format_value, make_labelled_rows, make_note_row
from console.presentation.states import (
    SPARE_NODE_STATUS,
    STATUS_BY_HEALTH,
    classify_member,
    format_age,
    present_balancer_health,
    present_peers,
    present_pool_member,
)
from console.presentation.tiers import sum_up_machine

ClusterComponent = AppServer | Balancer | Member | SpareMember | Node


def list_components(snapshot: Snapshot) -> dict[str, Sequence[ClusterComponent]]:
    """Everything that has facts, by tier; an application server is also a node."""
    return {
        "app": (*snapshot.app_servers, *snapshot.spare_servers),
        "balancer": snapshot.balancers,
        "replica_set": (*snapshot.replica_set.members, *snapshot.spare_members),
        "node": snapshot.nodes,
    }


def present_node(snapshot: Snapshot, tier: str, name: str) -> list[Section]:
    """Return the facts of a node, then what others report about it; nothing if the tier has no such node."""
    sections = _present_component(snapshot, tier, name)
    hold = snapshot.find_hold(name)
    if sections and hold:
        title, rows = sections[0]
        sections[0] = Section(title, [*make_labelled_rows({"hold": hold.describe(snapshot.at)}), *rows])
    if sections and tier == "app" and (installation := snapshot.find_installation(name)):
        sections.append(_present_installation(installation, snapshot))
    return sections


def present_size(node: Node) -> Section:
    """Return what the host of a node has, and what its service may use of that."""
    facts = _describe_host(node) | _describe_service(node)
    del facts["roles"]
    return Section("Host and size", make_labelled_rows(facts))


def _present_installation(installation: Installation, snapshot: Snapshot) -> Section:
    differences = {d.item.title: d.description for d in list_differences(snapshot) if d.node == installation.node}
    rows = make_labelled_rows(
        {"not checked": installation.reason, "background tasks": format_value(installation.runs_background_tasks)}
    )
    for item in installation.items:
        is_compared = len(list_servers_reporting_item(snapshot, item)) > 1
        state = "no difference found" if is_compared else "not compared: it was read on no other server"
        state = item.value if item.kind is ComparedItemKind.VERSION else state
        state = f"not checked: {item.read_error}" if item.read_error else differences.get(item.title, state)
        rows.append(Row(str(item.kind), f"{item.path}: {state}"))
    return Section("Installation", rows)


def _present_component(snapshot: Snapshot, tier: str, name: str) -> list[Section]:
    match next((part for part in list_components(snapshot)[tier] if part.name == name), None):
        case AppServer() as server:
            return _present_server(server)
        case Balancer() as balancer:
            return [_present_balancer(balancer, snapshot)]
        case Member() as member:
            reports = present_peers(member) or [make_note_row("no reports")]
            return [_present_member(snapshot.replica_set, member), Section("State reported by other members", reports)]
        case SpareMember() as spare:
            reached = make_labelled_rows(dict(spare.reached_by)) or [make_note_row("not tested yet")]
            return [_present_spare(spare), Section("Reachable from the members' hosts", reached)]
        case Node() as node:
            if (machine := find_shared_machine(snapshot.nodes, name)) and len(machine.nodes) > 1:
                return _present_machine(machine)
            return [_present_host(node)]
    return []


def _collect_facts(part: ClusterComponent, health_label: str, facts: dict[str, object], *first: Row) -> Section:
    health = Row(health_label, part.reason, STATUS_BY_HEALTH[part.health])
    location = {"address": part.address, "failure domain": part.domain or "not declared"}
    return Section(
        "Facts", [*first, health, *make_labelled_rows({**location, **facts, "last seen": format_age(part.age_s)})]
    )


def _present_server(server: AppServer) -> list[Section]:
    facts: dict[str, object] = {
        "response time": format_number(server.response_ms, "{:.0f} ms for clients", "not measured"),
        "health check": format_number(server.latency_ms, "{:.0f} ms"),
        "database": server.database_health,
    }
    entries = [present_pool_member(entry, _describe_entry(entry)) for entry in server.entries]
    backends = Section("Backends", entries or [make_note_row("in no backend: a spare, or not added yet")])
    return [_collect_facts(server, "health", facts), backends]


def _describe_entry(entry: PoolMember) -> str:
    if entry.is_assumed:
        return f"flag: {entry.flag_problem}; check: " if entry.flag_problem else "check: "
    sessions = entry.sessions
    facts = [
        *_list_problems(entry),
        "sessions unknown" if sessions is None else f"{pluralize(sessions, 'session')}, {entry.queue} queued",
        format_number(entry.limit, "limit {}", ""),
        f"weight {entry.weight}",
        "sticky sessions" if entry.sticky else "",
        format_number(entry.slow_start_s, "slow start {:g} s", ""),
        *(f"also reached through {bypass.route}" for bypass in entry.bypasses),
        "gone after a reload" if entry.dynamic else "",
    ]
    return f"{', '.join(filter(None, facts))}; check: "


def _list_problems(part: PoolMember | Route) -> list[str]:
    if not part.fault or not (traffic := part.traffic):
        return []
    retried = f", {traffic.retried} repeated" if traffic.retried else ""
    waiting = f", {traffic.waiting} still wait" if traffic.waiting else ""
    return [f"in {traffic.window_s:.0f} s, {traffic.describe()}{retried}{waiting}"]


def _describe_frontend(route: Route) -> str:
    load = "saturated" if route.saturated else "open"
    state = "closed" if route.closed else load
    used = [] if route.limit is None else [f"{format_value(route.sessions)} of {route.limit} connections"]
    return f"{route.name}: {', '.join((state, *used, *_list_problems(route)))}"


def _present_balancer(balancer: Balancer, snapshot: Snapshot) -> Section:
    if not balancer.is_managed:
        return _present_unmanaged_balancer(balancer)
    refusal = f"no: {balancer.read_only_reason or 'the connection is read-only'}"
    servers = (server for server in snapshot.app_servers if any(p.balancer == balancer.name for p in server.entries))
    facts: dict[str, object] = {
        "plugin": f"{balancer.plugin} {balancer.version}",
        **(_describe_failover(balancer.failover) if balancer.failover else {}),
        "up for": "unknown" if balancer.uptime_s is None else format_rounded_duration(balancer.uptime_s),
        "process ID": format_value(balancer.process_id),
        "reloads seen": balancer.reloads,
        "allows changes": refusal if balancer.writable is False else format_value(balancer.writable),
        "frontends": "; ".join(map(_describe_frontend, balancer.facts.frontends)),
        "backends": balancer.backend_names,
        "servers": [server.name for server in servers],
    }
    return _collect_facts(balancer, "health", facts)


def _present_unmanaged_balancer(balancer: Balancer) -> Section:
    facts = {
        "unknown": "its state, its counters, and whether it has a standby",
        "assumed": "it checks the servers, and sends clients to those that pass",
        "drain": f"with the plugin {balancer.plugin}" if balancer.plugin else "see `help use-any-load-balancer`",
    }
    return Section(
        "Facts", [Row("health", balancer.reason, present_balancer_health(balancer)), *make_labelled_rows(facts)]
    )


def _describe_router(router: VirtualRouter) -> str:
    change = "" if router.effective_priority in (None, router.priority) else f" (now {router.effective_priority})"
    return f"{router.name}: priority {router.priority}{change}, {'preempts' if router.preempts else 'nopreempt'}"


def _describe_failover(host: FailoverStatus) -> dict[str, object]:
    routers = list(map(_describe_router, host.routers))
    if host.unchecked_reason:
        routers.append(f"effective priority not checked: {host.unchecked_reason}")
    return {
        "virtual address": ", ".join(host.addresses),
        "failover": f"{host.program}: {host.describe()}",
        "election": "; ".join(routers),
        **({"test request": host.standby_result.describe()} if host.standby_result else {}),
    }


def _present_member(replica_set: ReplicaSet, member: Member) -> Section:
    window_s = get_full_oplog_window_s(member)
    facts: dict[str, object] = {
        "vote": f"{member.votes}, priority {member.priority:g}{', hidden' if member.hidden else ''}",
        "tags": ", ".join(map("=".join, member.tags)),
        "replication": format_number(member.lag_s, "{:.0f} s behind the Primary"),
        "delayed by": format_rounded_duration(member.delay_s) if member.delay_s else None,
        "initial sync": describe_sync(replica_set, member),
        "oplog window": "unknown" if window_s is None else format_rounded_duration(window_s),
        **_describe_own_view(member),
        "index builds": member.index_builds or None,
        "connections": member.connections and f"{member.connections.used} of {member.connections.limit}",
        "data": member.data_bytes and format_bytes(member.data_bytes),
        "cache": member.cache_bytes and format_bytes(member.cache_bytes),
        "certificate": member.certificate_expires_at and f"until {format_date(member.certificate_expires_at)}",
        "elected": member.election_at and format_time(member.election_at),
        "term": format_value(member.term),
        "config version": format_value(member.config_version),
        "version": member.version or "unknown",
        "compatibility": member.compatibility,
    }
    state = Row("state", status=classify_member(member.state, member.health))
    return _collect_facts(member, "connection", facts, state)


def _describe_own_view(member: Member) -> dict[str, object]:
    """Return what only the member itself can say. If it cannot be read, that is unknown, and not `none` or `no`."""
    facts: dict[str, object] = {
        "copies from": member.sync_source or "none",
        "sees as Primary": member.believes_primary or "none",
        "accepts writes": "no: locked for a backup" if member.backup_lock else member.writable,
    }
    return dict.fromkeys(facts, "unknown") if member.health is Health.UNKNOWN else facts


def _present_spare(spare: SpareMember) -> Section:
    facts: dict[str, object] = {
        "belongs to": spare.set_name or "no replica set",
        "awaits a config": format_value(spare.awaits_config),
        "empty": format_value(spare.empty),
        "version": spare.version or "unknown",
        "clock difference": format_number(spare.clock_skew_s, "{:.1f} s"),
    }
    return _collect_facts(spare, "connection", facts, Row("state", status=SPARE_NODE_STATUS))


def _present_host(node: Node) -> Section:
    return _collect_facts(node, "host", _describe_host(node) | _describe_service(node))


def _present_machine(machine: MachineNodes) -> list[Section]:
    """Return the facts of a shared machine: those of the host once, then the service of each node."""
    host = sum_up_machine(machine)
    sections = [_collect_facts(host, "host", {"machine": machine.name, **_describe_host(host)})]
    for node in machine.nodes:
        facts = {"roles": node.roles, **_describe_service(node)}
        sections.append(Section(f"Node {node.name}", make_labelled_rows(facts)))
    return sections


def _describe_host(node: Node) -> dict[str, object]:
    return {
        "roles": node.roles,
        "cpus": format_value(node.cpus),
        "load": format_number(node.load1, "{:.2f}"),
        "memory": _describe_usage(node.memory_used_bytes, node.memory_bytes),
        "disk": _describe_usage(node.disk_used_bytes, node.disk_bytes),
        **({"data disk": node.data_disk.describe()} if node.data_disk else {}),
    }


def _describe_service(node: Node) -> dict[str, object]:
    return {
        "service": node.service_state_text,
        "limits": format_size(node.size, is_rounded=True) if node.size else node.size_read_error,
        "largest size": format_size(node.max_size),
    }


def _describe_usage(used_bytes: int | None, total_bytes: int | None) -> str:
    used = "?" if used_bytes is None else format_bytes(used_bytes)
    return "unknown" if total_bytes is None else f"{used} of {format_bytes(total_bytes)} used"
