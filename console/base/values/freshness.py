"""How old an observation may be for a change to rely on it, and how its age is shown."""

from typing import Protocol

from console.base.values.reason import Reason, ReasonCode, classify

MAX_OBSERVATION_AGE_S = 5.0
"""An observation older than this does not allow a change."""
MAX_SPARE_MEMBER_AGE_S = 15.0
"""The maximum age for the observation of a spare member.

It is higher because such a read includes logins to other hosts, and everything is read again before a start.
"""

UNLISTED_REASON = Reason("not in the cluster file", ReasonCode.UNLISTED)
NOT_READ_YET_REASON = Reason("not read yet", ReasonCode.NOT_READ)
"""The reason of every unknown state until the first read has ended."""


class HasReason(Protocol):
    """Anything that is read repeatedly."""

    @property
    def reason(self) -> Reason:
        """Why it is unknown or down."""
        ...


def is_not_read_yet(part: HasReason) -> bool:
    """Whether the first read of this part has not ended yet."""
    return part.reason.code is ReasonCode.NOT_READ


def get_reason(part: HasReason) -> Reason:
    """Return the reason of a part without its full stop, for use within a sentence.

    The result keeps the code, which decides whether a plan waits for the next read.
    """
    if part.reason.endswith("."):
        return Reason(part.reason.removesuffix("."), part.reason.code)
    return part.reason or Reason("no reason given")


def is_fresh(age_s: float | None) -> bool:
    """Whether an observation of this age is recent enough for a change to rely on it."""
    return age_s is not None and age_s <= MAX_OBSERVATION_AGE_S


def describe_age(age_s: float | None) -> str:
    """Return `seen 0.3 s ago`, or `never seen`."""
    return "never seen" if age_s is None else f"seen {age_s:.1f} s ago"


def describe_last_observation(state: str, age_s: float | None, reason: str = "") -> str:
    """Describe a state with its age and reason: `down, seen 0.3 s ago: connection refused`, or `not read yet`."""
    if age_s is None:
        return reason or NOT_READ_YET_REASON
    if classify(reason).code is ReasonCode.OUTDATED:
        return f"{state}: {reason}"
    return f"{state}, {describe_age(age_s)}" + (f": {reason}" if reason else "")
