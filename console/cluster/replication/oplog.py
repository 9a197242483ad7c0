"""How much time the oplogs cover: a member that is down for longer needs a full resync."""

from collections.abc import Iterable

from console.cluster.snapshot import Member

WINDOW_SAFETY_FACTOR = 2.0
"""How many times the needed time an oplog must cover, because writes may become faster."""

MIN_WINDOW_S = 3600.0
"""The time that an oplog should cover. A shorter one is a finding, and a warning in every plan that stops a member."""


def get_full_oplog_window_s(member: Member) -> float | None:
    """Seconds that a member's oplog covers once it is full."""
    return member.oplog_window_s if member.oplog_full_s is None else member.oplog_full_s


def is_window_representative(member: Member) -> bool:
    """Whether its oplog has an hour of writes, or is half full. The first minutes of a set are often an import."""
    window_s = member.oplog_window_s or 0.0
    return window_s >= min(MIN_WINDOW_S, (get_full_oplog_window_s(member) or 0.0) / 2)


def find_max_window_s(sources: Iterable[Member]) -> float | None:
    """The longest time covered by a possible sync source: a member looks for one that has what it lacks."""
    windows = (get_full_oplog_window_s(member) for member in sources if member.acknowledges)
    return max((window for window in windows if window is not None), default=None)


def find_min_window_s(members: Iterable[Member]) -> float | None:
    """The shortest time covered by any member with data; None when one of them is unknown."""
    windows = [get_full_oplog_window_s(member) for member in members if member.data_bearing]
    known = [window for window in windows if window is not None]
    return min(known) if known and len(known) == len(windows) else None


def compute_required_window_s(window_s: float | None, needed_s: float) -> float:
    """The window to require: the needed time with its safety factor or, once that is met, MIN_WINDOW_S."""
    margin_s = WINDOW_SAFETY_FACTOR * needed_s
    return MIN_WINDOW_S if window_s is not None and margin_s <= window_s < MIN_WINDOW_S else margin_s


def is_window_long_enough(window_s: float | None, needed_s: float) -> bool:
    return window_s is not None and window_s >= WINDOW_SAFETY_FACTOR * needed_s
