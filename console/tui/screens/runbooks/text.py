"""The text of a running runbook: the current stage, its events, and the possible answers."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from functools import partial
from itertools import islice, takewhile
from typing import Any

from textual.content import Content
from textual.screen import Screen

from console.change.runbook.operator import RunbookEvent, StageQuestion
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.reboots import warn_of_reboot
from console.change.runbook.target import check_condition, describe_target
from console.change.values.events import EventKind
from console.cluster.snapshot import Snapshot
from console.presentation.field_names import name_fields, name_fields_in_plan
from console.presentation.plans import present_check
from console.presentation.runbooks import describe_event, describe_position, describe_stage
from console.presentation.short_plan import present_short_plan
from console.tui import shell_command as shell
from console.tui.keymap import get_keymap
from console.tui.runbook_driver import RunbookDriver
from console.tui.screens.plan.run import draw_choices, draw_event, draw_steps
from console.tui.screens.plan.text import draw_confirm_hint, draw_lines, draw_plan
from console.tui.screens.runbooks.stages import ActiveStage
from console.tui.widgets import styles
from console.tui.widgets.rows import draw_rows
from console.tui.widgets.styled_text import (
    Cell,
    draw_alert,
    draw_heading,
    draw_line,
    draw_paragraph,
    format_duration,
)
from console.values.outcome import Outcome
from console.values.times import format_time_of_day

RUNNING_CELL = Cell("► now", styles.CHANGING)
NEEDS_INPUT_CELL = Cell("► needs input", styles.ALERT)
PAUSED_CELL = Cell("▲ paused", styles.WARNING)
FAILED_CELL = Cell("■ problem", styles.DOWN)
KINDS_SHOWN_ELSEWHERE = ("stage", "plan", "done", "finished", "stopped")
MAX_EVENTS = 60


def get_active_stage(driver: RunbookDriver) -> ActiveStage | None:
    """The current stage, for the list of stages."""
    run = driver.run
    if run is None:
        return None
    status = RUNNING_CELL
    if driver.question is not None and driver.question.kind == "problem":
        status = FAILED_CELL
    elif driver.question is not None:
        status = PAUSED_CELL if run.paused else NEEDS_INPUT_CELL
    elif not driver.is_active:
        status = Cell("▲ stopped", styles.WARNING)
    elif run.paused and _has_paused(driver):
        status = PAUSED_CELL
    key = driver.task.key if driver.task is not None else ""
    active_key = "" if run.progress.is_stage_completed(key) else key
    return ActiveStage(
        active_key, status, partial(_format_duration, driver), is_waiting_for_operator=status is not RUNNING_CELL
    )


def draw_stage(driver: RunbookDriver, snapshot: Snapshot | None, width: int) -> list[Content]:
    """The current stage with its plan, condition or question; when the run has ended, its result."""
    if driver.run is not None and not driver.is_active and not driver.problem:
        return _draw_result(driver.run.progress, driver.events[0][1].message if driver.events else "", width)
    task = driver.question.task if driver.question is not None else driver.task
    if task is None or driver.run is None or not driver.is_active:
        return []
    lines = [draw_paragraph(" ", describe_position(driver.run.progress, task), width, styles.BOLD)]
    if text := task.fill_placeholders(task.stage.says):
        lines.append(draw_paragraph("  ", text, width))
    if driver.question is not None:
        notes = describe_target(snapshot, task, driver.run.progress) if snapshot else driver.question.target_details
        changes = takewhile(lambda event: event.kind == "changed", (event for _, event in driver.events))
        warning = warn_of_reboot(snapshot, task, driver.run.progress) if snapshot else driver.question.warning
        warnings = filter(None, (warning, *map(describe_event, changes)))
        lines += [draw_paragraph(Cell("  ▲ ", styles.WARNING), text, width, styles.WARNING) for text in warnings]
        return [*lines, *_draw_question(driver.question, notes, width), Content("")]
    if not text:
        lines.append(draw_paragraph("  ", task.fill_placeholders(describe_stage(task.stage)), width))
    return [*lines, *_draw_activity(driver, snapshot, width), Content("")]


def draw_evidence(driver: RunbookDriver, width: int) -> list[Content]:
    """All details of the open plan, the events that the list of stages does not show, and the command to resume."""
    entries = (pair for pair in _drop_superseded(driver.events) if pair[1].kind not in KINDS_SHOWN_ELSEWHERE)
    lines = [_draw_event(entry, at, width) for at, entry in islice(entries, MAX_EVENTS)]
    if lines:
        lines.insert(0, draw_heading("EVENTS, NEWEST FIRST", width))
    if driver.question is not None and driver.question.plan is not None:
        plan = name_fields_in_plan(driver.question.plan)
        lines = [draw_heading("DETAILS OF THE PLAN", width), *draw_plan(plan, width), *lines]
    if driver.run is not None and driver.is_active:
        command = shell.format_runbook_resume_command(driver.run.progress.id)
        lines += [draw_heading("COMMAND TO RESUME", width), shell.draw_wrapped_command(command, width)]
    return lines


def _draw_question(question: StageQuestion, notes: Iterable[str], width: int) -> list[Content]:
    if question.plan is not None:
        plan = name_fields_in_plan(question.plan)
        return draw_lines(present_short_plan(plan, width - 1, "details are further down"), " ")
    if question.kind == "problem":
        problem = name_fields(question.problem)
        lines = [Content(""), draw_paragraph(Cell("  ■ ", styles.DOWN), problem, width, styles.BOLD)]
        return [*lines, *(draw_paragraph(Cell("    · ", styles.WARNING), text, width) for text in question.regressions)]
    facts = (draw_paragraph(Cell("  · ", styles.MUTED), text, width) for text in notes)
    steps = (draw_paragraph("  ", text, width, styles.BOLD) for text in question.message.splitlines())
    return [Content(""), *steps, *facts]


def _draw_activity(driver: RunbookDriver, snapshot: Snapshot | None, width: int) -> list[Content]:
    if driver.plan is not None:
        events = [entry.action_event for _, entry in _drop_superseded(driver.events) if entry.action_event is not None]
        run_events = [event for event in reversed(events) if event.run_id == events[0].run_id]
        return [Content(""), *draw_steps(driver.plan, run_events, width)]
    task = driver.task
    if driver.run is None or task is None or snapshot is None or not (task.stage.check or task.stage.wait):
        return []
    result = check_condition(task.stage.check or task.stage.wait, snapshot, task, driver.run.progress)
    return [Content(""), *draw_rows([present_check(result, is_brief=True)], width)]


def _drop_superseded(entries: Iterable[tuple[datetime, RunbookEvent]]) -> Iterator[tuple[datetime, RunbookEvent]]:
    """The events, newest first, without those in which a completed step was still running."""
    ended: set[tuple[str, int | None]] = set()
    for at, entry in entries:
        event = entry.action_event
        if event is not None and event.kind is not EventKind.STEP_STARTED:
            ended.add((event.run_id, event.step))
        elif event is not None and (event.run_id, event.step) in ended:
            continue
        yield at, entry


def _draw_event(entry: RunbookEvent, at: datetime, width: int) -> Content:
    if entry.action_event is not None:
        return draw_event(entry.action_event, width)
    text = present_check(entry.check, is_brief=True).value if entry.check else name_fields(describe_event(entry))
    is_warning = entry.kind in ("problem", "changed") or (entry.check is not None and not entry.check.ok)
    style = styles.WARNING if is_warning else ""
    return draw_paragraph(Cell(f"  {format_time_of_day(at)}  ", styles.MUTED), text, width, style)


def draw_status(screen: Screen[Any], driver: RunbookDriver, stale_reason: str, width: int) -> list[Content]:
    """The state of the runbook, or its question with the possible answers.

    `stale_reason` is the reason why a plan must be made again before it can be confirmed; empty when it is current.
    """
    question = driver.question
    run = driver.run
    if driver.problem:
        return [draw_paragraph(Cell(" ■ cannot continue  ", styles.DOWN), driver.problem, width)]
    if run is None or not driver.is_active:
        return []
    if question is None:
        return [_draw_running(screen, driver, width)]
    paused = [_draw_paused(screen, "You can still answer this question.", width)] if run.paused else []
    if question.plan is not None and stale_reason:
        return [
            *paused,
            draw_alert(
                "!", f"{stale_reason} {_format_keys(screen, 'again')} shows the new plan.", width, styles.WARNING
            ),
        ]
    if question.plan is not None:
        return [*paused, draw_confirm_hint(question.required_confirmation, width)]
    if question.name_to_type:
        return [
            *paused,
            draw_alert("!", f"To begin the downtime, type {question.name_to_type}.", width, styles.WARNING),
        ]
    if question.kind != "problem":
        hint = draw_line(
            Cell(" ► waiting for your answer  ", styles.CHANGING), Cell("Tab to a button, then Enter", styles.MUTED)
        )
        return paused or [hint]
    return [*paused, *draw_choices(screen, question.task.label, "screen.answer", width)]


def _draw_running(screen: Screen[Any], driver: RunbookDriver, width: int) -> Content:
    entry = driver.events[0][1] if driver.events else None
    if driver.is_change_awaiting_answer and entry is not None and entry.action_event is not None:
        question = entry.action_event.question
        return draw_alert("INPUT NEEDED", f"{question}: press {_format_keys(screen, 'run')} to choose", width)
    if entry is not None and entry.kind == "approval":
        return draw_paragraph(Cell(" ► ", styles.CHANGING), entry.message, width)
    if driver.requested_end and not (driver.run and driver.run.progress.is_rolling_back):
        status = "stopping" if driver.requested_end == "stop" else "stopping, then rolling back"
        return draw_paragraph(Cell(f" ▲ {status}: ", styles.WARNING), "the current step is completed first", width)
    if driver.run is not None and driver.run.paused:
        return _draw_paused(screen, "" if _has_paused(driver) else "The current stage is completed first.", width)
    text = "Running. Esc leaves it running; r on the dashboard shows it again."
    return draw_paragraph(Cell(" ► ", styles.CHANGING), text, width, styles.CHANGING)


def _draw_paused(screen: Screen[Any], note: str, width: int) -> Content:
    return draw_alert("PAUSED", f"Press {_format_keys(screen, 'carry-on')} to continue. {note}".strip(), width)


def _format_keys(screen: Screen[Any], name: str) -> str:
    commands = get_keymap(screen.app).list_commands("guided")
    return next(keys for keys, command in commands if command.id == f"guided.{name}")


def _draw_result(progress: RunbookProgress, message: str, width: int) -> list[Content]:
    status = {
        Outcome.DONE: Cell(" ● DONE  ", styles.UP),
        Outcome.ROLLED_BACK: Cell(" ○ ROLLED BACK  ", styles.INACTIVE),
    }.get(progress.result, Cell(" ▲ UNFINISHED  ", styles.WARNING))
    if progress.is_finished:
        message = " ".join([progress.runbook.table.title + ".", *progress.drill_summaries, *progress.client_notes])
        hint = "Report: " + shell.format_command("runbook", "report", progress.id, "--html")
    else:
        hint = "Its completed changes remain. To resume it or roll it back: Esc, then u."
    return [
        draw_paragraph(status, message, width, styles.BOLD, indent=3),
        draw_paragraph("   ", hint, width),
        Content(""),
    ]


def _has_paused(driver: RunbookDriver) -> bool:
    """The run has reached the pause."""
    return bool(driver.events) and driver.events[0][1].kind == "paused"


def _format_duration(driver: RunbookDriver, keys: Sequence[str]) -> str:
    """The total of these stages; empty if one of them did not run in this console."""
    durations_s = [driver.get_duration_s(key) for key in keys]
    return "" if None in durations_s else format_duration(sum(filter(None, durations_s)))
