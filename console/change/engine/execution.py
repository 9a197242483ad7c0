"""Executes a confirmed plan: the path of every change, from the lock to the last record in the journal."""

import asyncio
from contextlib import nullcontext
from enum import Enum, auto
from typing import Any

from console.base.secrets import describe_error
from console.base.values.outcome import Outcome
from console.change.engine.client_meter import measure_clients
from console.change.engine.cluster_lock import ClusterLock
from console.change.engine.holds import end_priority_holds, record_maintenance_holds, record_server_fault
from console.change.engine.interrupted import prepare_recovery
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.preflight import check_new_run
from console.change.engine.priority_holds import begin_priority_hold
from console.change.engine.remaining_clients import describe_remaining_clients
from console.change.engine.run import Run, RunRefused
from console.change.engine.run_ender import CHECK_CLUSTER_HINT, RunResult
from console.change.engine.saved_states import settle_state_files
from console.change.engine.step_runner import StepRunner
from console.change.journal import JournalError, events
from console.change.planning.plan_storage import encode_plan
from console.change.planning.registry import ACTIONS, find_action
from console.change.sharing.content import PlanInput
from console.change.sharing.sharing import RunTakenOver
from console.change.values.events import EventKind, join_sentences
from console.change.values.plan import Plan, PlanError
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.questions import ExtraReads
from console.config.clusterfile import ClusterFileError
from console.config.editing import save_node


class RunMode(Enum):
    """What a run does with its plan."""

    START = auto()
    RESUME = auto()
    ROLL_BACK = auto()


async def execute_run(run: Run, mode: RunMode, cluster: LiveCluster) -> tuple[Outcome, str]:
    """Execute the plan of a run; return the outcome and its message. Whatever happens, the journal shows the end."""
    async with cluster.sharing.mark_as_running(run.id) if cluster.sharing else nullcontext():
        return await _execute_with_lock(run, mode, cluster)


async def _execute_with_lock(run: Run, mode: RunMode, cluster: LiveCluster) -> tuple[Outcome, str]:
    lock = ClusterLock(run, cluster)
    runner = StepRunner(run, cluster, lock)
    started = False
    message = ""
    try:
        if cluster.sharing and mode is not RunMode.START:  # first, because a resumed run takes its lease at once
            await cluster.sharing.claim_run(run.id)
        async with cluster.lock_queue:
            await lock.acquire()
        await runner.observe_traffic()
        with cluster.poller.read_completely():
            step = await _check_run(run, mode, cluster, lock)
        await cluster.record(run, _make_first_event(run.plan, mode, step, lock.fence), reason=run.confirmation.reason)
        started = True
        with cluster.poller.poll_fast(run.plan.target, _list_reads_for_proofs(run.plan)):
            async with measure_clients(run, cluster.poller), runner.keep_states():
                if mode is RunMode.RESUME:  # clients may have come since its wait was shortened
                    await runner.shutdown_wait.restore_own()
                if mode is RunMode.ROLL_BACK:
                    outcome, message = await runner.roll_back(step)
                else:
                    outcome, message = await runner.run(step)
                message = await _record_consequences(run, mode, cluster, lock, runner, (outcome, message))
    except (RunRefused, PlanError, RunTakenOver) as refusal:
        outcome = Outcome.REFUSED
        message = str(refusal)
    except (Exception, asyncio.CancelledError) as error:  # noqa: BLE001 - a bug must not leave a run without an end
        changed = started and (runner.has_sent_operation or mode is not RunMode.START)
        outcome, problem = _classify_error(error, started, changed)
        earlier = message or runner.ender.failure
        message = join_sentences(earlier, f"Then: {problem}") if earlier else problem
    try:
        return await _record_end(run, cluster, outcome, runner.member_drain.add_cut_off_writes(message))
    finally:
        await lock.close()


async def _record_consequences(
    run: Run, mode: RunMode, cluster: LiveCluster, lock: ClusterLock, runner: StepRunner, result: RunResult
) -> str:
    """Store what stays after the steps, such as holds; return the message of the result, with what that adds."""
    outcome, message = result
    if leftover := await runner.shutdown_wait.restore_own():
        message = join_sentences(message, leftover)
    if outcome is Outcome.FAILED or (outcome is Outcome.DONE and mode is RunMode.ROLL_BACK):
        message += await end_priority_holds(run, cluster, lock)
    if runner.ender.has_server_failed:
        message += await record_server_fault(run, cluster, lock)
    if outcome is Outcome.DONE or runner.ender.are_all_steps_kept:
        message += await record_maintenance_holds(run, cluster, lock, rolled_back=mode is RunMode.ROLL_BACK)
        message += await settle_state_files(run, cluster, lock)
        if mode is not RunMode.ROLL_BACK:
            message += await clear_spare_flag(run)
            note = describe_remaining_clients(run.plan, cluster.poller.snapshot())
            run.remaining_clients_note = note if note and outcome is Outcome.DONE else ""
    elif runner.ender.has_taken_detour:
        message += await record_maintenance_holds(run, cluster, lock, rolled_back=False)
    elif runner.ender.failure and (advice := _suggest_repair(cluster.poller.snapshot(), run.plan)):
        message = join_sentences(message, advice)
    return message


async def _check_run(run: Run, mode: RunMode, cluster: LiveCluster, lock: ClusterLock) -> int:
    """Check the run on fresh data; return the step to begin with. Raises RunRefused, PlanError or JournalError."""
    if mode is not RunMode.START:
        return await prepare_recovery(run, cluster, lock, roll_back=mode is RunMode.ROLL_BACK)
    snapshot = await check_new_run(run, cluster, lock)
    if cluster.sharing and cluster.sharing.board.is_supported:
        plan_input = PlanInput.from_plan(run.plan, snapshot)
        await asyncio.to_thread(cluster.sharing.outbox.save_plan_input, run.id, plan_input, cluster.secrets)
    await save_new_node(run, cluster)
    await begin_priority_hold(run, cluster)
    return 1


def _suggest_repair(snapshot: Snapshot, plan: Plan) -> str | None:
    """The first advice that an action gives after this plan has failed; None if there is none."""
    suggestions = (action.suggest_after_failure(snapshot, plan) for action in ACTIONS)
    return next(filter(None, suggestions), None)


def _list_reads_for_proofs(plan: Plan) -> ExtraReads:
    changes_size = plan.effect is Effect.RESIZE or any(step.op.changes_size for step in plan.steps)
    return ExtraReads.SIZE if changes_size else ExtraReads.NONE


def _make_first_event(plan: Plan, mode: RunMode, step: int, fence: int | None) -> events.RunBegin:
    begin: dict[str, Any] = {"step_count": len(plan.steps), "first_step": step, "fence": fence}
    if mode is RunMode.ROLL_BACK:
        return events.PlanUndoing(**begin)
    begin |= {"impact": plan.impact.summary, "grade": plan.impact.grade}
    if mode is RunMode.RESUME:
        return events.PlanResumed(**begin)
    shared = {name: str(plan.parameters[name]) for name in find_action(plan.action).summary_parameters}
    return events.PlanConfirmed(title=plan.title, plan=encode_plan(plan), summary_parameters=shared or None, **begin)


async def _record_end(run: Run, cluster: LiveCluster, outcome: Outcome, message: str) -> tuple[Outcome, str]:
    """Write the last record; if that fails, the result counts as unknown, because the run will look interrupted."""
    try:
        if outcome is Outcome.REFUSED:
            await cluster.record(run, events.PlanRefused(message=message), reason=run.confirmation.reason)
        else:
            clients = run.client_impact.describe() if run.client_impact else ""
            ended = "; ".join(dict.fromkeys(run.ended_sessions))
            end = events.PlanFinished(message=message, client_impact=clients or None, ended_sessions=ended or None)
            await cluster.record(run, end, outcome=str(outcome))
    except JournalError as error:
        if outcome not in (Outcome.REFUSED, Outcome.UNKNOWN):
            combined = message if str(error) in message else join_sentences(message, str(error))
            return Outcome.UNKNOWN, join_sentences(combined, CHECK_CLUSTER_HINT)
    return outcome, message


def _classify_error(error: BaseException, started: bool, changed: bool) -> tuple[Outcome, str]:
    """The outcome of a run that an error has ended."""
    reason = str(error) if isinstance(error, JournalError) else f"internal error: {describe_error(error)}"
    if isinstance(error, asyncio.CancelledError):
        reason = "interrupted by the end of the console"
    if changed:
        return Outcome.UNKNOWN, join_sentences(reason, CHECK_CLUSTER_HINT)
    return (Outcome.FAILED if started else Outcome.REFUSED), f"No changes were made: {reason}"


async def save_new_node(run: Run, cluster: LiveCluster) -> None:
    """Write the node before the first step, so that an interrupted run can be resumed. Raises RunRefused."""
    node = run.plan.new_node
    if node is None or node.unwritable_file_reason:
        return
    edit = events.FileEdited(message=f"add {node.name} to {node.cluster_file_path}", lines=node.toml_text)
    await cluster.journal.write(edit, target=node.name, reason=run.confirmation.reason)
    try:
        await asyncio.to_thread(save_node, node, spare=True)
    except ClusterFileError as error:
        raise RunRefused(str(error)) from None
    await run.emit(EventKind.STEP_VERIFIED, None, f"{node.name} was added to {node.cluster_file_path}")


async def clear_spare_flag(run: Run) -> str:
    """Remove `spare` after the last step, so that a loss of the node is reported; return what to add to the outcome."""
    if (node := run.plan.new_node) and not node.unwritable_file_reason:
        try:
            await asyncio.to_thread(save_node, node)
        except ClusterFileError as error:
            return f"; delete `spare = true` for {node.name} in the cluster file ({error})"
    return ""
