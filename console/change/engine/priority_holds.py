"""Records for all consoles which priority a member had before `--keep-away` lowered it.

The record is written before the priority changes, and counts only while the member has the lowered priority. So no
interruption loses the original priority, and a change by another program ends the hold. A rollback deletes the record.
"""

from collections.abc import Iterable
from datetime import UTC, datetime

from console.change.engine.cluster_lock import ClusterLock, LockLost
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.run import Run, RunRefused
from console.change.journal.record import format_user_at_host
from console.change.operations.members.keep_away import is_keep_away_requested
from console.change.values.plan import Plan
from console.cluster.snapshot.cluster import PriorityHold
from console.ports.capabilities import supports
from console.ports.protocols import PriorityHoldStore, Refused, Unclear


async def begin_priority_hold(run: Run, cluster: LiveCluster) -> None:
    """Record the priority that the run is about to lower. Raises RunRefused if that fails."""
    if not is_keep_away_requested(run.plan.parameters):
        return
    store = cluster.lease_store
    for address, (before, after) in _find_priority_changes(run.plan).items():
        problem = f"cannot record the priority of {run.plan.target}"
        if not supports(store, PriorityHoldStore):
            raise RunRefused(f"{problem}: the replica set's plugin cannot store it. Use `set-priority` instead")
        earlier = cluster.poller.snapshot().find_priority_hold(address)
        hold = PriorityHold(
            address=address,
            original_priority=earlier.original_priority if earlier else before,
            lowered_priority=after,
            owner=format_user_at_host(),
            reason=run.confirmation.reason,
            since=datetime.now(UTC),
            earlier_lowered_priority=before if earlier else None,
        )
        try:
            await store.write_priority_hold(hold)
        except (Refused, Unclear) as error:
            raise RunRefused(f"{problem}: {error}. Try again") from None


async def end_priority_hold(run: Run, cluster: LiveCluster, lock: ClusterLock) -> str:
    """Any other completed change of the priority ends its hold. Return what to add to the outcome."""
    changes = _find_priority_changes(run.plan)
    store = cluster.lease_store
    if not changes or is_keep_away_requested(run.plan.parameters) or not supports(store, PriorityHoldStore):
        return ""
    holds = cluster.poller.snapshot().priority_holds
    return await _delete_holds(store, lock, (hold for hold in holds if hold.address in changes))


async def roll_back_priority_hold(run: Run, cluster: LiveCluster, lock: ClusterLock) -> str:
    """After a complete rollback; the record stays if an earlier hold needs it. Return what to add to the outcome."""
    store = cluster.lease_store
    if not supports(store, PriorityHoldStore):
        return ""
    changes = _find_priority_changes(run.plan)
    holds = cluster.poller.snapshot().priority_holds
    own = (hold for hold in holds if changes.get(hold.address) == (hold.original_priority, hold.lowered_priority))
    return await _delete_holds(store, lock, own)


async def _delete_holds(store: PriorityHoldStore, lock: ClusterLock, holds: Iterable[PriorityHold]) -> str:
    try:
        for hold in holds:
            await lock.check_held()
            await store.delete_priority_hold(hold.address)
    except (Refused, Unclear, LockLost) as problem:
        return f"; the record of the earlier priority could not be deleted: {problem}"
    return ""


def _find_priority_changes(plan: Plan) -> dict[str, tuple[float, float]]:
    """The priorities before and after the whole plan, by address, where they differ; a removed member has 0."""
    changes = [change for step in plan.steps if (change := step.op.configuration_change)]
    if not changes:
        return {}
    first, _ = changes[0]
    _, last = changes[-1]
    final = {member.address: member.priority for member in last}
    pairs = {member.address: (member.priority, final.get(member.address, 0.0)) for member in first}
    return {address: (before, after) for address, (before, after) in pairs.items() if before != after}
