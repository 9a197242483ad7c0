"""Interrupted runs: find one in the journal, check which of its steps are in effect, and where to continue."""

import asyncio
import time
from collections.abc import Sequence

from console.change.engine.cluster_lock import ClusterLock, owner
from console.change.engine.lease import settle
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.preflight import NEXT_COMMANDS, check_confirmation, check_typed_cluster
from console.change.engine.reconcile import StepObservation, StepState, cannot_be_undone, look_again, next_step, settled
from console.change.engine.run import Run, RunRefused
from console.change.journal import Journal, Unfinished, confirmed_plan, run_named
from console.change.model.events import EventKind
from console.change.model.plan import Check, Plan, PlanError, refusals
from console.change.planning.plan_storage import NotStored, decoded
from console.change.planning.planner import make_plan
from console.change.planning.prediction import outage
from console.change.planning.registry import action_named
from console.change.pools.down_balancers import adapt_stored_plan, drop_skipped_pools

SETTLES_WITHIN_S = 2.0
"""Time in which the last operation takes effect; a step-down takes about one second."""
LOOK_EVERY_S = 0.1


def find(journal: Journal, run: str) -> Unfinished:
    """A run that can be resumed, rolled back or closed. Raises PlanError or JournalError."""
    found, cluster = run_named(journal.read_run(run), run), journal.cluster
    if found is None or found.cluster != cluster:
        there = [one.run for one in journal.unfinished() if one.cluster == cluster]
        raise PlanError(f"no run '{run}' on {cluster} in this journal; interrupted runs: {', '.join(there) or 'none'}")
    if found.running or found.ended in ("done", "failed", "abandoned"):
        raise PlanError(f"{found.says}. It cannot be resumed, rolled back or closed")
    return found


def stored_plan(journal: Journal, found: Unfinished) -> Plan:
    """The plan as it was confirmed. Raises PlanError if the journal does not have all of it."""
    try:
        return decoded(confirmed_plan(journal.read_run(found.run), found.run))
    except NotStored as problem:
        raise PlanError(f"{problem}. Check {found.target}, then run `watchkeeper journal close {found.run}`") from None


async def reconcile(cluster: LiveCluster, run: str) -> tuple[StepObservation, ...]:
    """Check on fresh data which started steps of a run are in effect. Raises PlanError or JournalError."""
    found = find(cluster.journal, run)
    plan = stored_plan(cluster.journal, found)
    began_s = time.monotonic()
    snapshot = await cluster.watch.look(background=False, nodes=(plan.target,))
    plan = adapt_stored_plan(plan, snapshot, cluster.reach)
    observations = look_again(plan, found.begun, snapshot, time.monotonic() - began_s)
    while not settled(plan, observations) and time.monotonic() - began_s < SETTLES_WITHIN_S:
        await asyncio.sleep(LOOK_EVERY_S)
        observations = look_again(plan, found.begun, cluster.watch.snapshot(), time.monotonic() - began_s)
    for one in observations:
        detail = {"does": one.does, "found": one.found, "seen": one.seen}
        await cluster.journal.append("step.reconciled", run=run, step=one.step, detail=detail)
    return observations


async def close(cluster: LiveCluster, run: str, reason: str) -> None:
    """Mark a run as closed, and release its lease. Raises PlanError or JournalError."""
    found = find(cluster.journal, run)
    await cluster.journal.append(
        "plan.abandoned",
        run=run,
        action=found.action,
        target=found.target,
        plan_hash=found.plan_hash,
        reason=reason,
        detail={"says": "closed; the cluster was not changed"},
    )
    if cluster.lease_store:
        await settle(cluster.lease_store, run, owner())


async def check_resumed_run(run: Run, cluster: LiveCluster, lock: ClusterLock) -> int:
    """Check a run that is resumed; return the first step to run. Raises RunRefused, PlanError or JournalError."""
    check_confirmation(run, lock)
    observations = await reconcile(cluster, run.id)  # raises PlanError if another console has closed the run
    _check_skipped(run, cluster, lock)
    first = next_step(run.plan, observations)
    await _report(run, observations, first)
    if first <= len(run.plan.steps) and (failed := _failed_checks(run.plan, cluster)):
        raise RunRefused(refusals(failed))
    return first


async def check_rollback(run: Run, cluster: LiveCluster, lock: ClusterLock) -> int:
    """Check a run that is rolled back; return the last step that had started. Raises like `check_resumed_run`."""
    check_typed_cluster(run, lock)
    observations = await reconcile(cluster, run.id)
    _check_skipped(run, cluster, lock)
    await _report(run, observations)
    if reason := cannot_be_undone(run.plan, observations):
        raise RunRefused(f"{reason}; {NEXT_COMMANDS.format(run.id)}")
    started = run.plan.steps[: len(observations)]
    if reason := outage(cluster.watch.snapshot(), reversed(started)):
        raise RunRefused(f"{reason}. `watchkeeper journal resume {run.id}` completes the change instead")
    return len(observations)


def _check_skipped(run: Run, cluster: LiveCluster, lock: ClusterLock) -> None:
    """Raises RunRefused unless the run skips exactly the load balancers that are down now, and that was confirmed."""
    stored = stored_plan(cluster.journal, find(cluster.journal, run.id))
    current = adapt_stored_plan(stored, cluster.watch.snapshot(), cluster.reach)
    if current.hash != run.plan.hash:
        raise RunRefused(f"the cluster has changed since this plan was shown: {run.plan.difference(current)}")
    if current is not stored:
        check_confirmation(run, lock)


async def _report(run: Run, observations: Sequence[StepObservation], first: int = 1) -> None:
    """Tell what was found of each step; those before `first` are completed."""
    for one in observations:
        if one.step >= first:
            await run.tell(EventKind.DOING, one.step, one.says)
        else:  # a later step may have changed its state since then
            says = one.says if one.found is StepState.APPLIED else f"{one.does}: completed before the interruption"
            await run.tell(EventKind.PROVED, one.step, says)


def _failed_checks(plan: Plan, cluster: LiveCluster) -> Sequence[Check]:
    """The checks that fail for resuming a plan, on the latest snapshot."""
    snapshot, resume_checks = cluster.watch.snapshot(), action_named(plan.action).resume_checks
    if resume_checks is None:
        return make_plan(cluster.reach, snapshot, plan.action, plan.target, plan.parameters).refusals
    return [check for check in resume_checks(drop_skipped_pools(snapshot), plan) if not check.ok and not check.warns]
