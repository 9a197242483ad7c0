"""The conditions that test the result of a runbook's work: a URL, a restart, and what a patch has changed."""

from collections.abc import Iterator
from urllib.parse import quote

from msgspec.structs import replace

from console.base.secrets import hide_secrets
from console.base.values.text import clean
from console.base.values.times import format_time
from console.change.operations.maintenance.versions import to_release_series
from console.change.runbook.command_lines import format_value
from console.change.runbook.commands import is_lab
from console.change.runbook.conditions import (
    RESTARTED_CONDITION,
    SAME_SERIES_CONDITION,
    URL_CONDITION,
    WORK_CONDITIONS,
    check_restart_is_impossible,
)
from console.change.runbook.deployment import list_target_tasks
from console.change.runbook.format import Runbook
from console.change.runbook.operator import StageTask, find_task
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.tables import TARGET_PARAMETER, fill_placeholders
from console.change.values.plan import Check
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.questions import ApplicationStartQuestion, InstalledVersionQuestion, Question, UrlQuestion


def list_work_questions(condition: str, snapshot: Snapshot, task: StageTask) -> list[Question]:
    """What must be inspected before one of these conditions is evaluated."""
    if condition == URL_CONDITION:
        return [_make_url_question(snapshot, task)]
    if condition == RESTARTED_CONDITION:
        return [ApplicationStartQuestion(_get_server_name(snapshot, task))]
    if condition == SAME_SERIES_CONDITION:
        return [InstalledVersionQuestion(name) for name in _list_installed_members(snapshot, task)]
    return []


def _get_server_name(snapshot: Snapshot, task: StageTask) -> str:
    """Return the server among the target's nodes, or else its first node."""
    return next(filter(snapshot.find_app_server, task.nodes), next(iter(task.nodes), ""))


def _make_url_question(snapshot: Snapshot, task: StageTask) -> UrlQuestion:
    """Return the request of a URL test. Values are encoded, so that they can add neither a query nor a host."""
    stage = task.stage
    node = _get_server_name(snapshot, task)
    values = {name: quote(format_value(value)) for name, value in {**task.values, TARGET_PARAMETER: node}.items()}
    texts = {name: value for name, value in stage.headers.items() if isinstance(value, str)}
    references = {name: value for name, value in stage.headers.items() if not isinstance(value, str)}
    return UrlQuestion(
        node,
        fill_placeholders(stage.url, values),
        tuple(stage.expect_status or ["200-299"]),
        task.fill_placeholders(stage.expect),
        tuple((name, task.fill_placeholders(text)) for name, text in texts.items()),
        tuple((name, kind, place) for name, reference in references.items() for kind, place in reference.items()),
    )


def check_url(snapshot: Snapshot, task: StageTask) -> Check:
    question = _make_url_question(snapshot, task)
    inspection = snapshot.get_inspection(question)
    result = inspection.answer
    place = f" on {question.node or 'the site'}" if question.url.startswith("/") else ""
    text = f" with '{clean(question.text)}'" if question.text else ""
    return Check(
        name=f"{clean(hide_secrets(question.url))}{place}",
        ok=bool(result and result.is_passed),
        actual=result.detail if result else inspection.problem,
        expected=f"HTTP {' or '.join(map(str, question.statuses))}{text}",
    )


def check_restarted(snapshot: Snapshot, task: StageTask, progress: RunbookProgress | None) -> Check:
    """Check that the application has started after the last work on the target, so that it has no older files.

    If its host does not show that, a restart by this run counts, because its plan proves a stop and a start. Without
    either, it fails if the host has shown the start before the work, and is otherwise not checked. Before the work, and
    in a dry run, it holds if such a restart is possible.
    """
    server = _get_server_name(snapshot, task)
    check = Check(name=f"application of {server}", ok=True, actual="", expected="started after its files changed")
    worked_at = progress.worked_at_by_target.get(task.target) if progress else None
    inspection = snapshot.get_inspection(ApplicationStartQuestion(server))
    if progress is None or worked_at is None or inspection.is_pending:
        is_impossible = check_restart_is_impossible(snapshot, server).ok
        return replace(check, ok=not is_impossible, actual="a person must restart it" if is_impossible else "restarts")
    if start := inspection.answer:
        if start.is_before(worked_at):
            actual = f"{start.name} has run since {format_time(start.started_at)}, and may still have the old files"
            return replace(check, ok=False, actual=actual, fix=f"restart {start.name} on {server}, and retry")
        if start.doubt:
            actual = f"not checked: {start.name} has restarted, but {start.doubt}"
            return replace(check, ok=False, actual=actual, is_warning_only=True)
        return replace(check, actual=f"{start.name} has started after its files changed")
    if _has_restarted(progress, server) and progress.changed_at_by_target[server] >= worked_at:
        return replace(check, actual="restarted after its files changed")
    if task.target in progress.targets_with_known_start:
        return replace(check, ok=False, actual=f"unknown: {inspection.problem}", fix=f"retry when {server} answers")
    return replace(check, ok=False, actual=f"not checked: {inspection.problem}", is_warning_only=True)


def list_start_questions_of_target(runbook: Runbook, snapshot: Snapshot, task: StageTask) -> list[Question]:
    """Return what shows, before its first stage, whether the restart of a target can be proved later."""
    conditions = (each.stage.check or each.stage.wait for each in list_target_tasks(runbook, task))
    return list_work_questions(RESTARTED_CONDITION, snapshot, task) if RESTARTED_CONDITION in conditions else []


def list_unchecked_stages(progress: RunbookProgress) -> Iterator[str]:
    """Yield the titles of the stages that were to test the result of work, and could not."""
    for key in filter(progress.warned_stages.__contains__, progress.stage_outcomes):
        task = find_task(progress, key)
        if task and (task.stage.check or task.stage.wait) in WORK_CONDITIONS:
            yield f"'{task.label}'"


def _has_restarted(progress: RunbookProgress, server: str) -> bool:
    """Whether the newest change of this server is a restart, and is done."""
    key = next((key for key, target in reversed(progress.action_run_ids) if target == server), "")
    task = find_task(progress, key) if progress.stage_outcomes.get(key) == "done" else None
    return task is not None and task.stage.action == "restart"


def check_series(snapshot: Snapshot, task: StageTask, progress: RunbookProgress | None) -> Check:
    """Check that the target's members would start with the series that they ran when the run reached it."""
    name = f"series of the database on {task.target}"
    found = []
    for member in _list_installed_members(snapshot, task):
        inspection = snapshot.get_inspection(InstalledVersionQuestion(member))
        before = progress.versions.get(member, "") if progress else ""
        installed = clean(inspection.answer or "")
        if not (before and installed):
            actual = f"not checked: {inspection.problem or 'its former version is unknown'}"
            return Check(name=name, ok=False, actual=actual, expected="unchanged", is_warning_only=True)
        if (series := to_release_series(before)) != to_release_series(installed):
            fix = f"install {series} again before {member} starts, and then upgrade with `upgrade-mongodb`"
            actual = f"{member} ran {before}, but {installed} is installed now"
            return Check(name=name, ok=False, actual=actual, expected=series, fix=fix)
        found.append(f"{installed} is installed")
    return Check(name=name, ok=True, actual=", ".join(found) or "no package of its host runs one", expected="unchanged")


def _list_installed_members(snapshot: Snapshot, task: StageTask) -> list[str]:
    """Return the members among the target's nodes; none in a lab, which has no packages."""
    nodes = filter(None, map(snapshot.find_node, () if is_lab(snapshot) else task.nodes))
    return [node.name for node in nodes if "member" in node.roles]
