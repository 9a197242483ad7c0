"""Records for all consoles which priority a member had before `--keep-away` lowered it.

The record is written before the priority changes, and counts only while the member has the lowered priority. So no
interruption loses the original priority, and a change by another program ends the hold. A run deletes the records that
it has ended.
"""

from console.change.engine.cluster_lock import ClusterLock, LockLost
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.run import Run, RunRefused
from console.change.journal.record import format_user_at_host
from console.change.operations.members.keep_away import plan_priority_hold
from console.change.values.plan import Plan
from console.ports.capabilities import supports
from console.ports.protocols import PriorityHoldStore, Refused, Unclear

WAY_ON_HINT = "Try again, or give `--keep-away no`"


async def begin_priority_hold(run: Run, cluster: LiveCluster) -> None:
    """Record the priority that the run is about to lower. Raises RunRefused if that fails."""
    hold = plan_priority_hold(run.plan, cluster.poller.observe(), format_user_at_host(), run.confirmation.reason)
    if hold is None:
        return
    store = cluster.lease_store
    problem = f"cannot record the priority of {run.plan.target}"
    if not supports(store, PriorityHoldStore):
        raise RunRefused(f"{problem}: the replica set's plugin cannot store it. {WAY_ON_HINT}")
    try:
        await store.write_priority_hold(hold)
    except (Refused, Unclear) as error:
        raise RunRefused(f"{problem}: {error}. {WAY_ON_HINT}") from None


def list_reconfigured_members(plan: Plan) -> set[str]:
    """The addresses of the members whose hold the plan, or its rollback, may end."""
    return {address for step in plan.steps for address in step.op.list_reconfigured_members()}


async def delete_ended_priority_holds(run: Run, cluster: LiveCluster, lock: ClusterLock) -> str:
    """Delete the records that the run or its rollback has ended; return what to add to the outcome."""
    store = cluster.lease_store
    if not supports(store, PriorityHoldStore):
        return ""
    snapshot = cluster.poller.observe()
    own = list_reconfigured_members(run.plan)
    try:
        for hold in snapshot.priority_holds:
            if hold.address in own and not snapshot.find_priority_hold(hold.address):
                await lock.check_held()
                await store.delete_priority_hold(hold.address)
    except (Refused, Unclear, LockLost) as problem:
        return f"; the record of the earlier priority could not be deleted: {problem}"
    return ""
