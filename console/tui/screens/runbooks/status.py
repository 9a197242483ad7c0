"""The lines above the buttons of a running runbook: what it does, or what it asks of the operator."""

from typing import Any

from textual.content import Content
from textual.screen import Screen

from console.change.runbook.operator import StageQuestion
from console.presentation.plans import describe_risk
from console.tui.commands import COMMANDS_BY_ID
from console.tui.keymap import get_keymap
from console.tui.runbook_driver import RunbookDriver
from console.tui.widgets import styles
from console.tui.widgets.common import is_command_enabled
from console.tui.widgets.styled_text import Cell, draw_line, draw_paragraph, draw_warning

PROBLEM_CHOICES = ("again", "accept", "skip", "stop", "unwind")
RUN_COMMANDS = ("pause", "carry-on", "unwind")


def draw_status(screen: Screen[Any], driver: RunbookDriver, stale_reason: str, width: int) -> list[Content]:
    """The state of the runbook, or its question with the possible answers.

    `stale_reason` is the reason why a plan must be made again before it can be confirmed; empty when it is current.
    """
    question = driver.question
    run = driver.run
    if driver.problem:
        return [draw_paragraph(Cell(" ■ cannot continue  ", styles.DOWN), driver.problem, width, indent=3)]
    if run is None or not driver.is_active:
        return []
    if question is None:
        return [_draw_running(screen, driver, width)]
    paused = [_draw_paused(screen, "You can still answer this question.", width)] if run.paused else []
    if question.plan is not None and stale_reason:
        return [*paused, draw_warning(f"{stale_reason} {_format_key(screen, 'again')} shows the new plan.", width)]
    if question.text_to_type:
        return [*paused, draw_warning(_describe_typed_confirmation(question), width)]
    if question.plan is not None:
        return [*paused, _draw_request("Not started. To run it, press Enter.", width)]
    if question.is_no_by_default:
        return [*paused, _draw_request("Waiting for your answer. For yes: Tab, then Enter.", width)]
    if question.kind != "problem":
        return paused or [_draw_request("Waiting for your answer. Enter continues.", width)]
    return [*paused, _draw_request("Choose how to continue:", width), *_draw_choices(screen, width)]


def draw_run_keys(screen: Screen[Any]) -> Content:
    """The keys for the run as a whole; a narrow key bar has no room for them."""
    return Content("  ").join(
        draw_line(Cell(_format_key(screen, name), styles.KEY_HINT), Cell(f" {command.title}", styles.MUTED))
        for name in RUN_COMMANDS
        if is_command_enabled(screen, command := COMMANDS_BY_ID[f"guided.{name}"])
    )


def _describe_typed_confirmation(question: StageQuestion) -> str:
    if question.plan is None:
        return f"To begin the downtime, type {question.text_to_type}."
    return f"{describe_risk(question.required_confirmation)} To run it, type {question.text_to_type}.".strip()


def _draw_choices(screen: Screen[Any], width: int) -> list[Content]:
    return [
        draw_paragraph(Cell(f" {_format_key(screen, name)} ", styles.KEY_HINT), command.help, width)
        for name in PROBLEM_CHOICES
        if is_command_enabled(screen, command := COMMANDS_BY_ID[f"guided.{name}"])
    ]


def _draw_running(screen: Screen[Any], driver: RunbookDriver, width: int) -> Content:
    entry = driver.events[0][1] if driver.events else None
    if driver.is_change_awaiting_answer and entry is not None and entry.action_event is not None:
        return _draw_request(f"{entry.action_event.question}: press {_format_key(screen, 'run')} to choose", width)
    if entry is not None and entry.kind == "approval":
        return draw_paragraph(Cell(" ► ", styles.CHANGING), entry.message, width)
    if driver.requested_end and not (driver.run and driver.run.progress.is_rolling_back):
        status = "Stopping" if driver.requested_end == "stop" else "Stopping, then rolling back"
        return draw_warning(f"{status}: the current step is completed first.", width)
    if driver.run is not None and driver.run.paused:
        return _draw_paused(screen, "" if driver.has_paused else "The current stage is completed first.", width)
    return draw_paragraph(" ", "Running. Esc does not stop it.", width, styles.MUTED)


def _draw_paused(screen: Screen[Any], note: str, width: int) -> Content:
    return _draw_request(f"PAUSED  Press {_format_key(screen, 'carry-on')} to continue. {note}".strip(), width)


def _draw_request(text: str, width: int) -> Content:
    return draw_paragraph(Cell(" ► ", styles.CHANGING), text, width, f"{styles.CHANGING} bold")


def _format_key(screen: Screen[Any], name: str) -> str:
    return get_keymap(screen.app).format_keys(COMMANDS_BY_ID[f"guided.{name}"]).partition(" ")[0]
