"""The text of a running runbook: the current stage, its events, and the possible answers."""

from collections.abc import Iterable, Iterator
from datetime import datetime
from itertools import islice
from typing import Any

from textual.content import Content
from textual.screen import Screen

from console.change.model.events import EventKind
from console.change.runbook.operator import Asks, Moment
from console.change.runbook.target import check, facts
from console.cluster.base.times import format_clock
from console.cluster.snapshot import Snapshot
from console.presentation.plans import present_check
from console.presentation.runbooks import describe_stage
from console.tui import shell_command as equivalent
from console.tui.keymap import keymap_of
from console.tui.runbook_driver import RunbookDriver
from console.tui.screens.plan.run import event_line, step_lines
from console.tui.screens.plan.text import leaves, plan_page
from console.tui.screens.runbooks.stages import ENDED, ROLLBACK, Now
from console.tui.widgets.common import possible
from console.tui.widgets.rows import draw_rows
from console.tui.widgets.styled_text import (
    CHANGING,
    DOWN,
    KEY,
    LOUD,
    OFF,
    QUIET,
    STRONG,
    UP,
    WARN,
    Cell,
    heading,
    line,
    paragraph,
    span,
)
from console.tui.widgets.symbols import mark_status

NOW = Cell("► now", CHANGING)
ASKED = Cell("► needs input", LOUD)
PAUSED = Cell("▲ paused", WARN)
FAILED = Cell("■ problem", DOWN)
WORDS = {
    "stage": Cell("► started", CHANGING),
    "check": Cell("▲ again", WARN),  # without a check: an earlier stage is no longer in effect, and runs again
    **ENDED,
    "problem": Cell("■ problem", DOWN),
    "paused": Cell("▲ paused", WARN),
    "continued": Cell("► resumed", CHANGING),
    "approval": Cell("► approval", CHANGING),
    "unwinding": Cell("◄ rollback", CHANGING),
    "stopped": Cell("▲ stopped", WARN),
    "finished": Cell("● finished", UP),
}
"""By the kind of `Moment`."""
EVENTS_MOST = 60


def now(guide: RunbookDriver) -> Now | None:
    """The current stage, for the list of stages."""
    run = guide.run
    if run is None:
        return None
    word = NOW
    if guide.asks is not None:
        word = FAILED if guide.asks.kind == "problem" else PAUSED if run.paused else ASKED
    elif not guide.going:
        word = Cell("▲ stopped", WARN)
    elif run.paused and _waits(guide):
        word = PAUSED
    key = guide.task.key if guide.task is not None else ""
    here = "" if run.progress.passed(key) else key
    return Now(here, word, lambda key: _spent(guide, key), waits=word is not NOW)


def stage_lines(guide: RunbookDriver, snapshot: Snapshot | None, width: int) -> list[Content]:
    """The current stage with its plan, condition or question; empty when the run has ended."""
    task = guide.asks.task if guide.asks is not None else guide.task
    if task is None or not guide.going:
        return []
    undoes = task.key.startswith(ROLLBACK)
    where = f"ROLL BACK STAGE {task.key.removeprefix(ROLLBACK).rpartition('/')[0]}" if undoes else f"STAGE {task.key}"
    lines = [heading(where, width), paragraph((Cell("  "),), task.title, width, STRONG)]
    if says := task.text(task.stage.says):
        lines.append(paragraph((Cell("  "),), says, width))
    if guide.asks is not None:
        run = guide.run.progress.id if guide.run is not None else ""
        same = [heading("COMMAND TO RESUME", width), equivalent.shown(equivalent.gone_on(run), width)]
        known = facts(snapshot, task, guide.run.progress) if snapshot and guide.run else guide.asks.facts
        return [*lines, *_asked(guide.asks, known, width), *same]
    if not says:
        lines.append(paragraph((Cell("  "),), task.text(describe_stage(task.stage)), width))
    return lines + _current_work(guide, snapshot, width)


def event_lines(guide: RunbookDriver, width: int) -> list[Content]:
    """The events of the run, newest first."""
    lines = [heading("EVENTS, NEWEST FIRST", width)]
    for at, moment in islice(_current(guide.moments), EVENTS_MOST):
        lead = Cell(f"  {format_clock(at)}  ", QUIET)
        if drawn := _event(moment, guide, lead, width):
            lines.append(drawn)
    return lines


def _asked(asks: Asks, known: Iterable[str], width: int) -> list[Content]:
    if asks.plan is not None:
        return [Content(""), *plan_page(asks.plan, width)]
    if asks.kind == "problem":
        lines = [Content(""), paragraph((Cell("  ■ ", DOWN),), asks.problem, width, STRONG)]
        return [*lines, *(paragraph((Cell("    · ", WARN),), says, width) for says in asks.differences)]
    lead = Cell("  QUESTION" if asks.kind == "question" else "  MANUAL STEP", WARN)
    facts = (paragraph((Cell("  · ", QUIET),), says, width) for says in known)
    steps = (paragraph((Cell("  "),), text, width, STRONG) for text in asks.says.splitlines())
    return [Content(""), line(lead), *steps, Content(""), *facts]


def _current_work(guide: RunbookDriver, snapshot: Snapshot | None, width: int) -> list[Content]:
    if guide.plan is not None:
        events = [moment.event for _, moment in _current(guide.moments) if moment.event is not None]
        own = [event for event in reversed(events) if event.run == events[0].run]
        return [Content(""), *step_lines(guide.plan, own, width)]
    stage = guide.task.stage if guide.task is not None else None
    if guide.run is None or guide.task is None or stage is None or snapshot is None or not (stage.check or stage.wait):
        return []
    result = check(stage.check or stage.wait, snapshot, guide.task, guide.run.progress)
    return [Content(""), *draw_rows([present_check(result)], width)]


def _current(moments: Iterable[tuple[datetime, Moment]]) -> Iterator[tuple[datetime, Moment]]:
    """The moments, newest first, without those in which a completed step was still running."""
    ended: set[tuple[str, int | None]] = set()
    for at, moment in moments:
        event = moment.event
        if event is not None and event.kind is not EventKind.DOING:
            ended.add((event.run, event.step))
        elif event is not None and (event.run, event.step) in ended:
            continue
        yield at, moment


def _event(moment: Moment, guide: RunbookDriver, lead: Cell, width: int) -> Content | None:
    if moment.event is not None:
        return event_line(moment.event, width)
    if moment.kind == "plan" or (moment.kind == "stage" and moment.task is not None and guide.over(moment.task)):
        return None  # the plan is shown with its question, and the end of the stage has its own event
    word = WORDS[moment.kind]
    says = moment.says
    if moment.kind in ("stage", "done") and moment.task is not None:
        says = moment.task.title
    elif moment.check is not None:
        word, says = mark_status(present_check(moment.check).status), f"{moment.check.says}: {moment.check.value}"
    return paragraph((lead, Cell(f"{word.text:<10} ", word.style)), says, width)


def state(screen: Screen[Any], guide: RunbookDriver, outdated: str, width: int) -> list[Content]:
    """The state of the runbook, or its question with the possible answers.

    `outdated` is the reason why a plan must be made again before it can be confirmed; empty when it is current.
    """
    asks, run = guide.asks, guide.run
    if guide.problem:
        return [paragraph((Cell(" ■ cannot continue  ", DOWN),), guide.problem, width)]
    if run is None:
        return []
    if not guide.going:
        return _ended(guide, width)
    if asks is None:
        return [_runs(guide, width)]
    paused = [_paused("You can still answer this question.", width)] if run.paused else []
    if asks.plan is not None:
        return [*paused, _confirm(asks, outdated, width)]
    if asks.kind != "problem":
        waits = line(Cell(" ► waiting for your answer  ", CHANGING), Cell("Tab to a button, then Enter", QUIET))
        return paused or [waits]
    return [
        *paused,
        paragraph((Cell(" INPUT NEEDED ", LOUD), Cell(" ")), asks.task.title, width, STRONG),
        *(
            paragraph((Cell(f"   {keys}  ", KEY), Cell(f"{command.title:<11}", STRONG)), command.help, width)
            for keys, command in keymap_of(screen.app).listed("guided")
            if command.action.startswith("screen.way") and possible(screen, command)
        ),
    ]


def _confirm(asks: Asks, outdated: str, width: int) -> Content:
    plan = asks.plan
    if outdated:
        return paragraph((Cell(" ! ", LOUD), Cell(" ")), f"{outdated} Press r to update the plan.", width, WARN)
    if plan is None or plan.confirm_words is None:
        says = f"Not started. To run it: Tab to [{plan.title if plan else ''}], then Enter."
        return paragraph((Cell(" "),), says, width, QUIET)
    says = f"{leaves(plan)} To run it, type {plan.confirm_words}."
    return paragraph((Cell(" ▲ ", WARN),), says, width, WARN)


def _runs(guide: RunbookDriver, width: int) -> Content:
    moment = guide.moments[0][1] if guide.moments else None
    if guide.run_asks and moment is not None and moment.event is not None:
        asks = moment.event.question
        return paragraph((Cell(" INPUT NEEDED ", LOUD), Cell(" ")), f"{asks}: press R to choose", width, STRONG)
    if moment is not None and moment.kind == "approval":
        return paragraph((Cell(" ► ", CHANGING),), moment.says, width)
    if guide.ending and not (guide.run and guide.run.progress.unwinding):
        word = "stopping" if guide.ending == "stop" else "stopping, then rolling back"
        return paragraph((Cell(f" ▲ {word}: ", WARN),), "the current step is completed first", width)
    if guide.run is not None and guide.run.paused:
        return _paused("" if _waits(guide) else "The current stage is completed first.", width)
    says = "running: Esc closes this screen, r on the dashboard reopens it"
    return paragraph((Cell(" ► ", CHANGING),), says, width, CHANGING)


def _paused(more: str, width: int) -> Content:
    """That the run is paused, and how to continue it."""
    return paragraph((Cell(" PAUSED ", LOUD), Cell(" ")), f"Press c to continue. {more}".strip(), width, STRONG)


def _ended(guide: RunbookDriver, width: int) -> list[Content]:
    outcome = guide.run.progress.outcome if guide.run else ""
    word = {
        "done": Cell("● DONE", UP),
        "unwound": Cell("○ ROLLED BACK: its changes were reversed", OFF),
    }.get(outcome, Cell("▲ STOPPED: to resume, press r on the dashboard and select this run", WARN))
    lines = [heading("RESULT", width), paragraph((Cell(" "),), word.text, width, word.style, indent=3)]
    last = guide.moments[0][1].says if guide.moments else ""
    report = f"watchkeeper runbook report {guide.run.progress.id} --html" if guide.run else ""
    return [*lines, paragraph((Cell("   "),), last, width), line(Cell(f"   report: {report}", QUIET))]


def _waits(guide: RunbookDriver) -> bool:
    """The run has reached the pause."""
    return bool(guide.moments) and guide.moments[0][1].kind == "paused"


def _spent(guide: RunbookDriver, key: str) -> str:
    spent_s = guide.spent_s(key)
    return "" if spent_s is None else span(spent_s)
