"""What a runbook that asks for reboots does with the tests of "after a reboot".

1. A machine is tested before its first stage, and before each question until it has been rebooted.
2. If the data of a member would not be mounted again, these stages are refused, also if the site accepts that risk.
   The member would start with an empty or an outdated directory. The same holds if it would fail on the next kernel.
3. Every other test that has not passed is shown with the question.
4. The console reboots only if that is due, unknown or asked for. After a fault in rule 3, it asks first.
"""

from console.base.values.text import join_names
from console.change.operations.nodes.machine_use import list_nodes_in_service, list_possible_nodes_in_service
from console.change.runbook.commands import is_lab
from console.change.runbook.conditions import HOST_REBOOTED_CONDITION
from console.change.runbook.format import Runbook
from console.change.runbook.operator import StageTask
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.target import check_condition, warn_of_nodes_in_service
from console.change.values.listing import format_limited_names
from console.cluster.readiness.reboots import list_reboot_tests
from console.cluster.readiness.results import ReadinessTest, Result
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.machines import find_machine
from console.cluster.snapshot.questions import RebootNeedQuestion


def list_nodes_to_reboot(
    runbook: Runbook, snapshot: Snapshot, task: StageTask, progress: RunbookProgress | None
) -> list[str]:
    """The nodes on the machine of the target; empty for other stages (rule 1)."""
    is_before_reboot = task.is_first_for_target or task.stage.kind in ("manual", "question", "reboot")
    if not (task.target and is_before_reboot and runbook.expects_reboots) or (progress and progress.is_rolling_back):
        return []
    if check_condition(HOST_REBOOTED_CONDITION, snapshot, task, progress).ok:
        return []
    machines = filter(None, (find_machine(snapshot.nodes, name) for name in task.nodes))
    return sorted({name for machine in machines for name in machine.node_names})


def find_reboot_refusal(snapshot: Snapshot, nodes: list[str]) -> str | None:
    """Why these nodes must not be rebooted; None if they may (rule 2)."""
    for report in filter(None, map(snapshot.find_reboot_report, nodes)):
        if (mount := report.data_mount) and mount.is_passed is False:
            return f"{report.node} would lack its data after a reboot: {mount.detail}. On its host, {mount.fix}"
        if (updates := report.updates) and updates.is_passed is False:
            return f"{report.node} would not start after a reboot: {updates.detail}. On its host, {updates.fix}"
    return None


def warn_of_reboot(snapshot: Snapshot, task: StageTask, progress: RunbookProgress) -> str:
    """Return the warning for a question: what a reboot would interrupt, and what would not come back."""
    nodes = [] if task.stage.action else list_nodes_to_reboot(progress.runbook, snapshot, task, progress)
    return f"{warn_of_nodes_in_service(snapshot, task, progress)} {describe_reboot_risks(snapshot, nodes)}".strip()


def explain_needless_reboot(snapshot: Snapshot, task: StageTask, progress: RunbookProgress | None) -> str | None:
    """Why the console does not reboot the target, whatever is due there; None if it may."""
    if task.fill_placeholders(task.stage.reboot) == "never":
        return "no reboot was asked for"
    if is_lab(snapshot):
        return "the nodes of a lab cannot be rebooted"
    rebooted = check_condition(HOST_REBOOTED_CONDITION, snapshot, task, progress)
    return f"{rebooted.name}: {rebooted.actual}" if rebooted.ok else None


def make_reboot_question(snapshot: Snapshot, task: StageTask) -> RebootNeedQuestion | None:
    """Return the question whether a reboot is due; None unless its answer decides about the stage (rule 4)."""
    is_automatic = task.fill_placeholders(task.stage.reboot) == "auto"
    return RebootNeedQuestion(task.list_action_targets(snapshot)[0]) if is_automatic else None


def explain_reboot(snapshot: Snapshot, task: StageTask) -> str | None:
    """Why an automatic reboot takes place (rule 4); None for other stages, and for one that was asked for."""
    if (question := make_reboot_question(snapshot, task)) is None:
        return None
    inspection = snapshot.get_inspection(question)
    result = inspection.answer
    if result and result.is_passed is False:
        return f"a reboot is due: {result.detail}"
    return f"a reboot may be due: {result.detail if result else inspection.problem}"


def warn_of_own_reboot(snapshot: Snapshot, nodes: list[str]) -> str | None:
    """Why a person must confirm the reboot of the machine with these nodes; None if nobody must (rule 4)."""
    names = [*list_nodes_in_service(snapshot, nodes[0]), *list_possible_nodes_in_service(snapshot, nodes[0])]
    interruption = f"The reboot may interrupt {format_limited_names(names)}." if names else ""
    return f"{interruption} {_describe_faults(_list_tests(snapshot, nodes))}".strip() or None


def _list_tests(snapshot: Snapshot, nodes: list[str]) -> list[ReadinessTest]:
    return [test for node in filter(snapshot.find_reboot_report, nodes) for test in list_reboot_tests(snapshot, node)]


def _describe_faults(tests: list[ReadinessTest]) -> str:
    faults = dict.fromkeys(f"{test.subject}: {test.detail.removesuffix('.')}" for test in tests if test.is_fault)
    return f"It would not come back from a reboot. {'; '.join(faults)}." if faults else ""


def describe_reboot_risks(snapshot: Snapshot, nodes: list[str]) -> str:
    """The tests of a reboot that have not passed, as sentences; empty if all have (rule 3)."""
    tests = _list_tests(snapshot, nodes)
    return f"{_describe_faults(tests)} {describe_unchecked_tests(snapshot, nodes)}".strip()


def describe_unchecked_tests(snapshot: Snapshot, nodes: list[str]) -> str:
    """The tests of a reboot that could not be made, as a sentence (rule 3)."""
    tests = _list_tests(snapshot, nodes)
    if unchecked := [test for test in tests if test.result is Result.NOT_CHECKED]:
        others = {test.name for test in unchecked} - {unchecked[0].name}
        more = f"; also {join_names(others)}" if others else ""
        return f"Not checked for a reboot: {unchecked[0].name} ({unchecked[0].detail}){more}."
    return ""
