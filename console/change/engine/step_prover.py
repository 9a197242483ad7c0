"""Sends the operation of one step, and waits for its proof on newer data.

After a lost answer the result is unknown until the cluster has been read again. At the time limit of a wait, the
operator can be asked what to do.
"""

import time
from collections.abc import Awaitable, Callable
from functools import partial
from math import inf

from msgspec.structs import replace

from console.base.system.waiting import wait_until
from console.change.engine.cluster_lock import ClusterLock
from console.change.engine.copy_wait import CopyWait, has_fixed_deadline
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.proof_reader import POLL_DELAY_AFTER_REFUSAL_S, ProofEvaluator, is_satisfied
from console.change.engine.run import Run
from console.change.engine.run_guards import RunGuards
from console.change.engine.state_keeper import StateKeeper
from console.change.engine.wait_progress import WaitProgress, describe_unmet_proof
from console.change.journal import events
from console.change.operations.members.long_writes import CUT_OFF
from console.change.operations.pools.session_wait import make_session_wait_step
from console.change.values.events import NO_ANSWER, EventKind, join_sentences
from console.change.values.plan import Step
from console.change.values.proof import Proof, ProofResult
from console.cluster.snapshot import Admin, Snapshot


class ServiceDegraded(Exception):
    """Requests or writes got worse during a wait; the message says how."""


class StepProver:
    """Sends each step of one run, and waits for its proof."""

    def __init__(
        self, run: Run, cluster: LiveCluster, lock: ClusterLock, sender: StateKeeper, guards: RunGuards
    ) -> None:
        self.caveats: list[str] = []
        """What the proofs could not measure."""
        self._run = run
        self._cluster = cluster
        self._lock = lock
        self._sender = sender
        self._guards = guards
        self._copy = CopyWait(run, cluster, lock, guards.record_baseline)
        self._forced_step = 0
        """The last step whose remaining sessions were ended."""
        self._deadline_choice = ""
        """What was chosen at the latest deadline, at the prompt or in advance."""

    async def send_and_prove(self, number: int, step: Step) -> ProofResult | None:
        """Send a step, and return the result of its proof; None if a stop has ended a wait.

        Raises LockLost, ServiceDegraded or MemberLeft.
        """
        began_s = time.monotonic()
        self._guards.starts.note_step(number)
        self._guards.service.note_operation(step.op)
        answer = await self._sender.send(number, step.op, step.description, step.timeout_s)
        await self._guards.starts.note_answer(number, step.op, answer)
        if answer.refused and not (step.op.causes_election and await self._holds_anyway(step.proof, began_s)):
            return ProofResult(False, answer.message, is_unchanged=True)
        if not answer.accepted:
            message = join_sentences(answer.message, "Result unknown, checking the cluster")
            await self._run.emit(EventKind.UNKNOWN, number, message)
        if not step.op.is_wait:
            self._guards.service.tolerate_announced_outage(step.op)
            self._guards.clients.note_change()
        await self._cluster.poller.read_for_proof(self._run.plan.target)
        reader = ProofEvaluator(step.proof, self._cluster, began_s, step.timeout_s, self._guards.starts.exits)
        progress = WaitProgress(self._run, number)
        prove = partial(self._prove, number, step, reader, progress)
        result = await (self._copy.wait(prove, reader, progress) if step.proof.waits_for_copy else prove())
        if result and result.is_copying:
            result = await self._wait_for_met_sync(number, partial(self._copy.wait, prove, reader, progress))
        if step.op.started_failover:  # the address moves later, and until then the former holder answers
            self._guards.clients.note_change()
        if reader.service_exited:
            self._run.has_service_exited = True
            await self._guards.starts.show_log(number)
        if result is None:
            return None
        result = replace(result, is_unchanged=True) if reader.service_exited else result
        outcome = "success" if result.is_satisfied else "failure"
        verified = events.StepVerified(evidence=result.message, has_service_exited=reader.service_exited or None)
        verified = replace(verified, output=result.output or None)
        await self._cluster.record(self._run, verified, step=number, outcome=outcome)
        if result.is_satisfied:
            self.caveats += [result.caveat] if result.caveat else []
            await self._run.emit(EventKind.STEP_VERIFIED, number, result.message)
        elif not result.is_permanent_failure:
            unmet = result.message if step.op.is_wait else describe_unmet_proof(step.proof, result)
            return replace(result, message=f"timed out after {step.timeout_s:g} s: {unmet}")
        return result

    async def _wait_for_met_sync(
        self, number: int, wait: Callable[[], Awaitable[ProofResult | None]]
    ) -> ProofResult | None:
        """The result of the wait, with `is_copying` if the sync must continue: only the choice `undo` ends it.

        Other consoles learn from the newest intent that a run without the lease is still alive.
        """
        run = self._run
        description = "wait for the initial sync; other changes can run meanwhile"
        intent = events.StepIntent(description=description, command="", waits_for_copy=True)
        await self._cluster.record(run, intent, step=number)
        await run.emit(EventKind.STEP_STARTED, number, description)
        run.syncing_step = number
        result = await wait()
        if result and (result.is_satisfied or result.is_permanent_failure or self._deadline_choice == "undo"):
            run.syncing_step = 0
        return result and replace(result, is_copying=bool(run.syncing_step))

    async def prove_extra_wait(self, number: int, wait: Step) -> ProofResult | None:
        """Prove a wait before the step `number` that is not part of the plan; the result is as in `send_and_prove`."""
        await self._run.emit(EventKind.STEP_STARTED, number, wait.description)
        reader = ProofEvaluator(wait.proof, self._cluster, time.monotonic(), wait.timeout_s)
        return await self._prove(number, wait, reader, WaitProgress(self._run, number))

    async def finish_requests(self, number: int) -> str | None:
        """Repeat the wait for sessions before a server that may have had traffic again is stopped.

        Return what is left then.
        """
        waits = [step for step in self._run.plan.steps[:number] if step.proof.waits_for_sessions]
        wait = waits[-1] if waits else self._plan_wait(self._run.plan.steps[number - 1].timeout_s)
        if wait is None:
            return None
        await self._run.emit(EventKind.STEP_STARTED, number, wait.description)
        reader = ProofEvaluator(wait.proof, self._cluster, time.monotonic(), wait.timeout_s)
        evaluate = partial(reader.evaluate, sessions_ended=bool(self._forced_step))
        result = await wait_until(evaluate, wait.timeout_s, holds=is_satisfied)
        if result.is_satisfied:
            return None
        return result.message or "no reason given"

    def _plan_wait(self, deadline_s: float) -> Step | None:
        """Return a wait for sessions, for a plan without one: in the pools where its target gets no new requests."""
        snapshot = self._cluster.poller.snapshot()
        server = snapshot.find_app_server(self._run.plan.target)
        if server is None:
            return None
        entries = [entry for entry in server.known_pool_entries if entry.admin is not Admin.READY]
        return make_session_wait_step(snapshot, server, entries, deadline_s)

    async def _holds_anyway(self, proof: Proof, began_s: float) -> bool:
        """Whether the proof holds despite a refusal: the replica set may have elected the wanted Primary by itself."""
        reader = ProofEvaluator(proof, self._cluster, began_s, POLL_DELAY_AFTER_REFUSAL_S)
        timeout_s = began_s + POLL_DELAY_AFTER_REFUSAL_S - time.monotonic()
        return (await wait_until(reader.evaluate, timeout_s, holds=is_satisfied)).is_satisfied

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
            self._guards.service.note_proof_result(step, result)
            if failure := self._guards.addresses.find_failure(reader.snapshot):
                return ProofResult(False, failure, is_permanent_failure=True)
            is_open = not (result.is_satisfied or result.is_permanent_failure)
            if is_open and (harm := self._guards.service.find_reason_to_roll_back(step, reader.snapshot, answered_s)):
                message = f"service got worse during step {number}: {harm}; {result.message}"
                return ProofResult(False, message, is_permanent_failure=True)
            self._run.command_output = result.output
            if is_open and (step.timeout_choices or step.proof.waits_for_command or self._run.is_in_background):
                await progress.note_result(result)
            else:
                await progress.note_late_proof(step.proof, result)
            return result

        def should_stop(result: ProofResult) -> bool:
            nonlocal is_stopped
            if self._is_final(result):
                return True
            is_stopped = (step.op.is_wait or self._run.is_in_background) and self._should_end_wait(reader.snapshot)
            return is_stopped or self._guards.service.have_requests_confirmed(step, reader.snapshot)

        timeout_s: float | None = step.timeout_s
        while timeout_s is not None:
            result = await wait_until(
                evaluate, timeout_s, holds=is_satisfied, stable_for_s=step.stable_for_s, stop=should_stop
            )
            if is_stopped:
                return None
            if result.is_satisfied or self._is_final(result):
                break
            timeout_s = await self._handle_timeout(number, step, result, reader, progress.advanced_s)
        return result

    def _is_final(self, result: ProofResult) -> bool:
        """Whether this wait ends without success: it is pointless, or must continue without the lock."""
        return result.is_permanent_failure or (result.is_copying and not self._run.is_in_background)

    def _waits_while_advancing(self) -> bool:
        return self._run.is_in_background and not has_fixed_deadline(self._run)

    def _should_end_wait(self, snapshot: Snapshot) -> bool:
        """Whether the run was stopped. Raises ServiceDegraded: clients must not fail for the rest of a long wait."""
        if self._run.is_in_background:
            self._copy.observe(snapshot)
        elif harm := self._guards.service.find_regression(snapshot):
            raise ServiceDegraded(harm)
        return bool(self._run.stopped_by)

    async def _handle_timeout(
        self, number: int, step: Step, result: ProofResult, reader: ProofEvaluator, advanced_s: float
    ) -> float | None:
        """How much longer to wait, in seconds; None: give up. `advanced_s` is when the wait has last advanced."""
        left_s = advanced_s + step.timeout_s - time.monotonic()
        if left_s > 0 and self._waits_while_advancing():
            return left_s
        if step.op.is_wait and not self._run.is_in_background:
            await self._lock.check_held(number)  # the time may have passed while this console was suspended
        choice = await self._ask_operator(number, step, result, reader) if step.timeout_choices else NO_ANSWER
        self._deadline_choice = choice
        if choice == "wait":
            return inf
        if choice == "end-sessions":
            self._forced_step = number
            self._guards.service.tolerate_brief_outage()
            if step.end_sessions_operation:
                await self._sender.send(
                    number, step.end_sessions_operation, "end the remaining sessions", step.timeout_s
                )
        return None if choice in ("undo", NO_ANSWER, CUT_OFF) else step.timeout_s

    async def _ask_operator(self, number: int, step: Step, result: ProofResult, reader: ProofEvaluator) -> str:
        run = self._run
        preset = str(run.plan.parameters.get("at-deadline", "ask"))
        if preset == "end-sessions" and self._forced_step == number:
            return "undo"  # new sessions arrive: to end them again and again would only cause errors
        if preset in step.timeout_choices:
            return preset
        run.choice = None
        question = f"{result.message} after {step.timeout_s:g} s"
        if run.syncing_step:
            question += f". A rollback stops {run.plan.target}, and an unfinished copy is lost"
        await run.emit(EventKind.STEP_STARTED, number, question, step.timeout_choices)

        async def read_choice() -> str:
            if run.choice and run.choice in (*step.timeout_choices, NO_ANSWER):
                return run.choice
            latest = await reader.evaluate()
            if self._should_end_wait(reader.snapshot) or latest.is_satisfied or self._is_final(latest):
                return "extend"  # a stop ends the wait; without sessions there is nothing to choose
            return "extend" if latest.is_advancing and self._waits_while_advancing() else ""

        return await wait_until(read_choice, inf)
