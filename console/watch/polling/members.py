"""Reads the members of the replica set: what their plugin reports by itself, and more often when that matters."""

import asyncio
import math
import time
from collections.abc import (
    Collection,
)
from contextlib import suppress

from console.base.system.tasks import RESTART_DELAY_S, report_failure
from console.base.system.waiting import wait_until
from console.base.values.freshness import MAX_OBSERVATION_AGE_S
from console.cluster.merging.observation_store import ObservationStore
from console.ports.capabilities import supports
from console.ports.protocols import LooksAtStates, ReplicaSetPort
from console.watch.polling.attention import ActivityTracker
from console.watch.polling.history import HistoryReader
from console.watch.polling.intake import ViewIntake
from console.watch.polling.pace import compute_fresh_interval_s
from console.watch.polling.source import READ_TIMEOUT_S
from console.watch.polling.source_set import SourceSet
from console.watch.polling.starvation import StallDetector

MEMBER_POLL_INTERVAL_S = 0.5
"""How often all members are read while an action runs; for a new plan, half as often."""


class MemberPoller:
    """Reads all members together. They are no `PolledSource`, because their plugin sets the usual pace."""

    def __init__(
        self,
        store: ObservationStore,
        sources: SourceSet,
        intake: ViewIntake,
        activity: ActivityTracker,
        stalls: StallDetector,
    ) -> None:
        self._store = store
        self._sources = sources
        self._intake = intake
        self._activity = activity
        self._stalls = stalls
        self._pushed_s: dict[str, float] = {}
        """When each member last sent a view without a request, by its address."""
        self._read_s = -math.inf
        """When the latest read of all members began."""
        self._read_requested = asyncio.Event()
        self._woken = asyncio.Event()

    def wake(self) -> None:
        """Let `poll_forever` check whether a change, a plan or an outage has begun."""
        self._woken.set()

    def request_read(self) -> None:
        """Let `poll_forever` read without waiting for its next interval."""
        self._read_requested.set()

    def needs_only_states(self, nodes: Collection[str] = ()) -> bool:
        """Whether only servers or load balancers are changed. Their plans and proofs need only the members' states."""
        targets = {*nodes, *self._activity.targets}
        if not targets or self._activity.are_requests_failing:
            return False
        return targets <= {node.name for node in self._store.layout.nodes if "member" not in node.roles}

    async def read(self, *, only_states: bool) -> None:
        """Read all members now. If that fails, they become unknown by the age of their views."""
        replica_set = self._sources.plugins.replica_set
        if replica_set is None:
            return
        start_s = time.monotonic()
        self._read_s = start_s
        self._read_requested.clear()
        try:
            async with asyncio.timeout(READ_TIMEOUT_S):
                if only_states and supports(replica_set, LooksAtStates):
                    views = await replica_set.look_at_states()
                else:
                    views = await replica_set.look()
        except Exception as error:  # noqa: BLE001 - a plugin may raise anything
            is_local_timeout = isinstance(error, TimeoutError) and self._stalls.explains_timeout(start_s)
            if not is_local_timeout:
                report_failure("reading the replica set", error)
            return
        if replica_set is not self._sources.plugins.replica_set:  # the cluster file has changed meanwhile
            return
        for view in views:
            # This view is complete, so a shorter one that arrived meanwhile must not replace it.
            await self._intake.put(view, max(start_s, self._pushed_s.get(view.address, start_s)))

    async def follow_forever(self, replica_set: ReplicaSetPort, history: HistoryReader) -> None:
        """Keep the views that the plugin sends without a request."""
        while True:
            async for view in replica_set.follow():
                history.record_member_view(view)
                self._pushed_s[view.address] = time.monotonic()
                await self._intake.put(view, self._pushed_s[view.address])
            await asyncio.sleep(RESTART_DELAY_S)

    async def poll_forever(self) -> None:
        """Read all members often during a change or a plan, and during an outage, whose cause may be a queue."""
        while True:
            await self._woken.wait()
            while self._activity.is_changing_or_planning or self._activity.are_requests_failing:
                await self._wait_while_fresh()
                await self._read_when_due()
            self._woken.clear()

    async def _wait_while_fresh(self) -> None:
        """Wait while plans only stay open and the last read of the members is still fresh enough for them."""
        since_read_s = time.monotonic() - self._read_s
        await wait_until(
            lambda: self._activity.are_requests_failing or not self._activity.has_only_open_plans,
            compute_fresh_interval_s(MAX_OBSERVATION_AGE_S, since_read_s) - since_read_s,
            interval_s=MEMBER_POLL_INTERVAL_S,
        )

    async def _read_when_due(self) -> None:
        interval_s = MEMBER_POLL_INTERVAL_S if self._activity.is_change_running else 2 * MEMBER_POLL_INTERVAL_S
        read_s = self._read_s
        with suppress(TimeoutError):
            async with asyncio.timeout(read_s + interval_s - time.monotonic()):
                await self._read_requested.wait()
        if self._read_s == read_s:  # otherwise a refresh has begun meanwhile
            await self.read(only_states=self.needs_only_states())
