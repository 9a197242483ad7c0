"""Checks what must hold right before an operation, however long earlier steps took.

1. A host that the run has prepared must now pass its checks.
2. After a wait for a copy of data, during which the run had no lock, the replica set must not have been changed.
3. The precondition of the step must hold.
4. The remaining steps are judged again if they can harm clients. They must not be worse than the confirmed plan.

The run waits up to PRECONDITION_TIMEOUT_S for rules 3 and 4.

Example: app3 fails while `restart app2` waits for the sessions of app2. By rule 4, app2 is then not stopped.
"""

from collections.abc import Sequence
from functools import partial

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
from console.change.planning.large_sites import compute_for_site
from console.change.values.events import EventKind
from console.change.values.plan import Check, Step, describe_blocking_checks
from console.cluster.fault_tolerance.impact import Impact
from console.cluster.replication.arbiters import has_no_spare_beside_arbiter
from console.cluster.snapshot import Snapshot

PRECONDITION_TIMEOUT_S = 15.0
"""The longest wait before a step. After a step-down, the members need some seconds to settle."""


class StepGate:
    """Decides whether the next step of a run may start. Each problem is a text for the operator, and None is none."""

    def __init__(self, run: Run, cluster: LiveCluster, guard: ServiceGuard) -> None:
        self._run = run
        self._cluster = cluster
        self._poller = cluster.poller
        self._guard = guard

    async def wait_before_step(self, number: int, first: int) -> str | None:
        """Wait until the step with this number may start, or return why it must not.

        The step `first`, with which the run has begun, has just been judged, and needs only its precondition.
        """
        step = self._run.plan.steps[number - 1]
        if self._follows_preparation(number, first) and (
            problem := await check_prepared_host(self._run, self._cluster)
        ):
            return problem
        if self._follows_copy(number, first) and (change := describe_foreign_change(step, self._poller.snapshot())):
            return change
        return await self._wait(number, step, self._list_steps_to_judge(number, first), is_rollback=False)

    async def wait_before_rollback(self, number: int) -> str | None:
        """Wait until a requested rollback may start, or return why it must not. That of a failed step never waits."""
        step = next(list_rollback_steps(self._run.plan, number))
        return await self._wait(number, step, (step,), is_rollback=True)

    def _follows_preparation(self, number: int, first: int) -> bool:
        """Whether the previous step was the last one that prepares a host, and this run has just done it."""
        preparation_length = self._run.plan.preparation_length
        if number <= first or preparation_length == 0:
            return False
        return number == preparation_length + 1

    def _follows_copy(self, number: int, first: int) -> bool:
        """Whether this run has just waited for a copy of data."""
        return number > first and self._run.plan.steps[number - 2].proof.waits_for_copy

    def _list_steps_to_judge(self, number: int, first: int) -> Sequence[Step]:
        """Return the steps from this one on that must be judged again (rule 4); none if no judgement is due."""
        plan = self._run.plan
        step = plan.steps[number - 1]
        if self._run.stopped_by:
            return ()
        if step.hands_back:  # no earlier judgement has included the return of the Primary
            return _drop_restoring_steps(plan.steps[number - 1 :]) if step.op.causes_election else ()
        if number <= first:
            return ()
        remaining = plan.main_steps[number - 1 :]
        if self._follows_copy(number, first) or has_impact_ahead(plan, remaining):
            return _drop_restoring_steps(remaining)
        return ()

    async def _wait(self, number: int, step: Step, judged_steps: Sequence[Step], *, is_rollback: bool) -> str | None:
        """Wait until nothing is in the way, at most until the timeout, a stop of the run, or worse service."""
        question = step.precondition.question if step.precondition else None

        async def find_problem() -> str | None:
            if question:
                self._poller.inspector.request(question)
            snapshot = self._make_snapshot_before(number)
            unmet = _find_unmet_precondition(step, snapshot)
            if unmet is None:
                judge = partial(self._judge, judged_steps, snapshot, is_rollback=is_rollback)
                return await compute_for_site(snapshot, judge)
            if _has_election_done_step(step, snapshot):
                return None
            return unmet

        await self._poller.inspect(question)
        if judged_steps:
            await self._read_for_step(number, step)
        return await wait_until(
            find_problem,
            PRECONDITION_TIMEOUT_S,
            holds=lambda problem: not problem,
            stop=lambda _: self._must_stop_waiting(is_rollback=is_rollback),
        )

    def _must_stop_waiting(self, *, is_rollback: bool) -> bool:
        """Whether the run was stopped, or service has become worse. A rollback may be the cure for the latter."""
        is_service_worse = not is_rollback and self._guard.find_regression(self._poller.observe())
        return bool(self._run.stopped_by or is_service_worse)

    def _make_snapshot_before(self, number: int) -> Snapshot:
        """Return the present snapshot, with the effects of earlier steps that no read shows.

        A freeze that an earlier step has ended cannot be read back, and its record stays until the run ends.
        """
        snapshot = self._poller.snapshot()
        for step in self._run.plan.steps[: number - 1]:
            if step.op.has_unreadable_effect:
                snapshot = step.op.predict_snapshot(snapshot)
        return snapshot

    def _judge(self, steps: Sequence[Step], snapshot: Snapshot, *, is_rollback: bool) -> str | None:
        """Return why these steps must not start now; None if they may.

        Holds are not compared again, because no other operator can change them while this run has the lock.
        """
        if not steps:
            return None
        plan = self._run.plan
        judged = judge_operations(plan, steps, snapshot, self._cluster.planner, is_rollback=is_rollback)
        lost_balancers = set(judged.unreachable_balancers) - set(plan.unreachable_balancers)
        if lost_balancers:
            lost = join_names(lost_balancers)
            return f"{lost} can no longer be read, which this plan does not allow for: run it again"
        if judged.impact.is_worse_than(plan.impact) and not _is_usual_hand_back(steps[0], judged.impact, snapshot):
            return describe_worsening(plan, replace(plan, impact=judged.impact))
        settled = {check.name for check in plan.checks if check.lasts_for_run}
        failed = [check for check in judged.blocking_checks if check.name not in settled]
        if not failed:
            return None
        if len(steps) > 1:  # what refuses a later step may be gone by then
            return self._judge(steps[:1], snapshot, is_rollback=is_rollback)
        return describe_blocking_checks(failed)

    async def _read_for_step(self, number: int, step: Step) -> None:
        """Repeat the tests of the hosts for this step.

        A test that had passed, and now has no result, is tried once more. If it still has none, the operator and the
        journal get a warning.
        """
        await self._poller.read_side_by_side(*list_step_inspections([step]))
        if self._list_lost_checks(step):
            await self._poller.read_side_by_side(*list_step_inspections([step]))
        for check in self._list_lost_checks(step):
            await self._cluster.record(self._run, events.StepWarning(message=check.describe()), step=number)
            await self._run.emit(EventKind.STEP_STARTED, None, f"warning: {check.describe()}")

    def _list_lost_checks(self, step: Step) -> list[Check]:
        """Return the tests of the hosts that give a warning now, but gave none in the plan."""
        known = {check.name for check in self._run.plan.checks if not check.ok}
        checks = check_hosts(self._poller.observe(), [step])
        return [check for check in checks if check.result == "warning" and check.name not in known]


def _find_unmet_precondition(step: Step, snapshot: Snapshot) -> str | None:
    """Return what the precondition of a step lacks (rule 3); None if it holds, or if the step has none."""
    if step.precondition is None:
        return None
    result = step.precondition.evaluate(snapshot, MAX_OBSERVATION_AGE_S)
    if result.is_satisfied or _starts_looping_service(step, snapshot):
        return None
    return result.message


def _has_election_done_step(step: Step, snapshot: Snapshot) -> bool:
    """Whether an election has done the work of a step-down. It may start then: none is sent for a past term."""
    return step.op.moves_primary and step.proof.evaluate(snapshot, MAX_OBSERVATION_AGE_S).is_satisfied


def _is_usual_hand_back(step: Step, impact: Impact, snapshot: Snapshot) -> bool:
    """Whether the step returns the Primary in a set with an arbiter, and writes go on afterwards.

    Every step-down is graded CAUTION there, because such a set can never lose a member with data.
    """
    return step.hands_back and impact.after.can_write and has_no_spare_beside_arbiter(snapshot.replica_set)


def _starts_looping_service(step: Step, snapshot: Snapshot) -> bool:
    """Whether the step starts a service in a restart loop, which never is stopped as its precondition demands."""
    node = snapshot.find_node(step.op.started_service or "")
    return node is not None and node.is_in_restart_loop


def _drop_restoring_steps(steps: Sequence[Step]) -> Sequence[Step]:
    """Return the steps up to the last one that interrupts service, or else only the first.

    The later ones put the node back, which a run always does.
    """
    interrupting = [number for number, step in enumerate(steps, 1) if step.op.interrupts_service]
    return steps[: max(interrupting, default=1)]
