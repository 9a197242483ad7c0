"""Ends a run after a signal: it reads what ending.py must know, does what that chooses, and describes the result."""

from collections.abc import Container, Iterator
from functools import reduce

from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.engine.ending import Reaction, Signal, SignalKind, can_use_detour, choose_ending
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.reconcile import can_roll_back
from console.change.engine.responsibility import can_have_caused_failure
from console.change.engine.rollback import Rollback
from console.change.engine.rollback_report import describe_changes, describe_recovery
from console.change.engine.run import Run
from console.change.engine.run_guards import RunGuards
from console.change.journal import events
from console.change.operations.balancers.failover import can_hand_over_addresses
from console.change.operations.members.handover import describe_later_hand_back
from console.change.planning.planner import find_reversal
from console.change.values.events import EventKind, join_sentences
from console.change.values.plan import Plan
from console.cluster.repair.own_faults import find_own_fault
from console.cluster.routing.virtual_addresses import find_failover_status
from console.cluster.snapshot import Admin, Snapshot

CHECK_CLUSTER_HINT = "Check the cluster before any other change"
RunResult = tuple[Outcome, str]
"""The outcome of a run, and its message."""
CHECK_HINT = "`watchkeeper check` shows the cause and the next step"


class RunEnder:
    """Reacts to the signals of one run, and makes its result."""

    def __init__(self, run: Run, cluster: LiveCluster, guards: RunGuards, rollback: Rollback) -> None:
        self.failure = ""
        """Why a step has failed; set before its rollback."""
        self.are_all_steps_kept = False
        """Whether all steps stay in effect, although the run is not done."""
        self.has_taken_detour = False
        """Whether the clients were sent to the standby. The plan of the run then has the hold of its detour."""
        self.has_server_failed = False
        """Whether the target has failed its clients after its return."""
        self.has_given_up_hand_back = False
        """Whether the hand-back was given up, so that the remaining steps are left out."""
        self.warnings: list[str] = []
        """The warnings on the failed steps after which the run has continued."""
        self.is_volatile = False
        """Whether one of the warnings says that a reload can revert the change."""
        self._run = run
        self._cluster = cluster
        self._guards = guards
        self._rollback = rollback

    async def react(self, number: int, signal: Signal) -> RunResult | None:  # noqa: C901 - one case for each reaction
        """The result of the run after this signal at the step `number`; None if the run continues."""
        signal = await self._add_facts(number, signal)
        ending = choose_ending(self._run.plan, number, signal)
        reason = ending.reason
        self.has_server_failed = ending.blames_server
        last = signal.count_started_steps(number)
        match ending.reaction:
            case Reaction.ROLL_BACK:
                return await self._fail(number, reason, last, unapplied={number} if signal.is_step_unchanged else ())
            case Reaction.ROLL_BACK_AND_MEASURE:
                return await self._roll_back_and_measure(last, reason)
            case Reaction.RETURN_TO_DOWNTIME:
                return await self._return_to_downtime(last, reason)
            case Reaction.TAKE_DETOUR:
                return await self._take_detour(last, reason)
            case Reaction.FINISH_DETOUR:
                return await self._finish_detour(last, reason)
            case Reaction.ACCEPT_REMOVAL:
                await self._report_failure(number, reason)
                return Outcome.FAILED, join_sentences(reason, "This run has ended, and has nothing to roll back")
            case Reaction.TAKE_SERVER_OUT:
                return await self._take_server_out(number, reason)
            case Reaction.TAKE_BALANCER_OUT:
                return await self._keep_balancer_out(number, reason, rolls_back=True)
            case Reaction.GIVE_UP_HAND_BACK:
                await self._give_up_hand_back(number, last, reason)
                return None
            case Reaction.KEEP_BALANCER_OUT:
                return await self._keep_balancer_out(number, reason, rolls_back=False)
            case Reaction.KEEP_COPY:
                return await self._keep_copy(number, last, reason)
            case Reaction.KEEP_FAILED_COMMAND:
                await self._report_failure(number, reason)
                return Outcome.FAILED, reason
            case Reaction.KEEP_ALL_STEPS:
                return self._keep_all_steps(reason)
            case Reaction.KEEP_AND_SUGGEST_WAY_OUT:
                return self._keep_all_steps(join_sentences(reason, self._suggest_way_out()))
            case Reaction.KEEP_AS_DONE:
                self._run.stopped_by_guard = True
                return Outcome.DONE, f"{self._run.plan.title}: done, but {reason}"
            case Reaction.CONTINUE_WITH_WARNING:
                self.warnings.append(reason)
                self.is_volatile |= self._run.plan.steps[number - 1].op.writes_only_files
                return None
            case Reaction.STOP_ON_REQUEST:
                return await self._stop_on_request(last)
            case Reaction.STOP_FOR_REGRESSION:
                return self._stop_for_regression(last, reason)

    async def _add_facts(self, number: int, signal: Signal) -> Signal:
        """The signal with the present facts. Those that take time are read only if they would change the ending."""
        plan = self._run.plan
        service = self._guards.service
        signal = replace(signal, is_resumed_after_failure=self._run.has_failed_client_proof)
        if can_use_detour(plan, number, signal):
            signal = replace(signal, detour_reason=await self._find_detour_reason(signal) or "")
        signal = replace(
            signal, can_run_be_cause=service.can_be_cause(), has_returned_server=service.returned_server is not None
        )
        signal = replace(signal, is_overloaded=service.is_overloaded)
        outage = replace(signal, do_all_requests_fail=True)
        would_outage_matter = choose_ending(plan, number, outage) != choose_ending(plan, number, signal)
        return outage if would_outage_matter and await service.may_have_stopped_service() else signal

    async def _find_detour_reason(self, signal: Signal) -> str | None:
        """How clients fail; None if they do not, or if the standby must not get them."""
        is_measured = signal.kind is SignalKind.CLIENTS_FAIL
        failure = signal.message if is_measured else (await self._guards.measure_clients()).failure
        if not failure or await self._guards.addresses.find_detour_problem(self._run.plan.target):
            return None
        return failure or None

    async def _report_failure(self, number: int, reason: str) -> None:
        self.failure = reason
        await self._run.emit(EventKind.FAILED, number, reason)

    async def _fail(self, number: int, reason: str, last: int, unapplied: Container[int] = ()) -> RunResult:
        """Report a failed step, and roll back the step `last` and all before it."""
        await self._report_failure(number, reason)
        report = await self._rollback.roll_back_all(last, unapplied)
        if report.has_problems:
            return Outcome.UNKNOWN, join_sentences(f"{reason}; {report.describe()}", CHECK_CLUSTER_HINT)
        summary = "No changes were made"
        if report.has_attempts and self._run.confirmation.is_in_runbook:
            summary = "; ".join(["Rolled back only this change", *report.leftovers, *self._describe_target()])
        elif report.has_attempts:
            summary = f"Rolled back; {report.describe_leftovers()}"
        elif last and self._run.plan.steps[last - 1].op.moves_primary:  # the attempt itself can have cut writes off
            summary = "The Primary was not moved"
        return Outcome.FAILED, join_sentences(reason, summary)

    def _describe_target(self) -> Iterator[str]:
        """Yield that the target is a server which stays out, as an earlier stage has left it."""
        server = self._cluster.poller.snapshot().find_app_server(self._run.plan.target)
        if server and server.entries and Admin.READY not in server.admin_states:
            yield f"{server.name} stays out of service"

    async def _roll_back_and_measure(self, last: int, reason: str) -> RunResult:
        result = await self._fail(last, reason, last)
        self._run.client_proof_note = (await self._guards.clients.report_only()).note
        return result

    async def _return_to_downtime(self, last: int, reason: str) -> RunResult:
        outcome, message = await self._fail(last, reason, last)
        way_on = f"Find the cause with `watchkeeper logs {self._run.plan.target}`, or use `ready` outside the runbook"
        return outcome, join_sentences(message, way_on)

    async def _take_detour(self, done: int, reason: str) -> RunResult:
        """Send the failing clients around a reloaded target."""
        plan = self._run.plan
        assert plan.detour
        step = plan.detour.step
        fault = find_own_fault(self._cluster.poller.snapshot(), plan.target)
        await self._report_failure(done, reason)
        result = await self._rollback.roll_back_one(done, replace(step, undo=step.op, undo_proof=step.proof))
        if not result.is_satisfied:
            problem = f"{reason}; the move to the standby has failed: {result.message}"
            return Outcome.UNKNOWN, join_sentences(problem, CHECK_CLUSTER_HINT)
        return await self._finish_detour(done, reason, fault or "")

    async def _finish_detour(self, done: int, reason: str, fault: str = "") -> RunResult:
        """Roll back the other steps, and say what clients get on the standby. `fault` is that of the target."""
        run = self._run
        detour = run.plan.detour
        assert detour
        self.failure = reason
        self.has_taken_detour = True
        run.plan = replace(run.plan, hold=replace(detour.hold, fault=fault or detour.hold.fault))
        report = await self._rollback.roll_back_all(done, unapplied=range(1, done + 1))
        sentences = [reason, "The standby has the virtual address now"]
        if failure := (await self._guards.measure_clients()).failure:
            sentences.append(f"There too, {failure}. `watchkeeper check` shows the cause")
        if report.has_problems:
            return Outcome.UNKNOWN, reduce(join_sentences, [*sentences, report.describe(), detour.repair])
        return Outcome.FAILED, reduce(join_sentences, [*sentences, detour.repair])

    async def _take_server_out(self, number: int, reason: str) -> RunResult:
        plan = self._run.plan
        await self._report_failure(number, reason)
        result = await self._rollback.roll_back_one(number, plan.steps[number - 1])
        if not result.is_satisfied:
            problem = f"{reason}, and could not be taken out of service again: {result.message}"
            return Outcome.UNKNOWN, join_sentences(problem, CHECK_CLUSTER_HINT)
        self._run.stopped_by_guard = True
        return Outcome.PARTIAL, (
            f"{reason}, so {plan.target} is in maintenance again. "
            f"Find the cause with `watchkeeper logs {plan.target}`; {describe_recovery(self._run, number)}"
        )

    async def _give_up_hand_back(self, number: int, last: int, reason: str) -> None:
        """Lower the priority again, because the member would otherwise call an election of its own."""
        await self._run.emit(EventKind.FAILED, number, reason)
        self.has_given_up_hand_back = True
        self.warnings.append(f"The Primary was not handed back: {reason}")
        steps = self._run.plan.steps
        raised = next(n for n, step in enumerate(steps, 1) if step.hands_back and step.op.configuration_change)
        if raised <= last:
            result = await self._rollback.roll_back_one(raised, steps[raised - 1])
            if not result.is_satisfied:
                self.warnings.append(f"Step {raised} could not be rolled back: {result.message}")
                return
        self.warnings.append(describe_later_hand_back(steps[raised - 1], self._cluster.poller.snapshot()))

    async def _keep_balancer_out(self, number: int, reason: str, *, rolls_back: bool) -> RunResult:
        """End the run with its load balancer kept from the addresses.

        With `rolls_back`, this step had let it take them.
        """
        plan = self._run.plan
        await self._report_failure(number, reason)
        if rolls_back:
            result = await self._rollback.roll_back_one(number, plan.steps[number - 1])
            if not result.is_satisfied:
                problem = f"{reason}; step {number} could not be rolled back: {result.message}"
                return Outcome.UNKNOWN, join_sentences(problem, CHECK_CLUSTER_HINT)
        self._run.stopped_by_guard = True
        recovery = describe_recovery(self._run, number)
        state = f"For now, {plan.target} takes no virtual address. After its repair, {recovery}"
        return Outcome.PARTIAL, join_sentences(reason, state)

    async def _keep_copy(self, number: int, last: int, reason: str) -> RunResult:
        run = self._run
        await run.emit(EventKind.FAILED, number, reason)
        run.stopped_by_guard = True
        state = f"Still in effect: {describe_changes(run.plan, last)}"
        way_on = f"{describe_recovery(run, last)}, `close {run.id}` ends it here"
        return Outcome.PARTIAL, reduce(join_sentences, [reason, state, way_on])

    def _keep_all_steps(self, problem: str) -> RunResult:
        state = "the change is" if self.is_volatile else "all steps are"
        self.are_all_steps_kept = True
        self._run.stopped_by_guard = True
        return Outcome.PARTIAL, f"{self._run.plan.title}: {state} in effect, but {problem}"

    async def _stop_on_request(self, done: int) -> RunResult:
        run = self._run
        run.stopped_after_step = done
        await self._cluster.record(run, events.RunStopRequested(steps_done=done), reason=run.stopped_by)
        remains = "No changes were made"
        if self._cluster.sharing and self._cluster.sharing.find_takeover(run.id):
            remains = "It is no longer yours to resume or roll back; `watchkeeper journal team` shows its state"
        elif done:
            remains = f"Completed steps remain; {describe_recovery(run, done)}. "
            remains += f"Still in effect: {describe_changes(run.plan, max(done, run.syncing_step))}"
        when = f"after step {done} of {len(run.plan.steps)}" if done else "before the first step"
        return Outcome.PARTIAL, f"stopped by {run.stopped_by} {when}. {remains}"

    def _stop_for_regression(self, done: int, reason: str) -> RunResult:
        run = self._run
        run.stopped_by_guard = not run.stopped_by
        recovery = f"`watchkeeper journal resume {run.id}` completes the run"
        if can_roll_back(run.plan, done):
            recovery = f"`watchkeeper journal undo {run.id}` rolls the run back, `resume {run.id}` completes it"
        elif any(step.op.reloaded_service for step in run.plan.steps[:done]):
            recovery = join_sentences(self._suggest_way_out(), recovery)
        return Outcome.PARTIAL, (
            f"{reason}. No further step was started. Still in effect: {describe_changes(run.plan, done)}. {recovery}"
        )

    def _suggest_way_out(self) -> str:
        return suggest_way_out(self._run.plan, self._guards.clients.before, self._cluster.poller.snapshot())


def suggest_way_out(plan: Plan, before: Snapshot, now: Snapshot) -> str:
    """Return advice on what ends the harm after this plan.

    A node that has returned is not taken out again, because the others may need it all the more.
    """
    name = plan.target
    host = find_failover_status(now, name)
    if not (can_have_caused_failure(plan, before, now) or (host and host.standby_fault)):
        return f"This change cannot be the cause. {CHECK_HINT}"
    if now.find_balancer(name) and not plan.effect.takes_out_of_service:
        repair = f"the previous configuration and certificate on {name}, and run `reload {name}`"
        if host and host.held_addresses and can_hand_over_addresses(now, host):
            return f"Run `move-address {name}` to send the clients to the standby. Or restore {repair}"
        return f"Restore {repair}"
    if not plan.effect.returns_to_service and (reversal := find_reversal(plan, before)):
        return f"`{reversal}` reverses the change"
    return CHECK_HINT
