"""Recognizes the errors of requests whose clients gave up long ago. They are no new outage.

These requests wait on a server that its health check has taken out, or that answers new requests again after a stall.

Example: app3 hangs with 50 requests, and its health check takes it out. Their wait is the outage. A minute later, the
load balancer ends them with 504.
"""

from math import inf

from console.cluster.snapshot import Health, PoolMember

MAX_WAIT_ON_DOWN_SERVER_S = 15.0
"""The time without an answer after which clients have probably given up, which a load balancer may not notice."""
MIN_TIME_SINCE_STALL_S = 1.5
"""The time after a stall from which errors count as late.

Requests that fail right at its end belong to it, such as those that have waited for an election.
"""


class LateErrorCounter:
    """Counts the late errors of one server, from its successive readings."""

    def __init__(self) -> None:
        self._down_since_s = inf
        self._before: PoolMember | None = None
        self._succeeded_s = inf
        self._sessions_at_success = 0
        self._stall_ended_s = inf
        self._piled_up_count = 0
        """The requests of an ended stall that are still open."""

    def count_new(self, entry: PoolMember, at_s: float) -> int:
        """Return the number of late errors since the previous reading.

        They are told by the sessions that have ended, because a new request that fails does not lower the number of
        sessions.
        """
        before = self._before or entry
        self._before = entry
        ended_sessions = max(0, (before.sessions or 0) - (entry.sessions or 0))
        errors = max(0, (entry.errors or 0) - (before.errors or 0))
        late_count = ended_sessions if self._has_been_down_for_long(entry, at_s) else 0
        if at_s - self._stall_ended_s >= MIN_TIME_SINCE_STALL_S:
            late_count = max(late_count, min(ended_sessions, self._piled_up_count))
        self._piled_up_count = max(0, self._piled_up_count - min(errors, ended_sessions))
        if (entry.requests or 0) - (before.requests or 0) > errors:
            self._note_success(entry.sessions or 0, at_s)
        return min(late_count, errors)

    def _has_been_down_for_long(self, entry: PoolMember, at_s: float) -> bool:
        if entry.serving or entry.check is Health.UP:
            self._down_since_s = inf
        elif entry.check is Health.DOWN:
            self._down_since_s = min(self._down_since_s, at_s)
        return at_s - self._down_since_s > MAX_WAIT_ON_DOWN_SERVER_S

    def _note_success(self, sessions: int, at_s: float) -> None:
        if at_s - self._succeeded_s > MAX_WAIT_ON_DOWN_SERVER_S:
            self._stall_ended_s = at_s
            self._piled_up_count = max(0, sessions - self._sessions_at_success)
        self._piled_up_count = min(self._piled_up_count, sessions)
        self._succeeded_s = at_s
        self._sessions_at_success = sessions
