"""What the tour says on each screen. Off its path it says nothing, because the user is then doing something else."""

from typing import Any

from textual.screen import Screen
from textual.widgets import Button, Input

from console.base.values.outcome import Outcome
from console.tui.commands import COMMANDS_BY_ID
from console.tui.feed import SnapshotFeed
from console.tui.keymap import get_keymap
from console.tui.screens.file_update import FileUpdateDialog
from console.tui.tour_steps import ROLLBACK_KEY_ID, RUNBOOK, TourStep
from console.tui.view import get_navigator

RUNNING_INSTRUCTION = "Each step is verified before the next one starts."
ELECTION_INSTRUCTION = "Watch the election, and what clients get meanwhile."
INSTRUCTION_BY_FIELD = {
    "reason": "Nothing has changed yet. Type a reason and press Enter.",
    "confirm": "To confirm, type the name that is shown and press Enter.",
}
KEY_NAMES = {"esc": "Esc", "enter": "Enter", "tab": "Tab"}


def find_instruction(step: TourStep, screen: Screen[Any], feed: SnapshotFeed) -> str | None:
    """Return what to do on this screen, or None if the user has left the tour's path.

    Esc is named only on a screen that shows the result of this step.
    """
    if isinstance(screen, FileUpdateDialog) and feed.run and step.is_reached_by(feed.run.plan):
        return f"To keep {feed.run.plan.target} as a spare, press {_name_key(screen, 'question.back')}."
    match getattr(screen, "key_scope", ""):
        case "dashboard":
            return _guide_on_dashboard(step, screen, feed)
        case "finder":
            typed = "".join(field.value for field in screen.query(Input))  # it has none until it is composed
            is_on_path = step.command and step.command.startswith(typed)
            return f"Type {step.command} and press Enter." if is_on_path and not step.key_id else None
        case "plan":
            plan = getattr(screen, "plan", None)
            return _guide_through_form(step, screen) if plan and step.is_reached_by(plan) else None
        case "progress":
            return _guide_through_change(step, screen, feed)
        case "reading" if step.screen == "guided":
            return _guide_through_form(step, screen) if getattr(screen, "runbook_name", "") == RUNBOOK else None
        case "guided" if step.screen == "guided":
            return _guide_through_runbook(step, screen)
        case scope if scope == step.screen and not isinstance(screen.focused, Input):
            return f"{step.result} {_ask_to_leave(screen)}"
    return None


def describe_step(step: TourStep, screen: Screen[Any], feed: SnapshotFeed) -> str:
    """Say how to begin a step on the dashboard. The key for a rollback is named only if it leads to the goal."""
    rollback = feed.last_change_reversal
    has_key = step.key_id != ROLLBACK_KEY_ID or (rollback is not None and step.is_reached_by(rollback))
    if not (step.key_id and has_key):
        return f"{step.goal}: type :{step.command} and press Enter."
    _, selected = getattr(screen, "selected_node", None) or ("", "")
    if step.row not in ("", selected):
        return f"{step.goal}: select {step.row} with the arrow keys."
    return f"{step.goal}: press {_name_key(screen, step.key_id)}."


def _guide_on_dashboard(step: TourStep, screen: Screen[Any], feed: SnapshotFeed) -> str | None:
    if isinstance(screen.focused, Input):
        return None
    if feed.run and feed.run.outcome is None:
        return RUNNING_INSTRUCTION if step.is_reached_by(feed.run.plan) else None
    if feed.snapshot and feed.snapshot.replica_set.primary is None:
        return ELECTION_INSTRUCTION
    return describe_step(step, screen, feed)


def _guide_through_change(step: TourStep, screen: Screen[Any], feed: SnapshotFeed) -> str | None:
    if feed.run is None or not step.is_reached_by(feed.run.plan):
        return None
    if feed.run.outcome is None:
        return RUNNING_INSTRUCTION
    return f"This is what clients got. {_ask_to_leave(screen)}" if feed.run.outcome is Outcome.DONE else None


def _guide_through_runbook(step: TourStep, screen: Screen[Any]) -> str | None:
    driver = get_navigator(screen.app).runbook_driver
    if driver.run is None or driver.run.progress.runbook.name != RUNBOOK:
        return None
    if not driver.is_active:
        return f"The runbook has ended. {_ask_to_leave(screen)}"
    if driver.question is None:
        return "The runbook continues by itself. It stops to ask if a plan gets worse."
    return None if driver.question.kind == "problem" else _guide_through_form(step, screen)


def _guide_through_form(step: TourStep, screen: Screen[Any]) -> str:
    focused = screen.focused
    field = focused.name or "" if isinstance(focused, Input) else ""
    if isinstance(focused, Input) and (value := step.value_by_field.get(field)):
        return f"Type {value} and press Enter." if focused.value != value else "To go on, press Enter."
    if not any(button.display for button in screen.query("#go")):
        return "This cannot run yet; the screen says why."
    if field:
        return INSTRUCTION_BY_FIELD.get(field, "Keep this value: press Enter.")
    if getattr(screen, "dry_run_pending", False):
        return "Wait for the dry run."
    if isinstance(focused, Button) and focused.id == "go":
        return "To run it, press Enter."
    return "To go to the next field or button, press Tab."


def _ask_to_leave(screen: Screen[Any]) -> str:
    scope = getattr(screen, "key_scope", "")
    return f"To continue, press {_name_key(screen, f'{scope}.back')}."


def _name_key(screen: Screen[Any], command_id: str) -> str:
    """Return the name of a command's key. A digit is preferred, because the header shows it."""
    keys = get_keymap(screen.app).format_keys(COMMANDS_BY_ID[command_id]).split()
    key = next(filter(str.isdigit, keys), keys[0])
    return KEY_NAMES.get(key, key)
