"""What the operator has read, and what is wrong with it."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal

Promise = Literal[
    "SAFE",
    "done",
    "rollback",
    "the count",
    "on trial",
    "can lose",
    "switch it off",
    "the next step",
    "no internal error",
]
Caveat = Literal["election", "untested file", "unproved start", "left out", "does not last", "missed hold"]


@dataclass(frozen=True)
class Change:
    """A plan as it was shown."""

    action: str
    target: str
    grade: Literal["safe", "degraded", "unsafe"]
    caveats: tuple[Caveat, ...] = ()
    """The exceptions that it names, each as often as it does."""
    parameters: Mapping[str, object] = field(default_factory=dict)
    is_next_step: bool = False
    earlier_caveats: tuple[Caveat, ...] = ()
    """The part of `caveats` from the run that it resumes or rolls back."""

    def __str__(self) -> str:
        return f"{self.action} {self.target}"


@dataclass(frozen=True)
class Count:
    """The requests that a result reports."""

    answered: int
    failed: int
    undecided: int = 0
    """The requests of which the result says that they may have failed."""


@dataclass(frozen=True)
class Period:
    """The time of a run or a runbook."""

    start_s: float
    first_step_s: float
    last_step_s: float
    """When its last step has ended. A drill then goes on with a measurement of its own."""
    end_s: float


@dataclass(frozen=True)
class Violation:
    promise: Promise
    subject: str
    """The action or role. A shorter story must violate the same promise about the same subject."""
    text: str
