"""Notices requests that reach a server after it was drained or put into maintenance.

Sessions cannot show them, because short requests begin and end between two reads. The counters can.
"""

from math import inf
from typing import NamedTuple

from msgspec.structs import replace

from console.cluster.snapshot import Admin, Health, PoolMember
from console.cluster.snapshot.bypass import RECENT_REQUEST_S
from console.cluster.views import BalancerView

MIN_CLIENT_RATE_PER_S = 0.01
"""The rate below which only the rounding of the console's own probes is left."""


class _Reading(NamedTuple):
    state: tuple[object, ...]
    """The process and the state of the entry. A change of either begins a new count."""
    expected_count: float
    """What the counter can reach without a new request: open ones may still be counted, or be repeated."""
    last_request_s: float


_Readings = dict[tuple[str, str], _Reading]
"""The readings of one load balancer, by backend and server."""


class LateRequestTracker:
    """Follows the counters of the entries that are not ready."""

    def __init__(self) -> None:
        self._readings: dict[str, _Readings] = {}

    def mark(self, view: BalancerView, measured: BalancerView, at_s: float) -> BalancerView:
        """Return `measured` with `gets_late_requests` set.

        `measured` is `view` with rates, but its counters may be older.
        """
        if view.health is not Health.UP or view.facts.is_counted_in_logs:  # a log also has those that were in flight
            return measured
        before = self._readings.get(view.balancer)
        readings = {
            (entry.backend, entry.server): _follow(before, view, entry, at_s)
            for entry in view.servers
            if entry.admin is not Admin.READY
        }
        self._readings[view.balancer] = readings
        used = {key for key, reading in readings.items() if at_s - reading.last_request_s <= RECENT_REQUEST_S}
        if not used:
            return measured
        servers = (
            replace(entry, gets_late_requests=True)
            if (entry.backend, entry.server) in used and not _has_only_probes(entry)
            else entry
            for entry in measured.servers
        )
        return replace(measured, servers=tuple(servers))


def _follow(readings: _Readings | None, view: BalancerView, entry: PoolMember, at_s: float) -> _Reading:
    state = view.process_id, view.facts.worker_id, entry.admin
    count = (entry.requests or 0) if entry.arrivals is None else entry.arrivals
    expected_count = count + (entry.sessions or 0) + entry.queue
    if readings is None:
        return _Reading(state, expected_count, -inf)
    before = readings.get((entry.backend, entry.server))
    if before is None or before.state != state:
        # A plugin may have read the counter just before the change, and the state just after it.
        return _Reading(state, inf, -inf)
    if count > before.expected_count:
        return _Reading(state, expected_count, at_s)
    return _Reading(state, min(expected_count, before.expected_count), before.last_request_s)


def _has_only_probes(entry: PoolMember) -> bool:
    """Whether all requests of a sticky entry are probes. A stick table binds the console's probes like any client."""
    has_answers = entry.traffic is not None and entry.traffic.answered > 0
    return entry.sticky and has_answers and (entry.requests_s or 0.0) < MIN_CLIENT_RATE_PER_S
