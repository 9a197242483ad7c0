"""Follows the requests that pile up on a server which answers its other requests in time.

A load balancer counts a request that hangs only at its own timeout, often a minute later. Until then, the only sign is
that more requests arrive than are answered.

Example: app2 gets 6 requests a second, and answers 3. After 8 s it has 24 open ones, while its peers have none.
"""

from collections.abc import Iterable
from math import inf

from console.cluster.availability.comparison import MIN_SYMPTOM_COUNT, OUTLIER_FACTOR
from console.cluster.snapshot import PoolMember, Route, Traffic

MIN_HANGING_SHARE = 0.1
"""The share of a server's requests that must stay open for a backlog. Fewer may be exports."""
MIN_STICKY_COUNT = 10
"""The open requests that a backlog needs with sticky sessions, where one client may have sent several slow ones."""
MIN_AGE_S = 8.0
"""How long a backlog must last. A server that has just started may need some seconds for its first answers."""
MIN_GROWTH_COUNT = 4
"""In how many intervals a backlog must have grown. The slow requests of one page begin together."""
MAX_PAUSE_S = 15.0
"""The time without growth after which a backlog is only the rest of a fault that has ended."""


def count_open(part: PoolMember | Route) -> int:
    """Return the number of open requests: the sessions, and for a server also the requests in its queue."""
    return (part.sessions or 0) + (part.queue if isinstance(part, PoolMember) else 0)


def has_most_open_requests(entry: PoolMember, peers: Iterable[PoolMember]) -> bool:
    """Whether a server has far more open requests than any peer.

    The peers have their share of the long polls and exports.
    """
    return count_open(entry) > OUTLIER_FACTOR * max(map(count_open, peers), default=inf)


class Backlog:
    """The intervals of one server since it has begun to leave requests unanswered."""

    def __init__(self) -> None:
        self._period = Traffic()
        self._age_s = 0.0
        self._largest_count = 0
        self._growth_count = 0
        self._pause_s = 0.0

    @property
    def has_ended(self) -> bool:
        is_small = self._period.unanswered_requests <= MIN_HANGING_SHARE * self._period.attempts
        return is_small or self._pause_s > MAX_PAUSE_S

    def add(self, interval: Traffic) -> None:
        self._period += interval
        self._age_s += interval.window_s
        self._pause_s += interval.window_s
        if self._period.unanswered_requests > self._largest_count:
            self._largest_count = self._period.unanswered_requests
            self._growth_count += 1
            self._pause_s = 0.0

    def measure(self, entry: PoolMember, peers: Iterable[PoolMember]) -> Traffic | None:
        """How many requests wait, and for how long; None unless that is a fault. `peers` are those that answer."""
        count = min(count_open(entry), self._period.unanswered_requests)
        is_large = count >= (MIN_STICKY_COUNT if entry.sticky else MIN_SYMPTOM_COUNT)
        is_lasting = self._age_s >= MIN_AGE_S and self._growth_count >= MIN_GROWTH_COUNT
        if is_large and is_lasting and self._period.served_in_time and has_most_open_requests(entry, peers):
            return Traffic(waiting=count, longest_wait_s=self._age_s)
        return None
