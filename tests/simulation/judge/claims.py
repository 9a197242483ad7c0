"""What the operator has read, and what is wrong with it."""

from dataclasses import dataclass
from typing import Literal

Promise = Literal["SAFE", "done", "can lose", "switch it off", "the next step", "no internal error"]


@dataclass(frozen=True)
class Change:
    """A plan as it was shown."""

    action: str
    target: str
    text: str
    is_safe: bool
    is_next_step: bool = False


@dataclass(frozen=True)
class Violation:
    promise: Promise
    subject: str
    """The action or role. A shorter story must violate the same promise about the same subject."""
    text: str
