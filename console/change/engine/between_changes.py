"""What a runbook does to the servers that it holds, outside its changes. It takes the lock like any change.

An expired lease is left alone, because a person must see its unfinished change first.
"""

from collections.abc import Awaitable, Callable

from msgspec.structs import replace

from console.change.engine.cluster_lock import ClusterLock, LockLost
from console.change.engine.holds import refresh_maintenance_holds
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.run import Confirmation, Run, RunRefused
from console.change.engine.sender import OperationSender
from console.change.engine.state_keeper import describe_restore
from console.change.journal import JournalError
from console.change.operations.pools.lost_states import find_lost_states, make_restore_operation
from console.change.values.plan import Plan
from console.cluster.routing.downtime import is_in_downtime, list_downtime_holds
from console.ports.protocols import Refused, Unclear
from console.values.outcome import Outcome

Work = Callable[[Run, ClusterLock], Awaitable[str]]
"""Returns why it has failed; empty if it has not."""


async def restore_held_servers(cluster: LiveCluster, reason: str) -> tuple[Outcome, str] | None:
    """Set the states again that a reload has ended; None if there is nothing to restore."""
    async with cluster.lock_queue:
        snapshot = cluster.poller.snapshot()
        plans = cluster.read_holding_plans()
        op = make_restore_operation(snapshot, find_lost_states(snapshot, plans))
        if op is None or snapshot.expired_lease:
            return None
        description = describe_restore(op)

        async def restore(run: Run, lock: ClusterLock) -> str:
            answer = await OperationSender(run, cluster, lock).send_again(op, description)
            return "" if answer.accepted else answer.message

        plan = next(plan for server, plan in plans.items() if find_lost_states(snapshot, [server]))
        result = await _work_with_lock(cluster, plan, reason, description, restore)
        await cluster.poller.refresh(background=False)
        return result


async def end_downtime_marks(cluster: LiveCluster, plan: Plan, reason: str) -> str:
    """Make ordinary holds of those of a downtime, unless it still lasts; return why that has failed, or nothing."""
    async with cluster.lock_queue:
        store = cluster.lease_store
        snapshot = cluster.poller.snapshot()
        if store is None or snapshot.expired_lease or not list_downtime_holds(snapshot) or is_in_downtime(snapshot):
            return ""

        async def end_marks(run: Run, lock: ClusterLock) -> str:
            await refresh_maintenance_holds(cluster, lock)
            current = cluster.poller.snapshot()
            if current.holds_problem:
                return current.holds_problem
            for hold in list_downtime_holds(current):
                await lock.check_held()
                await store.hold(replace(hold, is_downtime=False))
            await refresh_maintenance_holds(cluster, lock)
            return ""

        outcome, message = await _work_with_lock(cluster, plan, reason, "recording the end of the downtime", end_marks)
        if outcome is Outcome.DONE:
            return ""
        return f"{message}. Consoles show the downtime until `ready` has returned all servers"


async def _work_with_lock(
    cluster: LiveCluster, plan: Plan, reason: str, description: str, work: Work
) -> tuple[Outcome, str]:
    """`plan` is the completed change to which the work belongs."""

    async def execute(run: Run) -> tuple[Outcome, str]:
        lock = ClusterLock(run, cluster)
        try:
            await lock.acquire()
            failure = await work(run, lock)
        except (RunRefused, LockLost, JournalError, Refused, Unclear) as problem:
            return Outcome.REFUSED, f"{description} failed: {problem}"
        finally:
            await lock.release()
        return (Outcome.FAILED, f"{description} failed: {failure}") if failure else (Outcome.DONE, description)

    run = Run(plan, execute, confirmation=Confirmation(reason))
    await run.wait_shielded("the end of the runbook")
    return await run.wait(), run.events[-1].message
