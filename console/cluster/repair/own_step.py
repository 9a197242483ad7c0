"""The candidate that a finding names itself. It needs no plan, so a console without a planner shows it, with no grade.

1. An outdated cluster file is corrected first.
2. A process that has ended by its own error, or for lack of a resource, will end again: the correction comes first.
3. A server without a free worker is not taken out of service: its peers would get the requests that have filled it.
4. Slow operations in the database are looked at before servers are added or taken out.
5. A measured shortage replaces the advice to search.
6. No other fault ends a planned downtime.
"""

from msgspec.structs import replace

from console.base.values.text import abbreviate_names
from console.cluster.evidence.clues import ClueKind
from console.cluster.findings.downtime import DOWNTIME_CODE
from console.cluster.findings.finding import (
    DEFAULT_NEXT_STEP,
    FINDING_TYPES,
    READ_ERRORS_STEP,
    REQUEST_LAYERS,
    Layer,
    NextStep,
    get_layer,
)
from console.cluster.findings.renamed_units import suggest_new_unit
from console.cluster.findings.slow_requests import SLOWDOWN_CODE
from console.cluster.findings.steps import suggest_action, suggest_starting_any_node
from console.cluster.findings.unfinished_runs import has_unfinished_run
from console.cluster.removed_nodes import is_removed_and_off
from console.cluster.repair.corrections import describe_correction
from console.cluster.repair.measured_causes import find_outside_cause, find_program_error, find_shortage, lacks_workers
from console.cluster.repair.suspects import list_suspects
from console.cluster.routing.downtime import is_closed_to_new_clients
from console.cluster.site_model.symptoms import has_exited, is_stalled
from console.cluster.snapshot import Finding, Snapshot
from console.cluster.snapshot.evidence import Evidence

REMOVING_ACTIONS = ("drain", "maint")


def propose_step(finding: Finding, snapshot: Snapshot) -> NextStep:
    """What the finding and its evidence suggest without a plan."""
    node = snapshot.find_node(finding.subject)
    if node and is_removed_and_off(snapshot, node) and not has_unfinished_run(snapshot, node.name):
        return NextStep(label=f"remove {node.name} from the cluster file", node_to_update=node.name, is_final=True)
    if node and node.renamed_units and (get_layer(finding) or snapshot.find_planned_stop(node.name)):
        return replace(suggest_new_unit(finding, snapshot), is_final=True)
    step = _apply_evidence(_choose_step(finding, snapshot), finding, snapshot)
    if finding.code != DOWNTIME_CODE and _would_end_downtime(step.action, step.target, snapshot):
        return NextStep(label="wait for the end of the planned downtime", is_final=True)
    return replace(step, is_final=True) if step.action == "resize" else step  # a person must choose the size


def _would_end_downtime(action: str, target: str, snapshot: Snapshot) -> bool:
    """Whether this action lets clients reach a server while all of them are kept out on purpose."""
    is_return = action in ("ready", "add-server") or (action == "start" and snapshot.find_planned_stop(target))
    return (
        bool(is_return)
        and not (snapshot.find_member(target) or snapshot.find_balancer(target))
        and is_closed_to_new_clients(snapshot)
    )


def _choose_step(finding: Finding, snapshot: Snapshot) -> NextStep:
    if finding.is_paused:
        return READ_ERRORS_STEP
    if finding.fix_action:
        action, _, target = finding.fix_action.partition(" ")
        # A server that was stopped cannot be made ready before it is started.
        start_step = suggest_starting_any_node(snapshot, (target,)) if action == "ready" else None
        return start_step or suggest_action(action, target)
    declared = FINDING_TYPES.get(finding.code)
    proposals = (each(finding, snapshot) if callable(each) else each for each in (declared.steps if declared else ()))
    step = next(filter(None, proposals), DEFAULT_NEXT_STEP)
    return step if isinstance(step, NextStep) else NextStep(label=_fill_in(step, finding, snapshot))


def _fill_in(instruction: str, finding: Finding, snapshot: Snapshot) -> str:
    suspects = list_suspects(finding, snapshot) if "{hosts}" in instruction else ()
    return instruction.replace("{hosts}", abbreviate_names(suspects or (finding.subject,))).replace(
        "{subject}", finding.subject
    )


def _apply_evidence(step: NextStep, finding: Finding, snapshot: Snapshot) -> NextStep:
    """The step, corrected by what the logs and hosts show (rules 2 to 5)."""
    evidence = snapshot.find_evidence(finding)
    if evidence is None or not evidence.facts or (step.is_final and snapshot.find_app_server(finding.subject)):
        return step
    name = step.target or finding.subject
    ends = [fact for fact in evidence.facts if name in fact.nodes and fact.kind == ClueKind.EXIT]
    if step.action in ("", "start", "restart") and any(end.is_hidden_crash_loop for end in ends):
        return NextStep(label=describe_correction(finding, snapshot, (name,)).instruction, view="logs")
    if (step.action == "start" or not step.can_be_opened) and any(end.is_own_failure or end.resource for end in ends):
        return replace(step, label=f"{describe_correction(finding, snapshot, (name,)).instruction}, then start it")
    if step.action in REMOVING_ACTIONS and lacks_workers(evidence):
        step = READ_ERRORS_STEP
    is_search = step.view == "logs" or (not step.can_be_opened and get_layer(finding) in REQUEST_LAYERS)
    best = evidence.facts[0]
    if (is_search or step.action in (*REMOVING_ACTIONS, "add-server")) and _do_operations_explain(
        finding, evidence, snapshot
    ):
        label = f"look at the running operations of {best.nodes[0]}"
        return NextStep(label=label, target=best.nodes[0], view="operations", is_final=True)
    if is_search and best.resource and (shortage := find_shortage(evidence, best.nodes)):
        return replace(step, label=shortage.instruction, is_final=True)
    return step


def _do_operations_explain(finding: Finding, evidence: Evidence, snapshot: Snapshot) -> bool:
    """Whether the slow operations of a member explain a finding.

    Some operation is slow on every busy site. That explains requests that wait, but no error with another reason.
    Operations that wait for the secondaries are only a consequence. A server that fails while its peers serve from the
    same database has a fault of its own, unless all its workers are busy.
    """
    if evidence.facts[0].kind != ClueKind.OPERATION or get_layer(finding) is Layer.MAJORITY:
        return False
    if get_layer(finding) not in REQUEST_LAYERS or finding.code == SLOWDOWN_CODE:
        return True
    if evidence.is_one_operation_slow and not lacks_workers(evidence):  # it holds up only one request
        return False
    suspects = list_suspects(finding, snapshot)
    if find_outside_cause(evidence, suspects, snapshot) or _fails_before_database(finding, suspects, snapshot):
        return False
    do_others_serve = any(server.is_serving for server in snapshot.app_servers if server.name not in suspects)
    if do_others_serve and all(map(snapshot.find_app_server, suspects)) and not lacks_workers(evidence):
        return False
    do_requests_wait = lacks_workers(evidence) or any(map(is_stalled, snapshot.app_servers))
    return do_requests_wait or not find_program_error(evidence, suspects, snapshot)


def _fails_before_database(finding: Finding, suspects: tuple[str, ...], snapshot: Snapshot) -> bool:
    """Whether requests fail before they reach the database: a load balancer rejects them, or the servers get none.

    A request that times out may wait for the database.
    """
    servers = map(snapshot.find_app_server, suspects)
    if all(server and (has_exited(server) or not any(entry.weight for entry in server.entries)) for server in servers):
        return True
    is_timeout = any(probe.name == finding.subject and not probe.has_definite_failure for probe in snapshot.probes)
    return all(map(snapshot.find_balancer, suspects)) and not is_timeout
