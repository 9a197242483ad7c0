"""The progress of a runbook, stage by stage."""

from collections.abc import Callable, Iterable, Iterator, Sequence

from textual.content import Content

from console.change.runbook.format import StageTable
from console.change.runbook.progress import Progress
from console.cluster.base.immutable import Immutable
from console.tui.widgets.styled_text import CHANGING, DOWN, OFF, QUIET, STRONG, UP, Cell, line

WAITING = Cell("· waiting", QUIET)
ENDED = {
    "done": Cell("● done", UP),
    "skipped": Cell("○ skipped", OFF),
    "left out": Cell("○ omitted", OFF),
}
"""By the outcome of a stage; any other outcome is a failure."""
ROLLBACK = "back/"
"""The prefix of the key of a stage that rolls back another one."""
WORD = 15
NUMBER = 4


class Now(Immutable):
    """The current stage of a run, its state, and the duration of each stage."""

    key: str
    word: Cell
    spent: Callable[[str], str]
    waits: bool
    """Whether the run waits for the operator: the duration is not shown then."""


def progress_lines(progress: Progress, now: Now | None, width: int) -> tuple[list[Content], int]:
    """Every stage with its state, other targets than the current one on one line; and the current line."""
    lines: list[Content] = []
    here = 0
    for text, word, current in (*_rows(progress, now), *_rollback_rows(progress, now)):
        here = len(lines) if current else here
        lead = (Cell(" "), word, Cell(" " * max(1, WORD + 1 - len(word.text))))
        room = max(10, width - WORD - 2)
        lines.append(
            line(*lead, Cell(text if len(text) <= room else text[: room - 1] + "…", STRONG if current else ""))
        )
    return lines, here


def _rows(progress: Progress, now: Now | None) -> Iterator[tuple[str, Cell, bool]]:
    for number, stage in enumerate(progress.runbook.table.stages, 1):
        key = str(number)
        if not stage.each:
            yield f"{key:<{NUMBER}}{stage.name}", _word(key, progress, now), _is(key, now)
            continue
        targets = progress.targets.get(key)
        yield f"{key:<{NUMBER}}{stage.name}", _of_all(stage, key, targets, progress, now), False
        for target in targets or ():
            yield from _rows_for(stage, f"{key}/{target}", target, progress, now)


def _rollback_rows(progress: Progress, now: Now | None) -> Iterator[tuple[str, Cell, bool]]:
    """The stages of the rollback in the order in which they ran."""
    keys = [key for key in progress.ended if key.startswith(ROLLBACK)]
    if now is not None and now.key.startswith(ROLLBACK) and now.key not in keys:
        keys.append(now.key)
    for key in keys:
        stage, _, target = key.removeprefix(ROLLBACK).rpartition("/")
        yield f"{'':<{NUMBER}}roll back stage {stage}: {target}", _word(key, progress, now), _is(key, now)


def _rows_for(
    stage: StageTable, key: str, target: str, progress: Progress, now: Now | None
) -> Iterator[tuple[str, Cell, bool]]:
    inner = {f"{key}/{number}": one for number, one in enumerate(stage.stages, 1)}
    if now is None or now.key not in inner:
        yield f"{'':<{NUMBER}}{target}", _summary(inner, progress, now), False
        return
    for own, one in inner.items():
        yield f"{'':<{NUMBER}}{target}: {one.name}", _word(own, progress, now), _is(own, now)


def _word(key: str, progress: Progress, now: Now | None) -> Cell:
    if now is not None and now.key == key:
        return now.word if now.waits else _with(now.word, now.spent(key))
    outcome = progress.ended.get(key, "")
    if not outcome:
        return WAITING
    return _with(ENDED.get(outcome, Cell(f"■ {outcome}", DOWN)), now.spent(key) if now else "")


def _summary(keys: Iterable[str], progress: Progress, now: Now | None) -> Cell:
    """The state of all stages of one target: the first that is not done."""
    open_keys = (key for key in keys if progress.ended.get(key) != "done")
    return next((_word(key, progress, now) for key in open_keys), ENDED["done"])


def _of_all(stage: StageTable, key: str, targets: Sequence[str] | None, progress: Progress, now: Now | None) -> Cell:
    if targets is None:
        return WAITING
    if not targets:
        return ENDED["left out"]
    over = sum(
        all(progress.passed(f"{key}/{target}/{number}") for number in range(1, len(stage.stages) + 1))
        for target in targets
    )
    mark, style = ("●", UP) if over == len(targets) else ("►", CHANGING) if now else ("·", QUIET)
    return Cell(f"{mark} {over} of {len(targets)}", style)


def _is(key: str, now: Now | None) -> bool:
    return now is not None and now.key == key


def _with(word: Cell, spent: str) -> Cell:
    return Cell(f"{word.text} {spent}".rstrip(), word.style)
