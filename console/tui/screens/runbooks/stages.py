"""The text of the stages of a runbook: description, dry run and progress."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

from textual.content import Content

from console.change.model.action import Value
from console.change.runbook import Runbook
from console.change.runbook.dry_run import DryStage
from console.change.runbook.format import TARGET, StageTable, filled
from console.change.runbook.progress import Progress
from console.cluster.base.immutable import Immutable
from console.tui.screens.plan.text import verdict
from console.tui.widgets.styled_text import CHANGING, DOWN, OFF, QUIET, STRONG, UP, Cell, heading, line, paragraph

WAITING = Cell("· waiting", QUIET)
ENDED = {
    "done": Cell("● done", UP),
    "skipped": Cell("○ skipped", OFF),
    "left out": Cell("○ omitted", OFF),
}
"""By the outcome of a stage; any other outcome is a failure."""
EXPECTED = {
    "ok": Cell("● ok", UP),
    "asked": Cell("· needs input", CHANGING),
    "so already": Cell("● no change", UP),
    "left out": Cell("○ omitted", OFF),
    "refused": Cell("■ refused", DOWN),
    "not reached": Cell("· not reached", QUIET),
}
"""By the result of a stage in a dry run."""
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


def does(stage: StageTable) -> str:
    """A short description of a stage."""
    return {
        "action": f"{stage.action} {stage.on}".strip(),
        "check": f"check: {stage.check}",
        "wait": f"wait for: {stage.wait}, up to {stage.patience_s:g} s",
        "question": f"question: {stage.question}",
        "manual": f"manual step: {stage.manual}",
        "each": f"for {stage.each}, one at a time",
    }[stage.kind]


def purpose(runbook: Runbook, width: int) -> list[Content]:
    """The purpose of a runbook, when to use it and when not, and what it does not do."""
    table = runbook.table
    lines = [heading("PURPOSE", width), paragraph((Cell("  "),), table.purpose, width, STRONG)]
    conditions = {"use when": table.use_when, "not when": table.not_when, "will not": table.will_not}
    for title, words in conditions.items():
        for number, text in enumerate(words):
            lines.append(paragraph((Cell(f"  {'' if number else title:<13}", QUIET),), text, width))
    return lines


def by_stage(dry: Sequence[DryStage]) -> dict[str, list[DryStage]]:
    """By the number of the stage in the file: `4.1` for `4/app1/1`."""
    found: dict[str, list[DryStage]] = {}
    for one in dry:
        outer, _, rest = one.key.partition("/")
        found.setdefault(f"{outer}.{rest.rpartition('/')[2]}" if rest else outer, []).append(one)
    return found


def described(
    stages: Sequence[StageTable], values: Mapping[str, Value], width: int, dry: Mapping[str, Sequence[DryStage]]
) -> list[Content]:
    """Every stage with its description and the result of its dry run."""
    lines: list[Content] = []
    for number, stage in enumerate(stages, 1):
        lines += _described(stage, str(number), 2, values, width, dry)
        if stage.each and str(number) in dry:
            continue  # it has no targets
        for inner_number, inner in enumerate(stage.stages, 1):
            whom = {**values, TARGET: "each target"}
            lines += _described(inner, f"{number}.{inner_number}", 6, whom, width, dry)
    return lines


def _described(
    stage: StageTable,
    key: str,
    indent: int,
    values: Mapping[str, Value],
    width: int,
    dry: Mapping[str, Sequence[DryStage]],
) -> list[Content]:
    margin = " " * (indent + NUMBER)
    head = Cell(f"{' ' * indent}{key:<{NUMBER}}")
    only = f", only {chosen}" if (chosen := filled(stage.only, values)) else ""
    lines = [paragraph((head,), filled(f"{stage.name}: {does(stage)}{only}", values), width, STRONG)]
    if stage.says:
        lines.append(paragraph((Cell(margin),), filled(stage.says, values), width, QUIET))
    found = (_expected(one, margin, width) for one in dry.get(key, ()))
    return [*lines, *dict.fromkeys(found)]  # equal results for several targets are shown once


def _expected(stage: DryStage, margin: str, width: int) -> Content:
    """The result of the dry run of one stage."""
    word, says = EXPECTED[stage.word], stage.says
    if stage.word == "ok" and stage.plan is not None:
        word, says = verdict(stage.plan), f"{stage.plan.title}: {stage.plan.impact.says}"
    if stage.word == "asked" and stage.key.count("/"):
        says = "for each target"  # the question is in the line above
    lead = (Cell(margin), Cell(f"{word.text.lower():<13} ", word.style))
    return paragraph(lead, says, width, STRONG if stage.word == "refused" else "")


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
