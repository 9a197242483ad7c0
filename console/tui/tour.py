"""The tour of the demo: one instruction above the key bar, for the next goal and the screen that is open."""

from collections.abc import Callable, Mapping
from typing import Any

from textual.content import Content
from textual.screen import Screen

from console.tui.feed import SnapshotFeed
from console.tui.tour_instructions import find_instruction
from console.tui.tour_steps import LAST_INSTRUCTION, TourStep, list_tour_steps
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell, draw_line

MIN_TERMINAL_HEIGHT = 24
"""The lines that the tour needs; it is hidden on a smaller terminal."""
FaultCommand = Callable[[str], str]
"""Breaks or heals a node of the lab, and returns the result as a sentence. Raises OperatorError."""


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
        self._instruction: str | None = None

    def advance(self, screen: Screen[Any], feed: SnapshotFeed) -> bool:
        """Go to the next step once the dashboard shows the result of this one; returns whether the text has changed."""
        scope = getattr(screen, "key_scope", "")
        if (snapshot := feed.snapshot) and (step := self._find_step(feed)):
            self._has_seen_screen |= scope == step.screen
            is_idle = feed.run is None or feed.run.outcome is not None
            if scope == "dashboard" and self._has_seen_screen and is_idle and step.is_done(snapshot):
                self.step_index += 1
                self._has_seen_screen = False
                self._steps = list_tour_steps(snapshot)
        former = self._instruction
        self._instruction = self._find_instruction(screen, feed)
        return self._instruction != former

    def draw_instruction(self, screen: Screen[Any], feed: SnapshotFeed) -> list[Content]:
        """One line; none if the tour is hidden, the terminal is too small, or the user is off its path."""
        text = self._find_instruction(screen, feed)
        if self.hidden or screen.app.size.height < MIN_TERMINAL_HEIGHT or not text:
            return []
        position = f" {self.step_index + 1}/{len(self._steps)}" if self.step_index < len(self._steps) else ""
        return [draw_line(Cell(f" TOUR{position}  ", styles.KEY_HINT), text)]

    def _find_step(self, feed: SnapshotFeed) -> TourStep | None:
        """Return the current step, or None before the cluster has been read and after the last step."""
        if not self._steps and feed.is_recording and feed.snapshot and feed.snapshot.replica_set.primary:
            self._steps = list_tour_steps(feed.snapshot)
        return self._steps[self.step_index] if self.step_index < len(self._steps) else None

    def _find_instruction(self, screen: Screen[Any], feed: SnapshotFeed) -> str | None:
        if step := self._find_step(feed):
            return find_instruction(step, screen, feed)
        if feed.snapshot is None or getattr(screen, "key_scope", "") != "dashboard":
            return None
        return LAST_INSTRUCTION if self._steps else "The tour starts when every node has been read."
