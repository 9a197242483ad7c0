"""Estimates how long a load balancer without health checks keeps skipping servers that have returned.

Such a load balancer tries a failed server with one request in each interval, so an outage lasts until the first attempt
after the return. The estimate assumes steady traffic, and is used only where no probe or counter shows the real end.

Example: all servers fail at 03:10:00, and app1 returns at 03:10:14. With attempts at 03:10:11 and 03:10:22, clients
fail for 22 s.
"""

from datetime import datetime, timedelta
from typing import NamedTuple

from msgspec.structs import replace

from console.base.values.reason import ReasonCode
from console.cluster.routing.serving import group_by_backend
from console.cluster.snapshot import AppServer, Availability, Health, PoolMember, Snapshot, SuccessState

CONNECTION_FAILURE_CODES = (ReasonCode.CONNECTION_REFUSED, ReasonCode.CONNECTION_CLOSED)
"""The failures after which a server is skipped. One that answers with an error is not."""
SKIPPED_EVIDENCE = "the load balancer probably still skips the servers that have returned"


class _Downtime(NamedTuple):
    """The first and the last reading of a failed health check."""

    first_at: datetime
    last_at: datetime


def is_skipped_while_down(server: AppServer) -> bool:
    """Whether all load balancers notice the present failure of this server by their own connections."""
    is_unreachable = server.reason.code in CONNECTION_FAILURE_CODES
    return is_unreachable and all(entry.retry_interval_s for entry in server.entries)


class SkippedServerTracker:
    """Follows the failed health checks in the snapshots of one console, to estimate which servers are skipped."""

    def __init__(self) -> None:
        self._downtimes: dict[str, _Downtime] = {}
        """The latest time in which each server was down."""
        self._configuration: object = None
        self._previous = Availability()

    def prolong_failure(self, answer: Availability, snapshot: Snapshot) -> Availability:
        """Return the answer on requests, which stays a failure while all working servers of a backend are skipped.

        The estimate never begins a failure, and never replaces a measurement.
        """
        self._update(snapshot)
        is_open = answer.result is SuccessState.NOT_MEASURED
        if is_open and self._previous.is_failing and self._is_backend_skipped(snapshot):
            answer = replace(answer, result=self._previous.result, evidence=SKIPPED_EVIDENCE)
        self._previous = answer
        return answer

    def _update(self, snapshot: Snapshot) -> None:
        """Note which servers are down.

        A load balancer forgets all failures when it is restarted, or reloaded to change the state of a server.
        """
        if snapshot.probes or all(balancer.facts.has_response_counters for balancer in snapshot.balancers):
            self._downtimes.clear()
            return
        configuration = [b.process_id for b in snapshot.balancers], [s.admin_states for s in snapshot.app_servers]
        if configuration != self._configuration:
            self._configuration = configuration
            self._downtimes.clear()
        for server in snapshot.app_servers:
            if server.health is Health.DOWN and is_skipped_while_down(server):
                read_at = snapshot.at - timedelta(seconds=server.age_s or 0.0)
                known = self._downtimes.get(server.name)
                self._downtimes[server.name] = _Downtime(known.first_at if known else read_at, read_at)
            elif not any(self._is_skipped(server, entry, snapshot.at) for entry in server.entries):
                self._downtimes.pop(server.name, None)

    def _is_backend_skipped(self, snapshot: Snapshot) -> bool:
        """Whether some backend has servers that work, and skips all of them."""
        for pairs in group_by_backend(snapshot).values():
            working = [(server, entry) for server, entry in pairs if entry.serving and server.health is not Health.DOWN]
            if working and all(self._is_skipped(server, entry, snapshot.at) for server, entry in working):
                return True
        return False

    def _is_skipped(self, server: AppServer, entry: PoolMember, now: datetime) -> bool:
        downtime = self._downtimes.get(server.name)
        if downtime is None or not entry.retry_interval_s:
            return False
        failed_attempts = 1 + (downtime.last_at - downtime.first_at).total_seconds() // entry.retry_interval_s
        return 0 <= (now - downtime.first_at).total_seconds() < failed_attempts * entry.retry_interval_s
