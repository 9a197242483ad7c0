"""Notices that the other servers cannot carry the load of one that a run has taken out of service.

They still answer every request, so no error shows it. Their queues grow, and each answer takes longer than the last.

1. It watches while the target is out of service, if that has served clients without a fault before the run.
2. More open requests or slower answers are a first sign. The run waits while that is new, or still grows.
3. The servers are overloaded if both have grown in three periods in a row, and answers are clearly slow by then.
   A level that is higher but steady is no overload, and neither are WebSockets that have only moved.

Example: two servers answer 24 of 30 requests a second. Answers take 0.3 s, 0.9 s and 1.4 s instead of 0.1 s.
"""

from collections import deque
from itertools import pairwise
from typing import NamedTuple

from console.base.values.duration import format_short_duration
from console.change.engine.slowdown_meter import choose_slow_ms, find_usual_ms
from console.cluster.availability.counters import count_between, have_counters_fallen
from console.cluster.availability.requests import find_backend_route
from console.cluster.routing.serving import group_by_backend
from console.cluster.snapshot import Route, Snapshot

PERIOD_S = 2.0
PERIOD_COUNT = 3
MIN_GROWTH_FACTOR = 1.2
"""The least growth from one period to the next."""
FIRST_SIGN_FACTOR = 1.5
MIN_EXTRA_REQUESTS = 3
MIN_EXTRA_MS = 50.0
MAX_WAIT_S = 20.0
"""The longest wait. What grows for longer without an overload grows too slowly to be waited for."""


class _Reading(NamedTuple):
    at_s: float
    backend: Route
    open_count: int
    """The requests on its servers that are in service, and in its queues."""


class OverloadWatch:
    """Watches the backends of one server. Pass each new snapshot to `add_reading`."""

    def __init__(self, target: str, before: Snapshot) -> None:
        self._target = target
        self._backends: dict[tuple[str, str], _BackendWatch] = {}
        server = before.find_server_of_service(target)
        for entry in server.entries if server and not any(each.fault for each in server.entries) else ():
            key = entry.balancer, entry.backend
            backend = find_backend_route(entry, before)
            if entry.serving and backend and (usual_ms := find_usual_ms(backend)) is not None:
                self._backends[key] = _BackendWatch(usual_ms, _count_open(before, key, backend))

    @property
    def has_first_signs(self) -> bool:
        """Whether the next readings may show an overload (rule 2)."""
        return any(watch.has_first_signs for watch in self._backends.values())

    @property
    def overload(self) -> str | None:
        """What shows the overload, as a clause; None if there is none (rule 3)."""
        for watch in self._backends.values():
            if watch.overload_ms is not None:
                now, usual = (format_short_duration(max(1.0, ms) / 1000) for ms in (watch.overload_ms, watch.usual_ms))
                return f"without {self._target}, the other servers become ever slower ({now} instead of {usual})"
        return None

    def add_reading(self, snapshot: Snapshot, now_s: float) -> None:
        server = snapshot.find_server_of_service(self._target)
        in_service = {(entry.balancer, entry.backend) for entry in server.entries if entry.serving} if server else set()
        for key, watch in self._backends.items():
            balancer = snapshot.find_balancer(key[0])
            backend = balancer.facts.find_backend(key[1]) if balancer else None
            if backend is None or key in in_service:
                watch.forget()
            else:
                watch.add(_Reading(now_s, backend, _count_open(snapshot, key, backend)))


class _BackendWatch:
    """The readings of one backend of one load balancer since the target has left it."""

    def __init__(self, usual_ms: float, usual_open_count: int) -> None:
        self.usual_ms = usual_ms
        self.has_first_signs = False
        self.overload_ms: float | None = None
        """The latest response time of an overload."""
        self._open_limit = max(FIRST_SIGN_FACTOR * usual_open_count, usual_open_count + MIN_EXTRA_REQUESTS)
        self._bounds: deque[_Reading] = deque(maxlen=PERIOD_COUNT + 1)
        """The readings between the latest periods."""
        self._first_sign_s: float | None = None

    def forget(self) -> None:
        self.has_first_signs = False
        self.overload_ms = None
        self._bounds.clear()
        self._first_sign_s = None

    def add(self, reading: _Reading) -> None:
        if self._bounds and have_counters_fallen(self._bounds[-1].backend, reading.backend):
            self._bounds.clear()
        if not self._bounds or reading.at_s - self._bounds[-1].at_s >= PERIOD_S:
            self._bounds.append(reading)
        times_ms = [_measure_ms(earlier, later) for earlier, later in pairwise(self._bounds)]
        open_counts = [bound.open_count for bound in self._bounds][1:]
        is_growing = _is_growing(times_ms) and _is_growing(open_counts)
        if is_growing and len(times_ms) == PERIOD_COUNT and times_ms[-1] >= choose_slow_ms(self.usual_ms):
            self.overload_ms = times_ms[-1]
        latest_ms = times_ms[-1] if times_ms else _measure_ms(self._bounds[0], reading)
        is_slower = latest_ms >= max(FIRST_SIGN_FACTOR * self.usual_ms, self.usual_ms + MIN_EXTRA_MS)
        if not (is_slower or reading.open_count >= self._open_limit):
            self._first_sign_s = None
        elif self._first_sign_s is None:
            self._first_sign_s = reading.at_s
        self.has_first_signs = self._first_sign_s is not None and _is_undecided(
            reading.at_s - self._first_sign_s, times_ms[-2:]
        )


def _is_undecided(signs_for_s: float, latest_times_ms: list[float]) -> bool:
    """Whether it is still open if the first signs become an overload.

    Two periods are needed to see whether answers still become slower.
    """
    return signs_for_s < 2 * PERIOD_S or (signs_for_s < MAX_WAIT_S and _is_growing(latest_times_ms))


def _is_growing(values: list[float] | list[int]) -> bool:
    return all(later >= MIN_GROWTH_FACTOR * earlier > 0 for earlier, later in pairwise(values))


def _measure_ms(earlier: _Reading, later: _Reading) -> float:
    """The mean response time between two readings; 0 without an answer."""
    return count_between(earlier.backend, later.backend, 0.0).response_ms or 0.0


def _count_open(snapshot: Snapshot, key: tuple[str, str], backend: Route) -> int:
    entries = (entry for _, entry in group_by_backend(snapshot).get(key, ()) if entry.serving)
    return backend.queue + sum((entry.sessions or 0) + entry.queue for entry in entries)
