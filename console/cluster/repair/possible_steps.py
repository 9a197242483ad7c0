"""The one source of the next step for a fault: its candidates, in the order in which they are tried.

1. While a change runs, and until its effect can be seen, the only candidate is to wait (waits.py).
2. The actions that can help now, the least drastic first (actions.py).
3. The return of a host that is off.
4. A correction on a host (corrections.py), with the action that completes it. A new fault is examined first.
5. The correction alone.

Example: db1 is stopped. The candidates are `start db1`, then a correction with `start db1`, then a correction alone.
"""

from collections.abc import Iterator

from msgspec.structs import replace

from console.base.values.reason import ReasonCode
from console.base.values.text import abbreviate_names, inflect, join_names
from console.cluster.availability.visibility import is_console_impaired
from console.cluster.findings.finding import FINDING_TYPES, REQUEST_LAYERS, NextStep, get_layer
from console.cluster.findings.machines import SILENT_MACHINE_CODE
from console.cluster.findings.signs_of_life import is_host_silent
from console.cluster.findings.steps import (
    UNREPAIRED_CODE,
    list_lost_voters,
    list_unrepaired_servers,
    suggest_ending_freezes,
)
from console.cluster.findings.unrepaired_balancers import find_unrepaired_fault
from console.cluster.repair.actions import DETOUR_ACTIONS, list_actions
from console.cluster.repair.attempts import Attempts
from console.cluster.repair.corrections import describe_correction, get_evidence
from console.cluster.repair.lost_primary import describe_wait_for_timeouts, is_premature
from console.cluster.repair.measured_causes import Correction, find_outside_cause, find_shortage, find_wrong_listener
from console.cluster.repair.own_step import propose_step
from console.cluster.repair.possible_step import Need, PossibleStep
from console.cluster.repair.suspects import list_suspects
from console.cluster.repair.waits import describe_wait
from console.cluster.routing.virtual_addresses import find_failover_status
from console.cluster.snapshot import Finding, ServiceState, Severity, Snapshot

RETURNING_ACTIONS = ("ready", "set-weight", "add-server")
NETWORK_INSTRUCTION = "check the network to {}, and whether another machine has its virtual address"
WAIT_FOR_EVIDENCE = PossibleStep(correction=Correction("wait a few seconds: the console is looking for the cause", ()))
WAIT_FOR_READS = PossibleStep(
    correction=Correction("wait, or reduce the load on this machine: the console cannot see the cause", ())
)


def list_possible_steps(finding: Finding, snapshot: Snapshot, attempts: Attempts) -> Iterator[PossibleStep]:
    """Yield the candidates for the next step of a finding, in the order in which they are tried.

    If there is none, or none is accepted, the finding's own instruction is the step (own_step.py).
    """
    own = propose_step(finding, snapshot)
    suspects = list_suspects(finding, snapshot)
    if wait := describe_wait_for_timeouts(finding, suspects, snapshot, attempts):
        yield PossibleStep(correction=Correction(wait, hosts=()))
        return
    is_new = finding.subject in attempts.new_subjects
    if is_new and own.is_final and own.view:  # its evidence may still be that of an earlier fault
        yield WAIT_FOR_EVIDENCE
    if not suspects or own.is_final or _is_planned_work(finding, suspects, snapshot, attempts):
        return
    candidates = list_actions(finding, own, suspects, snapshot, attempts)
    actions = [action for action in candidates if not is_premature(action, snapshot, attempts)]
    if wait := describe_wait(finding, suspects, actions, snapshot, attempts):
        yield PossibleStep(correction=Correction(wait, hosts=()))
        return
    if _has_fault_followed_address(finding, suspects, snapshot, attempts):
        yield PossibleStep(correction=Correction(NETWORK_INSTRUCTION.format(suspects[0]), suspects))
    for action in (action for action in actions if _can_help_now(action, finding, snapshot, attempts)):
        yield WAIT_FOR_EVIDENCE if is_new and action.action == "restart" else action
    if hosts_return := _describe_return_of_hosts(finding, own, snapshot):
        yield PossibleStep(correction=hosts_return, has_last_resort=True)
    if is_new and (own.view == "logs" or (get_layer(finding) in REQUEST_LAYERS and not own.action)):
        yield WAIT_FOR_EVIDENCE
    if _is_place_unknown(finding, snapshot):
        yield WAIT_FOR_READS
    yield from _list_corrections(finding, own, actions, snapshot, attempts)


def _list_corrections(
    finding: Finding, own: NextStep, actions: list[PossibleStep], snapshot: Snapshot, attempts: Attempts
) -> Iterator[PossibleStep]:
    suspects = list_suspects(finding, snapshot)
    evidence = get_evidence(finding, snapshot)
    measured = find_wrong_listener(evidence, suspects) or find_outside_cause(evidence, suspects, snapshot)
    last = FINDING_TYPES[finding.code].steps[-1]
    declared = last.format(hosts=abbreviate_names(suspects)) if isinstance(last, str) and "{hosts}" in last else ""
    common = describe_correction(finding, snapshot, suspects)
    if declared and not measured:
        common = Correction(declared, common.hosts)
    for need in (Need.REQUIRED, Need.POSSIBLE):
        yield from (_put_correction_first(a, common, finding, snapshot, attempts) for a in actions if a.need is need)
    if measured or declared or own.action or (own.view == "logs" and get_layer(finding)):
        yield PossibleStep(correction=common)
    elif finding.code == "address-failing" and not own.can_be_opened:
        if snapshot.unmanaged_balancer and suspects == (snapshot.unmanaged_balancer.name,):
            yield PossibleStep(correction=Correction(f"{own.label}; ask the owner of the load balancer", ()))
        else:
            yield PossibleStep(correction=Correction(f"{own.label}; begin on {abbreviate_names(suspects)}", suspects))


def _has_fault_followed_address(
    finding: Finding, suspects: tuple[str, ...], snapshot: Snapshot, attempts: Attempts
) -> bool:
    """Whether an address still takes no connections after its move, although its new holder answers at its own."""
    reasons = (probe.reason for probe in snapshot.probes if probe.name == finding.subject)
    is_closed = any(reason.code is ReasonCode.CONNECTION_REFUSED for reason in reasons)
    host = find_failover_status(snapshot, suspects[0])
    has_passed = host and host.held_addresses and host.standby_result and host.standby_result.has_passed
    return bool(is_closed and has_passed and set(attempts.list_targets("move-address")) - set(suspects))


def _is_place_unknown(finding: Finding, snapshot: Snapshot) -> bool:
    """Whether requests fail, but this console has missed the answers of the nodes that would show where."""
    is_symptom = finding.code in ("requests-failing", "address-failing")
    return is_symptom and is_console_impaired(snapshot) and get_evidence(finding, snapshot).is_empty


def _is_planned_work(finding: Finding, suspects: tuple[str, ...], snapshot: Snapshot, attempts: Attempts) -> bool:
    """Whether an operator has stopped the suspected nodes, and the finding is not critical.

    A move of the address because of a fault is no such stop, but a part of its repair. A new console may not know the
    run that has moved it, but sees that the service was not stopped.
    """
    faulty = {hold.target for hold in snapshot.holds if hold.fault and snapshot.find_balancer(hold.target)}
    running = {node.name for node in snapshot.nodes if node.service_state is not ServiceState.STOPPED}
    moved = {name for name in faulty & running if not is_host_silent(name, snapshot)}
    moved |= faulty.intersection(attempts.list_targets("move-address"))
    are_stopped = all(snapshot.find_planned_stop(name) and name not in moved for name in suspects)
    return are_stopped and finding.severity is not Severity.CRITICAL


def _can_help_now(candidate: PossibleStep, finding: Finding, snapshot: Snapshot, attempts: Attempts) -> bool:
    """Whether an action can help without a correction first.

    A new process would meet the same shortage as the old one.
    """
    if candidate.needs_correction or is_used_up(candidate, snapshot, attempts):
        return False
    return candidate.action in DETOUR_ACTIONS or not find_shortage(get_evidence(finding, snapshot), (candidate.target,))


def is_used_up(step: PossibleStep, snapshot: Snapshot, attempts: Attempts) -> bool:
    """Whether it was tried without success.

    The return of a server without a fault gets a second attempt: a load balancer may only have given no answer.
    """
    if attempts.find_used_up(step.action, step.target) is None:
        return False
    has_fault = step.target in list_unrepaired_servers(snapshot)
    attempt_count = attempts.list_targets(step.action).count(step.target)
    return step.action not in RETURNING_ACTIONS or has_fault or attempt_count > 1


def _put_correction_first(
    candidate: PossibleStep, common: Correction, finding: Finding, snapshot: Snapshot, attempts: Attempts
) -> PossibleStep:
    """Return the candidate with the correction that must precede it.

    A required action follows the correction of its own node, and any other the `common` one of all suspects.
    """
    name = candidate.target
    attempt = attempts.find_used_up(candidate.action, name)
    candidate = replace(candidate, outlook="", obstacle=attempt.describe_failure() if attempt else "")
    if candidate.need is Need.POSSIBLE:
        return replace(candidate, correction=common, remark=", if the fault remains")
    instruction, hosts = describe_correction(finding, snapshot, (name,))
    is_unrepaired = finding.code == UNREPAIRED_CODE or find_unrepaired_fault(snapshot, name)
    if is_unrepaired and name in attempts.list_targets("restart") and not attempt:
        instruction += ", unless the restart has ended it"
    return replace(candidate, correction=Correction(instruction, hosts))


def _describe_return_of_hosts(finding: Finding, own: NextStep, snapshot: Snapshot) -> Correction | None:
    """Return the instruction to bring lost hosts back.

    None if the fault is not the loss of hosts, or if the members that are left may only be frozen.
    """
    if own == suggest_ending_freezes(finding, snapshot):
        return None
    if own.runbook == "recover-majority" and (lost := list_lost_voters(snapshot)):
        hosts = inflect(len(lost), "host", "hosts")
        return Correction(f"check the {hosts} of {join_names(lost)}, and start mongod there", tuple(lost))
    if finding.code != SILENT_MACHINE_CODE and is_host_silent(finding.subject, snapshot):
        return Correction(f"check the power and network of {finding.subject}", (finding.subject,))
    return None
