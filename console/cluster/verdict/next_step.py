"""The next step for a finding: an action, a runbook, or an instruction. The first rule that applies decides:

1. A consequence points to its cause.
2. An unfinished run that would refuse the step is ended first.
3. A node that an operator has stopped is started only after that work, unless the finding is critical.
4. The step is the planned repair, or else the finding's own. It names an operator who works on its target.
"""

from msgspec.structs import replace

from console.cluster.findings.balancers import UNREAD_BALANCER_CODES
from console.cluster.findings.finding import NextStep, affects_verdict
from console.cluster.findings.sight import TIERS, index_components
from console.cluster.findings.unfinished_runs import BLOCKING_RUN_CODE, RECOVERY_STEP
from console.cluster.repair.own_step import propose_step
from console.cluster.snapshot import Finding, Hold, Severity, Snapshot
from console.cluster.snapshot.repair import Repair

DOWN_NODE_CODES = ("member-down", "member-unknown", "balancer-down")


def list_faults(snapshot: Snapshot) -> list[Finding]:
    """Return the causes for which a repair is searched, the most important first."""
    causes = (finding for finding in snapshot.findings if not finding.cause)
    return [finding for finding in causes if not finding.is_paused and affects_verdict(finding)]


def suggest_next_step(finding: Finding, snapshot: Snapshot) -> NextStep:
    """Return what the operator should do next about a finding."""
    if finding.cause:
        code, subject = finding.cause
        return NextStep(label=f"see the cause: {subject} [{code}]")
    repair = snapshot.find_repair(finding)
    step = _present_repair(repair) if repair else propose_step(finding, snapshot)
    if step.action and _list_blocking_runs(step.target, snapshot):
        return _suggest_ending_run(step, finding, snapshot)
    if repair is None and (wait := _suggest_waiting_for_work(step, finding, snapshot)):
        return wait
    hold = snapshot.find_hold(step.target)
    if hold is None or not step.action:
        return step
    if repair and _is_hold_part_of_repair(hold, step, finding):
        return step
    return replace(step, label=f"{step.label} ({hold.owner} works on it: {hold.reason})")


def _suggest_waiting_for_work(step: NextStep, finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Return the step with a wait if it would start a node that an operator has stopped (rule 3)."""
    if finding.severity is Severity.CRITICAL or step.node_to_update:
        return None
    if step.action != "start" and finding.code not in DOWN_NODE_CODES:
        return None
    name = step.target or finding.subject
    stop = snapshot.find_planned_stop(name)
    if stop is None:
        return None
    return replace(step, label=f"wait until the work on {name} is done ({stop.owner}: {stop.reason}), then start it")


def _is_hold_part_of_repair(hold: Hold, step: NextStep, finding: Finding) -> bool:
    """Whether the hold is only an earlier step of this repair, and so is not worth naming."""
    if finding.severity is Severity.CRITICAL or step.target != finding.subject:
        return False
    return bool(hold.fault or hold.stopped)


def _list_blocking_runs(target: str, snapshot: Snapshot) -> list[Finding]:
    """Return the findings on unfinished runs that refuse every other change of this target."""
    return [finding for finding in snapshot.findings if finding.key == (BLOCKING_RUN_CODE, target)]


def _suggest_ending_run(step: NextStep, finding: Finding, snapshot: Snapshot) -> NextStep:
    """Suggest ending the unfinished run that would refuse the step (rule 2).

    The run is named by its target, because there may be several.
    """
    label = f"{RECOVERY_STEP.label} on {step.target}"
    if step.repair and step.repair.instruction:
        label = f"{step.repair.instruction}, then {label}"
    elif _is_recovery_impossible(step, finding, snapshot) or _would_resume_harm(step, snapshot) or _is_enough(step):
        label = f"close the unfinished run, then {step.label}"
    return replace(RECOVERY_STEP, label=label, target=step.target)


def _is_recovery_impossible(step: NextStep, finding: Finding, snapshot: Snapshot) -> bool:
    """Whether the recovery of the run lacks the answer of a load balancer, or the Primary that keeps the lease."""
    if finding.code in UNREAD_BALANCER_CODES:
        return True
    return snapshot.find_member(step.target) is not None and snapshot.replica_set.primary is None


def _is_enough(step: NextStep) -> bool:
    """Whether the step ends an outage with a server that already works.

    The step is planned for the site as it is now. The run has the load balancers of its time, and may miss the outage.
    """
    return step.action == "ready" and step.repair is not None and step.repair.is_remedy


def _would_resume_harm(step: NextStep, snapshot: Snapshot) -> bool:
    """Whether the resumed run would take out the node that this step returns to end an outage."""
    if step.action not in ("start", "ready"):
        return False
    if not any(run.run_effect.takes_out_of_service for run in _list_blocking_runs(step.target, snapshot)):
        return False
    if step.repair and step.repair.is_remedy:
        return True
    return any(finding.severity is Severity.CRITICAL for finding in snapshot.findings)


def _present_repair(repair: Repair) -> NextStep:
    """Return a planned repair as a next step.

    After an instruction, the step opens the plan that follows it, or else the errors of the hosts.
    """
    command = f"{repair.action} {repair.target}" if repair.action else repair.runbook
    opens_logs = bool(repair.hosts) and not command
    return NextStep(
        label=", then ".join(filter(None, (repair.instruction, command + repair.remark))),
        action=repair.action,
        target=repair.target,
        runbook=repair.runbook,
        view="logs" if opens_logs else "",
        repair=repair,
    )


def find_row_for_finding(subject: str, snapshot: Snapshot) -> tuple[str, str] | None:
    """Return the tier and name of the row that shows most about a subject; None for the cluster itself."""
    name = subject.partition("/")[0]  # the subject of a backend is `lb1/app`
    name = _find_balancer_of_address(name, snapshot) or name
    for tier in TIERS:
        if (tier, name) in index_components(snapshot):
            return tier, name
    replica_set = snapshot.replica_set
    if name != replica_set.name or not replica_set.members:
        return None
    # A member that is down shows most about the set, and otherwise the Primary does.
    member = min(replica_set.members, key=lambda member: (member.up, not member.writable))
    return "replica_set", member.name


def _find_balancer_of_address(address: str, snapshot: Snapshot) -> str | None:
    for balancer in snapshot.balancers:
        if balancer.failover and address in balancer.failover.addresses:
            return balancer.name
    return None


def list_row_findings(snapshot: Snapshot, tier: str, name: str) -> tuple[Finding, ...]:
    """Return the findings whose details are those of this row."""
    row = tier, name
    return tuple(finding for finding in snapshot.findings if find_row_for_finding(finding.subject, snapshot) == row)
