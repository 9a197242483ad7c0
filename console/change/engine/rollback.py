"""Rolls the steps of a run back in reverse order, and proves each rollback."""

import asyncio
import time
from collections.abc import Container

from msgspec.structs import replace

from console.base.system.waiting import wait_until
from console.change.engine.cluster_lock import LockLost
from console.change.engine.copy_wait import describe_copy_leftover
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.proof_reader import POLL_DELAY_AFTER_REFUSAL_S, ProofEvaluator, is_satisfied
from console.change.engine.rollback_report import RollbackReport, describe_recovery
from console.change.engine.run import Run
from console.change.engine.run_guards import RunGuards
from console.change.engine.sender import SendResult
from console.change.engine.state_keeper import StateKeeper
from console.change.engine.step_prover import StepProver
from console.change.engine.wait_progress import WaitProgress
from console.change.journal import events
from console.change.operations.balancers.failover import estimate_election_s
from console.change.operations.nodes.proofs import HasServiceState
from console.change.values.events import EventKind
from console.change.values.operation import Operation
from console.change.values.plan import Step
from console.change.values.proof import Proof, ProofResult
from console.cluster.snapshot import Admin, ServiceState, Snapshot


class Rollback:
    """Rolls back the steps of one run, and waits for the proof of each rollback."""

    def __init__(
        self, run: Run, cluster: LiveCluster, sender: StateKeeper, guards: RunGuards, prover: StepProver
    ) -> None:
        self._run = run
        self._cluster = cluster
        self._sender = sender
        self._guards = guards
        self._prover = prover
        self._before_return: Snapshot | None = None
        """The cluster right before a rollback gave its server clients again."""

    async def roll_back_all(
        self, last: int, unapplied: Container[int], *, is_requested: bool = False
    ) -> RollbackReport:
        """Roll back this step and all before it. If an operator has requested that, each stop is judged again.

        A server that it has restarted and returned is as before only if it serves its clients.
        """
        report = await self._roll_back_steps(last, unapplied, is_requested=is_requested)
        has_restarted = any(step.op.stopped_service for step in self._run.plan.steps[:last])
        if self._before_return is None or not has_restarted or report.has_problems:
            return report
        if failure := await self._guards.service.watch_rolled_back_server(self._before_return):
            report.add_failing_server(failure)
        return report

    async def _roll_back_steps(self, last: int, unapplied: Container[int], *, is_requested: bool) -> RollbackReport:
        plan = self._run.plan
        report = RollbackReport(plan, describe_copy_leftover(plan, last, self._cluster.poller.snapshot()))
        for number in plan.list_steps_to_roll_back(last):
            step = self._run.plan.steps[number - 1]
            if step.undo is None:
                if not step.op.is_wait and number not in unapplied:
                    report.add_final_step(number)
                continue
            if step.undo.stopped_service:
                await self._prover.finish_requests(number)
            is_judged = is_requested and step.undo.interrupts_service
            if is_judged and (problem := await self._guards.gate.wait_before_rollback(number)):
                report.add_remaining_steps(
                    number, f"step {number} was not rolled back: {problem}", describe_recovery(self._run, number)
                )
                break
            try:
                result = await self._roll_back_step(number, step, step.undo)
                if not (result.is_satisfied or is_requested) and number in unapplied and step.op.stopped_service:
                    result = await self._prove_still_running(step.op.stopped_service, result)
            except LockLost as lost:
                report.add_remaining_steps(
                    number, f"the rollback was stopped by {lost}", describe_recovery(self._run, number)
                )
                break
            report.add_result(number, result)
            if is_requested and result.is_satisfied and step.undo.started_failover:
                await asyncio.sleep(estimate_election_s(self._cluster.poller.snapshot(), step.undo.started_failover))
                self._guards.clients.note_change()
            if not result.is_satisfied and step.undo_failure_stops_rollback:
                report.add_remaining_steps(number - 1)  # a server that does not start must not get traffic again
                break
        return report

    async def roll_back_one(self, number: int, step: Step) -> ProofResult:
        """Roll back this step, and leave those before it in effect."""
        assert step.undo
        try:
            return await self._roll_back_step(number, step, step.undo)
        except LockLost as lost:
            return ProofResult(False, f"stopped by {lost}")

    async def _roll_back_step(self, number: int, step: Step, undo: Operation) -> ProofResult:
        """Roll back one step and verify it. Raises LockLost."""
        if problem := await self._guards.addresses.find_rejoin_problem(undo):
            return ProofResult(False, problem)
        if undo.new_admin_state is Admin.READY:
            self._before_return = self._cluster.poller.snapshot()
        description = f"roll back: {step.description}"
        answer = await self._sender.send(number, undo, description, step.timeout_s, rolls_back=True)
        began_s = time.monotonic()
        result = ProofResult(answer.accepted, answer.message)
        await self._guards.starts.note_answer(number, undo, answer)
        self._guards.service.tolerate_announced_outage(undo)
        self._guards.clients.note_change()
        if not answer.refused and (problem := await self._guards.addresses.bring_addresses_back(number, undo)):
            result = ProofResult(False, problem)
        elif self._is_down_as_before(undo, answer):
            result = ProofResult(True, f"{undo.started_service} was down before the run, so it is not waited for")
        elif step.undo_proof:  # also after a refusal: a node that refused the step itself is unchanged
            result = await self._prove_undo(number, step, step.undo_proof, answer, began_s)
        await self._cluster.record(self._run, events.StepUndone(evidence=result.message), step=number)
        if result.is_satisfied:
            await self._run.emit(EventKind.UNDONE, number, result.message)
        return result

    def _is_down_as_before(self, undo: Operation, answer: SendResult) -> bool:
        """Whether the service is started again, or fails to start as it did before. A rollback repairs nothing."""
        node = self._guards.starts.down_before
        return node is not None and undo.started_service == node.name and (answer.accepted or node.is_in_restart_loop)

    async def _prove_undo(
        self, number: int, step: Step, proof: Proof, answer: SendResult, began_s: float
    ) -> ProofResult:
        exits = self._guards.starts.exits if step.undo and step.undo.started_service else None
        reader = ProofEvaluator(proof, self._cluster, began_s, step.timeout_s, exits)
        progress = WaitProgress(self._run, number)

        async def evaluate() -> ProofResult:
            seen = await reader.evaluate()
            await progress.note_late_proof(proof, seen)
            return seen

        def is_hopeless(seen: ProofResult) -> bool:
            is_recent = not seen.is_data_missing and time.monotonic() - began_s > POLL_DELAY_AFTER_REFUSAL_S
            return reader.service_exited or seen.is_copying or (answer.refused and is_recent)

        result = await wait_until(evaluate, step.timeout_s, holds=is_satisfied, stop=is_hopeless)
        if reader.service_exited:
            await self._guards.starts.show_log(number)
        elif answer.refused and not result.is_satisfied:
            return replace(result, message=f"{answer.message}; {result.message}")
        return result

    async def _prove_still_running(self, name: str, failure: ProofResult) -> ProofResult:
        """Return a success if the service still runs after a refused stop, and otherwise the `failure`.

        A service that has never stopped is unchanged, also if it did not work before.
        """
        began_s = time.monotonic()
        snapshot = await self._cluster.poller.refresh(background=False, nodes=(name,))
        result = HasServiceState(name, ServiceState.RUNNING).evaluate(snapshot, time.monotonic() - began_s)
        return result if result.is_satisfied else failure
