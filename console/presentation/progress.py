"""The progress of a run: the steps of its plan with marks and times, a bar, and at the end what clients got."""

from collections.abc import Iterator, Sequence
from datetime import datetime

from console.base.values.duration import format_measured_duration
from console.base.values.outcome import Outcome
from console.change.engine.run import Run
from console.change.values.events import Event, EventKind, join_sentences
from console.change.values.plan import Plan, Step
from console.presentation.lines import REMARK_END_COLUMN, Line, Span, capitalize, wrap
from console.presentation.rows import StatusLevel
from console.presentation.short_plan import describe_step

WAITING_MARK = Span("·", StatusLevel.QUIET)
MARK_BY_EVENT_KIND = {
    EventKind.STEP_STARTED: Span("►", StatusLevel.CHANGING),
    EventKind.STEP_VERIFIED: Span("●", StatusLevel.OK),
    EventKind.FAILED: Span("■", StatusLevel.FAILED),
    EventKind.UNDOING: Span("◄", StatusLevel.CHANGING),
    EventKind.UNDONE: Span("○", StatusLevel.OFF),
    EventKind.UNKNOWN: Span("?", StatusLevel.UNKNOWN),
}
STATE_BY_EVENT_KIND = {
    EventKind.FAILED: "failed",
    EventKind.UNDOING: "rolling back",
    EventKind.UNDONE: "rolled back",
    EventKind.UNKNOWN: "unknown",
}
"""The words that are shown in place of the time of a step."""
LABEL_BY_OUTCOME = {
    Outcome.DONE: Span("● ", StatusLevel.OK),
    Outcome.REFUSED: Span("■ REFUSED  ", StatusLevel.FAILED),
    Outcome.FAILED: Span("■ FAILED  ", StatusLevel.FAILED),
    Outcome.UNKNOWN: Span("? UNKNOWN  ", StatusLevel.UNKNOWN),
    Outcome.PARTIAL: Span("▲ STOPPED  ", StatusLevel.WARNING),
}
DETAIL_INDENT = Span(" " * 6)
MIN_SHOWN_TIME_S = 0.1


def present_steps(plan: Plan, events: Sequence[Event], width: int, now: datetime | None = None) -> list[Line]:
    """Each step with its mark and its time; without `now`, the running step has no time."""
    has_ended = any(event.step is None and event.kind is not EventKind.STEP_STARTED for event in events)
    warnings = [event for event in events if event.step is None and event.kind is EventKind.STEP_STARTED]
    lines = [line for event in warnings for line in wrap(Span("▲ ", StatusLevel.WARNING), Span(event.message), width)]
    first = next((event.step for event in events if event.step), 1)
    for number, step in enumerate(plan.steps, 1):
        if own := [event for event in events if event.step == number]:
            lines += _present_step(number, step, own, width, now, has_ended=has_ended)
        else:  # a run that is resumed or rolled back begins at a later step
            mark = MARK_BY_EVENT_KIND[EventKind.STEP_VERIFIED] if number < first else WAITING_MARK
            remark = Span("done earlier", StatusLevel.QUIET) if number < first else None
            lines += wrap(_make_prefix(mark, number), Span(describe_step(step), StatusLevel.QUIET), width, remark)
    return lines


def present_status(run: Run, width: int, now: datetime) -> list[Line]:
    """A bar while the run continues, then its outcome."""
    return _present_outcome(run, run.outcome, width) if run.outcome and run.events else [_present_bar(run, width, now)]


def _present_bar(run: Run, width: int, now: datetime) -> Line:
    """How many steps are in effect, and the time since the first one began."""
    total = len(run.plan.steps)
    newest = next((event for event in reversed(run.events) if event.step), None)
    if newest is None or newest.step is None:
        return (Span("► ", StatusLevel.CHANGING), Span("Repeating the checks", StatusLevel.PROMINENT))
    is_rolling_back = any(event.kind in (EventKind.UNDOING, EventKind.FAILED) for event in run.events)
    label = f"{'Rolling back step' if is_rolling_back else 'Step'} {newest.step} of {total}  "
    elapsed = _format_time(run.events[0].at, max(now, newest.at)).rjust(10)
    length = max(0, min(width, REMARK_END_COLUMN) - len(label) - len(elapsed) - 2)
    filled = length * (newest.step if newest.kind is EventKind.STEP_VERIFIED else newest.step - 1) // total
    bar = Span("━" * filled, StatusLevel.CHANGING), Span("─" * (length - filled), StatusLevel.QUIET)
    return Span("► ", StatusLevel.CHANGING), Span(label, StatusLevel.PROMINENT), *bar, Span(elapsed, StatusLevel.QUIET)


def _present_outcome(run: Run, outcome: Outcome, width: int) -> list[Line]:
    """Return how a run ended: `Done in 48 s. None of 11420 requests failed; writes paused for 200 ms.`"""
    last = run.events[-1]
    text = last.message.removeprefix(f"{run.plan.title}: ")
    if outcome is Outcome.DONE:
        duration = f" in {_format_time(run.events[0].at, last.at)}"
        if text.startswith("done"):
            text = f"done{duration}{text.removeprefix('done')}"
        text = capitalize(text, run.plan.target)
    if outcome is Outcome.REFUSED and "No changes were made" not in text:
        text = join_sentences(text, "No changes were made")
    if clients := last.client_impact and last.client_impact.summary:
        text = join_sentences(text, capitalize(clients))
    level = StatusLevel.PROMINENT if outcome is Outcome.DONE else StatusLevel.PLAIN
    is_harmed = outcome is Outcome.DONE and run.stopped_by_guard
    label = Span("▲ ", StatusLevel.WARNING) if is_harmed else LABEL_BY_OUTCOME[outcome]
    lines = wrap(label, Span(f"{text.removesuffix('.')}.", level), width)
    if outcome is Outcome.DONE and run.remaining_clients_note:
        lines += wrap(Span("▲ ", StatusLevel.WARNING), Span(run.remaining_clients_note), width)
    return lines


def _present_step(
    number: int, step: Step, events: Sequence[Event], width: int, now: datetime | None, *, has_ended: bool
) -> Iterator[Line]:
    last = events[-1]
    has_failed = any(event.kind is EventKind.FAILED for event in events)
    mark = MARK_BY_EVENT_KIND[EventKind.FAILED if has_failed else last.kind]
    is_running = last.kind is EventKind.STEP_STARTED and not has_ended
    until = now and max(now, last.at) if is_running else last.at
    remark = STATE_BY_EVENT_KIND.get(last.kind) or (_format_time(events[0].at, until) if until else "")
    if has_ended and last.kind in (EventKind.STEP_STARTED, EventKind.UNDOING):
        mark = Span("▲", StatusLevel.WARNING)
        remark = "unfinished" if last.kind is EventKind.STEP_STARTED else "not rolled back"
    text = Span(describe_step(step), StatusLevel.PROMINENT if is_running else StatusLevel.PLAIN)
    yield from wrap(_make_prefix(mark, number), text, width, Span(remark, StatusLevel.QUIET))
    for message in _list_messages(step, events, has_ended=has_ended):
        yield from wrap(DETAIL_INDENT, Span(message, StatusLevel.QUIET), width)


def _list_messages(step: Step, events: Sequence[Event], *, has_ended: bool) -> list[str]:
    """Return the messages to show below a step, which say more than its mark.

    The reason for a failure moves to the outcome of the run, once there is one.
    """
    last = events[-1]
    if failures := [event.message for event in events if event.kind is EventKind.FAILED]:
        has_only_progress = step.timeout_choices or step.proof.waits_for_command
        news = [] if has_only_progress else [e for e in events[1:] if e.kind is EventKind.STEP_STARTED]
        last_progress = next((event for event in reversed(news) if event.is_progress), None)
        log = [event.message for event in news if not event.is_progress or event is last_progress]
        return log if has_ended else [*log, *failures]
    if last.kind is EventKind.STEP_VERIFIED:
        return [last.message] if step.op.moves_primary else []
    is_news = last.kind in (EventKind.STEP_STARTED, EventKind.UNKNOWN) and last.message != step.description
    return [last.message] if is_news and not last.choices else []


def _make_prefix(mark: Span, number: int) -> Span:
    return Span(f"{mark.text}{number:>3}  ", mark.level)


def _format_time(start: datetime, end: datetime) -> str:
    return format_measured_duration(max(MIN_SHOWN_TIME_S, (end - start).total_seconds()))
