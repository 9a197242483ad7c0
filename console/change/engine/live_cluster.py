"""The parts of a cluster that a run uses: plugins, snapshots, journal and lease."""

import asyncio
from collections.abc import Callable, Mapping
from typing import Any

from msgspec import field

from console.base.values.immutable import Immutable
from console.change.engine.run import Run
from console.change.journal import Journal
from console.change.journal.events import JournalEvent
from console.change.planning.data_wait import PlanFactory
from console.change.sharing.sharing import RunSharing
from console.change.values.plan import Plan
from console.config.clusterfile import SafetyTable
from console.ports.protocols import LeaseStore
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.polling.polling import Poller


class LiveCluster(Immutable, kw_only=True):
    """One connected cluster that can be changed."""

    plugins: PluginInstances
    poller: Poller
    journal: Journal
    planner: PlanFactory
    """Makes the same plans as the front ends show."""
    lease_store: LeaseStore | None
    """The store of the lease; None if there is no lease, so that only the lock of this machine applies."""
    safety_settings: SafetyTable
    sharing: RunSharing | None = None
    secrets: tuple[str, ...] = ()
    """The secrets that are masked in the log lines that a run shows."""
    read_holding_plans: Callable[[], Mapping[str, Plan]] = dict
    """Reads the changes by which the running runbook keeps nodes out of service, by target."""
    lock_queue: asyncio.Lock = field(default_factory=asyncio.Lock)
    """The queue in which a run waits while its own console restores states, so that this does not refuse it."""

    async def record(self, run: Run, event: JournalEvent, **fields: Any) -> None:
        """Write one record of a run to the journal. Raises JournalError."""
        plan = run.plan
        await self.journal.write(
            event, run=run.id, action=plan.action, effect=plan.effect, target=plan.target, plan_hash=plan.hash, **fields
        )
