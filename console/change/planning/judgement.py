"""Judges the operations that are about to be sent, by whichever way they came.

Invariant: no operation is sent that a new plan would refuse, or for which it would ask a stronger confirmation. New
runs, later steps, resumes, rollbacks, takeovers and stages of runbooks all pass through `judge_operations`. Only the
immediate rollback of a failed step does not, because it must not wait for a person.

1. The run's own action is planned again. If that plan could run, it speaks for the operations that it has too.
2. Every other operation is planned as an action of its own (equivalent_plans.py), on the cluster as the operations
   before it will leave it.
3. A stop is refused while its node has work that a new plan would move away first.
4. The result has the checks of all these plans, their worst impact, and the hold that they would overrule.
5. A working server that the run itself has drained still counts as a loss, because a rollback would return it.
6. During an outage, so does a healthy server that the run has started, because a resume would return it.
7. The steps that hand the Primary back are judged by themselves, by rule 2, when their turn comes.

Example: `start db3` was interrupted, and db3 has become Primary since. The rollback of that start is a stop. It gets
the checks and the impact of `stop db3` by rule 2, and is refused by rule 3, because it has no step-down.
"""

from collections.abc import Iterator, Sequence
from itertools import accumulate

from msgspec.structs import replace

from console.change.journal.record import format_user_at_host
from console.change.operations.nodes.host_checks import check_hosts
from console.change.operations.nodes.proofs import ServerHealthy
from console.change.operations.nodes.shared_service import list_work
from console.change.operations.pools.skipped_balancers import drop_pools_of_skipped_balancers
from console.change.planning.data_wait import PlanFactory
from console.change.planning.equivalent_plans import EquivalentPlanner
from console.change.planning.grading import grade_no_change
from console.change.values.operation import Operation
from console.change.values.plan import Check, Plan, PlanError, PlannedHold, Step, merge_checks
from console.cluster.fault_tolerance.change import Change
from console.cluster.fault_tolerance.grade import grade_change
from console.cluster.fault_tolerance.impact import Impact, find_worst_impact
from console.cluster.fault_tolerance.site_numbers import measure_redundancy
from console.cluster.prediction import simulate_node_started, simulate_server_ready
from console.cluster.replication.successors import ignore_transient_lag
from console.cluster.snapshot import Admin, Health, ServiceState, Snapshot


def judge_operations(
    plan: Plan, steps: Sequence[Step], snapshot: Snapshot, planner: PlanFactory, *, is_rollback: bool = False
) -> Plan:
    """The plan with the checks, the impact and the holds that `steps` have now: some of its steps, or their rollbacks.

    A lag that may be gone at the next read does not count.
    """
    snapshot = ignore_transient_lag(snapshot)
    hands_back = any(step.hands_back for step in steps)
    own = None if is_rollback or hands_back else _plan_again(plan, snapshot, planner)
    operations = [step.op for step in steps]
    states = list(accumulate(steps, _predict_step, initial=snapshot))
    checks = list(check_hosts(snapshot, steps))
    equivalents: list[Plan] = []
    is_new_plan = own is not None and operations == [step.op for step in own.main_steps]
    for op, state in zip(operations, states, strict=False):
        if op.stopped_service and not is_new_plan:
            checks += _check_work_is_moved(state, op.stopped_service)
        if own and not op.is_wait and (is_new_plan or _speaks_for(own, op)):
            checks += own.checks
            continue
        equivalent_planner = EquivalentPlanner(plan=plan, planner=planner, observed=snapshot, predicted=state)
        try:
            equivalents += equivalent_planner.list_plans(op)
        except PlanError as error:
            fix = "close this run with `watchkeeper journal close`, and plan what is left as a new change"
            checks.append(
                Check(name="the same change as a new plan", ok=False, actual=str(error), expected="possible", fix=fix)
            )
    checks += (check for equivalent in equivalents for check in equivalent.checks)

    impacts = [replace(equivalent.impact, before=measure_redundancy(snapshot)) for equivalent in equivalents]
    if is_rollback:
        impacts += _assess_lost_cure(plan, operations, snapshot)
        impact = (
            find_worst_impact(impacts)
            if impacts
            else grade_no_change(snapshot, "app", "nothing is taken out of service")
        )
    else:
        own_impacts = (
            [own.impact, *_assess_from_start(plan, snapshot, planner)] if own and has_impact_ahead(plan, steps) else []
        )
        impact = find_worst_impact([plan.impact, *own_impacts, *impacts])
    owners = (new.overridden_hold_owner for new in (*equivalents, own) if new)
    # The impact of a stop names its effects. Those of a return, such as an election, are only in its notes.
    notes = (note for each in equivalents if not each.effect.takes_out_of_service for note in each.notes)
    return replace(
        plan,
        checks=tuple(merge_checks((), checks)),
        impact=impact,
        notes=tuple(dict.fromkeys(notes)) if is_rollback else plan.notes,
        overridden_hold_owner=next(filter(None, owners), ""),
        hold=_choose_hold(plan, own, equivalents, states[-1], is_rollback=is_rollback),
    )


def has_impact_ahead(plan: Plan, steps: Sequence[Step]) -> bool:
    """Whether these remaining steps of the plan take anything out of service; if not, they only add or restore."""
    if not steps:
        return False
    is_at_start = steps[0] is plan.steps[0]
    return is_at_start or plan.effect.takes_out_of_service or any(step.op.interrupts_service for step in steps)


def _predict_step(snapshot: Snapshot, step: Step) -> Snapshot:
    """Return the snapshot after a step.

    A server that is still starting is healthy after the step that waits for that, or no later step is sent.
    """
    if step.op.is_wait and isinstance(step.proof, ServerHealthy):
        return simulate_node_started(snapshot, step.proof.server)
    return step.op.predict_snapshot(snapshot)


def _plan_again(plan: Plan, snapshot: Snapshot, planner: PlanFactory) -> Plan | None:
    try:
        return planner(snapshot, plan.action, plan.target, plan.parameters)
    except PlanError:  # its change is already in effect: a removed server is no target any more
        return None


def _assess_from_start(plan: Plan, snapshot: Snapshot, planner: PlanFactory) -> Iterator[Impact]:
    """Yield the impact that the run's action would have if its server had the states from before the run (rule 5)."""
    if plan.impact.is_harmless:
        return
    restored = snapshot
    for step in reversed(plan.steps):
        if step.undo and step.undo.new_admin_state:
            restored = step.undo.predict_snapshot(restored)
    if restored.app_servers != snapshot.app_servers and (again := _plan_again(plan, restored, planner)):
        yield again.impact


def _assess_lost_cure(plan: Plan, operations: Sequence[Operation], snapshot: Snapshot) -> Iterator[Impact]:
    """Yield the impact of the outage that would continue after these operations of a rollback (rule 6)."""
    server = snapshot.find_app_server(plan.target)
    undoes_start = plan.effect.returns_to_service and any(op.stopped_service for op in operations)
    if undoes_start and server and server.health is Health.UP and not measure_redundancy(snapshot).servers_up:
        yield grade_change(Change(before=simulate_server_ready(snapshot, server.name), moments=[snapshot]))


def _speaks_for(own: Plan, op: Operation) -> bool:
    """Whether the new plan could run, and has this operation too (rule 1).

    A step-down counts as the same operation although another successor may be expected now.
    """
    has_operation = any(step.op == op or (step.op.moves_primary and op.moves_primary) for step in own.main_steps)
    return has_operation and not own.blocking_checks


def _check_work_is_moved(snapshot: Snapshot, name: str) -> Iterator[Check]:
    """Yield a failed check if the node still has work in any of its roles (rule 3)."""
    if work := list(list_work(snapshot, name)):
        fix = f"close this run and use `stop {name}`, which first hands over to other nodes"
        reason = " and ".join(work)
        yield Check(
            name=f"{name} can be stopped",
            ok=False,
            actual=f"no, {reason}",
            expected="yes",
            fix=fix,
            failure=f"{name} cannot be stopped: {reason}",
        )


def _choose_hold(
    plan: Plan, own: Plan | None, equivalents: Sequence[Plan], after: Snapshot, *, is_rollback: bool
) -> PlannedHold | None:
    """What becomes of the hold of the target; None: nothing.

    A hold ends if these operations return its node to service. A rollback also ends the hold that its run may have
    recorded. A later hold that has done the work of the run stays with its owner.
    """
    hold = after.find_hold(plan.target)
    has_hold = hold is not None
    ends_hold = has_hold and any(equivalent.effect.returns_to_service for equivalent in equivalents)
    if is_rollback and plan.hold and plan.hold.admin_state is not Admin.READY:
        ends_hold = ends_hold or hold is None or hold.owner == format_user_at_host()
    if ends_hold and _is_in_service(after, plan.target):
        return PlannedHold(admin_state=Admin.READY)
    is_work_done = own is not None and not own.steps and plan.effect.takes_out_of_service
    return None if is_rollback or (has_hold and is_work_done) else plan.hold


def _is_in_service(snapshot: Snapshot, name: str) -> bool:
    server = drop_pools_of_skipped_balancers(snapshot).find_app_server(name)
    node = snapshot.find_node(name)
    is_stopped = node is not None and node.service_state is ServiceState.STOPPED
    return not is_stopped and (server is None or server.admin_states <= {Admin.READY})
