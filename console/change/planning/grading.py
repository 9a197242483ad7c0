"""Asks the model of the site for the impact of a plan. Its operations predict their own effects."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from console.change.values.action import Tier
from console.change.values.operation import Operation, list_lasting_freezes
from console.change.values.plan import Plan
from console.cluster.fault_tolerance.change import Change
from console.cluster.fault_tolerance.grade import add_risks, grade_change
from console.cluster.fault_tolerance.impact import Impact, Risk
from console.cluster.prediction import simulate_priority
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.services import list_service_nodes


def grade_plan(snapshot: Snapshot, plan: Plan, tier: Tier) -> Plan:
    """The plan with its impact. This is the last pass, so nothing may change its steps or risks afterwards."""
    node = snapshot.find_node(plan.target)
    is_member = tier == "replica_set" or snapshot.find_member(plan.target) or (node and node.roles == ("member",))
    restarted = list_service_nodes(snapshot.nodes, plan.target) if plan.effect.is_temporary else ()
    change = Change(
        before=snapshot,
        moments=list(_predict_moments(snapshot, plan)),
        tier="replica_set" if is_member and tier != "app" else "app",
        restarted=frozenset(restarted),
        absence_s=float(plan.parameters.get("absence", 0.0)),
        is_brief=tier == "balancer" and plan.hold is None,
        risks=plan.all_risks,
        reassurance=plan.reassurance,
    )
    is_to_return = plan.effect.stops_service or plan.effect in (Effect.DRAIN, Effect.MAINT)
    return replace(plan, impact=grade_change(change, plan.target if is_to_return else ""))


def grade_new_risks(adapted: Plan, stored: Plan) -> Plan:
    """The adapted plan, whose impact includes the risks that it did not have when it was graded or stored."""
    risks = [risk for risk in adapted.all_risks if risk not in stored.all_risks]
    return replace(adapted, impact=add_risks(stored.impact, risks))


def grade_operation(snapshot: Snapshot, op: Operation, tier: Tier = "app", risks: Sequence[Risk] = ()) -> Impact:
    """The impact of one operation that no action plans alone."""
    return grade_change(Change(before=snapshot, moments=[op.predict_snapshot(snapshot)], tier=tier, risks=risks))


def grade_no_change(snapshot: Snapshot, tier: Tier, reassurance: str) -> Impact:
    return grade_change(Change(before=snapshot, moments=(), tier=tier, reassurance=reassurance))


def _predict_moments(snapshot: Snapshot, plan: Plan) -> Iterator[Snapshot]:
    """The snapshot after each operation. A freeze ends by itself, so none predicts it; it counts as priority 0.

    A hand-back is left out: it may be hours away, and is judged when its turn comes.
    """
    for step in plan.main_steps:
        if (predicted := step.op.predict_snapshot(snapshot)) is not snapshot:
            snapshot = predicted
            yield snapshot
    freezes = {} if plan.effect.stops_service else list_lasting_freezes(step.op for step in plan.main_steps)
    for address, seconds in freezes.items():
        if seconds and (member := snapshot.find_member(address)):
            yield simulate_priority(snapshot, member.name, 0)
