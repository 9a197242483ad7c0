"""The rows in the list of stages: their progress during a run, and their predicted results before it."""

from collections.abc import Callable, Iterator, Mapping, Sequence

from console.base.values.immutable import Immutable
from console.change.runbook import Runbook
from console.change.runbook.dry_run import DryRunStage
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.rollback import describe_rollback_key
from console.change.runbook.stage_keys import list_stages
from console.change.runbook.tables import StageTable
from console.change.values.action import ParameterValue
from console.presentation.plans import present_verdict
from console.presentation.rows import StatusLevel
from console.tui.screens.runbooks.stage_list import StageRow
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell
from console.tui.widgets.symbols import format_status

WAITING_CELL = Cell("·", styles.MUTED)
DONE_CELL = Cell("●", styles.UP)
BEGUN_CELL = Cell("►", styles.CHANGING)
OMITTED_CELL = Cell("○ omitted", styles.INACTIVE)
STOPPED_CELL = Cell("▲ stopped", styles.WARNING)
UNCHECKED_CELL = Cell("▲ not checked", styles.WARNING)
STAGE_OUTCOME_CELLS = {"done": DONE_CELL, "skipped": Cell("○ skipped", styles.INACTIVE), "left out": OMITTED_CELL}
"""The cell for each outcome of a stage; any other outcome is a failure."""
ROLLBACK_STAGE_KEY_PREFIX = "back/"
"""The prefix of the key of a stage that rolls back another one."""

TargetsByStage = Mapping[str, Sequence[str]]


class ActiveStage(Immutable):
    """The newest stage of a run, its state, and the duration of each stage."""

    key: str
    status: Cell
    duration_formatter: Callable[[Sequence[str]], str]


def list_progress_rows(progress: RunbookProgress, expected: TargetsByStage, active: ActiveStage) -> list[StageRow]:
    """One row for each stage and each target. The `expected` targets have theirs early, so that no row is inserted."""
    rows = []
    for key, stage, targets in _list_stages(
        progress.runbook, progress.parameter_values, {**expected, **progress.targets}
    ):
        if not stage.each:
            rows.append(_make_row(key, stage.name, [key], progress, active))
            continue
        own = [_make_row("", target, _list_keys(key, stage, target), progress, active) for target in targets]
        rows += [StageRow(key, stage.name, _summarize_targets(key, stage, progress)), *own]
    rollbacks = (
        key for key in {**progress.stage_outcomes, active.key: ""} if key.startswith(ROLLBACK_STAGE_KEY_PREFIX)
    )
    return [*rows, *(_make_row("◄", describe_rollback_key(key), [key], progress, active) for key in rollbacks)]


def list_dry_run_rows(
    runbook: Runbook, values: Mapping[str, ParameterValue], expected: TargetsByStage, results: Sequence[DryRunStage]
) -> list[StageRow]:
    """The rows that the run will have. The first refused one is the current one, so that it is visible."""
    results_by_row: dict[tuple[str, ...], list[DryRunStage]] = {}
    for result in results:
        results_by_row.setdefault(tuple(result.key.split("/")[:2]), []).append(result)
    refusal = next((result for result in results if result.status == "refused"), None)

    def make_row(number: str, name: str, *path: str) -> StageRow:
        own = results_by_row.get(path, [])
        return StageRow(number, name, _summarize_results(own), is_current=any(result is refusal for result in own))

    predicted: dict[str, list[str]] = {}
    for key, *target in results_by_row:
        predicted.setdefault(key, []).extend(target)
    rows = []
    for key, stage, targets in _list_stages(runbook, values, {**expected, **predicted}):
        rows += [make_row(key, stage.name, key), *(make_row("", target, key, target) for target in targets)]
    return rows


def _list_stages(
    runbook: Runbook, values: Mapping[str, ParameterValue], targets: TargetsByStage
) -> Iterator[tuple[str, StageTable, Sequence[str]]]:
    for number, stage in list_stages(runbook, values):
        yield str(number), stage, targets.get(str(number), ())


def _list_keys(key: str, stage: StageTable, target: str) -> list[str]:
    return [f"{key}/{target}/{number}" for number in range(1, len(stage.stages) + 1)]


def _make_row(number: str, name: str, keys: Sequence[str], progress: RunbookProgress, active: ActiveStage) -> StageRow:
    is_current = active.key in keys
    if is_current and not progress.is_stage_completed(active.key):
        status = active.status
    else:
        status = _summarize_outcomes(keys, progress, active)
    return StageRow(number, name, status, is_current)


def _summarize_outcomes(keys: Sequence[str], progress: RunbookProgress, active: ActiveStage) -> Cell:
    """The state of the stages of one row. A stage that was not needed does not count."""
    needed = [key for key in keys if progress.stage_outcomes.get(key) != "left out"]
    if not needed:
        return OMITTED_CELL
    outcomes = [progress.stage_outcomes.get(key, "") for key in needed]
    if not all(outcomes):
        return BEGUN_CELL if any(map(progress.is_stage_completed, keys)) else WAITING_CELL
    if other := next((outcome for outcome in outcomes if outcome != "done"), ""):
        return STAGE_OUTCOME_CELLS.get(other, Cell(f"■ {other}", styles.DOWN))
    if progress.warned_stages.intersection(needed):
        return UNCHECKED_CELL
    return _add_remark(DONE_CELL, active.duration_formatter(needed))


def _summarize_targets(key: str, stage: StageTable, progress: RunbookProgress) -> Cell:
    if key not in progress.targets:
        return WAITING_CELL
    keys = [own for target in progress.targets[key] for own in _list_keys(key, stage, target)]
    if not keys:
        return OMITTED_CELL
    return DONE_CELL if all(map(progress.is_stage_completed, keys)) else BEGUN_CELL


def _summarize_results(results: Sequence[DryRunStage]) -> Cell:
    """Return the worst prediction for one row. It never has the symbol of a stage that is done."""
    statuses = {result.status for result in results}
    if "refused" in statuses:
        return Cell("■ refused", styles.DOWN)
    verdicts = [present_verdict(result.plan).status for result in results if result.status == "ok" and result.plan]
    for level in (StatusLevel.FAILED, StatusLevel.WARNING):
        if verdict := next((verdict for verdict in verdicts if verdict.severity is level), None):
            return format_status(verdict)
    if any(result.is_untested for result in results):
        return UNCHECKED_CELL
    if statuses == {"left out"}:
        return OMITTED_CELL
    return _add_remark(WAITING_CELL, verdicts[0].label if verdicts else "")


def _add_remark(status: Cell, remark: str) -> Cell:
    return Cell(f"{status.text} {remark}".rstrip(), status.style)
