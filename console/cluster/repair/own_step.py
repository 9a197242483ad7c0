"""The step that a finding suggests by itself. It needs no plan, so a console without a planner shows it, with no grade.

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
RETURNING_ACTIONS = ("ready", "add-server")


def propose_step(finding: Finding, snapshot: Snapshot) -> NextStep:
    """Return the step that a finding and its evidence suggest without a plan."""
    if file_update := _suggest_file_update(finding, snapshot):
        return file_update
    step = _apply_evidence(_choose_step(finding, snapshot), finding, snapshot)
    if finding.code != DOWNTIME_CODE and _would_end_downtime(step, snapshot):
        return NextStep(label="wait for the end of the planned downtime", is_final=True)
    if step.action == "resize":  # a person must choose the size
        return replace(step, is_final=True)
    return step


def _suggest_file_update(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Return the correction of the cluster file if the node of the finding is outdated there (rule 1)."""
    node = snapshot.find_node(finding.subject)
    if node is None:
        return None
    if is_removed_and_off(snapshot, node) and not has_unfinished_run(snapshot, node.name):
        return NextStep(label=f"remove {node.name} from the cluster file", node_to_update=node.name, is_final=True)
    if not node.renamed_units:
        return None
    may_need_unit = get_layer(finding) or snapshot.find_planned_stop(node.name)
    return replace(suggest_new_unit(finding, snapshot), is_final=True) if may_need_unit else None


def _would_end_downtime(step: NextStep, snapshot: Snapshot) -> bool:
    """Whether this step lets clients reach a server while all of them are kept out on purpose (rule 6)."""
    if snapshot.find_member(step.target) or snapshot.find_balancer(step.target):
        return False
    ends_planned_stop = step.action == "start" and snapshot.find_planned_stop(step.target) is not None
    returns_server = ends_planned_stop or step.action in RETURNING_ACTIONS
    return returns_server and is_closed_to_new_clients(snapshot)


def _choose_step(finding: Finding, snapshot: Snapshot) -> NextStep:
    """Return the step that a finding names, or else the first that its diagnosis declares."""
    if finding.is_paused:
        return READ_ERRORS_STEP
    if finding.fix_action:
        return _suggest_fix_action(finding.fix_action, snapshot)
    step = _find_declared_step(finding, snapshot) or DEFAULT_NEXT_STEP
    if isinstance(step, NextStep):
        return step
    return NextStep(label=_fill_in(step, finding, snapshot))


def _suggest_fix_action(command: str, snapshot: Snapshot) -> NextStep:
    """Return the step for a command such as `ready app2`. A stopped server must be started before it can be ready."""
    action, _, target = command.partition(" ")
    if action == "ready" and (start := suggest_starting_any_node(snapshot, (target,))):
        return start
    return suggest_action(action, target)


def _find_declared_step(finding: Finding, snapshot: Snapshot) -> NextStep | str | None:
    diagnosis = FINDING_TYPES.get(finding.code)
    if diagnosis is None:
        return None
    for declared in diagnosis.steps:
        step = declared(finding, snapshot) if callable(declared) else declared
        if step:
            return step
    return None


def _fill_in(instruction: str, finding: Finding, snapshot: Snapshot) -> str:
    if "{hosts}" in instruction:
        hosts = list_suspects(finding, snapshot) or (finding.subject,)
        instruction = instruction.replace("{hosts}", abbreviate_names(hosts))
    return instruction.replace("{subject}", finding.subject)


def _apply_evidence(step: NextStep, finding: Finding, snapshot: Snapshot) -> NextStep:
    """Return the step, corrected by what the logs and hosts show (rules 2 to 5)."""
    evidence = snapshot.find_evidence(finding)
    if evidence is None or not evidence.facts:
        return step
    if step.is_final and snapshot.find_app_server(finding.subject):
        return step
    if correction := _put_correction_first(step, finding, evidence, snapshot):
        return correction
    if step.action in REMOVING_ACTIONS and lacks_workers(evidence):
        step = READ_ERRORS_STEP
    best = evidence.facts[0]
    is_search = _is_advice_to_search(step, finding)
    changes_servers = step.action in (*REMOVING_ACTIONS, "add-server")
    if (is_search or changes_servers) and _do_operations_explain(finding, evidence, snapshot):
        label = f"look at the running operations of {best.nodes[0]}"
        return NextStep(label=label, target=best.nodes[0], view="operations", is_final=True)
    if is_search and best.resource and (shortage := find_shortage(evidence, best.nodes)):
        return replace(step, label=shortage.instruction, is_final=True)
    return step


def _put_correction_first(step: NextStep, finding: Finding, evidence: Evidence, snapshot: Snapshot) -> NextStep | None:
    """Return the step with a correction if its process would end again without one (rule 2)."""
    name = step.target or finding.subject
    ends = [fact for fact in evidence.facts if name in fact.nodes and fact.kind == ClueKind.EXIT]
    is_started_by_manager = any(end.is_hidden_crash_loop for end in ends)
    if is_started_by_manager and step.action in ("", "start", "restart"):
        return NextStep(label=describe_correction(finding, snapshot, (name,)).instruction, view="logs")
    will_end_again = any(end.is_own_failure or end.resource for end in ends)
    if will_end_again and (step.action == "start" or not step.can_be_opened):
        return replace(step, label=f"{describe_correction(finding, snapshot, (name,)).instruction}, then start it")
    return None


def _is_advice_to_search(step: NextStep, finding: Finding) -> bool:
    """Whether the step only tells a person to look for the reason why requests fail."""
    if step.view == "logs":
        return True
    return not step.can_be_opened and get_layer(finding) in REQUEST_LAYERS


def _do_operations_explain(finding: Finding, evidence: Evidence, snapshot: Snapshot) -> bool:
    """Whether the slow operations of a member explain a finding (rule 4)."""
    if evidence.facts[0].kind != ClueKind.OPERATION:
        return False
    layer = get_layer(finding)
    if layer is Layer.MAJORITY:  # operations that wait for the secondaries are only a consequence
        return False
    if layer not in REQUEST_LAYERS or finding.code == SLOWDOWN_CODE:
        return True
    return _do_operations_fail_requests(finding, evidence, snapshot)


def _do_operations_fail_requests(finding: Finding, evidence: Evidence, snapshot: Snapshot) -> bool:
    """Whether requests fail because of slow operations.

    Some operation is slow on every busy site. That explains requests that wait, but no error with another reason.
    """
    suspects = list_suspects(finding, snapshot)
    if find_outside_cause(evidence, suspects, snapshot) or _fails_before_database(finding, suspects, snapshot):
        return False
    if lacks_workers(evidence):
        return True
    if evidence.is_one_operation_slow:  # it holds up only one request
        return False
    if _do_peers_serve(suspects, snapshot):  # they use the same database
        return False
    if any(map(is_stalled, snapshot.app_servers)):
        return True
    return not find_program_error(evidence, suspects, snapshot)


def _do_peers_serve(suspects: tuple[str, ...], snapshot: Snapshot) -> bool:
    """Whether all suspects are servers, and another server serves its clients."""
    if not all(map(snapshot.find_app_server, suspects)):
        return False
    return any(server.is_serving for server in snapshot.app_servers if server.name not in suspects)


def _fails_before_database(finding: Finding, suspects: tuple[str, ...], snapshot: Snapshot) -> bool:
    """Whether requests fail before they reach the database: a load balancer rejects them, or the servers get none.

    A request that times out may wait for the database.
    """
    if all(_is_server_without_requests(name, snapshot) for name in suspects):
        return True
    is_timeout = any(not probe.has_definite_failure for probe in snapshot.probes if probe.name == finding.subject)
    return all(map(snapshot.find_balancer, suspects)) and not is_timeout


def _is_server_without_requests(name: str, snapshot: Snapshot) -> bool:
    server = snapshot.find_app_server(name)
    if server is None:
        return False
    return has_exited(server) or not any(entry.weight for entry in server.entries)
