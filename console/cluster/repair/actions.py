"""The actions that can help against a fault, the least drastic first: go around it, repair it, return the node.

They follow from the states of the suspected nodes and from measurements, never from a message or a log line.

1. A stopped service is started. A restart needs a sign that it can help: the service hangs, its files are newer than
   its process, or a restart has helped a peer. Otherwise it only follows a correction.
2. A program that answers its health check with an error would fail the proof of a restart, so a person looks first.
   The same holds if only the checks of the load balancers fail, which points to their settings or to the network.
3. If all servers share a fault, none is taken out. One is restarted if that takes nothing away. The others follow only
   if that has helped.
4. Only clients can show that a server answers them again, so a person looks before it returns.
5. If several roles of one machine do not answer, the restart of one would not help, so a person looks first.
6. A member is resynced only after its program has failed to start. It is not restarted while it may be recovering.

Example: app2 alone fails after a deployment. The actions are `drain app2`, `restart app2` and `ready app2`.
"""

from collections.abc import Iterator
from enum import Enum, auto

from msgspec.structs import replace

from console.cluster.evidence.clues import ClueKind
from console.cluster.fault_tolerance.failed_nodes import is_member_lost
from console.cluster.fault_tolerance.redundancy import count_serving_servers
from console.cluster.fault_tolerance.serving import group_by_backend
from console.cluster.fault_tolerance.virtual_addresses import find_client_fault, list_virtual_addresses
from console.cluster.findings.app import has_exited, is_stalled
from console.cluster.findings.finding import DATABASE_LAYERS, REQUEST_LAYERS, Layer, NextStep, get_layer
from console.cluster.findings.history import ELECTION_CODE
from console.cluster.findings.machines import is_host_silent
from console.cluster.findings.network import is_faulty_for_balancers
from console.cluster.findings.requests import RECENT_RELOAD_S
from console.cluster.findings.steps import UNREPAIRED_CODE, list_lost_voters
from console.cluster.findings.unrepaired_servers import is_out_of_service
from console.cluster.repair.attempts import Attempts
from console.cluster.repair.corrections import get_evidence
from console.cluster.repair.measured_causes import (
    Correction,
    find_outside_cause,
    find_wrong_listener,
    lacks_workers,
)
from console.cluster.repair.suspects import list_silent_roles, may_be_recovering
from console.cluster.service.requests import has_failing_client_probe
from console.cluster.snapshot import (
    Admin,
    AppServer,
    Balancer,
    Finding,
    Health,
    Member,
    ServiceState,
    Severity,
    Snapshot,
)
from console.cluster.snapshot.evidence import Evidence, HostFact
from console.cluster.text import join_names
from console.values.immutable import Immutable

MAX_PLANNED_NODES = 3
"""Nodes that share a fault have equal plans, so a few stand for a thousand."""
STALLED_SESSIONS_DEADLINE = "10s"
DETOUR_ACTIONS = ("drain", "maint", "move-address", "step-down")
HOST_ACTIONS = ("restart", "reload", "resync", "move-address")
"""They need a host that runs. A start does not, because it may switch on a virtual machine."""


class Need(Enum):
    """What becomes of a candidate that is refused or used up."""

    OPTIONAL = auto()
    """It goes around the fault, and is left out."""
    POSSIBLE = auto()
    """It may repair the fault, by itself or after a correction."""
    REQUIRED = auto()
    """The cluster is not healthy without it, so a person must remove what prevents it."""


class Candidate(Immutable):
    """An action, an instruction, or an instruction and the action that follows it; the texts are as in `Repair`."""

    action: str = ""
    target: str = ""
    need: Need = Need.REQUIRED
    parameters: tuple[tuple[str, str], ...] = ()
    remark: str = ""
    outlook: str = ""
    needs_correction: bool = False
    """It can help only after a person has worked on the host."""
    must_be_harmless: bool = False
    correction: Correction | None = None
    obstacle: str = ""
    has_last_resort: bool = False
    """A runbook may follow that gives up the hosts of the correction."""


def list_actions(
    finding: Finding, proposal: NextStep, suspects: tuple[str, ...], snapshot: Snapshot, attempts: Attempts
) -> list[Candidate]:
    """`proposal` is the step that the finding names itself; its action is planned like any other."""
    candidates = list(_list_detours(finding, suspects, snapshot))
    if proposal.action in ("drain", "maint") and get_layer(finding):
        candidates.append(_make_detour(proposal.action, proposal.target))
    elif proposal.action and proposal.action != "move-address":
        is_return_of_peer = proposal.action in ("ready", "add-server") and proposal.target != finding.subject
        need = Need.OPTIONAL if is_return_of_peer else Need.REQUIRED
        remark = " after the backup" if proposal.action == "release-backup-lock" else ""
        candidates.append(Candidate(proposal.action, proposal.target, need, remark=remark))
    for name in suspects[:MAX_PLANNED_NODES] if get_layer(finding) not in (None, Layer.HOST) else ():
        candidates += _list_repairs(finding, name, suspects, snapshot, attempts)
    if _lacks_server(finding, snapshot):
        candidates += _list_servers_to_add(snapshot)
    if _has_restart_helped(snapshot, attempts):  # it takes the server out too, so a drain would only add two steps
        candidates.sort(key=lambda candidate: not (candidate.action == "restart" and candidate.must_be_harmless))
    if list_lost_voters(snapshot):  # the Primary that the servers may still use is gone
        candidates.sort(key=lambda candidate: candidate.action == "step-down")
    postponed = {(c.action, c.target) for c in candidates if c.needs_correction}
    candidates = [c for c in candidates if c.needs_correction or (c.action, c.target) not in postponed]
    possible = (c for c in candidates if c.action not in HOST_ACTIONS or not is_host_silent(c.target, snapshot))
    return [_shorten_wait_for_sessions(candidate, snapshot) for candidate in dict.fromkeys(possible)]


def _shorten_wait_for_sessions(candidate: Candidate, snapshot: Snapshot) -> Candidate:
    """The sessions of a server that hangs may never end, so the operator is asked sooner whether to end them."""
    server = snapshot.find_app_server(candidate.target)
    if candidate.action in ("drain", "maint", "restart") and server and is_stalled(server):
        return replace(candidate, parameters=(("deadline", STALLED_SESSIONS_DEADLINE),))
    return candidate


def _list_detours(finding: Finding, suspects: tuple[str, ...], snapshot: Snapshot) -> Iterator[Candidate]:
    """Other ways for the clients: a healthy server that is not used, another load balancer, or the former Primary."""
    is_critical = finding.severity is Severity.CRITICAL
    if is_critical and get_layer(finding) in (Layer.BALANCER, Layer.POOL, Layer.ADDRESS):
        for name in _list_servers_ready_elsewhere(snapshot)[:MAX_PLANNED_NODES]:
            yield Candidate("ready", name, Need.OPTIONAL)
    for shared in list_virtual_addresses(snapshot) if is_critical else ():
        if tuple(shared.holders) == suspects and len(suspects) == 1:
            [name] = suspects
            others = join_names((host.node for host in shared.list_candidates(name)), "or")
            outlook = f"repair {name}, and start it"
            yield Candidate("move-address", name, Need.OPTIONAL, remark=f" to {others}", outlook=outlook)
    primary = snapshot.replica_set.primary
    if primary and is_critical and finding.code == ELECTION_CODE:
        for name in _list_former_primaries_first(snapshot):
            outlook = "add all members to the servers' connection string"
            yield Candidate("step-down", primary.name, Need.OPTIONAL, (("to", name),), f" in favour of {name}", outlook)
    has_candidate = any(member.electable and not member.backup_lock for member in snapshot.replica_set.members)
    if not (primary or has_candidate) and get_layer(finding) in DATABASE_LAYERS:
        for member in (member for member in snapshot.replica_set.members if member.backup_lock and member.priority):
            yield Candidate("release-backup-lock", member.name, Need.OPTIONAL, remark=" after the backup")
    if _lacks_server(finding, snapshot) or get_layer(finding) is Layer.POOL:
        yield from _list_weights_to_restore(snapshot)


def _lacks_server(finding: Finding, snapshot: Snapshot) -> bool:
    is_outage = finding.severity is Severity.CRITICAL and get_layer(finding) in REQUEST_LAYERS
    return is_outage and not count_serving_servers(snapshot)


def _list_weights_to_restore(snapshot: Snapshot) -> Iterator[Candidate]:
    healthy = [server for server in snapshot.app_servers if server.health is Health.UP]
    weightless = [server for server in healthy if server.entries and not any(e.weight for e in server.entries)]
    for server in weightless[:MAX_PLANNED_NODES]:
        if (weight := server.entries[0].written_weight) != 0:
            yield Candidate("set-weight", server.name, Need.OPTIONAL, (("weight", str(weight or -1)),))


def _list_servers_to_add(snapshot: Snapshot) -> list[Candidate]:
    """They come after the repairs, because a server that a load balancer lacks may have been removed on purpose."""
    names = sorted({f.subject for f in snapshot.findings if f.fix_action == f"add-server {f.subject}"})
    return [Candidate("add-server", name, Need.OPTIONAL) for name in names[:MAX_PLANNED_NODES]]


def _list_servers_ready_elsewhere(snapshot: Snapshot) -> list[str]:
    """A backend has no server in service, and these are out of service there, but not on every load balancer."""
    empty = (pool for pool in group_by_backend(snapshot).values() if not any(entry.serving for _, entry in pool))
    unused = (server for pool in empty for server, entry in pool if entry.admin is not Admin.READY)
    usable = (server for server in unused if server.health is Health.UP and Admin.READY in server.admin_states)
    return sorted({server.name for server in usable if not snapshot.find_hold(server.name)})


def _list_former_primaries_first(snapshot: Snapshot) -> list[str]:
    history = snapshot.replica_set.history
    terms = {election.winner: election.term for election in history.elections} if history else {}
    members = sorted(snapshot.replica_set.members, key=lambda member: -terms.get(member.address, 0))
    return [member.name for member in members if member.electable and not member.writable]


def _list_repairs(
    finding: Finding, name: str, suspects: tuple[str, ...], snapshot: Snapshot, attempts: Attempts
) -> Iterator[Candidate]:
    node = snapshot.find_node(name)
    member = snapshot.find_member(name)
    part = member or snapshot.find_app_server(name)
    if node and node.is_in_restart_loop and part and part.health is Health.UP:
        return  # services are read rarely, and this loop has ended since
    if node and (node.is_in_restart_loop or node.service_state in (ServiceState.STOPPED, ServiceState.PARTIAL)):
        facts = _list_host_facts(finding, name, snapshot)
        is_port_taken = any(fact.kind == ClueKind.LISTENER for fact in facts)
        # A failed start of a member leads to a resync, so its error is looked at first.
        has_own_error = any(fact.is_own_failure for fact in facts) if member else node.is_in_restart_loop
        yield Candidate("start", name, Need.REQUIRED, needs_correction=has_own_error or is_port_taken)
        start = attempts.find_used_up("start", name)
        has_failed_itself = start and (start.has_service_exited or has_own_error or node.is_in_restart_loop)
        if member and has_failed_itself and not is_port_taken and not any(fact.resource for fact in facts):
            remark = " if its data is damaged; otherwise correct the error there, and start it"
            yield Candidate("resync", name, Need.OPTIONAL, remark=remark)
    elif roles := list_silent_roles(name, snapshot):
        servers = filter(None, map(snapshot.find_app_server, roles))
        yield from (_make_detour("maint", server.name) for server in servers if _gets_clients_while_unhealthy(server))
        yield Candidate("restart", name, Need.POSSIBLE, needs_correction=True)
    elif server := snapshot.find_app_server(name):
        yield from _list_for_server(finding, server, suspects, snapshot, attempts)
    elif balancer := snapshot.find_balancer(name):
        yield from _list_for_balancer(finding, balancer, snapshot)
    elif member:
        yield from _list_for_member(finding, member, snapshot)


def _list_host_facts(finding: Finding, name: str, snapshot: Snapshot) -> list[HostFact]:
    return [fact for fact in get_evidence(finding, snapshot).facts if name in fact.nodes]


def _list_for_server(
    finding: Finding, server: AppServer, suspects: tuple[str, ...], snapshot: Snapshot, attempts: Attempts
) -> Iterator[Candidate]:
    name = server.name
    is_unrepaired = finding.code == UNREPAIRED_CODE
    hold = snapshot.find_hold(name)
    is_worked_on = hold is not None and not (hold.fault or is_unrepaired)
    if is_worked_on or server.entries_disabled_by_balancer or not (is_unrepaired or _fails_clients(server)):
        return
    is_shared = len(suspects) > 1
    if not is_shared and _gets_clients_while_unhealthy(server):
        yield _make_detour("maint", name)
    has_helped = _has_restart_helped(snapshot, attempts)
    outlook = f"put {name} back into service" if is_out_of_service(server) else ""
    evidence = get_evidence(finding, snapshot)
    if not find_outside_cause(evidence, suspects, snapshot):
        yield Candidate(
            "restart",
            name,
            Need.POSSIBLE,
            outlook="if that helps, restart the other servers in turn" if is_shared else outlook,
            needs_correction=not (has_helped or _can_restart_help(server, suspects, evidence, attempts)),
            must_be_harmless=is_shared or has_helped,
        )
    if is_unrepaired and server.health is Health.UP:
        remark = "; it is taken out again if requests fail"
        yield Candidate("ready", name, Need.REQUIRED, remark=remark, needs_correction=True)


def _can_restart_help(server: AppServer, suspects: tuple[str, ...], evidence: Evidence, attempts: Attempts) -> bool:
    """Rules 1 to 3. If the workers of all servers are busy, new ones would soon be busy too."""
    was_tried = not set(suspects).isdisjoint(attempts.list_targets("restart"))
    if len(suspects) > 1 and (was_tried or lacks_workers(evidence)):
        return False
    if lacks_workers(evidence) and any(
        name == server.name and at >= evidence.onset for name, at in evidence.start_times
    ):
        return False  # these workers are new already
    if find_wrong_listener(evidence, (server.name,)):
        return server.name in evidence.outdated_nodes
    if server.health is not Health.UP:
        return is_stalled(server) or has_exited(server)
    if all(entry.check is Health.DOWN for entry in server.entries) and not is_out_of_service(server):
        return False
    # Without clients, a server shows that it hangs only by its sessions. After a failed return, only this is left.
    is_stuck = is_out_of_service(server) and bool(server.sessions or attempts.find_used_up("ready", server.name))
    return is_stuck or is_stalled(server) or _may_run_old_code(server.name, evidence)


def _may_run_old_code(name: str, evidence: Evidence) -> bool:
    """Old code beside new files fails in the application, and not between two programs."""
    is_between_programs = any(q.is_about_peer and name in q.nodes and not q.is_routine for q in evidence.quotes[:1])
    return name in evidence.outdated_nodes and name not in evidence.awaited_nodes and not is_between_programs


def _gets_clients_while_unhealthy(server: AppServer) -> bool:
    """A load balancer has no check for it, or one that misses this fault."""
    used = [entry for entry in server.entries if entry.serving]
    is_unchecked = server.health is Health.DOWN and not all(entry.checked for entry in used)
    may_pass_checks = server.health is not Health.UP and not has_exited(server)
    return is_unchecked or (may_pass_checks and any(entry.fault for entry in used))


def _make_detour(action: str, server: str) -> Candidate:
    return Candidate(action, server, Need.OPTIONAL, outlook=f"repair {server}, and put it back into service")


def _fails_clients(server: AppServer) -> bool:
    """A health check that fails only for this console, or only for a load balancer, points to the way between them."""
    if server.health is Health.UP:
        return any(entry.fault for entry in server.entries)
    is_unchecked = not any(entry.checked for entry in server.entries)
    return is_faulty_for_balancers(server) or (is_unchecked and server.health is Health.DOWN)


def _has_restart_helped(snapshot: Snapshot, attempts: Attempts) -> bool:
    """A server that was restarted without being drained first now answers its clients."""
    names = set(attempts.list_targets("restart")) - set(attempts.list_targets("ready"))
    return any(server.is_serving for server in filter(None, map(snapshot.find_app_server, names)))


def _list_for_balancer(finding: Finding, balancer: Balancer, snapshot: Snapshot) -> Iterator[Candidate]:
    """A reload opens closed frontends, and loads a renewed certificate. It does not help against what it has loaded."""
    name = balancer.name
    if balancer.health is not Health.UP:
        if balancer.health is Health.DOWN or has_failing_client_probe(name, snapshot):
            yield Candidate("restart", name, Need.POSSIBLE)
    elif any(frontend.closed for frontend in balancer.facts.frontends):
        yield Candidate("reload", name, Need.POSSIBLE)
    elif _fails_requests(finding, balancer, snapshot):
        has_old_files = (balancer.uptime_s or 0) > RECENT_RELOAD_S
        has_servers = any(e.serving and e.balancer == name for s in snapshot.app_servers for e in s.entries)
        is_full = any(frontend.saturated for frontend in balancer.facts.frontends)
        can_help = name in get_evidence(finding, snapshot).outdated_nodes or (
            has_old_files and has_servers and not is_full
        )
        yield Candidate("reload", name, Need.POSSIBLE, needs_correction=not can_help)


def _fails_requests(finding: Finding, balancer: Balancer, snapshot: Snapshot) -> bool:
    """A fault of a virtual address itself is one of the program that moves it."""
    host = balancer.failover
    if host and finding.subject in host.addresses:
        return False
    is_counted = finding.code == "requests-failing" and snapshot.availability.requests.is_failing
    return is_counted or finding.severity is Severity.CRITICAL or bool(host and find_client_fault(snapshot, host))


def _list_for_member(finding: Finding, member: Member, snapshot: Snapshot) -> Iterator[Candidate]:
    """If its process has ended and its service runs, it was restarted already. A loop may be read as running."""
    if is_member_lost(snapshot, member):
        has_ended = any(fact.kind == ClueKind.EXIT for fact in _list_host_facts(finding, member.name, snapshot))
        needs_person = has_ended or member.certificate_expired or may_be_recovering(member.name, snapshot)
        evidence = get_evidence(finding, snapshot)
        if find_wrong_listener(evidence, (member.name,)):
            needs_person = member.name not in evidence.outdated_nodes
        yield Candidate("restart", member.name, Need.POSSIBLE, needs_correction=needs_person)
