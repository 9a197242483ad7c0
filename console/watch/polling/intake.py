"""Puts the result of each read into the store, and wakes those who wait for it."""

import asyncio
import time
from collections.abc import (
    Collection,
)

from console.base.values.reason import ReasonCode
from console.cluster.availability.visibility import is_only_write_probe_late
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.observed import get_source_key, is_access_denied, is_unanswered
from console.cluster.views import BalancerView, HealthView, MemberView, View
from console.watch.polling.attention import ActivityTracker
from console.watch.polling.pace import strip_measurements
from console.watch.polling.source import PolledSource
from console.watch.polling.source_set import SourceSet
from console.watch.polling.starvation import StallDetector

WRITE_PROBE_FAILURE_S = 5.0
"""About the time in which the write probe times out twice."""


class ViewIntake:
    """The one way from a source to the store. It leaves out the timeouts that this machine has caused itself."""

    def __init__(
        self, store: ObservationStore, sources: SourceSet, activity: ActivityTracker, stalls: StallDetector
    ) -> None:
        self._store = store
        self._sources = sources
        self._activity = activity
        self._stalls = stalls
        self.state_changed = asyncio.Event()
        """Set when a state has changed, so that it is published at once."""
        self._view_stored = asyncio.Event()
        self._states: dict[tuple[type[View], str], object] = {}
        """The newest view of each source, without its measurements."""
        self._answered_s: dict[tuple[type[View], str], float] = {}
        """When each source last gave a valid answer, by the monotonic clock."""

    async def put(self, view: View, at_s: float, interval_s: float = 0.0) -> bool:
        """Keep a view, and return whether its state has changed.

        `at_s` is when its read began, because older data proves nothing about a change. `interval_s` is the longest
        interval of its source.
        """
        if self._is_local_timeout(view, at_s):
            return False
        if isinstance(view, MemberView) and is_only_write_probe_late(view.facts):
            self._stalls.explains_timeout(at_s - WRITE_PROBE_FAILURE_S)  # if so, this console counts as starved
        self._store.set_console_state(self._stalls.tick())
        has_new_values = self._store.put(view, at_s, interval_s)
        has_new_state = has_new_values and self._record_state(view)
        # While a change is running, every value may be needed by its proof.
        if has_new_state or self._activity.is_change_running:
            self.state_changed.set()
        self._view_stored.set()
        return has_new_state

    async def wait_for_reads(self, start_s: float, sources: Collection[PolledSource]) -> None:
        """Wait until each of these sources has finished a read that began at `start_s` or later."""
        while any(source.last_read_s < start_s for source in sources):
            self._view_stored.clear()
            await self._view_stored.wait()

    def _record_state(self, view: View) -> bool:
        """Remember the state in a view, and return whether it differs from the previous one of its source."""
        if isinstance(view, BalancerView):
            view = self._store.balancers.get(view.balancer, view)  # with its faults
        key = get_source_key(view)
        before = self._states.get(key)
        self._states[key] = strip_measurements(view)
        if self._states[key] == before:
            return False
        if before is not None:  # a first read is no activity: those of the hosts are spread over the first minute
            self._activity.record_activity()
            self._read_host_of_silent_role(view)
        return True

    def _read_host_of_silent_role(self, view: View) -> None:
        """Request a read of the host of a role that gives no answer.

        Hosts are read rarely, but only their answer tells a machine that is off from services that hang.

        For a load balancer on a machine of its own, that decides whether a held standby must return.
        """
        if not isinstance(view, HealthView | BalancerView | MemberView) or not is_unanswered(view):
            return
        names = self._store.list_nodes_on_same_machine(get_source_key(view)[1], time.monotonic())
        if isinstance(view, BalancerView):
            names = names | {view.balancer}
        if names:
            self._sources.request_reads(lambda source: source.host_node in names)

    def _is_local_timeout(self, view: View, start_s: float) -> bool:
        """Whether the view only reports a deadline that this machine was too busy to keep."""
        self._stalls.start_counting_waits()
        now_s = time.monotonic()
        key = get_source_key(view)
        has_recent_answer = now_s - self._answered_s.setdefault(key, now_s) < self._store.layout.stale_after_s
        is_explained = _is_timeout(view) and self._stalls.explains_timeout(start_s)
        may_be_timeout = is_unanswered(view) and not is_access_denied(view)
        if has_recent_answer and may_be_timeout and (is_explained or self._stalls.is_overloaded()):
            return True
        self._answered_s[key] = now_s
        return False


def _is_timeout(view: View) -> bool:
    if not isinstance(view, HealthView | BalancerView | MemberView):
        return False
    reason = view.itself.reason if isinstance(view, MemberView) else view.reason
    return reason.code is ReasonCode.NO_ANSWER
