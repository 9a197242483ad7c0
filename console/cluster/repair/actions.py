"""The actions that can help against a fault, the least drastic first: go around it, repair it, return the node.

They follow from the states of the suspected nodes and from measurements, never from a message or a log line.

1. A stopped service is started. A restart needs a sign that it can help: the service hangs, its files are newer than
   its process, or a restart has helped a peer. Otherwise it only follows a correction. There is none while a process
   manager keeps starting the processes again, because each of its attempts is a restart that has not helped.
2. A program that answers its health check with an error would fail the proof of a restart, so a person looks first.
   The same holds if only the checks of the load balancers fail, which points to their settings or to the network.
3. If all servers share a fault, none is taken out. One is restarted if that takes nothing away. The others follow only
   if that has helped.
4. A node that was taken out for a fault returns only after it is seen to work. Only clients can show that a server
   answers them again, and a load balancer may have no test. A person then looks before it returns, unless clients fail.
5. If several roles of one machine do not answer, the restart of one would not help, so a person looks first.
6. A member is resynced only after its program has failed to start: with an error of its own, or else twice. It is not
   restarted while it may be recovering.

Example: app2 alone fails after a deployment. The actions are `drain app2`, `restart app2` and `ready app2`.
"""

from collections.abc import Iterator

from msgspec.structs import replace

from console.cluster.availability.requests import has_failing_client_probe
from console.cluster.evidence.clues import ClueKind
from console.cluster.findings.finding import Layer, NextStep, get_layer
from console.cluster.findings.machines import SILENT_MACHINE_CODE
from console.cluster.findings.requests import RECENT_RELOAD_S
from console.cluster.findings.signs_of_life import is_host_silent
from console.cluster.findings.steps import UNREPAIRED_CODE, list_lost_voters, list_unrepaired_servers
from console.cluster.findings.unrepaired_balancers import find_unrepaired_fault
from console.cluster.findings.unrepaired_servers import is_out_of_service
from console.cluster.repair.attempts import Attempts
from console.cluster.repair.corrections import get_evidence
from console.cluster.repair.detours import list_detours, list_standbys_to_start
from console.cluster.repair.measured_causes import find_outside_cause, find_wrong_listener, lacks_workers
from console.cluster.repair.possible_step import MAX_PLANNED_NODES, Need, PossibleStep
from console.cluster.repair.suspects import list_silent_roles
from console.cluster.routing.virtual_addresses import find_client_fault, is_silent_unlike_peers
from console.cluster.site_model.readings import read_node
from console.cluster.site_model.symptoms import has_exited, is_faulty_for_balancers, is_stalled
from console.cluster.snapshot import AppServer, Balancer, Finding, Health, Member, ServiceState, Severity, Snapshot
from console.cluster.snapshot.evidence import Evidence, HostFact

STALLED_SESSIONS_DEADLINE = "10s"
DETOUR_ACTIONS = ("drain", "maint", "move-address", "step-down")
HOST_ACTIONS = ("restart", "reload", "resync", "move-address")
"""The actions that need a running host. A start does not, because it may switch on a virtual machine."""


def list_actions(
    finding: Finding, proposal: NextStep, suspects: tuple[str, ...], snapshot: Snapshot, attempts: Attempts
) -> list[PossibleStep]:
    """Return the actions that can help against a finding, the least drastic first.

    `proposal` is the step that the finding names itself; its action is planned like any other.
    """
    # Nothing can be repaired on a silent machine, but there may be a way around what its loss has stopped.
    outages = [f for f in snapshot.findings if f.cause == finding.key and f.severity is Severity.CRITICAL]
    faults = [finding, *outages] if finding.code == SILENT_MACHINE_CODE else [finding]
    candidates = [detour for fault in faults for detour in list_detours(fault, suspects, snapshot)]
    if proposal.action in ("drain", "maint") and get_layer(finding):
        candidates.append(_make_detour(proposal.action, proposal.target))
    elif proposal.action and proposal.action != "move-address":
        is_return_of_peer = proposal.action in ("ready", "add-server") and proposal.target != finding.subject
        need = Need.OPTIONAL if is_return_of_peer else Need.REQUIRED
        remark = " after the backup" if proposal.action == "release-backup-lock" else ""
        is_early = finding.severity is not Severity.CRITICAL and _returns_unrepaired_node(proposal, snapshot)
        candidates.append(
            PossibleStep(proposal.action, proposal.target, need, remark=remark, needs_correction=is_early)
        )
    for name in suspects[:MAX_PLANNED_NODES] if get_layer(finding) not in (None, Layer.HOST) else ():
        candidates += _list_repairs(finding, name, suspects, snapshot, attempts)
    candidates += list_standbys_to_start(finding, suspects, snapshot)
    if _has_restart_helped(suspects, snapshot, attempts):  # it takes the server out too, so no drain is needed
        candidates.sort(key=lambda candidate: not (candidate.action == "restart" and candidate.must_be_harmless))
    if _is_step_down_doubtful(suspects, snapshot):
        candidates.sort(key=lambda candidate: candidate.action == "step-down")
    postponed = {(c.action, c.target) for c in candidates if c.needs_correction}
    candidates = [c for c in candidates if c.needs_correction or (c.action, c.target) not in postponed]
    looping = {
        name for fact in get_evidence(finding, snapshot).facts if fact.is_hidden_crash_loop for name in fact.nodes
    }
    candidates = [c for c in candidates if not (c.action == "restart" and c.target in looping)]
    possible = (c for c in candidates if c.action not in HOST_ACTIONS or not is_host_silent(c.target, snapshot))
    return [shorten_wait_for_sessions(candidate, snapshot) for candidate in dict.fromkeys(possible)]


def _returns_unrepaired_node(step: NextStep, snapshot: Snapshot) -> bool:
    """Whether the step returns a node that has not been seen to work since its fault (rule 4).

    The start of a service that does not run is its repair.
    """
    if step.action == "ready":
        return step.target in list_unrepaired_servers(snapshot)
    balancer = snapshot.find_balancer(step.target)
    if step.action != "start" or balancer is None or balancer.health is not Health.UP:
        return False
    return bool(find_unrepaired_fault(snapshot, step.target))


def _is_step_down_doubtful(suspects: tuple[str, ...], snapshot: Snapshot) -> bool:
    """Whether a step-down may not help.

    The Primary that the servers may still use is gone, or only one server runs, whose fault may be its own.
    """
    nodes = filter(None, map(snapshot.find_node, suspects))
    running = [node for node in nodes if node.service_state is ServiceState.RUNNING]
    return bool(list_lost_voters(snapshot)) or len(running) == 1


def shorten_wait_for_sessions(candidate: PossibleStep, snapshot: Snapshot) -> PossibleStep:
    """The same step, with a short deadline for a server that hangs, because its sessions may never end."""
    server = snapshot.find_app_server(candidate.target)
    if candidate.action in ("drain", "maint", "restart") and server and is_stalled(server):
        return replace(candidate, parameters=(("deadline", STALLED_SESSIONS_DEADLINE),))
    return candidate


def _list_repairs(
    finding: Finding, name: str, suspects: tuple[str, ...], snapshot: Snapshot, attempts: Attempts
) -> Iterator[PossibleStep]:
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
        yield PossibleStep("start", name, Need.REQUIRED, needs_correction=has_own_error or is_port_taken)
        start = attempts.find_used_up("start", name)
        has_failed_itself = start and (has_own_error or node.is_in_restart_loop or attempts.count_exits(name) > 1)
        if member and has_failed_itself and not is_port_taken and not any(fact.resource for fact in facts):
            remark = " if its data is damaged; otherwise correct the error there, and start it"
            yield PossibleStep("resync", name, Need.OPTIONAL, remark=remark)
    elif roles := list_silent_roles(name, snapshot):
        does_any_serve = any(server.is_serving for server in snapshot.app_servers)
        servers = filter(None, map(snapshot.find_app_server, roles if does_any_serve else ()))
        yield from (_make_detour("maint", server.name) for server in servers if _gets_clients_while_unhealthy(server))
        yield PossibleStep("restart", name, Need.POSSIBLE, needs_correction=True)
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
) -> Iterator[PossibleStep]:
    name = server.name
    is_unrepaired = finding.code == UNREPAIRED_CODE
    hold = snapshot.find_hold(name)
    is_worked_on = hold is not None and not (hold.fault or is_unrepaired)
    if is_worked_on or server.entries_disabled_by_balancer or not (is_unrepaired or _fails_clients(server)):
        return
    is_shared = len(suspects) > 1
    if not is_shared and _gets_clients_while_unhealthy(server):
        yield _make_detour("maint", name)
    has_helped = _has_restart_helped(suspects, snapshot, attempts)
    outlook = f"put {name} back into service" if is_out_of_service(server) else ""
    evidence = get_evidence(finding, snapshot)
    if not find_outside_cause(evidence, suspects, snapshot):
        yield PossibleStep(
            "restart",
            name,
            Need.POSSIBLE,
            outlook="if that helps, restart the other servers in turn" if is_shared else outlook,
            needs_correction=not (has_helped or _can_restart_help(server, suspects, evidence, attempts)),
            must_be_harmless=is_shared or has_helped,
        )
    if is_unrepaired and server.health is Health.UP:
        remark = "; it is taken out again if requests fail"
        yield PossibleStep("ready", name, Need.REQUIRED, remark=remark, needs_correction=True)


def _can_restart_help(server: AppServer, suspects: tuple[str, ...], evidence: Evidence, attempts: Attempts) -> bool:
    """Whether there is a sign that a restart of the server can help (rules 1 to 3).

    If the workers of all servers are busy, new ones would soon be busy too.
    """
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
    """Whether a server may fail because it runs old code beside new files.

    That fails in the application, and not between two programs.
    """
    is_between_programs = any(q.is_about_peer and name in q.nodes and not q.is_routine for q in evidence.quotes[:1])
    return name in evidence.outdated_nodes and name not in evidence.awaited_nodes and not is_between_programs


def _gets_clients_while_unhealthy(server: AppServer) -> bool:
    """Whether an unhealthy server gets clients: a load balancer has no check for it, or one that misses this fault."""
    used = [entry for entry in server.entries if entry.serving]
    is_unchecked = server.health is Health.DOWN and not all(entry.checked for entry in used)
    may_pass_checks = server.health is not Health.UP and not has_exited(server)
    return is_unchecked or (may_pass_checks and any(entry.fault for entry in used))


def _make_detour(action: str, server: str) -> PossibleStep:
    return PossibleStep(action, server, Need.OPTIONAL, outlook=f"repair {server}, and put it back into service")


def _fails_clients(server: AppServer) -> bool:
    """Whether the fault of a server is one that its clients meet.

    A health check that fails only for this console, or only for a load balancer, points to the way between them.
    """
    if server.health is Health.UP:
        return any(entry.fault for entry in server.entries)
    is_unchecked = not any(entry.checked for entry in server.entries)
    return is_faulty_for_balancers(server) or (is_unchecked and server.health is Health.DOWN)


def _has_restart_helped(suspects: tuple[str, ...], snapshot: Snapshot, attempts: Attempts) -> bool:
    """Whether a server that was restarted without being drained first now answers its clients."""
    names = set(attempts.list_targets("restart")) - set(attempts.list_targets("ready"))
    if not any(is_stalled(server) for server in snapshot.app_servers if server.name in suspects):
        names -= set(attempts.hung_servers)  # the end of a hang says nothing about errors
    return any(server.is_serving for server in filter(None, map(snapshot.find_app_server, names)))


def _list_for_balancer(finding: Finding, balancer: Balancer, snapshot: Snapshot) -> Iterator[PossibleStep]:
    """Yield the actions that can repair a load balancer.

    A reload opens closed frontends, and loads a renewed certificate. It does not help against what it has loaded.
    """
    name = balancer.name
    is_unrepaired = bool(find_unrepaired_fault(snapshot, name))
    outlook = f"start {name}" if is_unrepaired else ""
    is_suspended = _is_suspended(finding, name, snapshot)
    if balancer.health is not Health.UP:
        still_hangs = is_unrepaired and read_node(snapshot, balancer).is_silent
        if balancer.health is Health.DOWN or still_hangs or has_failing_client_probe(name, snapshot):
            yield PossibleStep("restart", name, Need.POSSIBLE, outlook=outlook)
    elif finding.code == "address-without-holder" and balancer.failover and not balancer.failover.is_running:
        yield PossibleStep("start", name, Need.OPTIONAL)
    elif is_silent_unlike_peers(snapshot, name) or (is_unrepaired and is_suspended):
        # A standby that has failed no client may only be behind a firewall.
        does_hang = is_unrepaired or is_suspended or finding.severity is Severity.CRITICAL
        yield PossibleStep("restart", name, Need.POSSIBLE, outlook=outlook, needs_correction=not does_hang)
    elif any(frontend.closed for frontend in balancer.facts.frontends):
        yield PossibleStep("reload", name, Need.POSSIBLE)
    elif _fails_requests(finding, balancer, snapshot):
        has_old_files = (balancer.uptime_s or 0) > RECENT_RELOAD_S
        has_servers = any(e.serving and e.balancer == name for s in snapshot.app_servers for e in s.entries)
        is_full = any(frontend.saturated for frontend in balancer.facts.frontends)
        can_help = name in get_evidence(finding, snapshot).outdated_nodes or (
            has_old_files and has_servers and not is_full
        )
        yield PossibleStep("reload", name, Need.POSSIBLE, needs_correction=not can_help)
    elif is_unrepaired and finding.severity is not Severity.CRITICAL:
        yield PossibleStep("start", name, Need.REQUIRED, needs_correction=True)


def _is_suspended(finding: Finding, name: str, snapshot: Snapshot) -> bool:
    """Whether the host reports that a running service is suspended.

    The end of an earlier process has a time, and a suspension has none.
    """
    return any(fact.kind == ClueKind.EXIT and fact.at is None for fact in _list_host_facts(finding, name, snapshot))


def _fails_requests(finding: Finding, balancer: Balancer, snapshot: Snapshot) -> bool:
    """Whether the finding means that requests fail on this load balancer.

    A fault of a virtual address itself is one of the program that moves it.
    """
    host = balancer.failover
    if host and finding.subject in host.addresses:
        return False
    is_counted = finding.code == "requests-failing" and snapshot.availability.requests.is_failing
    return is_counted or finding.severity is Severity.CRITICAL or bool(host and find_client_fault(snapshot, host))


def _list_for_member(finding: Finding, member: Member, snapshot: Snapshot) -> Iterator[PossibleStep]:
    """Yield the restart of a lost member.

    If its process has ended and its service runs, it was restarted already. A loop may be read as running.
    """
    reading = read_node(snapshot, member)
    if reading.is_lost:
        has_ended = any(fact.kind == ClueKind.EXIT for fact in _list_host_facts(finding, member.name, snapshot))
        needs_person = has_ended or member.certificate_expired or reading.is_waiting
        evidence = get_evidence(finding, snapshot)
        if find_wrong_listener(evidence, (member.name,)):
            needs_person = member.name not in evidence.outdated_nodes
        yield PossibleStep("restart", member.name, Need.POSSIBLE, needs_correction=needs_person)
