"""Counts recent elections, and measures how long the replica set was without a Primary."""

from collections import deque

from msgspec.structs import replace

from console.base.values.duration import format_short_duration
from console.cluster.snapshot import Health, ReplicaSet
from console.cluster.snapshot.replica_set import MAX_HANDOVER_S
from console.cluster.views import MemberView

ELECTION_WINDOW_S = 60.0
MAX_REPORT_AGE_S = 8.0
"""The silence after which a Primary may have been lost. The others replace it after 10 s."""


class ElectionCounter:
    """Counts the terms that were seen to begin."""

    def __init__(self) -> None:
        self._term: int | None = None
        self._began_s: deque[float] = deque(maxlen=100)

    def record(self, term: int | None, at_s: float) -> None:
        """Record a member's term, at a second of the monotonic clock; the first one is not an election."""
        if term is None:
            return
        if self._term is not None:
            self._began_s.extend([at_s] * min(term - self._term, 100))
        self._term = max(term, self._term or 0)

    def count_recent(self, now_s: float) -> int:
        return sum(now_s - began_s <= ELECTION_WINDOW_S for began_s in self._began_s)


class PrimaryGapTimer:
    """Measures the time between the last report of the old Primary and the first one of the new Primary."""

    def __init__(self) -> None:
        self._primaries: frozenset[str] = frozenset()
        """The addresses that accept writes."""
        self._primary_reported_s = 0.0
        self._ended_s: float | None = None
        self._last_gap: tuple[int | None, float] | None = None
        """(term, seconds without a Primary before it)."""
        self._answering: frozenset[str] = frozenset()
        self._handover_s: float | None = None
        """When a Primary gave up its role and kept running; None if a member was lost since."""

    def record(self, view: MemberView, at_s: float) -> None:
        """Record a member's report, at a second of the monotonic clock."""
        before = self._primaries
        reporter = {view.address}
        self._primaries = before | reporter if view.itself.writable else before - reporter
        is_up = view.itself.health is Health.UP
        if is_up and before and before != self._primaries:
            self._handover_s = at_s
        elif not is_up and view.address in self._answering:
            self._handover_s = None
        self._answering = self._answering | reporter if is_up else self._answering - reporter
        if before and not self._primaries:
            self._ended_s = at_s
        elif not before and self._primaries and self._ended_s is not None:
            self._last_gap = (view.itself.term, max(0.0, at_s - self._ended_s))
        elif before and self._primaries - before:
            is_overlap = at_s - self._primary_reported_s <= MAX_REPORT_AGE_S  # the old one is about to step down
            self._last_gap = (view.itself.term, 0.0) if is_overlap else None
        if view.itself.writable:
            self._primary_reported_s = at_s

    def add_times(self, replica_set: ReplicaSet, now_s: float) -> ReplicaSet:
        primary = replica_set.primary
        term, gap_s = self._last_gap or (None, None)
        return replace(
            replica_set,
            primary_gap_s=gap_s if primary and primary.term == term else None,
            no_primary_s=None if self._primaries or self._ended_s is None else now_s - self._ended_s,
            is_handing_over=self._handover_s is not None and now_s - self._handover_s < MAX_HANDOVER_S,
        )


def describe_time_without_primary(replica_set: ReplicaSet) -> str:
    """The end of a sentence: how long there was no Primary before; empty when that was not seen."""
    if replica_set.primary_gap_s is None:
        return ""
    return f"; this console saw no Primary for {format_short_duration(replica_set.primary_gap_s)}"
