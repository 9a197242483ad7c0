"""The tour of the demo: one instruction above the key bar of every screen, until the user has followed it."""

from collections.abc import Callable, Mapping, Set
from typing import TYPE_CHECKING

from textual.content import Content

from console.cluster.base.immutable import Immutable
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell, draw_line

if TYPE_CHECKING:
    from console.change.engine.run import Run

MIN_TERMINAL_HEIGHT = 24
"""Lines of the terminal; the tour is hidden on a smaller one."""
FaultCommand = Callable[[str], str]
"""Breaks or heals a node of the lab, and returns the result as a sentence. Raises OperatorError."""


class TourState(Immutable):
    """What the user has done so far."""

    screen: str
    run: "Run | None"
    """The newest change of this session."""
    used_fault_commands: Set[str]
    """The fault commands that the user has typed."""


class TourStep(Immutable):
    """One instruction, and the test for whether the user has followed it."""

    text: str
    is_done: Callable[[TourState], bool]
    can_be_done_out_of_order: bool = True
    """Whether a user who has done this needs no earlier instruction."""


def _make_screen_test(*screens: str) -> Callable[[TourState], bool]:
    return lambda state: state.screen in screens


def _has_made_change(state: TourState) -> bool:
    return state.run is not None and state.run.outcome is not None and state.screen == "dashboard"


def _has_repaired(state: TourState) -> bool:
    has_started_node = _has_made_change(state) and state.run is not None and state.run.plan.action == "start"
    return has_started_node or "heal" in state.used_fault_commands


TOUR_STEPS = (
    TourStep("This is the whole cluster. Select app2, press Enter. F2: hide tour", _make_screen_test("detail", "text")),
    TourStep(
        "Press Esc to go back. This works on every screen.",
        _make_screen_test("dashboard"),
        can_be_done_out_of_order=False,
    ),
    TourStep("Press a for the actions of the selected row.", _make_screen_test("menu")),
    TourStep("Select an action, press Enter to see its plan. This changes nothing.", _make_screen_test("plan")),
    TourStep("Read the plan. Type a reason, then press Enter twice.", lambda state: state.run is not None),
    TourStep("Each step is verified. When finished: Esc, then b to reverse it.", _has_made_change),
    TourStep("Cause a failure: type :kill db1 and press Enter.", lambda state: bool(state.used_fault_commands)),
    TourStep(
        "Repair it: press f, then Enter for the next step, or type :heal db1",
        _has_repaired,
        can_be_done_out_of_order=False,
    ),
    TourStep("End of the tour. r: runbooks, ?: all keys, q: quit the demo.", lambda _: False),
)
"""Each fits on one line of 80 columns."""


class Tour:
    """The progress of the user on the tour."""

    def __init__(self, fault_commands: Mapping[str, FaultCommand], *, ends_lab: bool = True) -> None:
        self.ends_lab = ends_lab
        """Whether the lab was started for this demo, and is deleted after it."""
        self.fault_commands = fault_commands
        """Faults for the lab, by the command that causes or heals them."""
        self.used_faults: set[str] = set()
        """The fault commands that the user has typed."""
        self.step_index = 0
        self.hidden = False
        """Whether the tour is hidden; its progress is still followed."""

    def advance(self, screen: str, run: "Run | None") -> bool:
        """Go to the next instruction if the user has followed this one; returns whether that was so."""
        state = TourState(screen, run, self.used_faults)
        done = [
            index
            for index, step in enumerate(TOUR_STEPS[self.step_index :], self.step_index)
            if (step.can_be_done_out_of_order or index == self.step_index) and step.is_done(state)
        ]
        self.step_index = max(done, default=self.step_index - 1) + 1
        return bool(done)

    def draw_instruction(self, width: int, height: int) -> list[Content]:
        """The current instruction as one line; no line if the tour is hidden or the terminal is too small."""
        if self.hidden or height < MIN_TERMINAL_HEIGHT:
            return []
        position = Cell(f" TOUR {self.step_index + 1}/{len(TOUR_STEPS)}  ", styles.KEY_HINT)
        return [draw_line(position, TOUR_STEPS[self.step_index].text)]
