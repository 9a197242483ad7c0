"""The next step for a finding: an action, a runbook, or an instruction."""

from msgspec.structs import replace

from console.cluster.evidence.advice import adapt_step
from console.cluster.findings.finding import DEFAULT_NEXT_STEP, FINDING_TYPES, READ_ERRORS_STEP, NextStep
from console.cluster.findings.steps import OPEN_LOG_VIEW, suggest_action, suggest_starting_any_node
from console.cluster.findings.unfinished_runs import BLOCKING_RUN_CODE, RECOVERY_STEP, has_unfinished_run
from console.cluster.removed_nodes import is_removed_and_off
from console.cluster.snapshot import Finding, Severity, Snapshot


def suggest_next_step(finding: Finding, snapshot: Snapshot) -> NextStep:
    """The action that fixes it, a runbook, or else what to do by hand; it names an operator who works on the target."""
    if finding.cause:
        return NextStep(label=f"see the cause: {finding.cause[1]} [{finding.cause[0]}]")
    node = snapshot.find_node(finding.subject)
    if node and is_removed_and_off(snapshot, node) and not has_unfinished_run(snapshot, node.name):
        return NextStep(label=f"remove {node.name} from the cluster file", node_to_update=node.name)
    step = adapt_step(_choose_step(finding, snapshot), finding, snapshot)
    if step.action and any(other.key == (BLOCKING_RUN_CODE, step.target) for other in snapshot.findings):
        return RECOVERY_STEP  # the action would be refused
    name = step.target or finding.subject
    suggests_start = step.action == "start" or finding.code in ("member-down", "member-unknown", "balancer-down")
    if suggests_start and finding.severity is not Severity.CRITICAL and (stop := snapshot.find_planned_stop(name)):
        return replace(step, label=f"wait until {stop.owner} has finished, then start {name}")
    held = snapshot.find_hold(step.target)
    if held is None or not step.action:
        return step
    return replace(step, label=f"{step.label} ({held.owner} works on it: {held.reason})")


def _choose_step(finding: Finding, snapshot: Snapshot) -> NextStep:
    if finding.is_paused:
        return OPEN_LOG_VIEW
    if finding.fix_action:
        action, _, target = finding.fix_action.partition(" ")
        # A server that was stopped cannot be made ready before it is started.
        start_step = suggest_starting_any_node(snapshot, (target,)) if action == "ready" else None
        return start_step or suggest_action(action, target)
    declared = FINDING_TYPES.get(finding.code)
    for choose in declared.preferred_steps if declared else ():
        if step := choose(finding, snapshot):
            return step
    instruction = declared.next_step_text if declared else DEFAULT_NEXT_STEP
    if instruction == READ_ERRORS_STEP:
        return OPEN_LOG_VIEW
    return NextStep(label=instruction.replace("{subject}", finding.subject))


def find_row_for_finding(subject: str, snapshot: Snapshot) -> tuple[str, str] | None:
    """Tier and name of the row that shows most about a subject; None for the cluster itself."""
    name = subject.partition("/")[0]  # the subject of a backend is `lb1/app`
    name = next((b.name for b in snapshot.balancers if b.failover and name in b.failover.addresses), name)
    tiers = (
        ("app", snapshot.app_servers),
        ("balancer", snapshot.balancers),
        ("replica_set", snapshot.replica_set.members),
        ("node", snapshot.nodes),
    )
    for tier, rows in tiers:
        if any(row.name == name for row in rows):
            return tier, name
    members = sorted(snapshot.replica_set.members, key=lambda member: (member.up, not member.writable))
    return ("replica_set", members[0].name) if members and name == snapshot.replica_set.name else None


def list_row_findings(snapshot: Snapshot, tier: str, name: str) -> tuple[Finding, ...]:
    """The findings whose details are those of this row."""
    return tuple(f for f in snapshot.findings if find_row_for_finding(f.subject, snapshot) == (tier, name))
