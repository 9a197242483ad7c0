"""Runs the steps of one plan, and rolls them back.

For every step: send its operation, then wait for its proof on newer data. After a lost answer the result is unknown
until the cluster has been read again. A step that fails is rolled back together with those before it, in reverse order.
After the last step, client_proof.py decides whether the run is done.
"""

import asyncio
import time
from collections.abc import Container
from contextlib import AbstractAsyncContextManager
from functools import partial, reduce
from math import inf

from msgspec.structs import replace

from console.change.engine.address_guard import AddressGuard
from console.change.engine.client_proof import ClientProof, ClientResult
from console.change.engine.cluster_lock import ClusterLock, LockLost
from console.change.engine.copy_wait import CopyWait, describe_copy_leftover, has_fixed_deadline
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.precondition import StepGate
from console.change.engine.primary_drain import WAY_ON_HINT, PrimaryDrain
from console.change.engine.proof_reader import ProofEvaluator
from console.change.engine.reconcile import is_step_down_before_stop, prevents_rollback
from console.change.engine.remaining_clients import describe_missed_clients
from console.change.engine.rollback_report import RollbackReport, describe_changes
from console.change.engine.run import Run
from console.change.engine.sender import SendResult
from console.change.engine.service_guard import (
    ServiceGuard,
    is_outage_confirmed,
    returns_node,
)
from console.change.engine.state_keeper import StateKeeper
from console.change.engine.wait_progress import WaitProgress
from console.change.engine.way_out import suggest_way_out
from console.change.journal import events
from console.change.operations.balancers.failover import estimate_election_s
from console.change.operations.members.long_writes import CUT_OFF
from console.change.operations.nodes.failed_start import ServiceExitDetector, read_log_tail
from console.change.operations.nodes.proofs import HasServiceState
from console.change.operations.pools.session_wait import make_session_wait_step
from console.change.values.action import DOWNTIME_PARAMETER
from console.change.values.events import EventKind, join_sentences
from console.change.values.operation import Operation
from console.change.values.plan import Detour, Step
from console.change.values.proof import Proof, ProofResult
from console.cluster.availability.returned_server import ReturnedServer
from console.cluster.repair.own_faults import find_own_fault
from console.cluster.snapshot import Admin, ServiceState, Snapshot
from console.cluster.snapshot.activity import Effect
from console.system.waiting import wait_until
from console.values.outcome import Outcome

POLL_DELAY_AFTER_REFUSAL_S = 1.0
"""Age that data must exceed after a refused rollback: an earlier poll may still show the state before it."""
CHECK_CLUSTER_HINT = "Check the cluster before any other change"


class ServiceDegraded(Exception):
    """Requests or writes got worse; the message says how."""


class StepRunner:
    """Sends, proves and rolls back the steps of one run."""

    def __init__(self, run: Run, cluster: LiveCluster, lock: ClusterLock) -> None:
        self.failure = ""
        """Why a step has failed; set before its rollback."""
        self.are_all_steps_kept = False
        """All steps stay in effect, although the run is not done."""
        self.has_taken_detour = False
        """The plan of the run then has the hold of its detour."""
        self.primary_drain = PrimaryDrain(run, cluster.poller)
        self._run = run
        self._cluster = cluster
        self._lock = lock
        self._sender = StateKeeper(run, cluster, lock)
        self._addresses = AddressGuard(cluster.poller, self._sender)
        self._guard = ServiceGuard(run, cluster.poller, self._addresses)
        self._gate = StepGate(run, cluster, self._guard)
        self._clients = ClientProof(cluster.poller, self._guard.may_still_recover)
        self._copy = CopyWait(run, cluster, lock, self._record_baseline)
        self._warnings: list[str] = []
        """On the failed steps after which the run has gone on."""
        self._forced_step = 0
        """The last step whose remaining sessions were ended."""
        self._exits: ServiceExitDetector | None = None
        """Follows the service that this run has started, until the run stops it."""

    @property
    def has_sent_operation(self) -> bool:
        return self._sender.has_sent_operation

    def keep_states(self) -> AbstractAsyncContextManager[None]:
        """During this block, the states of servers are restored after a reload by another program."""
        return self._sender.keep_states()

    async def observe_traffic(self) -> None:
        """Call this before the run is checked on fresh data, because it can take some seconds."""
        await self._clients.observe_traffic(self._run.plan)

    async def run(self, first: int) -> tuple[Outcome, str]:
        """Run this step and all after it; after a failure, roll back to the first step of the plan."""
        run = self._run
        self._record_baseline()
        for number in range(first, len(run.plan.steps) + 1):
            step = run.plan.steps[number - 1]  # a wait for a copy updates the steps after it
            drain = await self.primary_drain.plan_wait(number)
            if drain and (ending := await self._drain_primary(number, drain)):
                return ending
            problem = await self._gate.wait_before_step(number, first - 1 if drain else first)
            if not problem and step.op.stopped_service and self._sender.has_restored_state:
                problem = await self._finish_requests(number)
            fault = "" if problem else await self._addresses.find_rejoin_problem(step.op)
            if run.stopped_by:
                return await self._stop(number - 1)
            if problem and any(earlier.proof.waits_for_copy for earlier in run.plan.steps[: number - 1]):
                return await self._keep_copy(number, f"step {number} was not started: {problem}")
            if problem:
                return await self._fail(number, f"step {number} was not started: {problem}", last=number - 1)
            if fault:
                return await self._keep_balancer_out(number, f"step {number} was not started: {fault}")
            async with self._addresses.watch_step(step), self.primary_drain.watch_step(step):
                if ending := await self._run_and_watch(number, step):
                    return ending
        return await self._conclude()

    async def roll_back(self, last: int) -> tuple[Outcome, str]:
        """Roll back this step and all before it. Steps without a rollback must not be in effect."""
        self._clients.record_baseline()
        report = await self._roll_back(last, unapplied=range(1, last + 1), is_requested=True)
        if report.has_problems:
            return Outcome.UNKNOWN, join_sentences(report.describe(), CHECK_CLUSTER_HINT)
        summary = f"rolled back; {report.describe_leftovers()}" if report.has_attempts else "nothing to roll back"
        if any(is_step_down_before_stop(self._run.plan, step) for step in self._run.plan.steps[:last]):
            summary = "; ".join(["rolled back", "the Primary was not moved back", *report.leftovers])
        if report.has_attempts and (failure := (await self._measure_clients()).failure):
            self._run.stopped_by_guard = True
            summary = join_sentences(f"{summary}, but {failure}", CHECK_CLUSTER_HINT)
        elif missed := describe_missed_clients(self._run.confirmed_plan, self._cluster.poller.snapshot()):
            self._run.stopped_by_guard = True
            summary = f"rolled back, but {missed}"
        return Outcome.DONE, f"{self._run.plan.title}: {summary}"

    def _record_baseline(self) -> None:
        self._guard.record_baseline()
        self._clients.record_baseline()

    async def _conclude(self) -> tuple[Outcome, str]:
        """All steps are proved. The run is done if its purpose holds for clients."""
        run = self._run
        plan = run.plan
        if plan.detour and self._has_interrupted_detour(plan.detour):
            self.failure = "clients failed after the reload"
            return await self._end_detour(len(plan.steps), plan.detour, plan.detour.hold.fault)
        if plan.steps:
            if server := self._find_first_returned_server():
                result = await self._clients.measure_first_return(plan, server)
                run.client_proof_note = result.note
            else:
                result = await self._measure_clients(has_failed_before=run.has_failed_client_proof)
            if result.failure:
                return await self._react_to_failing_clients(result)
        if missed := describe_missed_clients(plan, self._cluster.poller.snapshot()):
            return self._keep_all_steps(missed)
        summary = f"{plan.title}: {'done' if plan.steps else 'no change needed'}"
        return Outcome.DONE, reduce(join_sentences, self._warnings, summary)

    async def _measure_clients(self, *, has_failed_before: bool = False) -> ClientResult:
        """A lasting outage that the operator has confirmed is reported, but is no failure."""
        plan = self._run.plan
        if is_outage_confirmed(plan) and not plan.is_impact_temporary:
            result = await self._clients.report_only()
        else:
            result = await self._clients.measure(plan, has_failed_before=has_failed_before)
        self._run.client_proof_note = result.note
        return result

    def _find_first_returned_server(self) -> ReturnedServer | None:
        """The server with which this run has ended a planned downtime. A resumed run counts from its resume."""
        plan = self._run.plan
        if not (plan.may_end_downtime and plan.effect is Effect.READY):
            return None
        return self._guard.returned_server or ReturnedServer(name=plan.target, before=self._clients.before)

    async def _react_to_failing_clients(self, result: ClientResult) -> tuple[Outcome, str]:
        """A returned server is taken out again only if the others are seen to answer, and none has a fault."""
        plan = self._run.plan
        last = len(plan.steps)
        if self._find_first_returned_server() and DOWNTIME_PARAMETER in plan.parameters:
            outcome, message = await self._fail(last, result.failure, last=last)
            way_on = f"Find the cause with `watchkeeper logs {plan.target}`, or use `ready` outside the runbook"
            return outcome, join_sentences(message, way_on)
        if ending := await self._take_detour(last, result.failure):
            return ending
        if self._can_rollback_help(last):
            return await self._roll_back_for_clients(last, f"{result.failure} after the last step")
        snapshot = self._cluster.poller.snapshot()
        returned = snapshot.find_server_of_service(plan.target)
        others = [s for s in snapshot.app_servers if s is not returned and Admin.READY in s.admin_states]
        do_others_work = result.do_some_succeed and bool(others) and all(server.is_serving for server in others)
        if do_others_work and plan.steps[-1].op.new_admin_state is Admin.READY:
            return await self._take_server_out(last, f"{result.failure} since {plan.target} has returned")
        return self._keep_all_steps(
            join_sentences(result.failure, suggest_way_out(plan, self._clients.before, snapshot))
        )

    async def _take_detour(self, done: int, failure: str) -> tuple[Outcome, str] | None:
        """Send the failing clients around a reloaded target; None if the plan has no detour, or if that is not safe."""
        run = self._run
        detour = run.plan.detour
        if detour is None or run.has_failed_client_proof or await self._addresses.find_detour_problem(run.plan.target):
            return None
        self.failure = f"after the reload, {failure}"
        fault = find_own_fault(self._cluster.poller.snapshot(), run.plan.target) or detour.hold.fault
        await run.emit(EventKind.FAILED, done, self.failure)
        result = await self._roll_back_only(done, replace(detour.step, undo_proof=detour.step.proof), detour.step.op)
        if not result.is_satisfied:
            return Outcome.UNKNOWN, join_sentences(
                f"{self.failure}; the move to the standby has failed: {result.message}", CHECK_CLUSTER_HINT
            )
        return await self._end_detour(done, detour, fault)

    def _has_interrupted_detour(self, detour: Detour) -> bool:
        """The console has died after the move. An operator who has moved the address instead has left a hold."""
        snapshot = self._cluster.poller.snapshot()
        is_moved = detour.step.proof.evaluate(snapshot, inf).is_satisfied
        return is_moved and not snapshot.find_hold(self._run.plan.target)

    async def _end_detour(self, done: int, detour: Detour, fault: str) -> tuple[Outcome, str]:
        """Roll back the other steps, and say what clients get on the standby."""
        run = self._run
        self.has_taken_detour = True
        run.plan = replace(run.plan, hold=replace(detour.hold, fault=fault))
        report = await self._roll_back(done, unapplied=range(1, done + 1))
        sentences = [self.failure, "The standby has the virtual address now"]
        if failure := (await self._measure_clients()).failure:
            sentences.append(f"There too, {failure}. `watchkeeper check` shows the cause")
        if report.has_problems:
            return Outcome.UNKNOWN, reduce(join_sentences, [*sentences, report.describe(), detour.repair])
        return Outcome.FAILED, reduce(join_sentences, [*sentences, detour.repair])

    def _can_rollback_help(self, last: int) -> bool:
        """Not after a node has returned: that would only take capacity away. A resume is the choice to keep it."""
        run = self._run
        has_returned_node = returns_node(replace(run.plan, steps=run.plan.steps[:last]))
        is_reversible = all(step.undo or step.op.is_wait for step in run.plan.steps[:last])
        return is_reversible and not (has_returned_node or run.has_failed_client_proof) and self._guard.can_be_cause()

    async def _roll_back_for_clients(self, last: int, reason: str) -> tuple[Outcome, str]:
        """The cause may be another one, so the result says if the rollback has not helped."""
        outcome, message = await self._fail(last, reason, last=last)
        self._run.client_proof_note = (await self._clients.report_only()).note
        return outcome, message

    def _keep_all_steps(self, problem: str) -> tuple[Outcome, str]:
        self.are_all_steps_kept = True
        self._run.stopped_by_guard = True
        return Outcome.PARTIAL, f"{self._run.plan.title}: all steps are in effect, but {problem}"

    async def _run_and_watch(self, number: int, step: Step) -> tuple[Outcome, str] | None:
        """How the run ends because of this step; None if it goes on."""
        run = self._run
        began_s = time.monotonic()
        try:
            result = await self._run_step(number, step)
        except LockLost as lost:
            run.stop(str(lost))
            result = None
        except ServiceDegraded as error:
            return await self._stop_for_regression(number - 1, str(error))
        if result is None:
            return await self._stop(number - 1)
        return await self._judge_step(number, result, began_s)

    async def _drain_primary(self, number: int, wait: Step) -> tuple[Outcome, str] | None:
        """How the run ends because of this wait before a step; None if it goes on."""
        run = self._run
        await run.emit(EventKind.STEP_STARTED, number, wait.description)
        reader = ProofEvaluator(wait.proof, self._cluster, time.monotonic(), wait.timeout_s)
        try:
            result = await self._prove(number, wait, reader, WaitProgress(run, number))
        except LockLost as lost:
            run.stop(str(lost))
            result = None
        except ServiceDegraded as error:
            return await self._stop_for_regression(number - 1, str(error))
        if result is None:
            return await self._stop(number - 1)
        if result.is_satisfied or run.choice == CUT_OFF:
            return None
        reason = join_sentences(f"step {number} was not started: {result.message}", WAY_ON_HINT)
        return await self._fail(number, reason, last=number - 1)

    async def _take_back_move(self, number: int) -> tuple[Outcome, str]:
        """Clients fail after a step that has moved an address."""
        step = self._run.plan.steps[number - 1]
        reason = f"clients failed after step {number} ({self._addresses.failure})"
        if step.op.interrupts_service or self._run.plan.effect.returns_to_service:
            return await self._fail(number, reason, last=number)
        return await self._keep_balancer_out(number, reason, step.undo)

    async def _keep_balancer_out(self, number: int, reason: str, undo: Operation | None = None) -> tuple[Outcome, str]:
        """A returning load balancer fails clients. The complete rollback of a restart would give it clients again."""
        plan = self._run.plan
        self.failure = reason
        await self._run.emit(EventKind.FAILED, number, reason)
        if undo and not (result := await self._roll_back_only(number, plan.steps[number - 1], undo)).is_satisfied:
            problem = f"{reason}; step {number} could not be rolled back: {result.message}"
            return Outcome.UNKNOWN, join_sentences(problem, CHECK_CLUSTER_HINT)
        self._run.stopped_by_guard = True
        state = f"For now, {plan.target} takes no virtual address. After its repair, {self._describe_recovery(number)}"
        return Outcome.PARTIAL, join_sentences(reason, state)

    async def _keep_copy(self, number: int, reason: str) -> tuple[Outcome, str]:
        """The run cannot go on, but a rollback is impossible, or would throw away a complete copy of the data."""
        run = self._run
        await run.emit(EventKind.FAILED, number, reason)
        run.stopped_by_guard = True
        state = f"Still in effect: {describe_changes(run.plan, number - 1)}"
        way_on = f"{self._describe_recovery(number - 1)}, `close {run.id}` ends it here"
        return Outcome.PARTIAL, reduce(join_sentences, [reason, state, way_on])

    async def _roll_back_only(self, number: int, step: Step, undo: Operation) -> ProofResult:
        """Roll back this step, and leave those before it in effect."""
        try:
            return await self._roll_back_step(number, step, undo)
        except LockLost as lost:
            return ProofResult(False, f"stopped by {lost}")

    async def _stop(self, done: int) -> tuple[Outcome, str]:
        """The run ends between two steps."""
        run = self._run
        run.stopped_after_step = done
        await self._cluster.record(run, events.RunStopRequested(steps_done=done), reason=run.stopped_by)
        remains = "No changes were made"
        if done:
            remains = f"Completed steps remain; {self._describe_recovery(done)}. "
            remains += f"Still in effect: {describe_changes(run.plan, done)}"
        when = f"after step {done} of {len(run.plan.steps)}" if done else "before the first step"
        return Outcome.PARTIAL, f"stopped by {run.stopped_by} {when}. {remains}"

    async def _judge_step(self, number: int, result: ProofResult, began_s: float) -> tuple[Outcome, str] | None:
        """How the run ends after this result of a proof; None if it continues."""
        harm = await self._guard.watch_after_step(number, began_s) if result.is_satisfied else ""
        if self._addresses.failure:
            return await self._take_back_move(number)
        if failure := self._guard.describe_server_failure():
            return await self._take_server_out(number, failure)
        has_reloaded = any(step.op.reloaded_service for step in self._run.plan.steps[:number])
        may_harm = bool(harm) or not (result.is_satisfied or result.is_unchanged)
        if self._run.plan.detour and has_reloaded and may_harm:
            failure = (await self._measure_clients()).failure
            if failure and (ending := await self._take_detour(number, failure)):
                return ending
        if not result.is_satisfied and (warning := self._run.plan.steps[number - 1].failure_warning):
            self._warnings.append(join_sentences(f"Step {number} has failed: {result.message}", warning))
            return None
        is_copy = self._run.plan.steps[number - 1].proof.waits_for_copy
        if not result.is_satisfied and is_copy and not self._can_roll_back(number):
            return await self._keep_copy(number, result.message)
        if not result.is_satisfied:
            unapplied = {number} if result.is_unchanged else ()
            return await self._fail(number, result.message, last=number, unapplied=unapplied)
        return await self._react_to_regression(number, harm) if harm else None

    async def _react_to_regression(self, number: int, harm: str) -> tuple[Outcome, str]:
        """After a proved step. A stop is rolled back at once: clients may have needed what it has stopped."""
        step = self._run.plan.steps[number - 1]
        if self._guard.returned_server:  # a rollback would only take capacity away
            self._run.stopped_by_guard = True
            return Outcome.DONE, f"{self._run.plan.title}: done, but service got worse meanwhile: {harm}"
        if step.op.stopped_service and step.undo and self._guard.can_be_cause():
            return await self._fail(number, f"service got worse after step {number}: {harm}", last=number)
        return await self._stop_for_regression(number, harm)

    async def _take_server_out(self, number: int, failure: str) -> tuple[Outcome, str]:
        """A returned server fails its clients. The complete rollback of a restart would give it clients again."""
        plan = self._run.plan
        step = plan.steps[number - 1]
        if plan.effect.returns_to_service or step.undo is None:
            return await self._fail(number, failure, last=number)
        self.failure = failure
        await self._run.emit(EventKind.FAILED, number, failure)
        result = await self._roll_back_only(number, step, step.undo)
        if not result.is_satisfied:
            problem = f"{failure}, and could not be taken out of service again: {result.message}"
            return Outcome.UNKNOWN, join_sentences(problem, CHECK_CLUSTER_HINT)
        self._run.stopped_by_guard = True
        return Outcome.PARTIAL, (
            f"{failure}, so {plan.target} is in maintenance again. "
            f"Find the cause with `watchkeeper logs {plan.target}`; {self._describe_recovery(number)}"
        )

    async def _stop_for_regression(self, done: int, harm: str) -> tuple[Outcome, str]:
        """Service got worse. Unless all requests fail, the operator decides, as the cause may be another one."""
        run = self._run
        snapshot = self._cluster.poller.snapshot()
        if done and self._can_rollback_help(done) and await self._guard.may_have_stopped_service():
            return await self._roll_back_for_clients(done, f"service got worse after step {done}: {harm}")
        run.stopped_by_guard = not run.stopped_by
        recovery = f"`watchkeeper journal resume {run.id}` completes the run"
        if self._can_roll_back(done):
            recovery = f"`watchkeeper journal undo {run.id}` rolls the run back, `resume {run.id}` completes it"
        elif any(step.op.reloaded_service for step in run.plan.steps[:done]):
            recovery = join_sentences(suggest_way_out(run.plan, self._clients.before, snapshot), recovery)
        return Outcome.PARTIAL, (
            f"service got worse after step {done} of {len(run.plan.steps)}: {harm}. No further step was started. "
            f"Still in effect: {describe_changes(run.plan, done)}. {recovery}"
        )

    async def _fail(self, number: int, reason: str, last: int, unapplied: Container[int] = ()) -> tuple[Outcome, str]:
        """A step has failed: roll back the step `last` and all before it."""
        self.failure = reason
        await self._run.emit(EventKind.FAILED, number, reason)
        report = await self._roll_back(last, unapplied)
        if report.has_problems:
            return Outcome.UNKNOWN, join_sentences(f"{reason}; {report.describe()}", CHECK_CLUSTER_HINT)
        summary = "No changes were made"
        if report.has_attempts:
            summary = f"Rolled back; {report.describe_leftovers()}"
        elif last and self._run.plan.steps[last - 1].op.moves_primary:  # the attempt itself can have cut writes off
            summary = "The Primary was not moved"
        return Outcome.FAILED, join_sentences(reason, summary)

    async def _run_step(self, number: int, step: Step) -> ProofResult | None:
        """Result of the proof; None if a stop ended a step that only waits. Raises LockLost before the operation."""
        began_s = time.monotonic()
        self._guard.note_operation(step.op)
        answer = await self._sender.send(number, step.op, step.description, step.timeout_s)
        await self._follow_service(number, step.op, answer)
        if answer.refused and not (step.op.causes_election and await self._holds_anyway(step.proof, began_s)):
            return ProofResult(False, answer.message, is_unchanged=True)
        if not answer.accepted:
            message = join_sentences(answer.message, "Result unknown, checking the cluster")
            await self._run.emit(EventKind.UNKNOWN, number, message)
        if not step.op.is_wait:
            self._guard.tolerate_announced_outage(step.op)
            self._clients.note_change()
        self._cluster.poller.request_proof_reads(self._run.plan.target)
        reader = ProofEvaluator(step.proof, self._cluster, began_s, step.timeout_s, self._exits)
        progress = WaitProgress(self._run, number)
        prove = partial(self._prove, number, step, reader, progress)
        result = await (self._copy.wait(prove, reader, progress) if step.proof.waits_for_copy else prove())
        if step.op.started_failover:
            self._clients.note_change()
        if reader.service_exited:
            self._run.has_service_exited = True
            await self._show_log(number)
        if result is None:
            return None
        result = replace(result, is_unchanged=True) if reader.service_exited else result
        outcome = "success" if result.is_satisfied else "failure"
        verified = events.StepVerified(evidence=result.message, has_service_exited=reader.service_exited or None)
        await self._cluster.record(self._run, verified, step=number, outcome=outcome)
        if result.is_satisfied:
            await self._run.emit(EventKind.STEP_VERIFIED, number, result.message)
        elif not result.is_permanent_failure:
            return replace(result, message=f"timed out after {step.timeout_s:g} s: {result.message}")
        return result

    async def _follow_service(self, number: int, op: Operation, answer: SendResult) -> None:
        """After a start, watch for an exit of the service; if the start has failed, show its log."""
        if op.stopped_service:
            self._exits = None
        elif op.started_service:
            self._exits = ServiceExitDetector(op.started_service, confirmed=answer.accepted)
            if answer.refused:
                await self._show_log(number)

    async def _show_log(self, number: int) -> None:
        for line in await read_log_tail(self._cluster.plugins, self._run.plan.target, self._cluster.secrets):
            await self._run.emit(EventKind.STEP_STARTED, number, line)

    async def _holds_anyway(self, proof: Proof, began_s: float) -> bool:
        """After a refusal: the replica set may have elected by itself the Primary that this step was for."""
        reader = ProofEvaluator(proof, self._cluster, began_s, POLL_DELAY_AFTER_REFUSAL_S)
        timeout_s = began_s + POLL_DELAY_AFTER_REFUSAL_S - time.monotonic()
        return (await wait_until(reader.evaluate, timeout_s, holds=_is_satisfied)).is_satisfied

    async def _prove(
        self, number: int, step: Step, reader: ProofEvaluator, progress: WaitProgress
    ) -> ProofResult | None:
        """Wait until the proof holds for `stable_for_s`, the step times out, or (for a wait) the run is stopped.

        If clients begin to fail meanwhile, a step that can be rolled back fails at once.
        """
        is_stopped = False
        answered_s = time.monotonic()

        async def evaluate() -> ProofResult:
            result = await reader.evaluate(sessions_ended=bool(self._forced_step))
            if failure := self._addresses.find_failure(reader.snapshot):
                return ProofResult(False, failure, is_permanent_failure=True)
            is_open = not (result.is_satisfied or result.is_permanent_failure)
            if is_open and (harm := self._guard.find_reason_to_roll_back(step, reader.snapshot, answered_s)):
                message = f"service got worse during step {number}: {harm}; {result.message}"
                return ProofResult(False, message, is_permanent_failure=True)
            if step.timeout_choices and is_open:
                await progress.note_result(result)
            return result

        def should_stop(result: ProofResult) -> bool:
            nonlocal is_stopped
            if result.is_permanent_failure:
                return True
            is_stopped = step.op.is_wait and self._should_end_wait(reader.snapshot)
            return is_stopped

        timeout_s: float | None = step.timeout_s
        while timeout_s is not None:
            result = await wait_until(
                evaluate, timeout_s, holds=_is_satisfied, stable_for_s=step.stable_for_s, stop=should_stop
            )
            if is_stopped:
                return None
            if result.is_satisfied or result.is_permanent_failure:
                break
            timeout_s = await self._handle_timeout(number, step, result, reader, progress.advanced_s)
        return result

    def _waits_while_advancing(self, step: Step) -> bool:
        return step.proof.waits_for_copy and not has_fixed_deadline(self._run)

    def _should_end_wait(self, snapshot: Snapshot) -> bool:
        """Whether the run was stopped. Raises ServiceDegraded: clients must not fail for the rest of a long wait."""
        if self._run.is_in_background:
            self._copy.observe(snapshot)
        elif harm := self._guard.find_regression(snapshot):
            raise ServiceDegraded(harm)
        return bool(self._run.stopped_by)

    async def _handle_timeout(
        self, number: int, step: Step, result: ProofResult, reader: ProofEvaluator, advanced_s: float
    ) -> float | None:
        """How much longer to wait, in seconds; None: give up. `advanced_s` is when the wait has last advanced."""
        left_s = advanced_s + step.timeout_s - time.monotonic()
        if left_s > 0 and self._waits_while_advancing(step):
            return left_s
        if step.op.is_wait and not self._run.is_in_background:
            await self._lock.check_held(number)  # the time may have passed while this console was suspended
        choice = await self._ask_operator(number, step, result, reader) if step.timeout_choices else "undo"
        if choice == "wait":
            return inf
        if choice == "end-sessions":
            self._forced_step = number
            self._guard.tolerate_brief_outage()
            if step.end_sessions_operation:
                await self._sender.send(
                    number, step.end_sessions_operation, "end the remaining sessions", step.timeout_s
                )
        return None if choice in ("undo", CUT_OFF) else step.timeout_s

    async def _ask_operator(self, number: int, step: Step, result: ProofResult, reader: ProofEvaluator) -> str:
        run = self._run
        preset = str(run.plan.parameters.get("at-deadline", "ask"))
        if preset == "end-sessions" and self._forced_step == number:
            return "undo"  # new sessions arrive: to end them again and again would only cause errors
        if preset in step.timeout_choices:
            return preset
        run.choice = None
        await run.emit(
            EventKind.STEP_STARTED, number, f"{result.message} after {step.timeout_s:g} s", step.timeout_choices
        )

        async def read_choice() -> str:
            if run.choice and run.choice in step.timeout_choices:
                return run.choice
            latest = await reader.evaluate()
            if self._should_end_wait(reader.snapshot) or latest.is_satisfied or latest.is_permanent_failure:
                return "extend"  # a stop ends the wait; without sessions there is nothing to choose
            return "extend" if latest.is_advancing and self._waits_while_advancing(step) else ""

        return await wait_until(read_choice, inf)

    async def _roll_back(self, last: int, unapplied: Container[int], *, is_requested: bool = False) -> RollbackReport:
        """Roll back this step and all before it. If an operator has requested that, each stop is judged again."""
        plan = self._run.plan
        report = RollbackReport(plan, describe_copy_leftover(plan, last, self._cluster.poller.snapshot()))
        for number in range(last, 0, -1):
            step = self._run.plan.steps[number - 1]
            if step.undo is None:
                if not step.op.is_wait and number not in unapplied:
                    report.add_final_step(number)
                continue
            if step.undo.stopped_service:
                await self._finish_requests(number)
            is_judged = is_requested and step.undo.interrupts_service
            if is_judged and (problem := await self._gate.wait_before_rollback(number)):
                report.add_remaining_steps(
                    number, f"step {number} was not rolled back: {problem}", self._describe_recovery(number)
                )
                break
            try:
                result = await self._roll_back_step(number, step, step.undo)
                if not (result.is_satisfied or is_requested) and number in unapplied and step.op.stopped_service:
                    result = await self._prove_still_running(step.op.stopped_service, result)
            except LockLost as lost:
                report.add_remaining_steps(
                    number, f"the rollback was stopped by {lost}", self._describe_recovery(number)
                )
                break
            report.add_result(number, result)
            if is_requested and result.is_satisfied and step.undo.started_failover:
                await asyncio.sleep(estimate_election_s(self._cluster.poller.snapshot(), step.undo.started_failover))
                self._clients.note_change()
            if not result.is_satisfied and step.undo_failure_stops_rollback:
                report.add_remaining_steps(number - 1)  # a server that does not start must not get traffic again
                break
        return report

    async def _roll_back_step(self, number: int, step: Step, undo: Operation) -> ProofResult:
        """Roll back one step and verify it. Raises LockLost."""
        if problem := await self._addresses.find_rejoin_problem(undo):
            return ProofResult(False, problem)
        description = f"roll back: {step.description}"
        answer = await self._sender.send(number, undo, description, step.timeout_s, rolls_back=True)
        began_s = time.monotonic()
        result = ProofResult(answer.accepted, answer.message)
        await self._follow_service(number, undo, answer)
        self._guard.tolerate_announced_outage(undo)
        self._clients.note_change()
        if not answer.refused and (problem := await self._addresses.bring_addresses_back(number, undo)):
            result = ProofResult(False, problem)
        elif step.undo_proof:  # also after a refusal: a node that refused the step itself is unchanged
            exits = self._exits if undo.started_service else None
            reader = ProofEvaluator(step.undo_proof, self._cluster, began_s, step.timeout_s, exits)

            def is_hopeless(seen: ProofResult) -> bool:
                is_recent = not seen.is_data_missing and time.monotonic() - began_s > POLL_DELAY_AFTER_REFUSAL_S
                return reader.service_exited or (answer.refused and is_recent)

            result = await wait_until(reader.evaluate, step.timeout_s, holds=_is_satisfied, stop=is_hopeless)
            if reader.service_exited:
                await self._show_log(number)
            elif answer.refused and not result.is_satisfied:
                result = replace(result, message=f"{answer.message}; {result.message}")
        await self._cluster.record(self._run, events.StepUndone(evidence=result.message), step=number)
        if result.is_satisfied:
            await self._run.emit(EventKind.UNDONE, number, result.message)
        return result

    async def _prove_still_running(self, name: str, failure: ProofResult) -> ProofResult:
        """After a refused stop. A service that has never stopped is unchanged, also if it did not work before."""
        began_s = time.monotonic()
        snapshot = await self._cluster.poller.refresh(background=False, nodes=(name,))
        result = HasServiceState(name, ServiceState.RUNNING).evaluate(snapshot, time.monotonic() - began_s)
        return result if result.is_satisfied else failure

    async def _finish_requests(self, number: int) -> str:
        """Before the stop of a server that may have had traffic again, repeat the wait; return what is left then."""
        waits = [step for step in self._run.plan.steps[:number] if step.proof.waits_for_sessions]
        wait = waits[-1] if waits else self._plan_wait(self._run.plan.steps[number - 1].timeout_s)
        if wait is None:
            return ""
        await self._run.emit(EventKind.STEP_STARTED, number, wait.description)
        reader = ProofEvaluator(wait.proof, self._cluster, time.monotonic(), wait.timeout_s)
        evaluate = partial(reader.evaluate, sessions_ended=bool(self._forced_step))
        result = await wait_until(evaluate, wait.timeout_s, holds=_is_satisfied)
        return "" if result.is_satisfied else result.message

    def _plan_wait(self, deadline_s: float) -> Step | None:
        """For a plan without such a wait: one for the pools in which its target gets no new requests."""
        snapshot = self._cluster.poller.snapshot()
        server = snapshot.find_app_server(self._run.plan.target)
        if server is None:
            return None
        entries = [entry for entry in server.known_pool_entries if entry.admin is not Admin.READY]
        return make_session_wait_step(snapshot, server, entries, deadline_s)

    def _describe_recovery(self, last: int) -> str:
        """The commands that end the run. A rollback is named only if the steps up to `last` allow one."""
        run = self._run
        resume = f"`watchkeeper journal resume {run.id}` resumes the run"
        return f"{resume}, `undo {run.id}` rolls it back" if self._can_roll_back(last) else resume

    def _can_roll_back(self, last: int) -> bool:
        plan = self._run.plan
        return not any(prevents_rollback(plan, step) for step in plan.steps[:last])


def _is_satisfied(result: ProofResult) -> bool:
    return result.is_satisfied
