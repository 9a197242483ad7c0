"""A text of a plan that names an exception to what SAFE or "done" promises."""

from enum import Enum, auto
from typing import Self


class CaveatCode(Enum):
    """The exceptions that a plan can name."""

    ELECTION = auto()
    """Writes pause for one election."""
    UNTESTED_FILE = auto()
    """Clients may meet a fault in the files of a load balancer that no test has found."""
    UNPROVED_START = auto()
    """The plan only checks that the service runs, and not that the node answers."""
    MISSED_HOLD = auto()
    """A load balancer stops using a server that was taken out of service elsewhere."""


class Caveat(str):
    """The text with its code. Only the text is stored, so the texts of a decoded plan have no codes."""

    __slots__ = ("code",)
    code: CaveatCode | None

    def __new__(cls, text: str, code: CaveatCode | None = None) -> Self:
        caveat = super().__new__(cls, text)
        caveat.code = code
        return caveat
