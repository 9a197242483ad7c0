"""The tour of the demo: one instruction above the key bar of every screen, until the user has followed it."""

from collections.abc import Callable, Mapping, Set
from typing import TYPE_CHECKING

from textual.content import Content

from console.cluster.base.immutable import Immutable
from console.tui.widgets.styled_text import KEY, Cell, line

if TYPE_CHECKING:
    from console.change.engine.run import Run

LEAST_HEIGHT = 24
"""Lines of the terminal; the tour is hidden on a smaller one."""
Fault = Callable[[str], None]
"""Breaks or heals a node of the lab. Raises OperatorError."""


class Situation(Immutable):
    """What the user has done so far."""

    where: str
    """The current screen."""
    run: "Run | None"
    """The newest change of this session."""
    used: Set[str]
    """The fault commands that the user has typed."""


class Stop(Immutable):
    """One instruction, and the test for whether the user has followed it."""

    text: str
    done: Callable[[Situation], bool]
    ahead: bool = True
    """Whether a user who has done this needs no earlier instruction."""


def _on(*where: str) -> Callable[[Situation], bool]:
    return lambda now: now.where in where


def _changed(now: Situation) -> bool:
    return now.run is not None and now.run.outcome is not None and now.where == "dashboard"


def _repaired(now: Situation) -> bool:
    return "heal" in now.used or (_changed(now) and now.run is not None and now.run.plan.action == "start")


STOPS = (
    Stop("This is the whole cluster. Select app2, press Enter. F2: hide tour", _on("detail", "text")),
    Stop("Press Esc to go back. This works on every screen.", _on("dashboard"), ahead=False),
    Stop("Press a for the actions of the selected row.", _on("menu")),
    Stop("Select an action, press Enter to see its plan. This changes nothing.", _on("plan")),
    Stop("Read the plan. Type a reason, then press Enter twice.", lambda now: now.run is not None),
    Stop("Each step is verified. When finished: Esc, then b to reverse it.", _changed),
    Stop("Cause a failure: type :kill db1 and press Enter.", lambda now: bool(now.used)),
    Stop("Repair it: press f, then Enter for the next step, or type :heal db1", _repaired, ahead=False),
    Stop("End of the tour. r: runbooks, ?: all keys, q: quit the demo.", lambda _: False),
)
"""Each fits on one line of 80 columns."""


class Tour:
    """The progress of the user on the tour."""

    def __init__(self, faults: Mapping[str, Fault]) -> None:
        self.faults = faults
        """Faults for the lab, by the command that causes or heals them."""
        self.used: set[str] = set()
        """The fault commands that the user has typed."""
        self.at = 0
        self.away = False
        """Whether the tour is hidden; its progress is still followed."""

    def advance(self, where: str, run: "Run | None") -> bool:
        """Go to the next instruction if the user has followed this one; returns whether that was so."""
        now = Situation(where, run, self.used)
        done = [
            at for at, stop in enumerate(STOPS) if at >= self.at and (stop.ahead or at == self.at) and stop.done(now)
        ]
        self.at = max(done, default=self.at - 1) + 1
        return bool(done)

    def lines(self, width: int, height: int) -> list[Content]:
        """The current instruction as one line; no line if the tour is hidden or the terminal is too small."""
        if self.away or height < LEAST_HEIGHT:
            return []
        return [line(Cell(f" TOUR {self.at + 1}/{len(STOPS)}  ", KEY), STOPS[self.at].text)]
