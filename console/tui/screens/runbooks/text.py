"""The page of a running runbook: the current stage or the result, and the details."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from functools import partial
from itertools import islice, takewhile

from textual.content import Content

from console.base.values.duration import format_measured_duration
from console.base.values.outcome import Outcome
from console.base.values.text import clean, pluralize
from console.base.values.times import format_time_of_day
from console.change.runbook.operator import RunbookEvent, StageQuestion
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.reboots import warn_of_reboot
from console.change.runbook.target import check_condition, describe_target
from console.change.values.events import EventKind
from console.cluster.snapshot import Snapshot
from console.presentation.field_names import name_fields, name_fields_in_plan
from console.presentation.lines import capitalize
from console.presentation.plans import present_check
from console.presentation.progress import present_steps
from console.presentation.rows import Section
from console.presentation.runbooks import (
    describe_event,
    describe_patch_result,
    describe_stage,
    present_machine_results,
    present_package_changes,
)
from console.presentation.short_plan import present_short_plan
from console.tui import shell_command as shell
from console.tui.runbook_driver import RunbookDriver
from console.tui.screens.plan.run import draw_event
from console.tui.screens.plan.text import draw_lines, draw_plan
from console.tui.screens.runbooks.stages import BEGUN_CELL, STOPPED_CELL, ActiveStage
from console.tui.widgets import styles
from console.tui.widgets.rows import draw_sections
from console.tui.widgets.styled_text import (
    Cell,
    draw_heading,
    draw_line,
    draw_paragraph,
    draw_warning,
    format_duration,
)

PAUSED_CELL = Cell("▲ paused", styles.WARNING)
FAILED_CELL = Cell("■ problem", styles.DOWN)
KINDS_SHOWN_ELSEWHERE = ("stage", "plan", "output", "done", "finished", "stopped")
MAX_EVENTS = 60
MAX_PROBLEM_LINES = 5
MAX_RUNNING_LINES = 6
"""The lines shown of a command's output, so that its newest is visible on a small screen. The details have more."""
BLANK_LINE = Content("")


def get_active_stage(driver: RunbookDriver) -> ActiveStage:
    """The newest stage, for the list of stages."""
    question = driver.question
    status = BEGUN_CELL
    if question is not None and question.kind == "problem":
        status = FAILED_CELL
    elif not driver.is_active:
        status = STOPPED_CELL
    elif driver.has_paused:
        status = PAUSED_CELL
    return ActiveStage(driver.task.key if driver.task else "", status, partial(_format_duration, driver))


def describe_page(driver: RunbookDriver) -> str:
    """The title of the page: `Stage 4 of 6: stop app2`."""
    if driver.run is None or not driver.is_active:
        return "RESULT"
    return driver.position or "Reading the cluster"


def draw_stage(driver: RunbookDriver, snapshot: Snapshot | None, width: int) -> list[Content]:
    """The current stage with its plan, condition or question; when the run has ended, its result."""
    if driver.run is not None and not driver.is_active and not driver.problem:
        return [BLANK_LINE, *_draw_result(driver, driver.run.progress, width)]
    task = driver.task
    if task is None or driver.run is None or not driver.is_active:
        return []
    question = driver.question
    progress = driver.run.progress
    lines = [draw_warning(text, width) for text in _list_recent_notices(driver)]
    if question is not None and question.kind == "problem":
        return [BLANK_LINE, *lines, *_draw_problem(question, width), *_draw_output(driver, width, MAX_PROBLEM_LINES)]
    if text := task.fill_placeholders(task.stage.says):
        lines.insert(0, draw_paragraph(" ", text, width))
    if question is None:
        content = _draw_activity(driver, snapshot, width)
    else:
        warning = warn_of_reboot(snapshot, task, progress) if snapshot else question.warning
        lines += [draw_warning(warning, width)] if warning and not question.plan else []
        notes = describe_target(snapshot, task, progress) if snapshot else question.target_details
        content = _draw_question(question, notes, width)
    return [BLANK_LINE, *lines, *content] if lines else content


def draw_clients_so_far(driver: RunbookDriver, width: int) -> list[Content]:
    """What clients have got until now; nothing before the first change."""
    has_changes = driver.run is not None and driver.is_active and driver.run.progress.action_run_ids
    summary = driver.client_summary if has_changes else ""
    return [BLANK_LINE, draw_paragraph(" ", f"So far: {summary}.", width, styles.MUTED)] if summary else []


def draw_details(driver: RunbookDriver, width: int) -> list[Content]:
    """All of the open plan or question, the events that the list of stages does not show, and the command to resume."""
    lines = []
    if driver.question is not None and driver.question.plan is not None:
        needs_name = driver.question.text_to_type is not None
        lines += draw_plan(name_fields_in_plan(driver.question.plan), width, needs_name=needs_name)
    elif driver.question is not None:
        lines += _draw_question(driver.question, driver.question.target_details, width)
    if driver.command_output:
        output = driver.command_output.splitlines()
        lines += [draw_heading("END OF THE OUTPUT", width), *(draw_paragraph("  ", line, width) for line in output)]
    entries = (pair for pair in _drop_superseded(driver.events) if pair[1].kind not in KINDS_SHOWN_ELSEWHERE)
    if events := [_draw_event(entry, at, width) for at, entry in islice(entries, MAX_EVENTS)]:
        lines += [draw_heading("EVENTS, NEWEST FIRST", width), *events]
    if driver.run is not None and driver.is_active:
        command = shell.format_runbook_resume_command(driver.run.progress.id)
        lines += [draw_heading("COMMAND TO RESUME", width), shell.draw_wrapped_command(command, width)]
    return lines


def _list_recent_notices(driver: RunbookDriver) -> list[str]:
    """What the run has noticed since the last stage was completed, and no row of the list shows."""
    recent = takewhile(lambda event: event.kind != "done", (event for _, event in driver.events))
    return [
        describe_event(event)
        for event in recent
        if event.kind == "changed" or (event.task is None and event.kind in ("check", "left out"))
    ]


def _draw_problem(question: StageQuestion, width: int) -> list[Content]:
    problem = draw_paragraph(Cell(" ■ ", styles.DOWN), name_fields(question.problem), width, styles.BOLD)
    return [problem, *(draw_paragraph(Cell("   · ", styles.WARNING), text, width) for text in question.regressions)]


def _draw_output(driver: RunbookDriver, width: int, max_lines: int) -> list[Content]:
    lines = driver.command_output.splitlines()[-max_lines:]
    return [draw_line(Cell("   │ ", styles.MUTED), Cell(clean(line, width - 5))) for line in lines]


def _draw_question(question: StageQuestion, notes: Iterable[str], width: int) -> list[Content]:
    if question.plan is not None:
        needs_name = question.text_to_type is not None
        lines = present_short_plan(name_fields_in_plan(question.plan), width - 1, needs_name=needs_name)
        return [draw_lines([line], " ")[0] if line else BLANK_LINE for line in lines]
    facts = [draw_paragraph(Cell(" · ", styles.MUTED), text, width) for text in notes]
    steps = (draw_paragraph(" ", text, width, styles.BOLD) for text in question.message.splitlines())
    return [BLANK_LINE, *steps, *([BLANK_LINE, *facts] if facts else [])]


def _draw_activity(driver: RunbookDriver, snapshot: Snapshot | None, width: int) -> list[Content]:
    if driver.plan is not None:
        events = [entry.action_event for _, entry in _drop_superseded(driver.events) if entry.action_event is not None]
        own = [event for event in reversed(events) if event.run_id == driver.change_run_id]
        steps = present_steps(driver.plan, own, width - 1, snapshot.at if snapshot else None)
        return [BLANK_LINE, *draw_lines(steps, " "), *_draw_output(driver, width, MAX_RUNNING_LINES)]
    task = driver.task
    if driver.run is None or task is None:
        return []
    is_completed = driver.run.progress.is_stage_completed(task.key)
    if is_completed or task.stage.kind in ("question", "manual"):  # its text is shown only while it is asked
        return [BLANK_LINE, draw_paragraph(" ", "Reading the cluster…", width, styles.MUTED)]
    description = task.fill_placeholders(describe_stage(task.stage, task.values))
    lines = [BLANK_LINE, draw_paragraph(" ", capitalize(description), width)]
    if snapshot is None or not (condition := task.stage.check or task.stage.wait):
        return [*lines, *_draw_output(driver, width, MAX_RUNNING_LINES)]
    check = check_condition(condition, snapshot, task, driver.run.progress)
    mark = Cell(" ● ", styles.UP) if check.ok else Cell(" ► ", styles.CHANGING)  # the run decides if it is a problem
    return [*lines, draw_paragraph(mark, present_check(check, is_brief=True).value, width)]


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


def _draw_result(driver: RunbookDriver, progress: RunbookProgress, width: int) -> list[Content]:
    """The outcome with its duration, what clients got, and what can follow."""
    status = {
        Outcome.DONE: Cell(" ● DONE ", styles.UP),
        Outcome.INCOMPLETE: Cell(" ▲ INCOMPLETE ", styles.WARNING),
        Outcome.ROLLED_BACK: Cell(" ○ ROLLED BACK ", styles.INACTIVE),
    }.get(progress.result, Cell(" ▲ UNFINISHED ", styles.WARNING))
    if progress.is_rolling_back and progress.result is Outcome.INCOMPLETE:
        status = Cell(" ▲ ROLLBACK INCOMPLETE ", styles.WARNING)
    duration = format_measured_duration(driver.elapsed_s) + (" since it was resumed" if driver.is_resumed else "")
    clients = driver.client_summary or "no requests were counted"
    warnings = _list_recent_notices(driver)
    if progress.is_finished:
        notes = [*progress.drill_summaries, *(f"{note}." for note in progress.result_notes)]
        others = (warning for warning in warnings if warning not in progress.result_notes)
        warnings = [*(f"{reason}." for reason in progress.result_reasons), *others, *progress.client_notes]
        if skipped := list(progress.stage_outcomes.values()).count("skipped"):
            warnings.append(f"You have skipped {pluralize(skipped, 'stage')}.")
        hint = "Report: " + shell.format_command("runbook", "report", progress.id, "--html")
    else:
        notes = [capitalize(driver.events[0][1].message)] if driver.events else []
        hint = "Changes of earlier stages remain until they are rolled back. To resume or roll back: Esc, then u."
    machines = progress.machines.list_rows()
    results = filter(None, (describe_patch_result(machines), f"{capitalize(clients)}."))
    sections = (
        Section("Machines", present_machine_results(machines)),
        Section("Packages", present_package_changes(machines)),
    )
    return [
        draw_paragraph(
            status, f"{'in' if progress.is_finished else 'after'} {duration}.", width, styles.BOLD, indent=3
        ),
        *(draw_paragraph("   ", result, width, styles.BOLD) for result in results),
        *(draw_paragraph("   ", note, width) for note in notes),
        *(draw_warning(warning, width) for warning in warnings),
        BLANK_LINE,
        draw_paragraph("   ", hint, width),
        *(line for section in sections if section.rows for line in (BLANK_LINE, *draw_sections([section], width))),
    ]


def _format_duration(driver: RunbookDriver, keys: Sequence[str]) -> str:
    """The total of these stages; empty if one of them did not run in this console."""
    durations_s = [driver.get_duration_s(key) for key in keys]
    return "" if None in durations_s else format_duration(sum(filter(None, durations_s)))
