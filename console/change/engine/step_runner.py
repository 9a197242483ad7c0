"""Runs the steps of one plan, and rolls them back.

For every step: send its operation, then wait for its proof on newer data. After a lost answer the result is unknown
until the cluster has been read again. A step that fails is rolled back together with those before it, in reverse order.
"""

import asyncio
import time
from collections.abc import Container

from msgspec.structs import replace

from console.change.engine.cluster_lock import ClusterLock, LockLost
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.precondition import unexpected
from console.change.engine.proof_reader import ProofReader
from console.change.engine.run import Run
from console.change.engine.sender import Answer, Sender
from console.change.engine.service_guard import ServiceGuard
from console.change.model.events import EventKind, Outcome, sentences
from console.change.model.operation import Op, Wait
from console.change.model.plan import Step
from console.change.model.proof import Proof, ProofResult
from console.change.nodes.failed_start import ExitDetector, read_last_lines
from console.change.nodes.operations import TurnService
from console.change.pools.proofs import NoSessions
from console.change.pools.servers import wait_idle
from console.cluster.snapshot import Admin, Snapshot

LOOK_EVERY_S = 0.1
"""Interval between two evaluations of a proof."""
REFUSED_S = 1.0
"""Age that data must exceed after a refused rollback: an earlier poll may still show the state before it."""
CHECK_FIRST = "Check the cluster before any other change"


class ServiceHarmed(Exception):
    """Requests or writes got worse; the message says how."""


class StepRunner:
    """Sends, proves and rolls back the steps of one run."""

    def __init__(self, run: Run, cluster: LiveCluster, lock: ClusterLock) -> None:
        self._run = run
        self._cluster = cluster
        self._lock = lock
        self._sender = Sender(run, cluster, lock)
        self._guard = ServiceGuard(run, cluster.watch)
        self._ended = 0
        """The last step whose remaining sessions were ended."""
        self._start: ExitDetector | None = None
        """Follows the service that this run has started, until the run stops it."""

    @property
    def has_sent(self) -> bool:
        """Whether any operation was sent."""
        return self._sender.has_sent

    async def run(self, first: int) -> tuple[Outcome, str]:
        """Run this step and all after it; after a failure, roll back to the first step of the plan."""
        run = self._run
        self._guard.begin()
        for number, step in enumerate(run.plan.steps[first - 1 :], first):
            if run.stopped_by:
                return await self._stopped(number - 1)
            if problem := await unexpected(step, self._cluster.watch):
                return await self._failed(number, f"step {number} was not started: {problem}", last=number - 1)
            began_s = time.monotonic()
            try:
                result = await self._run_step(number, step)
            except LockLost as lost:
                run.stop(str(lost))
                result = None
            except ServiceHarmed as harmed:
                return self._stop_for_harm(number - 1, str(harmed))
            if result is None:
                return await self._stopped(number - 1)
            if not result.holds:
                unapplied = {number} if result.unchanged else ()
                return await self._failed(number, result.says, last=number, unapplied=unapplied)
            if harm := await self._guard.find_harm_after(number, began_s):
                return self._stop_for_harm(number, harm)
        return Outcome.DONE, f"{run.plan.title}: {'done' if run.plan.steps else 'no change needed'}"

    async def roll_back(self, last: int) -> tuple[Outcome, str]:
        """Roll back this step and all before it. Steps without a rollback must not be in effect."""
        count, problem = await self._roll_back(last, unapplied=range(1, last + 1))
        if problem:
            return Outcome.UNKNOWN, sentences(problem, CHECK_FIRST)
        return Outcome.DONE, f"{self._run.plan.title}: " + (
            "rolled back; no changes remain" if count else "nothing to roll back"
        )

    async def _stopped(self, done: int) -> tuple[Outcome, str]:
        """The run ends between two steps."""
        run = self._run
        await self._cluster.record(run, "session.lost", reason=run.stopped_by, detail={"steps_done": done})
        remains = f"Completed steps remain; {self._next_commands}" if done else "No changes were made"
        at = f"after step {done} of {len(run.plan.steps)}" if done else "before the first step"
        return Outcome.PARTIAL, f"stopped by {run.stopped_by} {at}. {remains}"

    def _stop_for_harm(self, done: int, harm: str) -> tuple[Outcome, str]:
        """The run ends because service got worse; the operator decides, as the cause may be another one."""
        run = self._run
        run.stopped_for_harm = not run.stopped_by
        return Outcome.PARTIAL, (
            f"service got worse after step {done} of {len(run.plan.steps)}: {harm}. No further step was started. "
            f"`watchkeeper journal undo {run.id}` rolls the run back, `resume {run.id}` completes it"
        )

    async def _failed(
        self, number: int, reason: str, *, last: int, unapplied: Container[int] = ()
    ) -> tuple[Outcome, str]:
        """A step has failed: roll back the step `last` and all before it."""
        await self._run.tell(EventKind.FAILED, number, reason)
        count, problem = await self._roll_back(last, unapplied)
        if problem:
            return Outcome.UNKNOWN, sentences(f"{reason}; {problem}", CHECK_FIRST)
        return Outcome.FAILED, sentences(reason, "Rolled back; no changes remain" if count else "No changes were made")

    async def _run_step(self, number: int, step: Step) -> ProofResult | None:
        """Result of the proof; None if a stop ended a step that only waits. Raises LockLost before the operation."""
        began_s = time.monotonic()
        answer = await self._sender.send(number, step.op, step.does, step.patience_s)
        await self._follow_service(number, step.op, answer)
        if answer.refused and not (step.op.causes_election and await self._holds_anyway(step.proof, began_s)):
            return ProofResult(False, answer.says, unchanged=True)
        if not answer.accepted:
            message = sentences(answer.says, "Result unknown, checking the cluster")
            await self._run.tell(EventKind.UNKNOWN, number, message)
        reader = ProofReader(step.proof, self._cluster, began_s, step.patience_s, self._start)
        result = await self._prove(number, step, reader)
        if reader.service_exited:
            await self._show_log(number)
        if result is None:
            return None
        outcome = "success" if result.holds else "failure"
        await self._cluster.record(
            self._run, "step.verified", step=number, outcome=outcome, detail={"seen": result.says}
        )
        if result.holds:
            await self._run.tell(EventKind.PROVED, number, result.says)
        elif not result.final:
            return replace(result, says=f"timed out after {step.patience_s:g} s: {result.says}")
        return result

    async def _follow_service(self, number: int, op: Op, answer: Answer) -> None:
        """After a start, watch for an exit of the service; if the start has failed, show its log."""
        if isinstance(op, TurnService):
            self._start = ExitDetector(op.node, confirmed=answer.accepted) if op.verb == "start" else None
            if self._start and answer.refused:
                await self._show_log(number)

    async def _show_log(self, number: int) -> None:
        for line in await read_last_lines(self._cluster.reach, self._run.plan.target, self._cluster.secrets):
            await self._run.tell(EventKind.DOING, number, line)

    async def _holds_anyway(self, proof: Proof, began_s: float) -> bool:
        """After a refusal: the replica set may have elected by itself the Primary that this step was for."""
        reader = ProofReader(proof, self._cluster, began_s, REFUSED_S)
        while True:
            holds = (await reader.evaluate()).holds
            if holds or time.monotonic() - began_s > REFUSED_S:
                return holds
            await asyncio.sleep(LOOK_EVERY_S)

    async def _prove(self, number: int, step: Step, reader: ProofReader) -> ProofResult | None:
        """Wait until the proof holds for `steady_s`, the step times out, or (for a wait) the run is stopped."""
        ends_s: float | None = time.monotonic() + step.patience_s
        held_since_s: float | None = None
        reported = ""
        while True:
            result, now_s = await reader.evaluate(sessions_ended=bool(self._ended)), time.monotonic()
            if result.holds:
                held_since_s = now_s if held_since_s is None else held_since_s
                if now_s - held_since_s >= step.steady_s:
                    return result
            elif result.final:
                return result
            else:
                held_since_s = None
                if ends_s is not None and now_s >= ends_s:
                    ends_s = await self._at_deadline(number, step, result, reader)
                    if ends_s == 0:
                        return result
                if step.asks and not result.blind and result.says != reported:
                    reported = result.says
                    await self._run.tell(EventKind.DOING, number, reported)
            if isinstance(step.op, Wait) and self._ends_wait(reader.snapshot):
                return None
            await asyncio.sleep(LOOK_EVERY_S)

    def _ends_wait(self, snapshot: Snapshot) -> bool:
        """Whether the run was stopped. Raises ServiceHarmed: clients must not fail for the rest of a long wait."""
        if harm := self._guard.find_harm(snapshot):
            raise ServiceHarmed(harm)
        return bool(self._run.stopped_by)

    async def _at_deadline(self, number: int, step: Step, result: ProofResult, reader: ProofReader) -> float | None:
        """New deadline by the monotonic clock; None: no deadline; 0: give up."""
        if isinstance(step.op, Wait):
            await self._lock.check(number)  # the time may have passed while this console was suspended
        choice = await self._choice(number, step, result, reader) if step.asks else "undo"
        if choice == "wait":
            return None
        if choice == "end-sessions":
            self._ended = number
            self._guard.expect_interruption()
            if step.ends:
                await self._sender.send(number, step.ends, "end the remaining sessions", step.patience_s)
        return 0 if choice == "undo" else time.monotonic() + step.patience_s

    async def _choice(self, number: int, step: Step, result: ProofResult, reader: ProofReader) -> str:
        run = self._run
        preset = str(run.plan.parameters.get("at-deadline", "ask"))
        if preset == "end-sessions" and self._ended == number:
            return "undo"  # new sessions arrive: to end them again and again would only cause errors
        if preset in step.asks:
            return preset
        run.choice = None
        await run.tell(EventKind.DOING, number, f"{result.says} after {step.patience_s:g} s", step.asks)
        while run.choice is None or run.choice not in step.asks:
            result = await reader.evaluate()
            if run.stopped_by or result.holds or result.final:
                return "extend"  # a stop ends the wait; without sessions there is nothing to choose
            await asyncio.sleep(LOOK_EVERY_S)
        return run.choice

    async def _roll_back(self, last: int, unapplied: Container[int]) -> tuple[int, str]:
        """Roll back this step and all before it; return how many were, and why the others were not."""
        count, problem = 0, ""
        for number in range(last, 0, -1):
            step = self._run.plan.steps[number - 1]
            if step.undo is None:
                if not isinstance(step.op, Wait) and number not in unapplied:
                    problem = problem or f"step {number} cannot be rolled back: {step.undo_says}"
                continue
            try:
                failure = await self._roll_back_step(number, step, step.undo)
            except LockLost as lost:
                return count, "; ".join(filter(None, (problem, self._not_rolled_back(number, lost))))
            count += not failure
            problem = problem or failure
            if failure and step.stops_rollback:
                break  # a server that does not start must not get traffic again
        return count, problem

    async def _roll_back_step(self, number: int, step: Step, undo: Op) -> str:
        """Roll back one step and verify it; return why it failed, or an empty string. Raises LockLost."""
        if isinstance(undo, TurnService) and undo.verb == "stop":
            await self._finish_requests(number)
        answer = await self._sender.send(number, undo, f"roll back: {step.does}", step.patience_s, rolls_back=True)
        began_s = time.monotonic()
        seen = ProofResult(answer.accepted, answer.says)
        await self._follow_service(number, undo, answer)
        start = self._start if isinstance(undo, TurnService) else None
        reader = step.undone and ProofReader(step.undone, self._cluster, began_s, step.patience_s, start)
        while reader:
            # Also after a refusal: a node that refused the step itself is unchanged.
            seen = await reader.evaluate()
            if reader.service_exited:
                await self._show_log(number)
                break
            if answer.refused and not seen.holds:
                seen = replace(seen, says=f"{answer.says}; {seen.says}")
            lasted_s = time.monotonic() - began_s
            refused = answer.refused and not seen.blind and lasted_s > REFUSED_S
            if seen.holds or refused or lasted_s > step.patience_s:
                break
            await asyncio.sleep(LOOK_EVERY_S)
        await self._cluster.record(self._run, "step.undone", step=number, detail={"seen": seen.says})
        if not seen.holds:
            return f"step {number} could not be rolled back: {seen.says}"
        await self._run.tell(EventKind.UNDONE, number, seen.says)
        return ""

    async def _finish_requests(self, number: int) -> None:
        """Before a rollback stops a server that may have had traffic again, repeat the wait up to its deadline."""
        waits = [step for step in self._run.plan.steps[:number] if isinstance(step.proof, NoSessions)]
        wait = waits[-1] if waits else self._plan_wait(self._run.plan.steps[number - 1].patience_s)
        if wait is None:
            return
        await self._run.tell(EventKind.DOING, number, wait.does)
        reader = ProofReader(wait.proof, self._cluster, time.monotonic(), wait.patience_s)
        ends_s = time.monotonic() + wait.patience_s
        while not (await reader.evaluate(sessions_ended=bool(self._ended))).holds:
            if time.monotonic() >= ends_s:
                break
            await asyncio.sleep(LOOK_EVERY_S)

    def _plan_wait(self, deadline_s: float) -> Step | None:
        """For a plan without such a wait: one for the pools in which its target gets no new requests."""
        snapshot = self._cluster.watch.snapshot()
        server = snapshot.app_server(self._run.plan.target)
        entries = tuple(entry for entry in server.known_pools if entry.admin is not Admin.READY) if server else ()
        return wait_idle(snapshot, server, entries, deadline_s) if server and entries else None

    def _not_rolled_back(self, last: int, lost: LockLost) -> str:
        """The steps that a lost lock leaves as they are, and how to continue."""
        steps = self._run.plan.steps[:last]
        left = [f"step {number} ({step.does})" for number, step in enumerate(steps, 1) if step.undo is not None]
        return f"the rollback was stopped by {lost}. Not rolled back: {', '.join(left)}. {self._next_commands}"

    @property
    def _next_commands(self) -> str:
        return f"`watchkeeper journal resume {self._run.id}` resumes the run, `undo {self._run.id}` rolls it back"
