"""Checks the shared progress of a runbook against this console's own copy of the runbook."""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

from console.base.values.text import join_names
from console.change.actions.nodes import copy_file, run_command
from console.change.journal import RunState
from console.change.journal.stage_numbers import get_rolled_back_key
from console.change.operations.members.keep_away import KEEP_AWAY_PARAMETER
from console.change.planning.registry import WORK_ACTIONS, find_action
from console.change.runbook import Runbook, RunbookError
from console.change.runbook.batch import is_batch_runbook
from console.change.runbook.library import BY_MACHINE_DIR, UNMANAGED_DIR
from console.change.runbook.machines import ROLE_BY_SELECTOR
from console.change.runbook.operator import find_task
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.rollback import FAILING_SERVER_KEY, REPEAT_KEY, RESTORED_SERVER_KEY
from console.change.runbook.selectors import SELECTORS
from console.change.takeover.released_runbooks import is_released_runbook
from console.change.values.action import ReverseAction
from console.change.values.plan import Plan, PlanError
from console.cluster.snapshot import Snapshot
from console.config.locations import find_runbooks


def check_runbook_matches_local(progress: RunbookProgress, config_dir: Path, snapshot: Snapshot) -> None:
    """Check that this console has the same runbook, and knows its targets. Raises PlanError or RunbookError."""
    runbook = progress.runbook
    if not (is_batch_runbook(runbook) or is_released_runbook(runbook.text) or _is_installed(runbook, config_dir)):
        raise PlanError(
            f"you have no runbook with the same content as {runbook.path.name}. Get it from {progress.operator}, "
            f"and put it into {config_dir / 'runbooks'}, under another name if you already have such a runbook"
        )
    runbook.resolve_values(progress.parameter_values)
    runbook.fill_word_lists(progress.parameter_values)
    targets = {target for targets in progress.targets.values() for target in targets}
    nodes = {node for target in targets for node in progress.nodes_by_machine.get(target, (target,))}
    finders = snapshot.find_node, snapshot.find_app_server, snapshot.find_member
    if unknown := [name for name in nodes if not any(find(name) for find in finders)]:
        raise PlanError(f"your cluster file lacks {join_names(sorted(unknown))}. Use the same file as its operator")


def check_run_matches_stage(
    progress: RunbookProgress, key: str, run: RunState, reversals: Mapping[tuple[str, str], ReverseAction | None]
) -> None:
    """Raise PlanError unless the stage with this key makes such a change, or rolls it back."""
    stage_key = get_rolled_back_key(key)
    allowed = {(r.action, r.target) for (stage, _), r in reversals.items() if r and stage == stage_key != key}
    if stage_key != key:
        allowed |= _list_repairs(key, [target for stage, target in reversals if stage == stage_key])
    if task := find_task(progress, stage_key):
        if run.action == run_command.NAME and (task.stage.runs_command or isinstance(task.stage.rollback, list)):
            return  # its run can only be followed, and never starts the command
        if run.action in copy_file.NAMES and task.stage.copy:
            return  # its run is closed, and this console plans a restore from its own runbook
        on = task.fill_placeholders(task.stage.on)
        targets = progress.targets.get(f"{stage_key}/on", ()) if on in SELECTORS else (on or run.target,)
        if on in ROLE_BY_SELECTOR:
            targets = progress.nodes_by_machine.get(task.target, ())
        allowed |= {(task.stage.action, target) for target in targets}
    if (run.action, run.target) not in allowed:
        raise PlanError(f"stage {key} of the runbook does not run {run.action} {run.target}")


def _list_repairs(key: str, targets: Iterable[str]) -> set[tuple[str, str]]:
    """What a run may do to these targets of a stage after a failed trial, or after their files were restored."""
    purpose = key.rpartition("/")[2]
    if purpose.startswith(REPEAT_KEY):
        return {("restart", target) for target in targets}
    action = {FAILING_SERVER_KEY: "maint", RESTORED_SERVER_KEY: "ready"}.get(purpose)
    return {(action, target) for target in targets} if action else set()


def check_parameters_match_stage(progress: RunbookProgress, key: str, plan: Plan) -> None:
    """Raise PlanError if the plan has other options than its stage."""
    task = None if plan.action in WORK_ACTIONS else find_task(progress, key)
    action = find_action(plan.action)
    proposed = {
        parameter.name: plan.parameters[parameter.name] for parameter in action.parameters if parameter.propose_value
    }
    if task is None:
        return
    wanted = proposed | task.parameters
    if task.stage.measure and KEEP_AWAY_PARAMETER.name not in task.stage.parameters:
        # Up to 0.8.0, a drill had the default of its action.
        wanted |= {name: value for name, value in plan.parameters.items() if name == KEEP_AWAY_PARAMETER.name}
    if action.parse_parameters(wanted) != action.parse_parameters(plan.parameters):
        raise PlanError(f"it has other options than stage {key} of the runbook")


def _is_installed(runbook: Runbook, config_dir: Path) -> bool:
    written = Runbook.decode(runbook.name, runbook.text, runbook.path)  # without the defaults of its run
    for path in (*find_runbooks(config_dir).values(), *BY_MACHINE_DIR.iterdir(), *UNMANAGED_DIR.iterdir()):
        with suppress(RunbookError):
            if Runbook.read(path).table == written.table:
                return True
    return False
