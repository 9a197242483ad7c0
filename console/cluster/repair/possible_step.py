"""A step that may become the next one, if the planner accepts it."""

from enum import Enum, auto

from console.base.values.immutable import Immutable
from console.cluster.repair.measured_causes import Correction

MAX_PLANNED_NODES = 3
"""The most nodes for which a step is planned.

Nodes that share a fault have equal plans, so a few stand for a thousand.
"""


class Need(Enum):
    """What becomes of a candidate that is refused or used up."""

    OPTIONAL = auto()
    """The step goes around the fault, and is left out."""
    POSSIBLE = auto()
    """The step may repair the fault, by itself or after a correction."""
    REQUIRED = auto()
    """The cluster is not healthy without the step, so a person must remove what prevents it."""


class PossibleStep(Immutable):
    """An action, an instruction, or an instruction and the action that follows it; the texts are as in `Repair`."""

    action: str = ""
    target: str = ""
    need: Need = Need.REQUIRED
    parameters: tuple[tuple[str, str], ...] = ()
    remark: str = ""
    outlook: str = ""
    needs_correction: bool = False
    """Whether the step can help only after a person has worked on the host."""
    must_be_harmless: bool = False
    correction: Correction | None = None
    obstacle: str = ""
    has_last_resort: bool = False
    """Whether a runbook may follow that gives up the hosts of the correction."""
