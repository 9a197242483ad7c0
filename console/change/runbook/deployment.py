"""What the copies of a runbook mean for all stages of their target.

1. A file that cannot be copied stops the run before its target is taken out, unless earlier work may provide it.
2. The stages of a target are a *deployment* if they only copy files, make processes load them, and test the result.
3. A deployment whose files are all unchanged is omitted, so that no server leaves for it. It is not omitted if the
   files may be in place without being loaded: the server is out of service, its application is older than a file, an
   earlier run of anyone has copied a file and not completed its target, or this run has copied it for another target.
4. At the end of the run, the files of each deployment must still equal their sources.

Example: `maint`, `copy`, `restart`, `ready` is a deployment. With a further command that fetches a release, it is none.
"""

import zlib
from collections.abc import Collection, Iterable, Iterator, Sequence
from datetime import datetime
from itertools import takewhile

from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.base.values.text import inflect, join_names
from console.change.actions.nodes.copy_file import COPY_NAME, make_copy_question
from console.change.journal import Journal
from console.change.journal.past_changes import MAX_RECORDS
from console.change.journal.stage_numbers import get_rolled_back_key
from console.change.runbook.commands import convert_to_manual_task, is_lab
from console.change.runbook.format import Runbook
from console.change.runbook.operator import StageTask, find_task
from console.change.runbook.progress import RunbookProgress, list_runbook_runs
from console.change.runbook.stage_keys import find_stage_position
from console.change.runbook.tables import StageTable
from console.cluster.snapshot import Admin, Snapshot
from console.cluster.snapshot.machines import get_machine_name
from console.cluster.snapshot.questions import ApplicationStartQuestion, CopyQuestion, Question
from console.watch.team.board import TeamBoard
from console.watch.team.summaries import ChangeSummary, SharedRun

STARTING_ACTIONS = ("restart", "start")
DEPLOYMENT_ACTIONS = (*STARTING_ACTIONS, "reload", "rotate-certificates", "drain", "maint", "ready", "stop")

type Place = tuple[str, str]
"""A machine, and the path of a file on it."""


def make_backup_number(progress: RunbookProgress, key: str) -> int:
    """The number under which a host keeps the file that this stage of this run replaces."""
    return zlib.crc32(f"{progress.id}/{get_rolled_back_key(key)}".encode()) + 1


def list_target_tasks(runbook: Runbook, task: StageTask) -> list[StageTask]:
    """All stages of its `each` for the same target; none outside an `each`."""
    position = find_stage_position(runbook, task.key) if task.target else None
    stages = position.parent_stage.stages if position and position.parent_stage else ()
    prefix = task.key.rpartition("/")[0]
    return [replace(task, key=f"{prefix}/{number}", stage=stage) for number, stage in enumerate(stages, 1)]


def list_early_copies(runbook: Runbook, task: StageTask) -> list[StageTask]:
    """Return a target's copies that no other work precedes (rule 1); none unless this is its first stage."""
    tasks = list_target_tasks(runbook, task) if task.is_first_for_target else ()
    return [each for each in takewhile(lambda each: _only_deploys(each.stage), tasks) if each.stage.copy]


def _only_deploys(stage: StageTable) -> bool:
    if stage.downtime or stage.reboot or stage.manual or (stage.copy and stage.unless):
        return False
    if stage.command:
        return stage.read_only or stage.rollback == stage.command
    return stage.action in ("", *DEPLOYMENT_ACTIONS)


def _list_copy_questions(
    copies: Sequence[StageTask], snapshot: Snapshot, progress: RunbookProgress | None
) -> list[CopyQuestion]:
    """Return the questions that compare these copies; none unless the console makes all of them itself."""
    if is_lab(snapshot) or any(convert_to_manual_task(task, snapshot, progress) is not task for task in copies):
        return []
    return [make_copy_question(node, task.parameters) for task in copies for node in task.list_action_targets(snapshot)]


def list_first_questions(
    runbook: Runbook, task: StageTask, snapshot: Snapshot, progress: RunbookProgress | None
) -> list[Question]:
    """Return what must be read before a target's first stage (rules 1 and 3).

    The hosts of the early copies must have been asked for their rights before.
    """
    copies = _list_copy_questions(list_early_copies(runbook, task), snapshot, progress)
    servers = _list_started_servers(runbook, task, snapshot) if copies else ()
    return [*copies, *map(ApplicationStartQuestion, servers)]


def _list_started_servers(runbook: Runbook, task: StageTask, snapshot: Snapshot) -> list[str]:
    starts = (each for each in list_target_tasks(runbook, task) if each.stage.action in STARTING_ACTIONS)
    return [name for each in starts for name in each.list_action_targets(snapshot) if snapshot.find_app_server(name)]


def find_copy_refusal(
    runbook: Runbook, task: StageTask, snapshot: Snapshot, progress: RunbookProgress | None
) -> str | None:
    """Return why an early copy cannot be made, so that the run must stop (rule 1); None if all can."""
    for question in _list_copy_questions(list_early_copies(runbook, task), snapshot, progress):
        inspection = snapshot.get_inspection(question)
        if inspection.has_failed:
            return f"{question.path} on {get_machine_name(snapshot.nodes, question.node)}: {inspection.problem}"
    return None


def read_unloaded_files(journal: Journal | None, team: TeamBoard, snapshot: Snapshot) -> set[Place] | None:
    """The files that a run has copied, after which no run has completed the stages of their target (rule 3).

    No host shows whether a reload or a command has loaded a file. None if the runs of colleagues are unknown.
    Raises JournalError.
    """
    if team.unread_reason:
        return None
    records = (*journal.read_unfinished_run_records(), *journal.read_newest(MAX_RECORDS)) if journal else ()
    record_by_number = {record.seq: record for record in records}
    runs = list_runbook_runs(record_by_number[number] for number in sorted(record_by_number))
    places = set[Place]()
    loaded_since: dict[Place, datetime] = {}
    for run in runs:
        if run.cluster != snapshot.cluster or not run.runbook.has_copies or run.result is Outcome.ROLLED_BACK:
            continue
        tasks = filter(None, (find_task(run, key) for key in run.reached_stages))
        for copy in (task.add_host(snapshot) for task in tasks if task.stage.copy):
            path = copy.fill_placeholders(copy.stage.to)
            nodes = [node for key, node in run.action_run_ids if key == copy.key]
            outcomes = {run.stage_outcomes.get(task.key) for task in list_target_tasks(run.runbook, copy) or [copy]}
            if outcomes <= {"done", "left out"} and not run.is_rolling_back:
                targets = nodes or copy.list_action_targets(snapshot)
                loaded = {(get_machine_name(snapshot.nodes, node), path) for node in targets}
                places -= loaded
                loaded_since |= dict.fromkeys(loaded, run.started_at)
            else:
                places |= {(get_machine_name(snapshot.nodes, node), path) for node in nodes}
    for copied in _list_open_copies(team.list_runs_of_others()):
        place = get_machine_name(snapshot.nodes, copied.target), dict(copied.parameters).get("to", "")
        if place not in loaded_since or loaded_since[place] < copied.at:
            places.add(place)
    return places


def _list_open_copies(runs: Iterable[SharedRun]) -> Iterator[ChangeSummary]:
    """All copies of those that are neither done nor rolled back, because a summary does not say which are loaded."""
    for run in runs:
        if run.main_change.outcome not in (Outcome.DONE, Outcome.ROLLED_BACK):
            yield from (change for change in run.changes if change.action == COPY_NAME)


def explain_needless_deployment(
    runbook: Runbook,
    task: StageTask,
    snapshot: Snapshot,
    progress: RunbookProgress | None,
    unloaded_files: Collection[Place] | None,
) -> str | None:
    """Return why a target needs none of its stages (rule 3); None if it does, and for any stage but the first."""
    questions = _list_copy_questions(list_early_copies(runbook, task), snapshot, progress)
    if not questions or not all(_only_deploys(each.stage) for each in list_target_tasks(runbook, task)):
        return None
    places = {(get_machine_name(snapshot.nodes, question.node), question.path) for question in questions}
    may_be_unloaded = unloaded_files is None or not places.isdisjoint(unloaded_files)
    if may_be_unloaded or (progress and _has_begun(progress, task, places, snapshot)):
        return None
    servers = filter(None, map(snapshot.find_app_server, task.nodes))
    if any(not server.admin_states <= {Admin.READY} for server in servers):
        return None
    started = _list_started_servers(runbook, task, snapshot)
    starts = [snapshot.get_inspection(ApplicationStartQuestion(name)).answer for name in started]
    for question in questions:
        found = snapshot.get_inspection(question).answer
        if found is None or not found.is_unchanged:
            return None
        if found.changed_at and any(start.is_before(found.changed_at) for start in starts if start):
            return None
    paths = list(dict.fromkeys(question.path for question in questions))
    return f"{join_names(paths)} {inflect(len(paths), 'is', 'are')} unchanged, so {task.target} is not touched"


def _has_begun(progress: RunbookProgress, task: StageTask, places: Collection[Place], snapshot: Snapshot) -> bool:
    """Whether this run has begun with this target, or has copied one of its files for another one."""
    for key, node in progress.action_run_ids:
        other = find_task(progress, key)
        if other is None:
            continue
        path = other.add_host(snapshot).fill_placeholders(other.stage.to)
        if key == task.key or (get_machine_name(snapshot.nodes, node), path) in places:
            return True
    return False


def list_final_questions(progress: RunbookProgress, snapshot: Snapshot) -> list[CopyQuestion]:
    """Return the questions that compare each copied file with its source at the end of the run (rule 4)."""
    if progress.is_rolling_back or not progress.runbook.has_copies:
        return []
    stages = [stage for group in progress.runbook.table.stages for stage in group.stages or [group]]
    if not all(map(_only_deploys, stages)):  # other work may have moved or edited a file on purpose
        return []
    done = (find_task(progress, key) for key, outcome in progress.stage_outcomes.items() if outcome == "done")
    copies = [task.add_host(snapshot) for task in done if task and task.stage.copy]
    questions = _list_copy_questions(copies, snapshot, progress)
    return list({(question.node, question.path): question for question in questions}.values())


def list_differing_files(progress: RunbookProgress, snapshot: Snapshot) -> Iterator[str]:
    """Yield a sentence for each file that differs from its source at the end, or cannot be compared (rule 4)."""
    for question in list_final_questions(progress, snapshot):
        inspection = snapshot.get_inspection(question)
        place = f"{question.path} on {get_machine_name(snapshot.nodes, question.node)}"
        if inspection.answer is None:
            yield f"{place} could not be compared again: {inspection.problem}"
        elif not inspection.answer.is_unchanged:
            yield f"{place} differs from {question.source}, because one has changed meanwhile. Run this runbook again"
