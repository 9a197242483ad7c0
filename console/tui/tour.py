"""The tour of the demo: one instruction above the key bar, for the next goal and the screen that is open."""

from collections.abc import Callable, Mapping
from typing import Any

from textual.content import Content
from textual.screen import Screen
from textual.widgets import Button, Input

from console.cluster.snapshot import Snapshot
from console.tui.feed import SnapshotFeed
from console.tui.tour_steps import LAST_INSTRUCTION, TourStep, list_tour_steps
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell, draw_line

MIN_TERMINAL_HEIGHT = 24
"""Lines of the terminal; the tour is hidden on a smaller one."""
FaultCommand = Callable[[str], str]
"""Breaks or heals a node of the lab, and returns the result as a sentence. Raises OperatorError."""
BACK_INSTRUCTION = "To continue the tour, press Esc."
INSTRUCTION_BY_FIELD = {
    "reason": "Nothing has changed yet. Type a reason and press Enter.",
    "confirm": "To confirm, type the name that is shown and press Enter.",
}


class Tour:
    """The progress of the user on the tour."""

    def __init__(self, fault_commands: Mapping[str, FaultCommand], *, ends_lab: bool = True) -> None:
        self.fault_commands = fault_commands
        self.ends_lab = ends_lab
        """Whether the lab was started for this demo, and is deleted after it."""
        self.step_index = 0
        self.hidden = False
        self._steps: tuple[TourStep, ...] = ()
        self._has_seen_screen = False
        self._instruction = ""

    def advance(self, screen: Screen[Any], feed: SnapshotFeed) -> bool:
        """Go to the next step once the dashboard shows the result of this one; returns whether the text has changed."""
        scope = getattr(screen, "key_scope", "")
        if (snapshot := feed.snapshot) and (step := self._find_step(snapshot)):
            self._has_seen_screen |= scope == step.screen
            is_idle = feed.run is None or feed.run.outcome is not None
            if scope == "dashboard" and self._has_seen_screen and is_idle and step.is_done(snapshot):
                self.step_index += 1
                self._has_seen_screen = False
        former = self._instruction
        self._instruction = self._find_instruction(screen, feed)
        return self._instruction != former

    def draw_instruction(self, screen: Screen[Any], feed: SnapshotFeed) -> list[Content]:
        """One line; none if the tour is hidden, the terminal is too small, or the cluster has not been read."""
        text = self._find_instruction(screen, feed)
        if self.hidden or screen.app.size.height < MIN_TERMINAL_HEIGHT or not text:
            return []
        position = f" {self.step_index + 1}/{len(self._steps)}" if self.step_index < len(self._steps) else ""
        return [draw_line(Cell(f" TOUR{position}  ", styles.KEY_HINT), text)]

    def _find_step(self, snapshot: Snapshot) -> TourStep | None:
        if not self._steps and (primary := snapshot.replica_set.primary):
            self._steps = list_tour_steps(primary.name)
        return self._steps[self.step_index] if self.step_index < len(self._steps) else None

    def _find_instruction(self, screen: Screen[Any], feed: SnapshotFeed) -> str:
        scope = getattr(screen, "key_scope", "")
        if (snapshot := feed.snapshot) is None or (step := self._find_step(snapshot)) is None:
            return LAST_INSTRUCTION if self._steps and scope == "dashboard" else ""
        if not feed.is_recording:
            return "The tour starts when every node has been read."
        if feed.run and feed.run.outcome is None:
            return "Each step is verified before the next one starts."
        if (plan := getattr(screen, "plan", None)) and step.is_reached_by(plan):
            return _guide_through_form(screen)
        if scope in step.instruction_by_screen and not (self._has_seen_screen and scope != step.screen):
            return step.instruction_by_screen[scope]
        if scope == "finder" and step.command:
            return f"Type {step.command} and press Enter."
        if scope != "dashboard" or isinstance(screen.focused, Input):
            return BACK_INSTRUCTION
        return step.describe(snapshot, feed.last_change_reversal)


def _guide_through_form(screen: Screen[Any]) -> str:
    if not any(button.display for button in screen.query("#go")):
        return "This plan cannot run yet. Wait, or press Ctrl+R."
    if isinstance(screen.focused, Input):
        return INSTRUCTION_BY_FIELD.get(screen.focused.name or "", "Keep this value: press Enter.")
    is_on_start_button = isinstance(screen.focused, Button) and screen.focused.id == "go"
    return "To run the plan, press Enter." if is_on_start_button else BACK_INSTRUCTION
