"""Interrupted runs: find one in the journal, check which of its steps are in effect, and where to continue."""

import time
from collections.abc import Sequence
from functools import partial

from msgspec.structs import replace

from console.change.engine.cluster_lock import ClusterLock
from console.change.engine.confirmation import check_confirmation, check_typed_cluster_name
from console.change.engine.lease import release_stale_lease
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.preflight import refresh_installations
from console.change.engine.reconcile import (
    StepObservation,
    StepState,
    find_resume_step,
    find_rollback_blocker,
    is_last_operation_settled,
    observe_steps,
)
from console.change.engine.run import Run, RunRefused
from console.change.journal import Journal, RunState, events, find_run
from console.change.journal.record import format_user_at_host
from console.change.model.events import EventKind
from console.change.model.plan import Plan, PlanError, describe_blocking_checks
from console.change.nodes.checks import check_stopped_services
from console.change.nodes.installation_checks import add_installation_checks
from console.change.planning.plan_storage import PlanDecodeError, decode_plan
from console.change.planning.prediction import predict_rollback_outage
from console.change.planning.registry import find_action
from console.change.planning.remaining_impact import reassess_remaining_steps
from console.change.pools.down_balancers import drop_down_balancers_from_plan, drop_pools_of_skipped_balancers
from console.ports.system.waiting import wait_until

SETTLE_TIMEOUT_S = 2.0
"""Time in which the last operation takes effect; a step-down takes about one second."""


def find_interrupted_run(journal: Journal, run: str) -> RunState:
    """A run that can be resumed, rolled back or closed. Raises PlanError or JournalError."""
    state = find_run(journal.read_run(run), run)
    cluster = journal.cluster
    if state is None or state.cluster != cluster:
        run_ids = ", ".join(other.run_id for other in journal.list_unfinished_runs() if other.cluster == cluster)
        raise PlanError(f"no run '{run}' on {cluster} in this journal; unfinished runs: {run_ids or 'none'}")
    if state.running or state.outcome.is_final:
        raise PlanError(f"{state.summary}. It cannot be resumed, rolled back or closed")
    return state


def load_stored_plan(state: RunState) -> Plan:
    """The plan as it was confirmed. Raises PlanError if the journal does not have all of it."""
    try:
        return decode_plan(state.stored_plan)
    except PlanDecodeError as problem:
        raise PlanError(
            f"{problem}. Check {state.target}, then run `watchkeeper journal close {state.run_id}`"
        ) from None


async def reconcile_run(cluster: LiveCluster, run: str) -> tuple[StepObservation, ...]:
    """Check on fresh data which started steps of a run are in effect. Raises PlanError or JournalError."""
    state = find_interrupted_run(cluster.journal, run)
    plan = load_stored_plan(state)
    began_s = time.monotonic()
    requests = {
        find_action(plan.action).make_inspection_request(plan.target),
        *(step.proof.inspection_request for step in plan.steps),
    }
    await cluster.poller.inspect(*requests)
    snapshot = await cluster.poller.refresh(background=False, nodes=(plan.target,))
    plan = drop_down_balancers_from_plan(plan, snapshot, cluster.plugins)
    observations: tuple[StepObservation, ...] = await wait_until(
        lambda: observe_steps(plan, state.highest_started_step, cluster.poller.snapshot(), time.monotonic() - began_s),
        began_s + SETTLE_TIMEOUT_S - time.monotonic(),
        holds=partial(is_last_operation_settled, plan),
    )
    for step in observations:
        event = events.StepReconciled(description=step.description, state=step.state, evidence=step.evidence)
        await cluster.journal.write(event, run=run, step=step.step)
    return observations


async def close_run(cluster: LiveCluster, run: str, reason: str) -> None:
    """Mark a run as closed, and release its lease. Raises PlanError, JournalError or RunTakenOver."""
    state = find_interrupted_run(cluster.journal, run)
    if cluster.sharing:
        await cluster.sharing.claim_run(run)
    end = events.PlanAbandoned(message="closed; the cluster was not changed")
    await cluster.journal.write(
        end, run=run, action=state.action, target=state.target, plan_hash=state.plan_hash, reason=reason
    )
    if cluster.lease_store:
        await release_stale_lease(cluster.lease_store, run, format_user_at_host())
    if cluster.sharing:
        await cluster.sharing.sync()


async def prepare_resume(run: Run, cluster: LiveCluster, lock: ClusterLock) -> int:
    """Check a run that is resumed; return the first step to run. Raises RunRefused, PlanError or JournalError."""
    await refresh_installations(run.plan, cluster)
    observations = await reconcile_run(cluster, run.id)  # raises PlanError if another console has closed the run
    _check_skipped(run, cluster)
    first = find_resume_step(run.plan, observations)
    await _report_steps(run, observations, first)
    if first <= len(run.plan.steps):
        run.plan = _check_remaining_steps(run.plan, first, cluster)
    check_confirmation(run, lock, run.plan)
    return first


async def prepare_rollback(run: Run, cluster: LiveCluster, lock: ClusterLock) -> int:
    """Check a run that is rolled back; return the last step that had started. Raises like `prepare_resume`."""
    check_typed_cluster_name(run, lock)
    observations = await reconcile_run(cluster, run.id)
    if _check_skipped(run, cluster):
        check_confirmation(run, lock, run.plan)
    await _report_steps(run, observations)
    if reason := find_rollback_blocker(run.plan, observations):
        raise RunRefused(f"{reason}. `watchkeeper journal resume {run.id}` completes it, `close {run.id}` ends it here")
    started = run.plan.steps[: len(observations)]
    if reason := predict_rollback_outage(cluster.poller.snapshot(), reversed(started)):
        raise RunRefused(f"{reason}. `watchkeeper journal resume {run.id}` completes the change instead")
    return len(observations)


def _check_skipped(run: Run, cluster: LiveCluster) -> bool:
    """Whether the run skips more load balancers than at first. Raises RunRefused unless exactly these are down now."""
    stored = load_stored_plan(find_interrupted_run(cluster.journal, run.id))
    current = drop_down_balancers_from_plan(stored, cluster.poller.snapshot(), cluster.plugins)
    if current.hash != run.plan.hash:
        raise RunRefused(f"the cluster has changed since this plan was shown: {run.plan.describe_difference(current)}")
    return current is not stored


async def _report_steps(run: Run, observations: Sequence[StepObservation], first: int = 1) -> None:
    """Report the observed state of each step; those before `first` are completed."""
    for step in observations:
        if step.step >= first:
            await run.emit(EventKind.STEP_STARTED, step.step, step.summary)
        elif step.state is StepState.APPLIED:
            await run.emit(EventKind.STEP_VERIFIED, step.step, step.summary)
        else:  # a later step has changed its state since then
            await run.emit(EventKind.STEP_VERIFIED, step.step, f"{step.description}: completed before the interruption")


def _check_remaining_steps(plan: Plan, first: int, cluster: LiveCluster) -> Plan:
    """The plan with the impact that it has now, from this step on. Raises RunRefused if a check fails."""
    snapshot = cluster.poller.snapshot()
    check_resume = find_action(plan.action).check_resume
    if check_resume is None:
        checked = cluster.planner(snapshot, plan.action, plan.target, plan.parameters)
    else:
        checks = check_resume(drop_pools_of_skipped_balancers(snapshot), plan)
        checks += tuple(check_stopped_services(snapshot, plan.steps[first - 1 :]))
        checked = add_installation_checks(snapshot, replace(plan, checks=checks), cluster.plugins)
    if checked.blocking_checks:
        raise RunRefused(describe_blocking_checks(checked.blocking_checks))
    if check_resume is None and not checked.impact.is_worse_than(plan.impact):
        return plan
    return reassess_remaining_steps(plan, first, cluster.planner, snapshot)
