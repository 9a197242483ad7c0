"""The next step for a finding: an action, a runbook, or an instruction."""

from msgspec.structs import replace

from console.cluster.findings.balancers import UNREAD_BALANCER_CODES
from console.cluster.findings.finding import NextStep, affects_verdict
from console.cluster.findings.sight import TIERS, index_components
from console.cluster.findings.unfinished_runs import BLOCKING_RUN_CODE, RECOVERY_STEP
from console.cluster.repair.own_step import propose_step
from console.cluster.snapshot import Finding, Severity, Snapshot
from console.cluster.snapshot.repair import Repair


def list_faults(snapshot: Snapshot) -> list[Finding]:
    """The causes for which a repair is searched, the most important first."""
    return [f for f in snapshot.findings if not f.cause and not f.is_paused and affects_verdict(f)]


def suggest_next_step(finding: Finding, snapshot: Snapshot) -> NextStep:
    """The planned step, or else the finding's own; it names an operator who works on the target."""
    if finding.cause:
        return NextStep(label=f"see the cause: {finding.cause[1]} [{finding.cause[0]}]")
    repair = snapshot.find_repair(finding)
    step = _present_repair(repair) if repair else propose_step(finding, snapshot)
    if step.action and any(other.key == (BLOCKING_RUN_CODE, step.target) for other in snapshot.findings):
        return _suggest_ending_run(step, finding, snapshot)
    name = step.target or finding.subject
    suggests_start = step.action == "start" or finding.code in ("member-down", "member-unknown", "balancer-down")
    can_wait = suggests_start and finding.severity is not Severity.CRITICAL and not (repair or step.node_to_update)
    if can_wait and (stop := snapshot.find_planned_stop(name)):
        wait = f"wait until the work on {name} is done ({stop.owner}: {stop.reason})"
        return replace(step, label=f"{wait}, then start it")
    held = snapshot.find_hold(step.target)
    is_part_of_repair = repair and step.target == finding.subject and held and (held.fault or held.stopped)
    if held is None or not step.action or (is_part_of_repair and finding.severity is not Severity.CRITICAL):
        return step
    return replace(step, label=f"{step.label} ({held.owner} works on it: {held.reason})")


def _suggest_ending_run(step: NextStep, finding: Finding, snapshot: Snapshot) -> NextStep:
    """Suggest ending the unfinished run that would refuse the step.

    The run is named by its target, because there may be several.
    """
    first = f"{step.repair.instruction}, then " if step.repair and step.repair.instruction else ""
    label = f"{first}{RECOVERY_STEP.label} on {step.target}"
    if not first and _must_close_run(step, finding, snapshot):
        label = f"close the unfinished run, then {step.label}"
    return replace(RECOVERY_STEP, label=label, target=step.target)


def _must_close_run(step: NextStep, finding: Finding, snapshot: Snapshot) -> bool:
    """Whether the unfinished run can only be closed.

    Its recovery needs a load balancer's answer or the lease, or its resume would take out a node that is needed.
    """
    if finding.code in UNREAD_BALANCER_CODES or (
        snapshot.find_member(step.target) and not snapshot.replica_set.primary
    ):
        return True
    runs = (other for other in snapshot.findings if other.key == (BLOCKING_RUN_CODE, step.target))
    is_outage = any(other.severity is Severity.CRITICAL for other in snapshot.findings)
    is_needed = step.action in ("start", "ready") and (is_outage or bool(step.repair and step.repair.is_remedy))
    return is_needed and any(run.run_effect.takes_out_of_service for run in runs)


def _present_repair(repair: Repair) -> NextStep:
    """Return a planned repair as a next step.

    After an instruction, the step opens the plan that follows it, or else the errors of the hosts.
    """
    command = f"{repair.action} {repair.target}" if repair.action else repair.runbook
    return NextStep(
        label=", then ".join(filter(None, (repair.instruction, command + repair.remark))),
        action=repair.action,
        target=repair.target,
        runbook=repair.runbook,
        view="logs" if repair.hosts and not command else "",
        repair=repair,
    )


def find_row_for_finding(subject: str, snapshot: Snapshot) -> tuple[str, str] | None:
    """Tier and name of the row that shows most about a subject; None for the cluster itself."""
    name = subject.partition("/")[0]  # the subject of a backend is `lb1/app`
    name = next((b.name for b in snapshot.balancers if b.failover and name in b.failover.addresses), name)
    for tier in TIERS:
        if (tier, name) in index_components(snapshot):
            return tier, name
    members = sorted(snapshot.replica_set.members, key=lambda member: (member.up, not member.writable))
    return ("replica_set", members[0].name) if members and name == snapshot.replica_set.name else None


def list_row_findings(snapshot: Snapshot, tier: str, name: str) -> tuple[Finding, ...]:
    """The findings whose details are those of this row."""
    return tuple(f for f in snapshot.findings if find_row_for_finding(f.subject, snapshot) == (tier, name))
