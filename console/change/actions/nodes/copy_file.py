"""copy-file and restore-file: the plans of a runbook's `copy` and of its rollback. No command or menu offers them.

1. The console cannot foresee when a program reads a file. So a copy is safe only while its target is out of service.
2. A plan is made for one version of both files, and is refused if either has changed since.
3. The host keeps the former file under a number that only this stage of this run has, until a rollback restores it.
"""

import re
from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from console.change.operations.commands.files import CopyFile, FileIsCopied, FileIsRestored
from console.change.operations.nodes.machine_use import list_nodes_in_service
from console.change.operations.nodes.preparation import RestoreFile
from console.change.values.action import Action, Parameter, ParameterValue
from console.change.values.plan import Check, Plan, PlanError, Step
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.file_comparison import FileComparison
from console.cluster.snapshot.machines import get_machine_name
from console.cluster.snapshot.preparation import NeededFile
from console.cluster.snapshot.questions import BackupQuestion, CopyQuestion

COPY_NAME = "copy-file"
RESTORE_NAME = "restore-file"
NAMES = (COPY_NAME, RESTORE_NAME)
BACKUP_PARAMETER = "backup"
TIMEOUT_S = 120.0
PATTERN_AND_HINT_BY_FIELD = {
    "to": (re.compile(r"(?:/(?!\.\.?(?:/|$))[^/\x00-\x1f]+)+"), "the absolute path of the file, with its name"),
    "owner": (re.compile(r"(?:\w[\w.@-]*(?::\w[\w.@-]*)?)?"), '"USER" or "USER:GROUP"'),
    "mode": (re.compile(r"(?:0?[0-7]{3}|[0-7]{4})?"), 'octal digits in quotes, such as "640"'),
}


def check_field(name: str, value: ParameterValue) -> None:
    """Raise PlanError unless this is a valid `to`, `owner` or `mode`."""
    pattern, hint = PATTERN_AND_HINT_BY_FIELD[name]
    if not (isinstance(value, str) and pattern.fullmatch(value)):
        raise PlanError(f"expected {hint}, got {value!r}", parameter=name)


def make_copy_question(target: str, parameters: Mapping[str, ParameterValue]) -> CopyQuestion:
    """Return the question that compares the local file with that on the host. Raises PlanError."""
    for name in PATTERN_AND_HINT_BY_FIELD:
        check_field(name, parameters.get(name, ""))
    mode = str(parameters.get("mode", ""))
    mode = f"{int(mode, 8):o}" if mode else ""
    return CopyQuestion(target, str(parameters["copy"]), str(parameters["to"]), str(parameters.get("owner", "")), mode)


def _make_backup_question(target: str, parameters: Mapping[str, ParameterValue]) -> BackupQuestion:
    return BackupQuestion(target, str(parameters["to"]), int(parameters[BACKUP_PARAMETER]))


def plan_copy(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan the copy; the plan has no step if the host has that file already. Raises PlanError."""
    if not snapshot.find_node(target):
        raise PlanError.from_unknown_name("node", target, [node.name for node in snapshot.nodes])
    question = make_copy_question(target, parameters)
    inspection = snapshot.get_inspection(question)
    found = inspection.answer
    place = f"{question.path} on {get_machine_name(snapshot.nodes, target)}"
    actual = describe_change(found) if found else inspection.problem
    fix = "" if found else "correct this on the host, or in the stage of the runbook"
    check = Check(name=place, ok=found is not None, actual=actual, expected="can be replaced", fix=fix)
    plan = Plan(title=f"Copy {place}", checks=(check.mark_if_unanswered(inspection.problem),))
    if found is None or found.is_unchanged:
        return plan
    backup = _make_backup_question(target, parameters)
    is_new = found.present_mark is None
    file = NeededFile(
        path=question.path,
        owner=found.rights.owner,
        mode=found.rights.mode,
        is_new=is_new,
        backup_number=backup.backup_number,
    )
    step = Step(
        description=f"copy {question.source} to {place} ({actual})",
        op=CopyFile(target, question.source, file, found.source_mark, found.present_mark),
        proof=FileIsCopied(question),
        undo=RestoreFile(target, file),
        undo_proof=FileIsRestored(backup),
        undo_note="remove the file" if is_new else "restore the former file",
        timeout_s=TIMEOUT_S,
    )
    # A message says of such a value only that it has changed.
    versions = (question.source, f"Version({found.source_mark})"), (place, f"Version({found.present_mark}, {actual})")
    return _add_risk(replace(plan, steps=(step,), state_fingerprint=versions), snapshot, target)


def describe_change(found: FileComparison) -> str:
    """Return what the copy changes, such as `new content; owner root:parse, mode 640`."""
    if found.is_unchanged:
        return "unchanged"
    if found.present_rights is None:
        return f"new file; {found.rights.describe()}"
    content = "same content" if found.source_mark == found.present_mark else "new content"
    before = "" if found.rights == found.present_rights else f"; until now {found.present_rights.describe()}"
    return f"{content}; {found.rights.describe()}{before}"


def plan_restore(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    question = _make_backup_question(target, parameters)
    inspection = snapshot.get_inspection(question)
    file = NeededFile(path=question.path, backup_number=question.backup_number)
    place = f"{file.path} on {get_machine_name(snapshot.nodes, target)}"
    found = inspection.answer
    check = Check(
        name=f"former state of {place}",
        ok=found is not None and bool(found.is_passed or parameters["copied"] == "perhaps"),
        actual=found.detail if found else inspection.problem,
        expected=f"kept as {file.backup_path}",
        fix="restore the file yourself, and skip this stage",
    )
    plan = Plan(title=f"Restore {place}", checks=(check.mark_if_unanswered(inspection.problem),))
    if found is None or not found.is_passed:
        return plan
    step = Step(
        description=f"restore the former {place}; if there was none, remove the file",
        op=RestoreFile(target, file),
        proof=FileIsRestored(question),
        undo_note="a new run of the runbook copies the file again",
        timeout_s=TIMEOUT_S,
    )
    return _add_risk(replace(plan, steps=(step,)), snapshot, target)


def _add_risk(plan: Plan, snapshot: Snapshot, target: str) -> Plan:
    """Return the plan with a risk if its target is in service, where a program may read the file at once (rule 1)."""
    if target not in list_nodes_in_service(snapshot, target):
        return replace(plan, reassurance=f"{target} is out of service")
    text = f"{target} is in service, and may use the file at once"
    return replace(plan, risks=(Risk(RiskKind.CLIENT_HARM, text, exposed_nodes=(target,)),))


def _list_parameters(**descriptions: str) -> Iterator[Parameter]:
    for name, description in descriptions.items():
        yield Parameter(name=name, value_type=str, default="", description=description)
    yield Parameter(name="to", value_type=str, default="", description="The path on the host")
    yield Parameter(name=BACKUP_PARAMETER, value_type=int, default=0, description="Of the former file; 0 in a dry run")


COPY_ACTION = Action(
    name=COPY_NAME,
    description="Copy a file of a runbook to a host",
    tier="app",  # as for a command
    effect=Effect.OTHER,
    draft_plan=plan_copy,
    find_reversal=None,
    summary_parameters=("to",),
    make_question=lambda target, given: make_copy_question(target, given) if given else None,
    parameters=tuple(_list_parameters(copy="The path on this machine", owner="Its owner", mode="Its mode")),
    list_targets=lambda snapshot: (),
    check_resume=lambda snapshot, plan: (),
)
RESTORE_ACTION = replace(
    COPY_ACTION,
    name=RESTORE_NAME,
    description="Restore the file that a runbook has replaced",
    draft_plan=plan_restore,
    make_question=lambda target, given: _make_backup_question(target, given) if given else None,
    parameters=tuple(_list_parameters(copied="`perhaps` if it is no fault that the host keeps no former file")),
)
