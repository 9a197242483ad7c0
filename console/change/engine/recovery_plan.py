"""The plans that resume or roll back an unfinished run. Pure: front ends show what the engine will judge again."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from console.base.values.text import join_names
from console.change.engine.reconcile import StepObservation, find_resume_step, find_rollback_blocker
from console.change.journal import RunState
from console.change.operations.pools.skipped_balancers import (
    drop_pools_of_skipped_balancers,
    find_unreachable_balancers,
)
from console.change.operations.pools.unreachable_balancers import warn_of_unreachable_balancer
from console.change.planning.data_wait import PlanFactory
from console.change.planning.judgement import judge_operations
from console.change.planning.planner import add_commands
from console.change.planning.prediction import predict_rollback_outage
from console.change.planning.registry import find_action
from console.change.planning.rules.common import check_lease_takeover
from console.change.values.plan import Check, Plan, Step, merge_checks
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Effect
from console.watch.instances.plugin_instances import PluginInstances


def judge_recovery(
    state: RunState,
    plan: Plan,
    observations: Sequence[StepObservation],
    snapshot: Snapshot,
    planner: PlanFactory,
    plugins: PluginInstances,
    *,
    roll_back: bool,
) -> Plan:
    """Return the plan that would now resume a run, or roll it back. Raises PlanError."""
    if snapshot.expired_lease and snapshot.expired_lease.run == state.run_id:
        snapshot = replace(snapshot, expired_lease=None)  # its own lease is no reason for a warning
    if roll_back:
        judged = _judge_rollback(state.run_id, plan, observations, snapshot, planner)
        # A rollback without a command does not hold up the others; it is reported when its turn comes.
        judged = replace(judged, steps=add_commands(judged, plugins).steps)
    else:
        judged = _judge_resume(plan, observations, snapshot, planner)
    # The steps lack these load balancers, also if no operation is left that a new plan would have to check.
    left_out = [
        balancer for balancer in find_unreachable_balancers(snapshot) if balancer.name in plan.unreachable_balancers
    ]
    warnings = [*map(warn_of_unreachable_balancer, left_out)]
    if snapshot.expired_lease:
        warnings.append(check_lease_takeover(snapshot.expired_lease))
    return replace(judged, checks=tuple(merge_checks(judged.checks, warnings)))


def _judge_resume(
    plan: Plan, observations: Sequence[StepObservation], snapshot: Snapshot, planner: PlanFactory
) -> Plan:
    """The plan with the checks and the impact that its remaining steps have now. Raises PlanError."""
    first = find_resume_step(plan, observations)
    remaining = plan.steps[first - 1 :]
    position = f"It continues with step {first}." if remaining else "All its steps are in effect."
    plan = replace(plan, notes=(position, *plan.notes))
    if remaining and remaining[0].op.needs_new_run:
        actual = observations[first - 1].evidence if len(observations) >= first else "it was never sent"
        fix = "resume its runbook, which asks before it starts the command again"
        return replace(plan, checks=(Check(name="the command", ok=False, actual=actual, expected="started", fix=fix),))
    if removed := _check_balancers_exist(remaining, snapshot):
        return replace(plan, checks=(removed,))
    judged = judge_operations(plan, plan.main_steps[first - 1 :], snapshot, planner)
    if first > len(plan.main_steps):
        return judged
    if check_resume := find_action(plan.action).check_resume:
        checks = check_resume(drop_pools_of_skipped_balancers(snapshot), plan)
    else:
        checks = planner(snapshot, plan.action, plan.target, plan.parameters).checks
    return replace(judged, checks=tuple(merge_checks(checks, judged.checks)))


def _judge_rollback(
    run_id: str, plan: Plan, observations: Sequence[StepObservation], snapshot: Snapshot, planner: PlanFactory
) -> Plan:
    """A plan of its own, whose steps are the rollbacks of the started steps, newest first."""
    steps = tuple(list_rollback_steps(plan, len(observations)))
    judged = judge_operations(plan, steps, snapshot, planner, is_rollback=True)
    checks = judged.checks
    if removed := _check_balancers_exist(steps, snapshot):
        checks = (removed, *checks)
    started = plan.steps[: len(observations)]
    if reason := find_rollback_blocker(plan, observations) or predict_rollback_outage(snapshot, reversed(started)):
        fix = f"`watchkeeper journal resume {run_id}` completes the change, `close {run_id}` ends it here"
        checks = (Check(name="rollback", ok=False, actual=reason, expected="possible", fix=fix), *checks)
    return replace(
        judged,
        title=f"Roll back {plan.action} {plan.target}".strip(),
        effect=Effect.OTHER,
        checks=checks,
        steps=steps,
        new_node=None,
    )


def _check_balancers_exist(steps: Sequence[Step], snapshot: Snapshot) -> Check | None:
    """Return a failed check if these steps change a load balancer that has left the cluster file since their plan."""
    names = dict.fromkeys(name for step in steps for name in step.op.changed_balancers)
    removed = [name for name in names if snapshot.find_balancer(name) is None]
    if not removed:
        return None
    return Check(
        name="the load balancers of the run",
        ok=False,
        actual=f"the cluster file no longer has {join_names(removed)}",
        expected="in the cluster file",
        fix="close this run with `watchkeeper journal close`, and plan what is left as a new change",
        failure=f"the run changes {join_names(removed)}, which the cluster file no longer has",
    )


def list_rollback_steps(plan: Plan, last: int) -> Iterator[Step]:
    """The rollbacks of the step `last` and of all before it, as steps; without those that send nothing."""
    for number in plan.list_steps_to_roll_back(last):
        step = plan.steps[number - 1]
        if step.undo and not step.undo.is_wait:
            yield Step(
                description=f"{step.undo_note or 'restore the previous state'} (rolls back step {number})",
                op=step.undo,
                proof=step.undo_proof or step.proof,
                undo=step.op,
                undo_note=step.description,
                timeout_s=step.timeout_s,
            )
