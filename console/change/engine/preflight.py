"""Checks a new run before its first operation, while it holds the lock.

Invariant: a run starts only if fresh data gives the plan that was confirmed. The cluster is therefore read again, and
the plan is made again. The run is refused if

1. an unfinished run blocks the same target;
2. a check of the fresh plan fails; if only old or missing data fails it, the cluster is first read again;
3. the fresh plan deletes more than the confirmed one has named;
4. the confirmation does not cover the fresh plan (confirmation.py); or
5. the fresh plan differs from the confirmed one. Details may differ if both were made from the same state, and the
   confirmation names no hash.

Before that, a plan that takes something out of service waits until unusual refusals are decided. If they are a fault,
the plan must know that, and the requests that have failed until then are not its result.

Example: Ann reads the plan of `restart db2`, a secondary, and db2 is elected before she confirms it. The fresh plan
begins with a step-down that she has not seen, so the run is refused and nothing is sent.
"""

from collections.abc import Coroutine, Iterable
from functools import partial
from typing import Any

from msgspec.structs import replace

from console.base.system.waiting import wait_until
from console.change.engine.cluster_lock import ClusterLock
from console.change.engine.confirmation import check_confirmation, describe_worsening
from console.change.engine.holds import refresh_maintenance_holds
from console.change.engine.lease import describe_holder
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.run import Run, RunRefused
from console.change.engine.service_guard import MAX_REFUSAL_WAIT_S
from console.change.journal import RunState
from console.change.planning.data_wait import MAX_WAIT_S, depends_on_age, is_refused_by_missing_answers
from console.change.planning.host_checks import list_questions
from console.change.planning.judgement import judge_operations
from console.change.planning.large_sites import compute_for_site
from console.change.planning.registry import find_action
from console.change.values.events import EventKind
from console.change.values.plan import Plan, describe_blocking_checks
from console.cluster.availability.requests import has_undecided_refusals
from console.cluster.snapshot import Admin, Snapshot

RECOVERY_HINT = "`watchkeeper journal resume {0}` resumes it, `undo {0}` rolls it back, `close {0}` marks it as done"


async def check_new_run(run: Run, cluster: LiveCluster, lock: ClusterLock) -> Snapshot:
    """Plan again on fresh data, and compare; return that data. Raises RunRefused, PlanError or JournalError."""
    plan = run.plan
    if other := find_blocking_run(cluster.journal.list_unfinished_runs(), plan):
        raise RunRefused(f"{other.summary}; {RECOVERY_HINT.format(other.run_id)}")
    await _wait_until_refusals_are_decided(run, cluster)
    snapshot = await read_for_plan(plan, cluster, refresh_maintenance_holds(cluster, lock))
    snapshot, fresh = await _plan_on_fresh_data(plan, snapshot, cluster)
    # The judgement makes a second plan, in which a lag that may be gone at the next read does not count.
    judge = partial(judge_operations, replace(fresh, impact=plan.impact), fresh.main_steps, snapshot, cluster.planner)
    judged = await compute_for_site(snapshot, judge)
    if failed := fresh.blocking_checks or judged.blocking_checks:
        raise RunRefused(describe_blocking_checks(failed))
    if fresh.impact.is_worse_than(plan.impact):  # perhaps only by such a lag
        fresh = replace(fresh, impact=judged.impact)
    if plan.impact.deleted and fresh.impact.deletes_more_than(plan.impact):  # no option could confirm that
        raise RunRefused(f"{describe_worsening(plan, fresh)}. Read the plan again")
    check_confirmation(run, lock, fresh)
    # In the same state, details such as the likely successor may differ, unless one certain plan was confirmed.
    is_same_state = run.confirmation.plan_hash is None and plan.has_state_of(fresh)
    if not plan.is_repeated_by(fresh) and not is_same_state:
        last = f"; last changed: {describe_holder(lock.previous_lease_holder)}" if lock.previous_lease_holder else ""
        difference = plan.describe_difference(fresh)
        run.was_plan_outdated = True
        raise RunRefused(f"the cluster has changed since this plan was made: {difference}{last}. Read the plan again")
    run.plan = replace(fresh, new_node=plan.new_node)
    await report_new_warnings(run)
    return snapshot


async def _wait_until_refusals_are_decided(run: Run, cluster: LiveCluster) -> None:
    """Wait while 4xx answers or redirects may be a fault, if the plan takes a node out of service and is no repair."""

    def is_decided() -> bool:
        snapshot = cluster.poller.observe()
        return bool(run.stopped_by) or snapshot.availability.is_failing or not has_undecided_refusals(snapshot)

    ops = [step.op for step in run.plan.steps]
    takes_node_out = any(op.interrupts_service or op.new_admin_state in (Admin.DRAIN, Admin.MAINT) for op in ops)
    if not takes_node_out or run.confirmation.is_repair or is_decided():
        return
    await run.emit(EventKind.STEP_STARTED, None, "unusually many requests are refused; waiting to see if that lasts")
    await wait_until(is_decided, MAX_REFUSAL_WAIT_S)


async def read_for_plan(plan: Plan, cluster: LiveCluster, *other_reads: Coroutine[Any, Any, None]) -> Snapshot:
    """Read everything that the plan depends on."""
    return await cluster.poller.inspect_and_refresh(
        *list_questions(plan),
        nodes=(plan.target,),
        extras=find_action(plan.action).extra_reads,
        other_reads=(_refresh_installations(plan, cluster), *other_reads),
    )


def find_blocking_run(unfinished: Iterable[RunState], plan: Plan) -> RunState | None:
    """The unfinished run that blocks the target of the plan, if any (rule 1)."""
    for other in unfinished:
        if other.blocks_target and (other.cluster, other.target) == (plan.cluster, plan.target) and not other.running:
            return other
    return None


async def _plan_on_fresh_data(plan: Plan, first_read: Snapshot, cluster: LiveCluster) -> tuple[Snapshot, Plan]:
    """Return a snapshot and the plan for it.

    The cluster is read again if only old or missing data refuses the plan: one slow source makes the others old.
    """

    async def plan_on(snapshot: Snapshot) -> tuple[Snapshot, Plan]:
        make_plan = partial(cluster.planner, snapshot, plan.action, plan.target, plan.parameters)
        return snapshot, await compute_for_site(snapshot, make_plan)

    async def read_and_plan() -> tuple[Snapshot, Plan]:
        return await plan_on(await cluster.poller.refresh(background=False, nodes=(plan.target,)))

    def is_decided(result: tuple[Snapshot, Plan]) -> bool:
        snapshot, fresh = result
        if not fresh.blocking_checks:
            return True
        return not (is_refused_by_missing_answers(fresh) or depends_on_age(fresh, snapshot, cluster.planner))

    first = await plan_on(first_read)
    return first if is_decided(first) else await wait_until(read_and_plan, MAX_WAIT_S, holds=is_decided)


async def report_new_warnings(run: Run) -> None:
    """Show the warnings that the confirmed plan did not have."""
    shown = {check.name for check in run.confirmed_plan.checks if not check.ok}
    for check in run.plan.checks:
        if not check.ok and check.name not in shown:
            await run.emit(EventKind.STEP_STARTED, None, f"warning: {check.describe()}")


async def _refresh_installations(plan: Plan, cluster: LiveCluster) -> None:
    """Read the servers' files again if the plan gives one traffic, so that they are compared as they are now."""
    if plan.effect.adds_traffic and plan.target in cluster.plugins.installation_readers:
        await cluster.poller.read_installations()
