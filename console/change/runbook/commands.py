"""When the console leaves a command or a copy to the operator, and when it needs its own confirmation.

1. It becomes a manual task if sudo refuses it, if its node has no shell, and in a browser.
2. Nothing from the database is executed. So after a takeover, a command that is a parameter becomes a manual task too.
   So does a copy, whose file is on the machine of the former operator.
3. After a takeover, a person must read a command that has any other text from the shared run.
4. A command that has been started before is not started again, unless the operator has just chosen that.
"""

from collections.abc import Iterable, Iterator, Sequence
from math import inf

from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.base.values.text import join_names
from console.change.actions.nodes import run_command
from console.change.journal import Record, RunState, find_run
from console.change.operations.commands.proofs import CommandStarted
from console.change.planning.plan_storage import PlanDecodeError, decode_plan
from console.change.runbook.command_lines import list_word_parameters
from console.change.runbook.operator import StageTask
from console.change.runbook.parameters import NUMERIC_TYPES, ParameterTable
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.tables import CONSOLE_PLACE, TARGET_PARAMETER, StageTable
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.machines import find_machine, get_machine_name
from console.cluster.snapshot.questions import CommandHostQuestion, CommandStateQuestion


def list_host_questions(task: StageTask, snapshot: Snapshot) -> list[CommandHostQuestion]:
    """Return the questions whether the console may work on the hosts of a stage (rule 1); none for other stages."""
    if not task.stage.works_on_host:
        return []
    return [run_command.make_question(target, task.parameters) for target in task.list_action_targets(snapshot)]


def is_lab(snapshot: Snapshot) -> bool:
    """Whether the cluster is a lab, as far as the hosts have said so when asked for a command."""
    return any(
        inspection.answer and inspection.answer.is_lab for inspection in snapshot.list_inspections(CommandHostQuestion)
    )


def convert_to_manual_task(task: StageTask, snapshot: Snapshot, progress: RunbookProgress | None) -> StageTask:
    """Return a manual task if the console must leave this one to the operator (rules 1 and 2), or else the same one."""
    reason = _find_refusal(task, snapshot, progress) if task.stage.works_on_host else ""
    if not reason:
        return task
    stage = task.stage
    machines = (get_machine_name(snapshot.nodes, target) for target in task.list_action_targets(snapshot))
    place = CONSOLE_PLACE if stage.on == CONSOLE_PLACE else join_names(machines)
    user = f", as {stage.command_user}" if stage.command_user else ""
    folder = f", in {task.fill_placeholders(stage.folder)}" if stage.folder else ""
    if stage.copy:
        given = task.parameters
        rights = "".join(f", with the {name} {given[name]}" for name in ("owner", "mode") if given[name])
        work = f"Copy {given['copy']} to {given['to']} on {place}{rights}."
    elif stage.reboot:
        work = f"Reboot {place}, and wait until it is up."
    else:
        work = f"Run this on {place}{user}{folder}: {run_command.describe_command(task.argv)}"
    text = f"This is left to you, because {reason}.\n{work}"
    manual = StageTable(name=stage.name, says=stage.says, manual=text, unless=stage.unless, approval=stage.approval)
    return replace(task, stage=manual)


def _find_refusal(task: StageTask, snapshot: Snapshot, progress: RunbookProgress | None) -> str | None:
    if progress and progress.was_taken_over and task.stage.copy:
        return "the file is on the machine of the operator who has started the run"
    if progress and any(parameter.type == "command" for parameter in _list_shared_parameters(task, progress)):
        return "the command comes from the run of another operator, and not from your copy of the runbook"
    hosts = (snapshot.get_inspection(question).answer for question in list_host_questions(task, snapshot))
    return next(filter(None, (run_command.find_refusal(host, task.stage.command_user) for host in hosts if host)), None)


def warn_of_shared_values(task: StageTask, snapshot: Snapshot, progress: RunbookProgress) -> str | None:
    """Return the warning that a command has texts from another operator's run (rule 3); None if it has none."""
    names = [parameter.name for parameter in _list_shared_parameters(task, progress)]
    if progress.was_taken_over and task.target and not find_machine(snapshot.nodes, task.target):
        names.append(TARGET_PARAMETER)
    return f"This command has the {join_names(names)} from the run of another operator." if names else None


def _list_shared_parameters(task: StageTask, progress: RunbookProgress) -> Iterator[ParameterTable]:
    """Yield the parameters of a command that only the shared run decides, after a takeover.

    The own copy of the runbook neither has their values, nor limits them to a few.
    """
    command = task.stage.command
    words = [command] if isinstance(command, str) else command
    used = set(list_word_parameters([task.stage.on, task.stage.folder, *words]))
    for parameter in progress.runbook.table.parameters if progress.was_taken_over else ():
        is_free_text = parameter.type not in NUMERIC_TYPES and not parameter.choices
        if parameter.name in used and is_free_text and task.values.get(parameter.name) != parameter.default:
            yield parameter


def decode_start(run: RunState) -> CommandStarted | None:
    """The proof of the start of the command that this run has; None if its plan cannot be read."""
    try:
        proofs = (step.proof for step in decode_plan(run.stored_plan).steps)
    except PlanDecodeError:
        return None
    return next((proof for proof in proofs if isinstance(proof, CommandStarted)), None)


def list_start_questions(runs: Iterable[RunState]) -> list[CommandStateQuestion]:
    """Return the questions whether commands have started (rule 4): only the machine knows of an unconfirmed start."""
    return [start.question for run in runs if not run.verified_step_count and (start := decode_start(run))]


def warn_of_earlier_start(run: RunState, snapshot: Snapshot) -> str | None:
    """Return the warning that an earlier run has, or may have, started the command (rule 4); None if it has not."""
    ending = run.message.removesuffix(".")
    if run.verified_step_count:
        return f"This command has been started before: {ending}."
    start = decode_start(run)
    if run.outcome is Outcome.REFUSED or (start and start.evaluate(snapshot, inf).is_unchanged):
        return None
    return f"This command may have been started before: {ending}."


def list_command_runs(progress: RunbookProgress, records: Sequence[Record]) -> Iterator[tuple[str, RunState]]:
    """The key of each stage that has tried to start a command, with its newest run for each target."""
    for (key, _), id in progress.action_run_ids.items():
        if (run := find_run(records, id)) and run.action == run_command.NAME:
            yield key, run
