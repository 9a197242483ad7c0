"""Runs the steps of one plan in their order, until all are proved or a signal ends the run.

step_prover.py sends and proves each step, and run_ender.py reacts to a signal. After the last step, client_proof.py
decides whether the run is done.
"""

import time
from collections.abc import Awaitable
from contextlib import AbstractAsyncContextManager
from functools import reduce
from math import inf

from console.base.values.outcome import Outcome
from console.change.engine.client_proof import ClientResult
from console.change.engine.cluster_lock import ClusterLock, LockLost
from console.change.engine.copy_wait import MemberLeft
from console.change.engine.ending import Signal, SignalKind, returns_first_server
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.member_drain import MemberDrain, suggest_way_on
from console.change.engine.reconcile import is_step_down_before_stop
from console.change.engine.remaining_clients import describe_missed_clients
from console.change.engine.return_proof import describe_failed_return
from console.change.engine.rollback import Rollback
from console.change.engine.run import Run
from console.change.engine.run_ender import CHECK_CLUSTER_HINT, RunEnder, RunResult
from console.change.engine.run_guards import RunGuards
from console.change.engine.saved_states import describe_unsaved_state
from console.change.engine.shutdown_wait import ShutdownWait
from console.change.engine.state_keeper import StateKeeper
from console.change.engine.step_prover import ServiceDegraded, StepProver
from console.change.operations.members.handover import adopt_present_primary
from console.change.operations.members.long_writes import CUT_OFF
from console.change.planning.rules.servers import returns_failed_server
from console.change.values.action import DOWNTIME_PARAMETER
from console.change.values.events import join_sentences
from console.change.values.plan import Detour, Step
from console.change.values.proof import ProofResult
from console.cluster.availability.returned_server import ReturnedServer
from console.cluster.snapshot import Admin


class StepRunner:
    """Goes through the steps of one run, forwards or backwards."""

    def __init__(self, run: Run, cluster: LiveCluster, lock: ClusterLock) -> None:
        self._run = run
        self._cluster = cluster
        self._sender = StateKeeper(run, cluster, lock)
        self._guards = RunGuards(run, cluster, self._sender)
        self._prover = StepProver(run, cluster, lock, self._sender, self._guards)
        self._rollback = Rollback(run, cluster, self._sender, self._guards, self._prover)
        self.ender = RunEnder(run, cluster, self._guards, self._rollback)
        self.member_drain = MemberDrain(run, cluster.poller)
        self.shutdown_wait = ShutdownWait(run, cluster, self._sender)

    @property
    def has_sent_operation(self) -> bool:
        return self._sender.has_sent_operation

    def keep_states(self) -> AbstractAsyncContextManager[None]:
        """Restore the states of servers after a reload by another program, during this block."""
        return self._sender.keep_states()

    async def observe_traffic(self) -> None:
        """Measure the traffic. Call this before the run is checked on fresh data, because it can take some seconds."""
        await self._guards.clients.observe_traffic(self._run.plan)

    async def run(self, first: int) -> RunResult:
        """Run this step and all after it; a rollback after a failure also includes the steps before it."""
        self._guards.record_baseline()
        for number in range(first, len(self._run.plan.steps) + 1):
            if result := await self._run_step(number, first):
                return result
            if self.ender.has_given_up_hand_back:
                break
        return await self._conclude()

    async def roll_back(self, last: int) -> RunResult:
        """Roll back this step and all before it. Steps without a rollback must not be in effect."""
        self._guards.clients.record_baseline()
        report = await self._rollback.roll_back_all(last, unapplied=range(1, last + 1), is_requested=True)
        if report.has_problems:
            return Outcome.UNKNOWN, join_sentences(report.describe(), CHECK_CLUSTER_HINT)
        summary = f"rolled back; {report.describe_leftovers()}" if report.has_attempts else "nothing to roll back"
        if any(is_step_down_before_stop(self._run.plan, step) for step in self._run.plan.steps[:last]):
            summary = "; ".join(["rolled back", "the Primary was not moved back", *report.leftovers])
        if report.has_attempts and (failure := (await self._guards.measure_clients()).failure):
            self._run.stopped_by_guard = True
            summary = join_sentences(f"{summary}, but {failure}", CHECK_CLUSTER_HINT)
        elif missed := describe_missed_clients(self._run.confirmed_plan, self._cluster.poller.snapshot()):
            self._run.stopped_by_guard = True
            summary = f"rolled back, but {missed}"
        return Outcome.DONE, f"{self._run.plan.title}: {summary}"

    async def _run_step(self, number: int, first: int) -> RunResult | None:
        """The result of the run if it ends at this step; None if it continues."""
        run = self._run
        if run.plan.steps[number - 1].hands_back:
            run.plan = adopt_present_primary(run.plan, self._cluster.poller.snapshot(), self._cluster.plugins)
        step = run.plan.steps[number - 1]  # a wait for a copy updates the steps after it
        if signal := await self._prepare_step(number, step, first):
            return await self.ender.react(number, signal)
        async with self._guards.addresses.watch_step(step), self.member_drain.watch_step(step):
            signal = await self._prove_and_watch(number, step)
            return await self.ender.react(number, signal) if signal else None

    async def _prepare_step(self, number: int, step: Step, first: int) -> Signal | None:
        """Why this step must not start, after the waits before it; None if it may."""
        async for wait in self.member_drain.plan_waits(number):
            if signal := await self._drain_member(number, wait):
                return signal
            first = 0  # time has passed, so even the first step is judged again
        problem = await self._guards.gate.wait_before_step(number, first)
        if not problem and step.op.stopped_service and self._sender.has_restored_state:
            problem = await self._prover.finish_requests(number)
        problem = problem or await self._shorten_shutdown(number, step)
        fault = "" if problem else await self._guards.addresses.find_rejoin_problem(step.op)
        if self._run.stopped_by:
            return Signal(SignalKind.STOP_REQUESTED)
        if problem:
            return Signal(SignalKind.STEP_BLOCKED, problem)
        return Signal(SignalKind.REJOIN_BLOCKED, fault) if fault else None

    async def _shorten_shutdown(self, number: int, step: Step) -> str | None:
        """Why the stop of a member must not start any more: the attempt takes time, so its precondition is repeated."""
        member = self.shutdown_wait.find_waiting_member(step.op.stopped_service)
        if member is None or self._run.stopped_by:
            return None
        try:
            await self.shutdown_wait.shorten(number, member)
        except LockLost as lost:
            self._run.stop(str(lost))
        return await self._guards.gate.wait_before_step(number, first=number) or None

    async def _drain_member(self, number: int, wait: Step) -> Signal | None:
        """Why the step must not start after this wait; None if it may."""
        result = await self._await_proof(self._prover.prove_extra_wait(number, wait))
        if isinstance(result, Signal):
            return result
        if result.is_satisfied or self._run.choice == CUT_OFF:
            return None
        return Signal(SignalKind.STEP_BLOCKED, join_sentences(result.message, suggest_way_on(self._run.plan, wait)))

    async def _prove_and_watch(self, number: int, step: Step) -> Signal | None:
        """What has gone wrong in this step, or for clients after it; None if nothing has."""
        guards = self._guards
        began_s = time.monotonic()
        result = await self._await_proof(self._prover.send_and_prove(number, step))
        if isinstance(result, Signal):
            return result
        harm = await guards.service.watch_after_step(number, began_s) if result.is_satisfied else ""
        if guards.addresses.failure:
            return Signal(SignalKind.MOVE_FAILED, guards.addresses.failure)
        if failure := guards.service.describe_server_failure():
            return Signal(SignalKind.SERVER_FAILED, failure)
        if result.has_command_failed:
            return Signal(SignalKind.COMMAND_FAILED, result.message)
        if not result.is_satisfied:
            kind = SignalKind.COPY_UNFINISHED if result.is_copying else SignalKind.PROOF_FAILED
            return Signal(kind, result.message, is_step_unchanged=result.is_unchanged)
        return Signal(SignalKind.WORSE_AFTER_STEP, harm) if harm else None

    async def _await_proof(self, proving: Awaitable[ProofResult | None]) -> ProofResult | Signal:
        """The result of the proof, or the signal that has ended the wait for it."""
        try:
            return await proving or Signal(SignalKind.STOP_REQUESTED)
        except LockLost as lost:
            self._run.stop(str(lost))
            return Signal(SignalKind.STOP_REQUESTED)
        except ServiceDegraded as error:
            return Signal(SignalKind.WORSE_DURING_WAIT, str(error))
        except MemberLeft as removal:
            return Signal(SignalKind.MEMBER_LEFT, str(removal))

    async def _conclude(self) -> RunResult:
        """The result after all steps are proved. The run is done if its purpose holds for clients."""
        plan = self._run.plan
        signal = await self._check_clients()
        if signal and (result := await self.ender.react(len(plan.steps), signal)):
            return result
        summary = f"{plan.title}: {'done' if plan.steps else 'no change needed'}"
        return Outcome.DONE, reduce(join_sentences, [*self.ender.warnings, *self._prover.caveats], summary)

    async def _check_clients(self) -> Signal | None:
        """Why the run is not done after its last step; None if it is."""
        plan = self._run.plan
        if plan.detour and self._has_interrupted_detour(plan.detour):
            return Signal(SignalKind.DETOUR_FOUND)
        if plan.steps and (result := await self._measure_after_last_step()).failure:
            do_others_work = result.do_some_succeed and self._are_other_servers_serving()
            return Signal(SignalKind.CLIENTS_FAIL, result.failure, do_other_servers_work=do_others_work)
        if failure := self._guards.service.describe_server_failure():  # it may have begun during that measurement
            return Signal(SignalKind.SERVER_FAILED, failure)
        missed = (
            describe_missed_clients(plan, self._cluster.poller.snapshot())
            or await describe_failed_return(plan, self._cluster)
            or await self._describe_volatility()
        )
        return Signal(SignalKind.CLIENTS_MISSED, missed) if missed else None

    async def _describe_volatility(self) -> str:
        """Why a reload would undo the change. That must not stop the return of the next server after a downtime."""
        plan = self._run.plan
        if unsaved := await describe_unsaved_state(plan, self._cluster):
            self.ender.warnings.append(unsaved)
            self.ender.is_volatile = True
        ends_downtime = DOWNTIME_PARAMETER in plan.parameters and plan.effect.returns_to_service
        if ends_downtime or not self.ender.is_volatile:
            return ""
        text = reduce(join_sentences, self.ender.warnings)
        return text[0].lower() + text[1:]

    async def _measure_after_last_step(self) -> ClientResult:
        """What clients get now. The requests of the first server after a downtime count from the start or resume."""
        run = self._run
        guards = self._guards
        if not returns_first_server(run.plan):
            may_be_own_errors = run.has_failed_client_proof or returns_failed_server(guards.clients.before, run.plan)
            return await guards.measure_clients(has_failed_before=may_be_own_errors)
        server = guards.service.returned_server or ReturnedServer(name=run.plan.target, before=guards.clients.before)
        result = await guards.clients.measure_first_return(run.plan, server)
        run.client_proof_note = result.note
        return result

    def _are_other_servers_serving(self) -> bool:
        snapshot = self._cluster.poller.snapshot()
        returned = snapshot.find_server_of_service(self._run.plan.target)
        others = [s for s in snapshot.app_servers if s is not returned and Admin.READY in s.admin_states]
        return bool(others) and all(server.is_serving for server in others)

    def _has_interrupted_detour(self, detour: Detour) -> bool:
        """Whether the detour was taken, but not completed.

        The console has then died after the move. An operator who has moved the address instead has left a hold.
        """
        snapshot = self._cluster.poller.snapshot()
        is_moved = detour.step.proof.evaluate(snapshot, inf).is_satisfied
        return is_moved and not snapshot.find_hold(self._run.plan.target)
