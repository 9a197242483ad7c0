"""Sets the confirmed states of servers again when another program reloads a load balancer during a run or a runbook."""

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

from console.base.system.tasks import TaskOwner
from console.base.values.text import join_names
from console.change.engine.cluster_lock import ClusterLock, LockLost
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.run import Run
from console.change.engine.sender import OperationSender, SendResult
from console.change.journal import JournalError
from console.change.operations.pools.lost_states import (
    ConfirmedStates,
    find_lost_states,
    has_lost_states,
    make_restore_operation,
)
from console.change.operations.pools.operations import SetAdminState
from console.change.operations.pools.proofs import name_server
from console.change.values.operation import Operation
from console.cluster.remaining_traffic import STATE_LABELS

CHECK_INTERVAL_S = 0.25
RETRY_INTERVAL_S = 5.0


class StateKeeper(OperationSender):
    """A sender that keeps the states of its run in effect, and those of the runbook around it."""

    def __init__(self, run: Run, cluster: LiveCluster, lock: ClusterLock) -> None:
        super().__init__(run, cluster, lock)
        self.has_restored_state = False
        self._confirmed: ConfirmedStates | None = None
        self._pool_lock = asyncio.Lock()
        """Held while states are sent: an older state must not arrive after that of the next step."""
        self._retry_at_s = 0.0

    @asynccontextmanager
    async def keep_states(self) -> AsyncIterator[None]:
        """Restore lost states during this block. A command that is on its way at its end is completed."""
        self._confirmed = ConfirmedStates(self._cluster.poller.observe(), self._run.plan.target)
        async with TaskOwner() as tasks:
            tasks.repeat("restoring states after a reload", self._restore, CHECK_INTERVAL_S)
            yield
            async with self._pool_lock:
                await tasks.close()

    async def send(
        self, step: int, op: Operation, description: str, timeout_s: float, *, rolls_back: bool = False
    ) -> SendResult:
        if self._confirmed is None or not op.changed_balancers:
            return await super().send(step, op, description, timeout_s, rolls_back=rolls_back)
        async with self._pool_lock:
            before = self._cluster.poller.observe()
            answer = await super().send(step, op, description, timeout_s, rolls_back=rolls_back)
            self._confirmed.record(op, before, is_refused=answer.refused)
            return answer

    async def _restore(self) -> None:
        """Set the states again that a reload has ended. The plans for a load balancer restore its states themselves."""
        if self._confirmed is None or self._run.is_in_background or time.monotonic() < self._retry_at_s:
            return
        target = self._run.plan.target
        async with self._pool_lock:
            snapshot = self._cluster.poller.observe()
            lost = self._confirmed.find_lost(snapshot)
            if has_lost_states(snapshot):
                held = find_lost_states(snapshot, self._cluster.read_holding_plans().keys() - {target})
                lost |= {location: admin for location, admin in held.items() if location.balancer != target}
            if (op := make_restore_operation(snapshot, lost)) is None:
                return
            self.has_restored_state = True
            self._retry_at_s = time.monotonic() + RETRY_INTERVAL_S
            with suppress(LockLost, JournalError):  # the next step reports these
                if (await self.send_again(op, describe_restore(op))).accepted:
                    self._confirmed.record(op, snapshot, is_refused=False)
                    self._retry_at_s = 0.0
        await self._cluster.poller.read_sources(background=False)


def describe_restore(op: SetAdminState) -> str:
    locations = [location for location, _ in op.states]
    states = join_names(f"{name_server(location, locations)} {STATE_LABELS[admin]}" for location, admin in op.states)
    return f"keeping {states} after a reload of {join_names(op.changed_balancers)}"
