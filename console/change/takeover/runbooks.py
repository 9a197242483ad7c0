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
from console.change.values.action import ReverseAction
from console.change.values.plan import Plan, PlanError
from console.cluster.snapshot import Snapshot
from console.config.locations import find_runbooks
from console.watch.team.summaries import compute_digest

RELEASED_DIGESTS = {
    "3357654df84f5a47768898fa019eb0b89711aa82d99f1c5507e20f0e59121bc7",  # add-capacity.toml
    "50ea1eb0c1c59c378b11993a3c1556acdf74475fb306f5b00f2b57760d35db7a",  # balancer-reload.toml
    "e7a949936e9dc18612b7b7d6c14014f4ea6142f59f3649e161fabc9f94fdf2fa",  # by-machine/rolling-patch.toml
    "e553de73962be22a4b492f360171aa37565f765cd8aa1435eed0e992830ebda2",  # decommission.toml
    "826223e08a8d84c946b74f1a3a978931d3924f4dbac10bb4630315468e4cf69b",  # failover-drill.toml
    "5753d3611145bbbcf2f386fdf316b9f86f656706c70f39f2b178a42b80c2efd0",  # move-primary.toml
    "dea2a6695f0cc9e318f10c2596e64005f2778570f20e59122f61d962b4087b7f",  # recover-majority.toml
    "b203d8ca270ab64d28639ea7d6fe307d983578f91d1ebde258ae2da7f0b450bd",  # renew-site-certificate.toml
    "c656a62a918f600faa2b62b15904a2e04159faa59f8efcea59b385db690aa53e",  # replace-member.toml
    "c3a73256f2dd72f8b680c1c5761fc6574ba63bff0eef3b3375d5e1a44545d957",  # rolling-patch.toml
    "7e0ad2098a4bf76701a0282d96818a6a3a5c7080448f34037f844f984626f988",  # rolling-restart.toml
    "a4cec23b392fd468e8f46fbf2ecbe474edf06e18e74044bbc702567631f2b24b",  # rolling-update.toml
    "a9702070c646182bd1ddcfc8ba4fc06dc6c56ae3d1bde1beba4012fe2ebfbd9e",  # server-drill.toml
    "4d0e84ebe69321caa36b0e866b154c2ec315c127089196f29f8ddaef4f8f9a57",  # unmanaged/update-with-downtime.toml
    "fe28accd6c05a96c285efab2b359e983c0a2cfa567d9fb6416b307dc1999b328",  # update-with-downtime.toml
    "1c7ee45c808d509d188d5ba793b9362aee437c04c50272ff443190b3927d8bef",  # upgrade-mongodb.toml
    "f69eb4dc9350afa5184fdb0823c3613fdaa97a6955bd8102f317eadc5cee71c4",  # vertical-resize.toml
}
"""The runbooks that were bundled with 0.8.0. Their runs can be taken over after an upgrade."""


def check_runbook_matches_local(progress: RunbookProgress, config_dir: Path, snapshot: Snapshot) -> None:
    """Check that this console has the same runbook, and knows its targets. Raises PlanError or RunbookError."""
    runbook = progress.runbook
    if not (is_batch_runbook(runbook) or is_released_runbook(runbook.text) or _is_installed(runbook, config_dir)):
        raise PlanError(
            f"you have no runbook with the same content as {runbook.path.name}. Get it from {progress.operator}, "
            f"and put it into {config_dir / 'runbooks'}, under another name if you already have such a runbook"
        )
    if progress.has_other_defaults:  # they would give the stages options that your copy of the runbook does not show
        raise PlanError(f"its actions have other defaults than yours. Use the same version as {progress.operator}")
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


def is_released_runbook(text: str) -> bool:
    return compute_digest(text.encode()) in RELEASED_DIGESTS
