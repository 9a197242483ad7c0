"""Records for all consoles which nodes are out of service and why, and which members cannot be elected."""

from datetime import UTC, datetime, timedelta

from msgspec.structs import replace

from console.change.engine.cluster_lock import ClusterLock, LockLost, format_user_at_host
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.run import Run
from console.change.model.plan import PlannedHold
from console.cluster.base.times import format_time
from console.cluster.snapshot import Admin, Health, Hold
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.cluster import PlannedStop
from console.ports.protocols import LeaseStore, Refused, Unclear


async def record_maintenance_holds(run: Run, cluster: LiveCluster, lock: ClusterLock, *, rolled_back: bool) -> str:
    """Record holds and frozen members in the replica set; return what to add to the outcome. Raises JournalError.

    If the set cannot store them, the plan is not rolled back: the journal has them.
    """
    ready = run.plan.hold is not None and run.plan.hold.admin_state is Admin.READY
    if run.plan.effect.returns_to_service and ready and not rolled_back:
        cluster.poller.forget_state_lost_on_reload(
            run.plan.target
        )  # a drain that was lost in a reload is no longer wanted
    store = None if lock.without_lease else cluster.lease_store
    message = await _record_hold(run, cluster, lock, store, rolled_back)
    if store and run.plan.steps and run.plan.hold is None and run.plan.effect in (Effect.STOP, Effect.START):
        message += await _record_later_stop(run, lock, store, rolled_back)
    await refresh_maintenance_holds(cluster, lock)
    return message + await _record_election_blocks(run, lock, store, rolled_back)


async def refresh_maintenance_holds(cluster: LiveCluster, lock: ClusterLock) -> None:
    """Read the holds now: they are otherwise read in the background, and the next plan depends on them."""
    if cluster.lease_store and not lock.without_lease:
        view = await cluster.lease_store.look()
        if view.health is Health.UP:
            cluster.poller.set_holds(view.holds)


async def _record_later_stop(run: Run, lock: ClusterLock, store: LeaseStore, rolled_back: bool) -> str:
    """Add a stop to the hold that the server already has, or remove it after a start."""
    hold = next((hold for hold in (await store.look()).holds if hold.target == run.plan.target), None)
    if hold is None or rolled_back:
        return ""
    stop = PlannedStop(owner=format_user_at_host(), reason=run.confirmation.reason, since=datetime.now(UTC))
    try:
        await lock.check_held()
        await store.hold(replace(hold, later_stop=stop if run.plan.effect is Effect.STOP else None))
    except (Refused, Unclear, LockLost) as problem:
        return f"; other consoles will not show this change: {problem}"
    return ""


async def _record_hold(
    run: Run, cluster: LiveCluster, lock: ClusterLock, store: LeaseStore | None, rolled_back: bool
) -> str:
    planned, target, reason = run.plan.hold, run.plan.target, run.confirmation.reason
    if planned is None or (rolled_back and planned.admin_state is Admin.READY):
        return ""
    if rolled_back:
        planned = PlannedHold(admin_state=Admin.READY)
    if store and not run.plan.steps and (other := await _find_existing_hold(store, target, planned)):
        return f"; {other.describe()}"
    since = datetime.now(UTC)
    until = None if planned.duration_s is None else since + timedelta(seconds=planned.duration_s)
    hold = Hold(
        target=target,
        admin=planned.admin_state,
        owner=format_user_at_host(),
        reason=reason,
        since=since,
        until=until,
        stopped=planned.service_stopped,
    )
    ready = planned.admin_state is Admin.READY
    detail = {"admin": planned.admin_state, "owner": hold.owner, "until": until and until.isoformat()}
    kind = "hold.ended" if ready else "hold.begun"
    await cluster.journal.append(kind, run=run.id, action=run.plan.action, target=target, reason=reason, detail=detail)
    if store is None:
        return ""
    try:
        await lock.check_held()
        await (store.let_go(target) if ready else store.hold(hold))
    except (Refused, Unclear, LockLost) as problem:
        subject = "end of the hold" if ready else "hold"
        return f"; the {subject} was recorded in the local journal only, other consoles will not show it: {problem}"
    return "" if until is None else f"; hold until {format_time(until, 'minutes')}"


async def _record_election_blocks(run: Run, lock: ClusterLock, store: LeaseStore | None, rolled_back: bool) -> str:
    operations = (step.undo if rolled_back else step.op for step in run.plan.steps)
    blocks = [block for operation in operations if operation for block in operation.list_election_freezes()]
    if store is None or not blocks or run.plan.effect.stops_service:  # a restart ends a freeze
        return ""
    try:
        await lock.check_held()
        for address, seconds in blocks:
            until = datetime.now(UTC) + timedelta(seconds=seconds) if seconds else None
            await store.bar(address, until)
    except (Refused, Unclear, LockLost) as problem:
        return f"; other consoles will not show which member cannot be elected: {problem}"
    return ""


async def _find_existing_hold(store: LeaseStore, target: str, planned: PlannedHold) -> Hold | None:
    """The hold of a server that is already in the requested state: another operator's hold is kept."""
    if planned.admin_state is Admin.READY or planned.duration_s is not None:
        return None
    holds = (await store.look()).holds
    return next((hold for hold in holds if (hold.target, hold.admin) == (target, planned.admin_state)), None)
