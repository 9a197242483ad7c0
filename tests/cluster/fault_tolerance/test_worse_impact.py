"""When an impact is worse than the confirmed one, and the impact of a node with two roles."""

from msgspec.structs import replace

from console.change.planning.registry import find_action
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.prediction import simulate_member_down
from console.cluster.snapshot import Admin
from tests.cluster.fault_tolerance.grades import assess_impact, make_graded_plan
from tests.cluster.pictures import with_node, with_pools, with_server
from tests.cluster.replica_sets import build_set


def test_a_degraded_impact_is_worse_without_a_spare_member() -> None:
    before = build_set(5)
    one_down = simulate_member_down(before, "db5")
    confirmed = replace(assess_impact(before, one_down, "replica_set"), grade=SafetyGrade.DEGRADED, summary="a resync")
    now = assess_impact(before, simulate_member_down(one_down, "db4"), "replica_set")
    assert now.grade is confirmed.grade
    assert now.is_worse_than(confirmed)


def test_a_degraded_impact_is_worse_if_it_has_become_irreversible() -> None:
    confirmed = replace(
        assess_impact(build_set(3), build_set(3), "replica_set"), grade=SafetyGrade.DEGRADED, summary="a restart"
    )
    assert replace(confirmed, summary="the disk grows", is_irreversible=True).is_worse_than(confirmed)


def test_an_impact_that_only_deleted_is_worse_if_it_also_stops_writes() -> None:
    before = build_set(3)
    confirmed = replace(assess_impact(before, before, "replica_set"), grade=SafetyGrade.UNSAFE)
    after = simulate_member_down(simulate_member_down(before, "db2"), "db3")
    assert assess_impact(before, after, "replica_set").is_worse_than(confirmed)


def test_a_node_with_two_roles_is_graded_for_both() -> None:
    snapshot = with_pools(build_set(5), "app1", admin=Admin.MAINT)
    snapshot = replace(snapshot, nodes=tuple(node for node in snapshot.nodes if node.name != "app3"))
    snapshot = with_node(with_server(snapshot, "app3", name="db3"), "db3", roles=("app", "member"))
    plans = {}
    for name in ("maint", "stop"):
        action = find_action(name)
        plans[name] = make_graded_plan(action, snapshot, "db3", action.parse_parameters({}))
    assert plans["stop"].impact.grade is plans["maint"].impact.grade is SafetyGrade.DEGRADED
