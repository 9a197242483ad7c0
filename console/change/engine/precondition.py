"""Checks what must hold right before an operation, however long earlier steps took."""

from collections.abc import Sequence

from msgspec.structs import replace

from console.base.system.waiting import wait_until
from console.base.values.freshness import MAX_OBSERVATION_AGE_S
from console.base.values.text import join_names
from console.change.engine.confirmation import describe_worsening
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.prepared_host import check_prepared_host
from console.change.engine.recovery_plan import list_rollback_steps
from console.change.engine.run import Run
from console.change.engine.service_guard import ServiceGuard
from console.change.journal import events
from console.change.operations.members.other_members import describe_foreign_change
from console.change.operations.nodes.host_checks import check_hosts, list_step_inspections
from console.change.planning.judgement import has_impact_ahead, judge_operations
from console.change.values.events import EventKind
from console.change.values.plan import Check, Step, describe_blocking_checks
from console.cluster.replication.arbiters import has_no_spare_beside_arbiter
from console.cluster.snapshot import Snapshot

PRECONDITION_TIMEOUT_S = 15.0
"""The longest wait before a step. After a step-down, the members need some seconds to settle."""


class StepGate:
    """Judges a run again between its steps. Its methods return why the step must not start; empty if it may."""

    def __init__(self, run: Run, cluster: LiveCluster, guard: ServiceGuard) -> None:
        self._run = run
        self._cluster = cluster
        self._guard = guard

    async def wait_before_step(self, number: int, first: int) -> str:
        """Wait until the step may start; return why it must not, or an empty text.

        The step `first`, with which the run has begun, has just been judged, and needs only its precondition.
        """
        run = self._run
        follows_preparation = number > first and number - 1 == run.plan.preparation_length > 0
        if follows_preparation and (problem := await check_prepared_host(run, self._cluster)):
            return problem
        hands_back = run.plan.steps[number - 1].hands_back
        remaining = (run.plan.steps if hands_back else run.plan.main_steps)[number - 1 :]
        follows_copy = number > first and run.plan.steps[number - 2].proof.waits_for_copy
        if follows_copy and (change := describe_foreign_change(remaining[0], self._cluster.poller.snapshot())):
            return change
        if hands_back:  # no earlier judgement has included it
            is_due = remaining[0].op.causes_election
        else:
            is_due = number > first and (follows_copy or has_impact_ahead(run.plan, remaining))
        is_judged = is_due and not run.stopped_by
        return await self._wait(number, remaining[0], _drop_restoring_steps(remaining) if is_judged else ())

    async def wait_before_rollback(self, number: int) -> str:
        """Wait until a requested rollback may start; return why it must not. That of a failed step never waits."""
        step = next(list_rollback_steps(self._run.plan, number))
        return await self._wait(number, step, (step,), is_rollback=True)

    async def _wait(self, number: int, step: Step, judged_steps: Sequence[Step], *, is_rollback: bool = False) -> str:
        """Wait until nothing is in the way, at most until the timeout, a stop of the run, or worse service."""

        question = step.precondition.question if step.precondition else None

        def find_problem() -> str:
            if question:
                self._cluster.poller.inspector.request(question)
            snapshot = self._make_snapshot_before(number)
            result = step.precondition and step.precondition.evaluate(snapshot, MAX_OBSERVATION_AGE_S)
            if result and not result.is_satisfied and not _starts_looping_service(step, snapshot):
                # An election may have done the work of a step-down. The plugin sends none for a past term.
                is_done = step.op.moves_primary and step.proof.evaluate(snapshot, MAX_OBSERVATION_AGE_S).is_satisfied
                return "" if is_done else result.message
            return self._judge(judged_steps, snapshot, is_rollback) if judged_steps else ""

        def should_stop(_: str) -> bool:
            is_worse = not is_rollback and self._guard.find_regression(self._cluster.poller.observe())
            return bool(self._run.stopped_by or is_worse)

        await self._cluster.poller.inspect(question)
        if judged_steps:
            await self._read_for_step(number, step)
        return await wait_until(
            find_problem, PRECONDITION_TIMEOUT_S, holds=lambda problem: not problem, stop=should_stop
        )

    def _make_snapshot_before(self, number: int) -> Snapshot:
        """Return the present snapshot, with the effects of earlier steps that no read shows.

        A freeze that an earlier step has ended cannot be read back, and its record stays until the run ends.
        """
        snapshot = self._cluster.poller.snapshot()
        for step in self._run.plan.steps[: number - 1]:
            if step.op.has_unreadable_effect:
                snapshot = step.op.predict_snapshot(snapshot)
        return snapshot

    def _judge(self, steps: Sequence[Step], snapshot: Snapshot, is_rollback: bool) -> str:
        """Return why these steps must not start now; empty if they may.

        Holds are not compared again, because no other operator can change them while this run has the lock.
        """
        run = self._run
        judged = judge_operations(run.plan, steps, snapshot, self._cluster.planner, is_rollback=is_rollback)
        if lost := set(judged.unreachable_balancers) - set(run.plan.unreachable_balancers):
            return f"{join_names(lost)} can no longer be read, which this plan does not allow for: run it again"
        # Beside an arbiter, every step-down is graded CAUTION, because such a set can never lose a member with data.
        is_usual_hand_back = (
            steps[0].hands_back and judged.impact.after.can_write and has_no_spare_beside_arbiter(snapshot.replica_set)
        )
        if judged.impact.is_worse_than(run.plan.impact) and not is_usual_hand_back:
            return describe_worsening(run.plan, replace(run.plan, impact=judged.impact))
        settled = {check.name for check in run.plan.checks if check.lasts_for_run}
        failed = [check for check in judged.blocking_checks if check.name not in settled]
        if failed and len(steps) > 1:  # what refuses a later step may be gone by then
            return self._judge(steps[:1], snapshot, is_rollback)
        return describe_blocking_checks(failed)

    async def _read_for_step(self, number: int, step: Step) -> None:
        """Repeat the tests of the hosts for this step.

        A test that had passed, and now has no result, is tried once more. If it still has none, the operator and the
        journal get a warning.
        """
        poller = self._cluster.poller
        await poller.read_side_by_side(*list_step_inspections([step]))
        if self._list_lost_checks(step):
            await poller.read_side_by_side(*list_step_inspections([step]))
        for check in self._list_lost_checks(step):
            await self._cluster.record(self._run, events.StepWarning(message=check.describe()), step=number)
            await self._run.emit(EventKind.STEP_STARTED, None, f"warning: {check.describe()}")

    def _list_lost_checks(self, step: Step) -> list[Check]:
        known = {check.name for check in self._run.plan.checks if not check.ok}
        checks = check_hosts(self._cluster.poller.observe(), [step])
        return [check for check in checks if check.result == "warning" and check.name not in known]


def _starts_looping_service(step: Step, snapshot: Snapshot) -> bool:
    """Whether the step starts a service in a restart loop, which never is stopped as its precondition demands."""
    node = snapshot.find_node(step.op.started_service or "")
    return node is not None and node.is_in_restart_loop


def _drop_restoring_steps(steps: Sequence[Step]) -> Sequence[Step]:
    """The steps up to the last one that interrupts service, or else the first: a run always puts its node back."""
    return steps[: max((number for number, step in enumerate(steps, 1) if step.op.interrupts_service), default=1)]
