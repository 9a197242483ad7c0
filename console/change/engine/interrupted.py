"""Interrupted runs: find one in the journal, check which of its steps are in effect, and where to continue."""

import time
from collections.abc import Awaitable, Callable, Sequence
from functools import partial

from msgspec.structs import replace

from console.base.system.waiting import wait_until
from console.base.values.outcome import Outcome
from console.change.engine.between_changes import restore_shutdown_wait
from console.change.engine.cluster_lock import ClusterLock
from console.change.engine.confirmation import check_confirmation
from console.change.engine.holds import refresh_maintenance_holds
from console.change.engine.lease import release_stale_lease
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.preflight import report_new_warnings
from console.change.engine.reconcile import (
    StepObservation,
    StepState,
    find_resume_step,
    is_last_operation_settled,
    observe_steps,
)
from console.change.engine.recovery_plan import judge_recovery, list_rollback_steps
from console.change.engine.run import Run, RunRefused
from console.change.journal import Journal, RunState, events, find_run
from console.change.journal.past_changes import MAX_RECORDS
from console.change.journal.record import format_user_at_host
from console.change.operations.balancers.returned_servers import keep_servers_in_service, restores_pools
from console.change.operations.members.other_members import adopt_other_members
from console.change.operations.nodes.host_checks import list_step_inspections
from console.change.planning.data_wait import MAX_HOST_WAIT_S, has_unread_balancer
from console.change.planning.host_checks import list_host_inspections
from console.change.planning.plan_storage import PlanDecodeError, decode_plan
from console.change.planning.registry import find_action
from console.change.planning.stored_plan_update import adapt_stored_plan
from console.change.values.events import EventKind
from console.change.values.plan import Plan, PlanError, describe_blocking_checks
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.questions import InstallationMachineQuestion, Question
from console.watch.polling.polling import Poller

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


def load_stored_plan(state: RunState, cluster: LiveCluster) -> Plan:
    """The plan as it was confirmed, apart from the servers that have returned since.

    Raises JournalError, or PlanError if the journal does not have all of it.
    """
    try:
        plan = decode_plan(state.stored_plan)
    except PlanDecodeError as problem:
        raise PlanError(
            f"{problem}. Check {state.target}, then run `watchkeeper journal close {state.run_id}`"
        ) from None
    plan = replace(plan, parameters=find_action(plan.action).complete_options(plan.parameters))
    if not restores_pools(plan):
        return plan
    returned = _list_returned_nodes(state, cluster.journal) | _list_nodes_returned_by_others(state, cluster)
    return keep_servers_in_service(plan, returned, cluster.poller.snapshot(), cluster.plugins)


def _list_returned_nodes(state: RunState, journal: Journal) -> set[str]:
    """Return the nodes whose hold another run has ended since this one began, unless a later run holds them again."""
    later = (record for record in journal.read_newest(MAX_RECORDS) if record.at >= state.records[0].at)
    others = (record for record in later if record.may_belong_to(state.cluster) and record.run_id != state.run_id)
    newest = {record.target: record.event for record in others if isinstance(record.event, events.HoldBegun)}
    return {name for name, event in newest.items() if name and isinstance(event, events.HoldEnded)}


def _list_nodes_returned_by_others(state: RunState, cluster: LiveCluster) -> set[str]:
    """Return the nodes that a run of another journal has returned to service since this one began."""
    runs = cluster.sharing.board.list_runs_of_others() if cluster.sharing else []
    later = (change for run in runs for change in run.all_changes if change.at > state.records[0].at)
    return {change.target for change in later if change.has_returned_target}


async def read_for_proofs(poller: Poller, plan: Plan, *further: Question | None) -> Snapshot:
    """Read what shows the state of each step, together with further inspections."""
    await poller.inspect(*(step.proof.question for step in plan.steps), *further)
    return await poller.refresh(background=False, nodes=(plan.target,))


async def read_for_recovery(poller: Poller, plan: Plan) -> Snapshot:
    """Read everything that the proofs of a plan need, and the checks of its steps and of their rollbacks."""
    if poller.snapshot().find_app_server(plan.target):
        await wait_until(lambda: not has_unread_balancer(poller.snapshot()), MAX_HOST_WAIT_S)
    if plan.target in poller.plugins.installation_readers:
        await poller.read_installations()
    questions = (
        *find_action(plan.action).list_questions(plan.target),
        *list_host_inspections(plan),
        *list_step_inspections(tuple(list_rollback_steps(plan, len(plan.steps)))),
        # The remaining steps may only return the node, which has tests of its own.
        *list_step_inspections([step for step in plan.steps if step.op.started_service]),
        InstallationMachineQuestion(plan.target),
    )
    return await read_for_proofs(poller, plan, *questions)


async def reconcile_run(
    cluster: LiveCluster, run: str, read: Callable[[Poller, Plan], Awaitable[Snapshot]]
) -> tuple[StepObservation, ...]:
    """Check on fresh data which started steps of a run are in effect. Raises PlanError or JournalError."""
    state = find_interrupted_run(cluster.journal, run)
    plan = load_stored_plan(state, cluster)
    began_s = time.monotonic()
    snapshot = await read(cluster.poller, plan)
    plan = adapt_stored_plan(plan, snapshot, cluster.plugins)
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
    end = events.PlanAbandoned(message="closed" if state.shortened_shutdown else "closed; the cluster was not changed")
    await cluster.journal.write(
        end, run=run, action=state.action, target=state.target, plan_hash=state.plan_hash, reason=reason
    )
    if cluster.lease_store:
        await release_stale_lease(cluster.lease_store, run, format_user_at_host())
    await restore_shutdown_wait(cluster, state, reason)
    if cluster.sharing:
        await cluster.sharing.sync()


async def prepare_recovery(run: Run, cluster: LiveCluster, lock: ClusterLock, *, roll_back: bool) -> int:
    """Judge a run that is resumed or rolled back, and return the step to begin with.

    The run gets the judged checks, impact and hold; its steps keep their numbers. Raises RunRefused, PlanError or
    JournalError.
    """
    await refresh_maintenance_holds(cluster, lock)
    # This raises PlanError if another console has closed the run.
    observations = await reconcile_run(cluster, run.id, read_for_recovery)
    state = find_interrupted_run(cluster.journal, run.id)
    run.plan = adopt_other_members(run.plan, cluster.poller.snapshot(), cluster.plugins)
    _check_skipped(run, state, cluster)
    first = 1 if roll_back else find_resume_step(run.plan, observations)
    await _report_steps(run, observations, first)
    judged = judge_recovery(
        state, run.plan, observations, cluster.poller.snapshot(), cluster.planner, cluster.plugins, roll_back=roll_back
    )
    if judged.blocking_checks:
        raise RunRefused(describe_blocking_checks(judged.blocking_checks))
    if not run.was_plan_shown:
        run.confirmed_plan = judged
    check_confirmation(run, lock, judged)
    run.plan = replace(run.plan, checks=judged.checks, impact=judged.impact, hold=judged.hold)
    run.has_failed_client_proof = state.outcome is Outcome.PARTIAL and state.verified_step_count == state.step_count
    await report_new_warnings(run)
    return len(observations) if roll_back else first


def _check_skipped(run: Run, state: RunState, cluster: LiveCluster) -> None:
    """Raise RunRefused unless exactly the load balancers that the run skips are down now."""
    snapshot = cluster.poller.snapshot()
    stored = load_stored_plan(state, cluster)
    current = adapt_stored_plan(stored, snapshot, cluster.plugins)
    if current.hash != run.plan.hash:
        difference = run.plan.describe_difference(current)
        raise RunRefused(f"the cluster has changed since this plan was shown: {difference}. Read the plan again")


async def _report_steps(run: Run, observations: Sequence[StepObservation], first: int) -> None:
    """Report the observed state of each step; those before `first` are completed."""
    for step in observations:
        if step.step >= first:
            await run.emit(EventKind.STEP_STARTED, step.step, step.summary)
        elif step.state is StepState.APPLIED:
            await run.emit(EventKind.STEP_VERIFIED, step.step, step.summary)
        else:  # a later step has changed its state since then
            await run.emit(EventKind.STEP_VERIFIED, step.step, f"{step.description}: completed before the interruption")
