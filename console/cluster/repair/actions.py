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

from collections.abc import Iterable, Iterator, Sequence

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
from console.cluster.snapshot import (
    AppServer,
    Balancer,
    Finding,
    Health,
    Member,
    Node,
    ServiceState,
    Severity,
    Snapshot,
)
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
    steps = _list_all_detours(finding, suspects, snapshot)
    if proposed := _make_proposed_step(finding, proposal, snapshot):
        steps.append(proposed)
    if get_layer(finding) not in (None, Layer.HOST):
        for name in suspects[:MAX_PLANNED_NODES]:
            steps += _list_repairs(finding, name, suspects, snapshot, attempts)
    steps += list_standbys_to_start(finding, suspects, snapshot)
    if _has_restart_helped(suspects, snapshot, attempts):  # it takes the server out too, so no drain is needed
        steps.sort(key=_is_harmless_restart, reverse=True)
    if _is_step_down_doubtful(suspects, snapshot):
        steps.sort(key=lambda step: step.action == "step-down")
    possible = _drop_useless_steps(_drop_premature_steps(steps), finding, snapshot)
    return [shorten_wait_for_sessions(step, snapshot) for step in dict.fromkeys(possible)]


def _list_all_detours(finding: Finding, suspects: tuple[str, ...], snapshot: Snapshot) -> list[PossibleStep]:
    """Return the ways around a fault.

    Nothing can be repaired on a silent machine, but there may be a way around what its loss has stopped.
    """
    faults = [finding]
    if finding.code == SILENT_MACHINE_CODE:
        consequences = (other for other in snapshot.findings if other.cause == finding.key)
        faults += [other for other in consequences if other.severity is Severity.CRITICAL]
    return [detour for fault in faults for detour in list_detours(fault, suspects, snapshot)]


def _make_proposed_step(finding: Finding, proposal: NextStep, snapshot: Snapshot) -> PossibleStep | None:
    """Return the step for the action that a finding names itself. A move of the address is among the detours."""
    action = proposal.action
    if action in ("", "move-address"):
        return None
    if action in ("drain", "maint") and get_layer(finding):
        return _make_detour(action, proposal.target)
    is_return_of_peer = action in ("ready", "add-server") and proposal.target != finding.subject
    need = Need.OPTIONAL if is_return_of_peer else Need.REQUIRED
    remark = " after the backup" if action == "release-backup-lock" else ""
    is_early = finding.severity is not Severity.CRITICAL and _returns_unrepaired_node(proposal, snapshot)
    return PossibleStep(action, proposal.target, need, remark=remark, needs_correction=is_early)


def _is_harmless_restart(step: PossibleStep) -> bool:
    return step.action == "restart" and step.must_be_harmless


def _drop_premature_steps(steps: Sequence[PossibleStep]) -> list[PossibleStep]:
    """Return the steps without those that another one of them allows only after a correction."""
    postponed = {(step.action, step.target) for step in steps if step.needs_correction}
    return [step for step in steps if step.needs_correction or (step.action, step.target) not in postponed]


def _drop_useless_steps(steps: Sequence[PossibleStep], finding: Finding, snapshot: Snapshot) -> Iterator[PossibleStep]:
    """Yield the steps, but not the restart of a process that keeps being restarted, or any that needs a silent host."""
    facts = get_evidence(finding, snapshot).facts
    looping_nodes = {name for fact in facts if fact.is_hidden_crash_loop for name in fact.nodes}
    for step in steps:
        if step.action == "restart" and step.target in looping_nodes:
            continue
        if step.action in HOST_ACTIONS and is_host_silent(step.target, snapshot):
            continue
        yield step


def _returns_unrepaired_node(step: NextStep, snapshot: Snapshot) -> bool:
    """Whether the step returns a node that has not been seen to work since its fault (rule 4).

    The start of a service that does not run is its repair.
    """
    if step.action == "ready":
        return step.target in list_unrepaired_servers(snapshot)
    if step.action != "start":
        return False
    balancer = snapshot.find_balancer(step.target)
    if balancer is None or balancer.health is not Health.UP:
        return False
    return bool(find_unrepaired_fault(snapshot, step.target))


def _is_step_down_doubtful(suspects: tuple[str, ...], snapshot: Snapshot) -> bool:
    """Whether a step-down may not help.

    The Primary that the servers may still use is gone, or only one server runs, whose fault may be its own.
    """
    nodes = filter(None, map(snapshot.find_node, suspects))
    running = [node for node in nodes if node.service_state is ServiceState.RUNNING]
    return bool(list_lost_voters(snapshot)) or len(running) == 1


def shorten_wait_for_sessions(step: PossibleStep, snapshot: Snapshot) -> PossibleStep:
    """Return the same step, with a short deadline for a server that hangs, because its sessions may never end."""
    if step.action not in ("drain", "maint", "restart"):
        return step
    server = snapshot.find_app_server(step.target)
    if server is None or not is_stalled(server):
        return step
    return replace(step, parameters=(("deadline", STALLED_SESSIONS_DEADLINE),))


def _list_repairs(
    finding: Finding, name: str, suspects: tuple[str, ...], snapshot: Snapshot, attempts: Attempts
) -> Iterable[PossibleStep]:
    """Return the actions that can repair one suspect, by the state of its service, or else by its role."""
    node = snapshot.find_node(name)
    if node and _is_not_running(node):
        return _list_for_stopped_service(finding, node, snapshot, attempts)
    if roles := list_silent_roles(name, snapshot):
        return _list_for_silent_machine(name, roles, snapshot)
    if server := snapshot.find_app_server(name):
        return _list_for_server(finding, server, suspects, snapshot, attempts)
    if balancer := snapshot.find_balancer(name):
        repair = _find_for_balancer(finding, balancer, snapshot)
        return [repair] if repair else []
    if member := snapshot.find_member(name):
        return _list_for_member(finding, member, snapshot)
    return []


def _is_not_running(node: Node) -> bool:
    return node.is_in_restart_loop or node.service_state in (ServiceState.STOPPED, ServiceState.PARTIAL)


def _list_for_stopped_service(
    finding: Finding, node: Node, snapshot: Snapshot, attempts: Attempts
) -> Iterator[PossibleStep]:
    """Yield the start of a service, and for a member whose start has failed, its resync (rules 1 and 6)."""
    name = node.name
    if _has_restart_loop_ended(node, snapshot):
        return
    facts = _list_host_facts(finding, name, snapshot)
    is_port_taken = any(fact.kind == ClueKind.LISTENER for fact in facts)
    if snapshot.find_member(name) is None:
        yield PossibleStep("start", name, Need.REQUIRED, needs_correction=node.is_in_restart_loop or is_port_taken)
        return
    # A failed start of a member leads to a resync, so its error is looked at first.
    has_own_error = any(fact.is_own_failure for fact in facts)
    yield PossibleStep("start", name, Need.REQUIRED, needs_correction=has_own_error or is_port_taken)
    has_outside_cause = is_port_taken or any(fact.resource for fact in facts)
    if has_outside_cause or not attempts.find_used_up("start", name):
        return
    if has_own_error or node.is_in_restart_loop or attempts.count_exits(name) > 1:
        remark = " if its data is damaged; otherwise correct the error there, and start it"
        yield PossibleStep("resync", name, Need.OPTIONAL, remark=remark)


def _has_restart_loop_ended(node: Node, snapshot: Snapshot) -> bool:
    """Whether a node works, although its service was in a restart loop when it was last read. That is read rarely."""
    part = snapshot.find_member(node.name) or snapshot.find_app_server(node.name)
    if part is None or not node.is_in_restart_loop:
        return False
    return part.health is Health.UP


def _list_for_silent_machine(name: str, roles: tuple[str, ...], snapshot: Snapshot) -> Iterator[PossibleStep]:
    """Yield the steps that keep clients away from the silent roles of a machine, and then a restart (rule 5)."""
    if any(server.is_serving for server in snapshot.app_servers):
        for server in filter(None, map(snapshot.find_app_server, roles)):
            if _gets_clients_while_unhealthy(server):
                yield _make_detour("maint", server.name)
    yield PossibleStep("restart", name, Need.POSSIBLE, needs_correction=True)


def _list_host_facts(finding: Finding, name: str, snapshot: Snapshot) -> list[HostFact]:
    return [fact for fact in get_evidence(finding, snapshot).facts if name in fact.nodes]


def _list_for_server(
    finding: Finding, server: AppServer, suspects: tuple[str, ...], snapshot: Snapshot, attempts: Attempts
) -> Iterator[PossibleStep]:
    """Yield the actions for a server whose service runs: take it out, restart it, and return it."""
    if not _needs_repair(finding, server, snapshot):
        return
    if len(suspects) == 1 and _gets_clients_while_unhealthy(server):
        yield _make_detour("maint", server.name)
    evidence = get_evidence(finding, snapshot)
    if not find_outside_cause(evidence, suspects, snapshot):
        yield _make_server_restart(server, suspects, evidence, snapshot, attempts)
    if finding.code == UNREPAIRED_CODE and server.health is Health.UP:
        remark = "; it is taken out again if requests fail"
        yield PossibleStep("ready", server.name, Need.REQUIRED, remark=remark, needs_correction=True)


def _needs_repair(finding: Finding, server: AppServer, snapshot: Snapshot) -> bool:
    """Whether a server fails its clients or is out for a fault, and is not kept out for another purpose."""
    if server.entries_disabled_by_balancer:
        return False
    if finding.code == UNREPAIRED_CODE:
        return True
    hold = snapshot.find_hold(server.name)
    is_worked_on = hold is not None and not hold.fault
    return not is_worked_on and _fails_clients(server)


def _make_server_restart(
    server: AppServer, suspects: tuple[str, ...], evidence: Evidence, snapshot: Snapshot, attempts: Attempts
) -> PossibleStep:
    is_shared = len(suspects) > 1
    has_helped = _has_restart_helped(suspects, snapshot, attempts)
    can_help = has_helped or _can_restart_help(server, suspects, evidence, attempts)
    outlook = ""
    if is_shared:
        outlook = "if that helps, restart the other servers in turn"
    elif is_out_of_service(server):
        outlook = f"put {server.name} back into service"
    return PossibleStep(
        "restart",
        server.name,
        Need.POSSIBLE,
        outlook=outlook,
        needs_correction=not can_help,
        must_be_harmless=is_shared or has_helped,
    )


def _can_restart_help(server: AppServer, suspects: tuple[str, ...], evidence: Evidence, attempts: Attempts) -> bool:
    """Whether there is a sign that a restart of the server can help (rules 1 to 3)."""
    was_tried = not set(suspects).isdisjoint(attempts.list_targets("restart"))
    if len(suspects) > 1 and was_tried:
        return False
    if _would_new_workers_be_busy(server.name, suspects, evidence):
        return False
    if find_wrong_listener(evidence, (server.name,)):
        return server.name in evidence.outdated_nodes
    if server.health is not Health.UP:
        return is_stalled(server) or has_exited(server)
    if is_out_of_service(server):
        # Without clients, a server shows that it hangs only by its sessions. After a failed return, only this is left.
        if server.sessions or attempts.find_used_up("ready", server.name):
            return True
    elif all(entry.check is Health.DOWN for entry in server.entries):  # only the checks of the load balancers fail
        return False
    return is_stalled(server) or _may_run_old_code(server.name, evidence)


def _would_new_workers_be_busy(name: str, suspects: tuple[str, ...], evidence: Evidence) -> bool:
    """Whether all workers are busy: on several servers, or on one that was started after the fault began."""
    if not lacks_workers(evidence):
        return False
    if len(suspects) > 1:
        return True
    return any(at >= evidence.onset for started, at in evidence.start_times if started == name)


def _may_run_old_code(name: str, evidence: Evidence) -> bool:
    """Whether a server may fail because it runs old code beside new files.

    That fails in the application, and not between two programs.
    """
    if name not in evidence.outdated_nodes or name in evidence.awaited_nodes:
        return False
    if not evidence.quotes or name not in evidence.quotes[0].nodes:
        return True
    best = evidence.quotes[0]
    is_between_programs = best.is_about_peer and not best.is_routine
    return not is_between_programs


def _gets_clients_while_unhealthy(server: AppServer) -> bool:
    """Whether an unhealthy server gets clients: a load balancer has no check for it, or one that misses this fault."""
    if server.health is Health.UP:
        return False
    used = [entry for entry in server.entries if entry.serving]
    if server.health is Health.DOWN and not all(entry.checked for entry in used):
        return True
    return not has_exited(server) and any(entry.fault for entry in used)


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


def _find_for_balancer(finding: Finding, balancer: Balancer, snapshot: Snapshot) -> PossibleStep | None:
    """Return the action that can repair a load balancer whose service runs.

    A reload opens closed frontends, and loads a renewed certificate. It does not help against what it has loaded.
    """
    name = balancer.name
    is_unrepaired = bool(find_unrepaired_fault(snapshot, name))
    is_critical = finding.severity is Severity.CRITICAL
    restart = PossibleStep("restart", name, Need.POSSIBLE, outlook=f"start {name}" if is_unrepaired else "")
    if balancer.health is not Health.UP:
        return restart if _has_failed_itself(balancer, snapshot, is_unrepaired=is_unrepaired) else None
    if finding.code == "address-without-holder" and _is_failover_stopped(balancer):
        return PossibleStep("start", name, Need.OPTIONAL)
    is_suspended = _is_suspended(finding, name, snapshot)
    if is_unrepaired and is_suspended:
        return restart
    if is_silent_unlike_peers(snapshot, name):
        # A standby that has failed no client may only be behind a firewall.
        does_hang = is_unrepaired or is_suspended or is_critical
        return replace(restart, needs_correction=not does_hang)
    if any(frontend.closed for frontend in balancer.facts.frontends):
        return PossibleStep("reload", name, Need.POSSIBLE)
    if _fails_requests(finding, balancer, snapshot):
        can_help = _can_reload_help(finding, balancer, snapshot)
        return PossibleStep("reload", name, Need.POSSIBLE, needs_correction=not can_help)
    if is_unrepaired and not is_critical:
        return PossibleStep("start", name, Need.REQUIRED, needs_correction=True)
    return None


def _has_failed_itself(balancer: Balancer, snapshot: Snapshot, *, is_unrepaired: bool) -> bool:
    """Whether a load balancer that is not up has a fault, and is not only out of reach of this console."""
    if balancer.health is Health.DOWN or has_failing_client_probe(balancer.name, snapshot):
        return True
    return is_unrepaired and read_node(snapshot, balancer).is_silent


def _is_failover_stopped(balancer: Balancer) -> bool:
    return balancer.failover is not None and not balancer.failover.is_running


def _can_reload_help(finding: Finding, balancer: Balancer, snapshot: Snapshot) -> bool:
    """Whether a load balancer has newer files, or may have them and shows no other reason for its failures."""
    if balancer.name in get_evidence(finding, snapshot).outdated_nodes:
        return True
    was_just_reloaded = (balancer.uptime_s or 0) <= RECENT_RELOAD_S
    if was_just_reloaded or any(frontend.saturated for frontend in balancer.facts.frontends):
        return False
    entries = (entry for server in snapshot.app_servers for entry in server.entries)
    return any(entry.serving for entry in entries if entry.balancer == balancer.name)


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
    if finding.severity is Severity.CRITICAL:
        return True
    if finding.code == "requests-failing" and snapshot.availability.requests.is_failing:
        return True
    return host is not None and bool(find_client_fault(snapshot, host))


def _list_for_member(finding: Finding, member: Member, snapshot: Snapshot) -> Iterator[PossibleStep]:
    """Yield the restart of a lost member.

    If its process has ended and its service runs, it was restarted already. A loop may be read as running.
    """
    reading = read_node(snapshot, member)
    if not reading.is_lost:
        return
    evidence = get_evidence(finding, snapshot)
    if find_wrong_listener(evidence, (member.name,)):
        needs_person = member.name not in evidence.outdated_nodes
    else:
        has_ended = any(fact.kind == ClueKind.EXIT for fact in _list_host_facts(finding, member.name, snapshot))
        needs_person = has_ended or member.certificate_expired or reading.is_waiting
    yield PossibleStep("restart", member.name, Need.POSSIBLE, needs_correction=needs_person)
