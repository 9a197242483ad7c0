"""Asks the model of the site for the impact of a plan. Its operations predict their own effects."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from console.change.values.action import Tier
from console.change.values.operation import Operation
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
        risks=plan.risks,
        reassurance=plan.reassurance,
    )
    return replace(plan, impact=grade_change(change))


def grade_new_risks(adapted: Plan, stored: Plan) -> Plan:
    """The adapted plan of an interrupted run, whose impact includes the risks that the stored one did not have."""
    risks = [risk for risk in adapted.risks if risk not in stored.risks]
    return replace(adapted, impact=add_risks(stored.impact, risks))


def grade_operation(snapshot: Snapshot, op: Operation, tier: Tier = "app", risks: Sequence[Risk] = ()) -> Impact:
    """The impact of one operation that no action plans alone."""
    return grade_change(Change(before=snapshot, moments=[op.predict_snapshot(snapshot)], tier=tier, risks=risks))


def grade_no_change(snapshot: Snapshot, tier: Tier, reassurance: str) -> Impact:
    return grade_change(Change(before=snapshot, moments=(), tier=tier, reassurance=reassurance))


def _predict_moments(snapshot: Snapshot, plan: Plan) -> Iterator[Snapshot]:
    """The snapshot after each operation. A freeze ends by itself, so none predicts it; it counts as priority 0."""
    for step in plan.steps:
        if (predicted := step.op.predict_snapshot(snapshot)) is not snapshot:
            snapshot = predicted
            yield snapshot
    if plan.effect is Effect.FREEZE:
        yield simulate_priority(snapshot, plan.target, 0)
