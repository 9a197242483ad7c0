"""The peak of sessions in each backend, known from the first reading of a load balancer on.

A console that has just started has missed the peaks that an open one remembers, and must not be less careful.

1. Until the first sample is due, every reading counts. Later ones count once per sample interval.
2. In its first minute, the console also uses the highest number that the load balancer itself has counted. That
   number has no date. If the load balancer has run for longer than a console remembers, it may be months old, and
   counts only up to MAX_UNSEEN_PEAK_FACTOR times what this console has seen.

Example: HAProxy has run for a year, and has once counted 900 sessions. A command sees 6, and assumes a peak of 12.
"""

from collections import Counter
from math import inf

from console.cluster.history.peaks import SlidingMaximum
from console.cluster.snapshot import BackendLoad, Health
from console.cluster.snapshot.traffic import MIN_PEAK_WINDOW_S
from console.cluster.views import BalancerView

MAX_UNSEEN_PEAK_FACTOR = 2


class BackendSessionPeaks:
    """The peaks of the backends of one load balancer."""

    def __init__(self, since_s: float, sample_interval_s: float, retention_s: float) -> None:
        self.loads: tuple[BackendLoad, ...] = ()
        self._since_s = since_s
        self._sample_interval_s = sample_interval_s
        self._retention_s = retention_s
        self._added_s = -inf
        self._peaks: dict[str, SlidingMaximum] = {}

    def add_if_due(self, view: BalancerView, at_s: float) -> None:
        """Add the sessions of a reading, if a sample is due. `at_s` is by the monotonic clock."""
        watched_s = at_s - self._since_s
        is_due = watched_s < self._sample_interval_s or at_s - self._added_s >= self._sample_interval_s
        if view.health is not Health.UP or not is_due:
            return
        self._added_s = at_s
        counts = _count_sessions(view)
        self._peaks = {backend: self._peaks.get(backend) or SlidingMaximum() for backend in counts}
        loads = []
        for backend, count in counts.items():
            self._peaks[backend].add(at_s, count)
            peak = int(self._peaks[backend].find_max(at_s - self._retention_s) or 0)
            if watched_s < MIN_PEAK_WINDOW_S:
                peak = max(peak, self._estimate_unseen_peak(view, backend, peak))
            loads.append(BackendLoad(balancer=view.balancer, backend=backend, peak_sessions=peak))
        self.loads = tuple(loads)

    def _estimate_unseen_peak(self, view: BalancerView, backend: str, seen: int) -> int:
        """The highest number of sessions from before this console started, as far as it counts (rule 2)."""
        route = view.facts.find_backend(backend)
        highest = (route.highest_sessions if route else None) or 0
        is_recent = view.uptime_s is not None and view.uptime_s <= self._retention_s
        return highest if is_recent else min(highest, MAX_UNSEEN_PEAK_FACTOR * seen)


def _count_sessions(view: BalancerView) -> Counter[str]:
    """Return the sessions of each backend, with those that wait in a queue.

    A backend without any counted server is left out.
    """
    counts = Counter[str]()
    for entry in view.servers:
        if entry.sessions is not None:
            counts[entry.backend] += entry.sessions + entry.queue
    for route in view.facts.backends:
        if route.name in counts:
            counts[route.name] += route.queue
    return counts
