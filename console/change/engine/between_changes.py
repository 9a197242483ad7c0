"""What is done outside a change, such as to the servers that a runbook holds. It takes the lock like any change.

An expired lease is left alone, because a person must see its unfinished change first.
"""

from collections.abc import Awaitable, Callable
from datetime import UTC, datetime

from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.engine.cluster_lock import ClusterLock, LockLost
from console.change.engine.holds import refresh_maintenance_holds
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.run import Confirmation, Run, RunRefused
from console.change.engine.sender import OperationSender
from console.change.engine.shutdown_wait import ShutdownWait
from console.change.engine.state_keeper import describe_restore
from console.change.journal import JournalError, RunState, events
from console.change.journal.record import format_user_at_host
from console.change.operations.pools.lost_states import find_lost_states, make_restore_operation
from console.change.values.plan import Plan
from console.cluster.routing.downtime import is_in_downtime, list_downtime_holds
from console.cluster.snapshot import Admin, Hold
from console.ports.protocols import Refused, Unclear

Work = Callable[[Run, ClusterLock], Awaitable[str | None]]
"""Work that is done under the lock. It returns why it has failed; empty if it has not."""


async def restore_held_servers(cluster: LiveCluster, reason: str) -> tuple[Outcome, str] | None:
    """Set the states again that a reload has ended; None if there is nothing to restore."""
    async with cluster.lock_queue:
        snapshot = cluster.poller.snapshot()
        plans = cluster.read_holding_plans()
        op = make_restore_operation(snapshot, find_lost_states(snapshot, plans))
        if op is None or snapshot.expired_lease:
            return None
        description = describe_restore(op)

        async def restore(run: Run, lock: ClusterLock) -> str | None:
            answer = await OperationSender(run, cluster, lock).send_again(op, description)
            if answer.accepted:
                return None
            return answer.message or "no reason given"

        plan = next(plan for server, plan in plans.items() if find_lost_states(snapshot, [server]))
        result = await _work_with_lock(cluster, plan, reason, description, restore)
        await cluster.poller.refresh(background=False)
        return result


async def end_downtime_marks(cluster: LiveCluster, plan: Plan, reason: str) -> str | None:
    """Make ordinary holds of those of a downtime, unless it still lasts; return why that has failed, or None."""
    async with cluster.lock_queue:
        store = cluster.lease_store
        snapshot = cluster.poller.snapshot()
        if store is None or snapshot.expired_lease or not list_downtime_holds(snapshot) or is_in_downtime(snapshot):
            return None

        async def end_marks(run: Run, lock: ClusterLock) -> str | None:
            await refresh_maintenance_holds(cluster, lock)
            current = cluster.poller.snapshot()
            if current.holds_problem:
                return current.holds_problem
            for hold in list_downtime_holds(current):
                await lock.check_held()
                await store.hold(replace(hold, is_downtime=False))
            await refresh_maintenance_holds(cluster, lock)
            return None

        outcome, message = await _work_with_lock(cluster, plan, reason, "recording the end of the downtime", end_marks)
        if outcome is Outcome.DONE:
            return None
        return f"{message}. Consoles show the downtime until `ready` has returned all servers"


async def record_manual_downtime(cluster: LiveCluster, reason: str, *, lasts: bool) -> str | None:
    """Begin or end a downtime behind a load balancer that is not managed; return why that has failed, or None.

    Each server gets the hold of a stop, so that no console advises its start, and `start` can end a forgotten one.
    """
    async with cluster.lock_queue:
        store = cluster.lease_store
        snapshot = cluster.poller.snapshot()
        if store is None or not snapshot.unmanaged_balancer or lasts == bool(list_downtime_holds(snapshot)):
            return None

        async def write_holds(run: Run, lock: ClusterLock) -> str | None:
            await refresh_maintenance_holds(cluster, lock)
            current = cluster.poller.snapshot()
            if current.holds_problem:
                return current.holds_problem
            for server in current.app_servers:
                hold = current.find_hold(server.name)
                await lock.check_held()
                if lasts and hold is None:
                    await store.hold(_make_downtime_hold(server.name, reason))
                elif not lasts and hold and hold.is_downtime:
                    await store.let_go(server.name)
            await refresh_maintenance_holds(cluster, lock)
            return None

        description = f"recording the {'beginning' if lasts else 'end'} of the downtime"
        plan = Plan(action="maint", title=description, cluster=snapshot.cluster)
        outcome, message = await _work_with_lock(cluster, plan, reason, description, write_holds)
        if outcome is Outcome.DONE:
            return None
        consequence = "Tell your colleagues not to start a server" if lasts else "`start` ends it for each server"
        return f"{message}. {consequence}"


async def restore_shutdown_wait(cluster: LiveCluster, closed: RunState, reason: str) -> None:
    """Give a member its wait at shutdown again, if a closed run has shortened it. Raises JournalError."""
    change = closed.shortened_shutdown
    if change is None:
        return

    async def restore(run: Run, lock: ClusterLock) -> str | None:
        return await ShutdownWait(run, cluster, OperationSender(run, cluster, lock)).restore(change) or None

    description = f"restoring the wait of {change.member} at shutdown"
    plan = Plan(action=closed.action, target=closed.target, title=description, cluster=closed.cluster)
    async with cluster.lock_queue:
        outcome, message = await _work_with_lock(cluster, plan, reason, description, restore)
    if outcome is not Outcome.DONE:
        await cluster.journal.write(events.StepWarning(message=message), run=closed.run_id)


def _make_downtime_hold(server: str, reason: str) -> Hold:
    return Hold(
        target=server,
        admin=Admin.MAINT,
        owner=format_user_at_host(),
        reason=reason,
        since=datetime.now(UTC),
        until=None,
        stopped=True,
        is_downtime=True,
    )


async def _work_with_lock(
    cluster: LiveCluster, plan: Plan, reason: str, description: str, work: Work
) -> tuple[Outcome, str]:
    """Do the work in a run of its own, under the lock, and return its result.

    `plan` is the completed change to which the work belongs.
    """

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
