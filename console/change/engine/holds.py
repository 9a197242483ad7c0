"""Records for all consoles which nodes are out of service and why, and which members cannot be elected."""

import asyncio
import time
from datetime import UTC, datetime, timedelta

from msgspec.structs import replace

from console.base.secrets import describe_plugin_failure
from console.base.system.waiting import wait_until
from console.base.values.freshness import get_reason
from console.base.values.reason import PASSING_CAUSES
from console.base.values.times import format_time
from console.change.engine.cluster_lock import ClusterLock, LockLost
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.priority_holds import delete_ended_priority_holds, list_reconfigured_members
from console.change.engine.run import Run
from console.change.journal import events
from console.change.journal.record import format_user_at_host
from console.change.planning.data_wait import MAX_WAIT_S, WAIT_INTERVAL_S
from console.change.values.operation import list_lasting_freezes
from console.change.values.plan import Plan, PlannedHold
from console.cluster.findings.unrepaired_servers import REQUESTS_FAULT, is_out_of_service
from console.cluster.snapshot import Admin, Health, Hold
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.cluster import PlannedStop
from console.cluster.views import LeaseView
from console.ports.protocols import LeaseStore, Refused, Unclear


async def record_maintenance_holds(run: Run, cluster: LiveCluster, lock: ClusterLock, *, rolled_back: bool) -> str:
    """Record holds and frozen members in the replica set; return what to add to the outcome. Raises JournalError.

    If the set cannot store them, the plan is not rolled back: the journal has them.
    """
    ready = run.plan.hold is not None and run.plan.hold.admin_state is Admin.READY
    if run.plan.effect.returns_to_service and ready and not rolled_back:
        cluster.poller.forget_state_lost_on_reload(run.plan.target)  # such a drain is no longer wanted
    store = None if lock.without_lease else cluster.lease_store
    if store is None:
        await _record_hold_in_journal_only(run, cluster)
        message = ""
    else:
        message = await _update_hold(run, cluster, lock, store, rolled_back)
    if not rolled_back:
        message += await _delete_priority_holds(run, cluster, lock)
    message += await _record_election_blocks(run, lock, store, rolled_back)
    if store:  # the next plan depends on them, and on the last change of the replica set
        await _read_holds(cluster, store)
    return message


async def end_priority_holds(run: Run, cluster: LiveCluster, lock: ClusterLock) -> str:
    """Delete the holds of the priorities that the run or its rollback has set; return what to add to the outcome."""
    message = await _delete_priority_holds(run, cluster, lock)
    if store := _find_priority_hold_store(run, cluster, lock):
        await _read_holds(cluster, store)
    return message


async def _delete_priority_holds(run: Run, cluster: LiveCluster, lock: ClusterLock) -> str:
    if (store := _find_priority_hold_store(run, cluster, lock)) is None:
        return ""
    await _wait_for_holds(cluster, store)
    return await delete_ended_priority_holds(run, cluster, lock)


def _find_priority_hold_store(run: Run, cluster: LiveCluster, lock: ClusterLock) -> LeaseStore | None:
    """Return the store of the priority holds; None without the lease, and if the run sets no priority."""
    return cluster.lease_store if list_reconfigured_members(run.plan) and not lock.without_lease else None


async def record_server_fault(run: Run, cluster: LiveCluster, lock: ClusterLock) -> str:
    """Record that the target is out of service again because it has failed; return what to add to the outcome."""
    store = None if lock.without_lease else cluster.lease_store
    snapshot = cluster.poller.snapshot()
    server = snapshot.find_app_server(run.plan.target)
    if store is None or server is None or not is_out_of_service(server):
        return ""
    state = Admin.DRAIN if Admin.DRAIN in server.admin_states else Admin.MAINT
    hold = snapshot.find_hold(server.name) or Hold(
        target=server.name,
        admin=state,
        owner=format_user_at_host(),
        reason=run.confirmation.reason,
        since=datetime.now(UTC),
        until=None,
    )
    try:
        await lock.check_held()
        await store.hold(replace(hold, fault=REQUESTS_FAULT))
    except (Refused, Unclear, LockLost) as problem:
        return f"; other consoles will not show its fault: {problem}"
    await _read_holds(cluster, store)
    return ""


async def refresh_maintenance_holds(cluster: LiveCluster, lock: ClusterLock) -> None:
    """Read the holds and the shared runs now; they are otherwise read in the background. A failure is kept, too."""
    if cluster.lease_store and not lock.without_lease:
        await _wait_for_holds(cluster, cluster.lease_store)
        if cluster.sharing:
            await cluster.sharing.board.refresh()


async def _wait_for_holds(cluster: LiveCluster, store: LeaseStore) -> LeaseView:
    return await wait_until(
        lambda: _read_holds(cluster, store),
        MAX_WAIT_S,
        holds=lambda view: view.health is Health.UP or view.reason.code not in PASSING_CAUSES,
        interval_s=WAIT_INTERVAL_S,
    )


async def _read_holds(cluster: LiveCluster, store: LeaseStore) -> LeaseView:
    """Read the holds once, and put the result into the snapshot too. Never raises."""
    read_s = time.monotonic()
    try:
        async with asyncio.timeout(MAX_WAIT_S):
            view = await store.look()
    except Exception as error:  # noqa: BLE001 - a plugin may raise anything
        view = LeaseView(health=Health.UNKNOWN, reason=describe_plugin_failure(error, MAX_WAIT_S))
    cluster.poller.set_shared_state(view, read_s)
    return view


async def _update_hold(run: Run, cluster: LiveCluster, lock: ClusterLock, store: LeaseStore, rolled_back: bool) -> str:
    """Bring the shared hold of the target up to date; return what to add to the outcome.

    The planned hold replaces the stored one, with two exceptions: a stop or a start of a node that is held for another
    reason is only noted in that hold, and a plan that repeats a state leaves the hold to its owner. If an exception
    may apply, the stored hold is read first, and stays as it is if that fails.
    """
    plan = run.plan
    if rolled_back or not _may_keep_hold(plan):
        return await _record_hold(run, cluster, lock, store)
    view = await _wait_for_holds(cluster, store)
    if view.health is not Health.UP:
        await _record_hold_in_journal_only(run, cluster)
        return f"; the holds could not be read, so other consoles will not show this change: {get_reason(view)}"
    stored = next((hold for hold in view.holds if hold.target == plan.target), None)
    if stored and _changes_only_later_stop(plan, stored):
        return await _record_later_stop(run, lock, store, stored)
    if stored and _repeats_hold(plan, stored):
        return f"; {stored.describe()}"
    return await _record_hold(run, cluster, lock, store)


def _changes_only_later_stop(plan: Plan, stored: Hold) -> bool:
    """Whether a plan that may keep the hold stops or starts a node that is held for another reason.

    Such a plan has no hold of its own, unless the holds were unknown when it was made.
    """
    if plan.hold is None:
        return True
    return plan.hold.service_stopped and not stored.stopped


def _repeats_hold(plan: Plan, stored: Hold) -> bool:
    """Whether the plan changes nothing, and asks for the state in which the target is already held."""
    return plan.hold is not None and _is_repetition(plan) and stored.admin is plan.hold.admin_state


def _is_repetition(plan: Plan) -> bool:
    """Whether the plan changes nothing: it has no steps, or only waits for the sessions of a drained server."""
    only_waits = all(step.proof.waits_for_sessions for step in plan.steps)
    return not plan.steps or (only_waits and plan.effect in (Effect.DRAIN, Effect.MAINT))


def _may_keep_hold(plan: Plan) -> bool:
    """Whether the plan is a stop, a start or a repetition, after which a stored hold of its target may have to stay.

    A repetition that ends the hold or gives it a duration does replace it.
    """
    planned = plan.hold
    if planned is None:
        return bool(plan.steps) and plan.effect in (Effect.STOP, Effect.START)
    if planned.service_stopped:
        return True
    is_open_ended = planned.admin_state is not Admin.READY and planned.duration_s is None
    return is_open_ended and _is_repetition(plan)


async def _record_later_stop(run: Run, lock: ClusterLock, store: LeaseStore, hold: Hold) -> str:
    """Note a stop in the node's hold, or remove that note after a start; return what to add to the outcome.

    The hold keeps its owner and its reason: a server that was in maintenance before its stop still is after its start.
    """
    later_stop = None
    if run.plan.effect is Effect.STOP:
        later_stop = PlannedStop(owner=format_user_at_host(), reason=run.confirmation.reason, since=datetime.now(UTC))
    try:
        await lock.check_held()
        await store.hold(replace(hold, later_stop=later_stop))
    except (Refused, Unclear, LockLost) as problem:
        return f"; other consoles will not show this change: {problem}"
    return ""


async def _record_hold(run: Run, cluster: LiveCluster, lock: ClusterLock, store: LeaseStore) -> str:
    """Write the plan's hold, if it has one, to the journal and to the store; return what to add to the outcome."""
    if run.plan.hold is None:
        return ""
    replaced = cluster.poller.snapshot().find_hold(run.plan.target)
    new = _make_hold(run, run.plan.hold, replaced)
    ends_hold = new.admin is Admin.READY
    if not ends_hold:
        new = replace(new, key_marks=await _find_key_marks(run.plan, cluster, replaced))
    merged = _merge_holds(new, replaced)
    await _write_hold_event(run, cluster, new, owner=merged.owner)
    try:
        await lock.check_held()
        await (store.let_go(run.plan.target) if ends_hold else store.hold(merged))
    except (Refused, Unclear, LockLost) as problem:
        subject = "end of the hold" if ends_hold else "hold"
        return f"; the {subject} was recorded in the local journal only, other consoles will not show it: {problem}"
    return "" if new.until is None else f"; hold until {format_time(new.until, 'minutes')}"


async def _record_hold_in_journal_only(run: Run, cluster: LiveCluster) -> None:
    """Write the plan's hold, if it has one, to the journal. Other consoles will not show it."""
    if run.plan.hold is None:
        return
    replaced = cluster.poller.snapshot().find_hold(run.plan.target)
    new = _make_hold(run, run.plan.hold, replaced)
    await _write_hold_event(run, cluster, new, owner=_merge_holds(new, replaced).owner)


def _make_hold(run: Run, planned: PlannedHold, replaced: Hold | None) -> Hold:
    """Return the planned hold as one of this operator that begins now. The state READY means the end of a hold."""
    since = datetime.now(UTC)
    was_persisted = replaced is not None and replaced.is_persisted
    return Hold(
        target=run.plan.target,
        admin=planned.admin_state,
        owner=format_user_at_host(),
        reason=run.confirmation.reason,
        since=since,
        until=None if planned.duration_s is None else since + timedelta(seconds=planned.duration_s),
        stopped=planned.service_stopped,
        fault=planned.fault,
        is_downtime=planned.is_downtime,
        is_persisted=planned.is_persisted or was_persisted,
        dns_backends=planned.dns_backends,
    )


def _merge_holds(new: Hold, replaced: Hold | None) -> Hold:
    """Return the hold to store: the new one, except that a downtime keeps the owner and the reason of a maintenance."""
    if new.is_downtime and replaced and replaced.admin is Admin.MAINT:
        return replace(replaced, until=new.until or replaced.until, is_downtime=True, is_persisted=new.is_persisted)
    return new


async def _write_hold_event(run: Run, cluster: LiveCluster, hold: Hold, *, owner: str) -> None:
    event_class = events.HoldEnded if hold.admin is Admin.READY else events.HoldBegun
    event = event_class(admin_state=hold.admin, owner=owner, until=hold.until.isoformat() if hold.until else None)
    plan = run.plan
    await cluster.journal.write(
        event, run=run.id, action=plan.action, target=plan.target, reason=run.confirmation.reason
    )


async def _find_key_marks(plan: Plan, cluster: LiveCluster, replaced: Hold | None) -> tuple[str, ...]:
    """Return the marks of the keys with which the target was last in service; empty if unknown. Never raises."""
    was_ready = any(step.undo and step.undo.new_admin_state is Admin.READY for step in plan.steps)
    if not was_ready:
        return replaced.key_marks if replaced else ()
    snapshot = cluster.poller.snapshot()
    if (known := snapshot.find_installation(plan.target)) and known.key_marks:
        return known.key_marks
    server = snapshot.find_app_server(plan.target)
    reader = cluster.plugins.installation_readers.get(plan.target)
    if reader is None or server is None or server.health is not Health.UP:  # a silent host would delay the result
        return ()
    try:
        async with asyncio.timeout(MAX_WAIT_S):
            return (await reader.look()).key_marks
    except Exception:  # noqa: BLE001 - a plugin may raise anything
        return ()


async def _record_election_blocks(run: Run, lock: ClusterLock, store: LeaseStore | None, rolled_back: bool) -> str:
    operations = (step.undo if rolled_back else step.op for step in run.plan.steps)
    blocks = list_lasting_freezes(filter(None, operations))
    if store is None or not blocks or run.plan.effect.stops_service:  # a restart ends a freeze
        return ""
    try:
        await lock.check_held()
        for address, seconds in blocks.items():
            until = datetime.now(UTC) + timedelta(seconds=seconds) if seconds else None
            await store.bar(address, until)
    except (Refused, Unclear, LockLost) as problem:
        return f"; other consoles will not show which member cannot be elected: {problem}"
    return ""
