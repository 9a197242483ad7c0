"""move-address: move the virtual addresses of a load balancer to another one."""

from collections.abc import Mapping

from msgspec.structs import replace

from console.change.actions.balancers import handover
from console.change.operations.balancers.checks import (
    check_failover_controllable,
    check_handover,
    find_balancer,
    list_successor_balancers,
)
from console.change.operations.balancers.operations import StartOrStopFailoverService
from console.change.values.action import Action, ParameterValue, ReverseAction
from console.change.values.plan import Plan, PlanError, PlannedHold
from console.cluster.repair.own_faults import find_own_fault
from console.cluster.routing.virtual_addresses import find_client_fault
from console.cluster.snapshot import Admin, Health, Snapshot
from console.cluster.snapshot.activity import Effect


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan the move. The host then becomes a standby, unless it would take the addresses back or cannot serve."""
    balancer = find_balancer(snapshot, target)
    if (own := balancer.failover) is None:
        raise PlanError(f"{target} has no virtual address: add `failover` to its [[nodes]] table")
    plan = Plan(
        title=f"Move the virtual address away from {target}",
        state_fingerprint=handover.make_state_fingerprint(snapshot, target),
    )
    if not own.held_addresses:
        return replace(plan, checks=tuple(check_failover_controllable(own)))
    steps = handover.make_address_release_steps(snapshot, own, loses_pools=False)
    notes = tuple(handover.list_plan_notes(snapshot, own))
    fault = find_own_fault(snapshot, target)
    has_fault = fault or own.drops_packets or (own.standby_result and own.standby_result.fault)
    if handover.can_preempt_address(own) or balancer.health is not Health.UP or has_fault:
        notes += (f"{own.title} stays stopped until `start {target}`: until then, {target} is no standby.",)
        plan = replace(plan, hold=PlannedHold(admin_state=Admin.MAINT, service_stopped=True, fault=fault or ""))
    else:
        steps += handover.make_rejoin_steps(snapshot, own, None)
    risks = tuple(handover.list_move_risks(snapshot, own))
    return replace(plan, checks=check_handover(snapshot, own), steps=steps, risks=risks, notes=notes)


def _find_reversal(plan: Plan, before: Snapshot) -> ReverseAction | None:
    if plan.steps and plan.steps[-1].op == StartOrStopFailoverService(plan.target, "stop"):
        return ReverseAction(action="start", target=plan.target)
    successors = list_successor_balancers(before, plan.target)
    return ReverseAction(action=plan.action, target=successors[0]) if plan.steps and len(successors) == 1 else None


def _is_failing_holder(snapshot: Snapshot, target: str) -> bool:
    balancer = find_balancer(snapshot, target)
    if (own := balancer.failover) is None or not own.held_addresses:
        return False
    return balancer.health is Health.DOWN or bool(find_client_fault(snapshot, own))


ACTION = Action(
    name="move-address",
    description="Move the virtual address away from a load balancer; requests in flight break",
    tier="balancer",
    effect=Effect.OTHER,
    draft_plan=make_plan,
    find_reversal=_find_reversal,
    check_resume=lambda snapshot, plan: (),  # the step that moves it repeats all checks
    list_targets=lambda snapshot: tuple(balancer.name for balancer in snapshot.balancers if balancer.failover),
    would_repair_target=_is_failing_holder,
)
