"""How old an observation may be for a change to rely on it, and how its age is shown."""

from typing import Protocol

from console.cluster.base.reason import Reason, ReasonCode, classify

FRESH_S = 5.0
"""An observation older than this does not allow a change."""

NOT_LOOKED_AT = Reason("not read yet", ReasonCode.NOT_READ)
"""The reason of every unknown state until the first read has ended."""


class Seen(Protocol):
    """Anything that is read repeatedly."""

    @property
    def reason(self) -> str:
        """Why it is unknown or down."""
        ...


def awaited(thing: Seen) -> bool:
    """Its first read has not ended yet."""
    return classify(thing.reason).code is ReasonCode.NOT_READ


def reason_of(thing: Seen) -> str:
    """The reason, for messages."""
    return thing.reason or "no reason given"


def fresh(age_s: float | None) -> bool:
    """Seen recently enough for a change to rely on it."""
    return age_s is not None and age_s <= FRESH_S


def seen(age_s: float | None) -> str:
    """`seen 0.3 s ago`, or `never seen`."""
    return "never seen" if age_s is None else f"seen {age_s:.1f} s ago"
