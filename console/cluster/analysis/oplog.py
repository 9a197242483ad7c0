"""How much time the oplogs cover: a member that is down for longer needs a full resync."""

from collections.abc import Iterable

from console.cluster.snapshot import Member

MARGIN = 2.0
"""An oplog must cover this many times the needed time, because writes may become faster."""

LEAST_S = 3600.0
"""A shorter oplog is a finding, and a warning in every plan that stops a member."""


def reach_s(member: Member) -> float | None:
    """Seconds that a member's oplog covers once it is full."""
    return member.oplog_window_s if member.oplog_full_s is None else member.oplog_full_s


def longest_s(sources: Iterable[Member]) -> float | None:
    """The longest time covered by a possible sync source: a member looks for one that has what it lacks."""
    return max((reach for m in sources if m.acknowledges and (reach := reach_s(m)) is not None), default=None)


def shortest_s(members: Iterable[Member]) -> float | None:
    """The shortest time covered by any member with data; None when one of them is unknown."""
    reaches = [reach_s(member) for member in members if member.data_bearing]
    known = [reach for reach in reaches if reach is not None]
    return min(known) if known and len(known) == len(reaches) else None


def limit_s(known_s: float | None, needed_s: float) -> float:
    """What an oplog that covers `known_s` is compared with: the needed time with its margin, then LEAST_S."""
    margin_s = MARGIN * needed_s
    return LEAST_S if known_s is not None and margin_s <= known_s < LEAST_S else margin_s


def enough(known_s: float | None, needed_s: float) -> bool:
    """Whether an oplog that covers `known_s` is long enough for an absence of `needed_s`."""
    return known_s is not None and known_s >= MARGIN * needed_s
