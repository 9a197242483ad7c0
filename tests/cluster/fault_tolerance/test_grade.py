from copy import replace

import pytest

from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.fault_tolerance.site_numbers import measure_redundancy
from console.cluster.fault_tolerance.tolerance import measure_fault_tolerance
from console.cluster.prediction import (
    simulate_member_down,
    simulate_node_stopped,
    simulate_server_added,
    simulate_server_in_maint,
    simulate_server_ready,
)
from console.cluster.snapshot import Admin, BalancerFacts, Fault, Health, Member, Route, Severity, Traffic
from tests.cluster.fault_tolerance.grades import assess_impact
from tests.cluster.pictures import (
    calm,
    draining,
    empty,
    failing,
    primary_lost,
    unknown,
    with_balancer,
    with_member,
    with_members,
    with_pools,
    with_spare_server,
)
from tests.cluster.pictures import with_server as server_with


def test_losing_one_of_three_servers_is_safe() -> None:
    found = assess_impact(calm(), simulate_server_in_maint(calm(), "app2"))
    assert (found.grade, found.summary) == (
        SafetyGrade.SAFE,
        "2 of 3 application servers stay in service; one more can be lost",
    )
    assert (found.before.servers_up, found.after.servers_up, found.after_next_loss.servers_up) == (3, 2, 1)


def test_losing_the_second_of_three_servers_leaves_no_reserve() -> None:
    found = assess_impact(draining("app2"), simulate_server_in_maint(draining("app2"), "app1"))
    assert (found.grade, found.summary) == (
        SafetyGrade.DEGRADED,
        "1 of 3 application servers stays in service; no more can be lost",
    )


def test_losing_the_last_server_stops_service() -> None:
    left = server_with(draining("app2"), "app3", health=Health.DOWN)
    found = assess_impact(left, simulate_server_in_maint(left, "app1"))
    assert (found.grade, found.summary) == (
        SafetyGrade.UNSAFE,
        "none of 3 application servers stays in service: service stops",
    )


@pytest.mark.parametrize("member", ["db1", "db2"])
def test_one_of_three_members_can_be_lost_and_no_other(member: str) -> None:
    found = assess_impact(calm(), simulate_member_down(calm(), member), "replica_set")
    assert (found.grade, found.summary) == (
        SafetyGrade.DEGRADED,
        "2 votes stay up and 2 are needed; no more can be lost",
    )
    assert found.after.has_primary
    assert not found.after_next_loss.has_primary


def test_losing_a_second_member_stops_writes() -> None:
    found = assess_impact(primary_lost(), simulate_member_down(primary_lost(), "db2"), "replica_set")
    assert (found.grade, found.summary) == (SafetyGrade.UNSAFE, "1 vote would be up and 2 are needed: writes stop")


def test_a_step_down_in_a_healthy_set_is_safe() -> None:
    assert assess_impact(calm(), calm(), tier="replica_set").grade is SafetyGrade.SAFE


def test_losing_one_of_five_members_is_safe() -> None:
    members = calm().replica_set.members
    five = with_members(calm(), *members, *(_renamed(n) for n in (4, 5)))
    assert assess_impact(five, simulate_member_down(five, "db1"), "replica_set").grade is SafetyGrade.SAFE


def test_without_electable_members_writes_stop() -> None:
    alone = with_member(with_member(calm(), "db2", priority=0.0), "db3", priority=0.0)
    found = assess_impact(alone, simulate_member_down(alone, "db1"), "replica_set")
    assert (found.grade, found.summary) == (SafetyGrade.UNSAFE, "no member can become Primary: writes stop")


def test_the_member_with_the_highest_priority_becomes_primary_in_a_new_term() -> None:
    after = simulate_member_down(with_member(calm(), "db3", priority=2.0), "db1").replica_set
    assert after.primary is not None
    assert (after.primary.name, after.term) == ("db3", 8)


def test_without_a_majority_the_primary_steps_down() -> None:
    after = simulate_member_down(simulate_member_down(calm(), "db2"), "db3").replica_set
    assert after.primary is None


def test_making_a_drained_server_ready_restores_the_capacity() -> None:
    found = assess_impact(draining("app2"), simulate_server_ready(draining("app2"), "app2"))
    assert (found.grade, found.before.servers_up, found.after.servers_up) == (SafetyGrade.SAFE, 2, 3)
    assert found.before.peak_load.traffic_share == 0.5
    assert found.after.peak_load.traffic_share == pytest.approx(1 / 3)


def test_an_added_spare_server_is_counted() -> None:
    before = with_spare_server(calm())
    [spare] = before.spare_servers
    joined = simulate_server_added(before, replace(spare, entries=calm().app_servers[0].entries))
    assert ([s.name for s in joined.app_servers][-1], joined.spare_servers) == ("app4", ())
    assert (measure_fault_tolerance(joined).app_servers, measure_redundancy(joined).serving_weight_fraction) == (3, 1.0)


@pytest.mark.parametrize(("weight", "serving", "capacity"), [(0, 2, 1.0), (50, 3, 1.0), (100, 3, 1.0)])
def test_a_server_with_weight_zero_serves_no_clients(weight: int, serving: int, capacity: float) -> None:
    now = measure_redundancy(with_pools(calm(), "app2", weight=weight))
    assert (now.servers_up, now.serving_weight_fraction) == (serving, capacity)


def test_a_predicted_snapshot_has_no_findings() -> None:
    after = simulate_server_in_maint(draining(), "app1")
    assert (measure_fault_tolerance(after).app_servers, after.findings) == (0, ())
    assert [f.severity for f in draining().findings] == [Severity.INFO]
    server = after.find_app_server("app1")
    assert server is not None
    assert server.admin_states == {Admin.MAINT}


@pytest.mark.parametrize("name", ["app1", "db1"])
def test_a_stop_in_an_unknown_state_is_never_safe(name: str) -> None:
    assert assess_impact(unknown(), simulate_node_stopped(unknown(), name)).grade is SafetyGrade.UNSAFE
    assert measure_redundancy(unknown()).servers_up == measure_redundancy(empty()).servers_up == 0


def _renamed(number: int) -> Member:
    return replace(calm().replica_set.members[1], name=f"db{number}", address=f"10.0.2.{10 + number}:27017")


def test_the_impact_counts_servers_of_the_smallest_backend() -> None:
    servers = tuple(
        replace(s, entries=tuple(p for p in s.entries if p.backend == "app" or s.name != "app3"))
        for s in calm().app_servers
    )
    before = replace(calm(), app_servers=servers)
    drained = simulate_server_in_maint(before, "app2")
    assert (
        assess_impact(before, drained, tier="app").summary
        == "1 of 2 application servers stays in service in web; no more can be lost"
    )


@pytest.mark.parametrize(("failing_servers", "grade"), [(("app1",), SafetyGrade.DEGRADED), ((), SafetyGrade.SAFE)])
def test_a_server_without_counted_answers_is_no_reserve_while_requests_fail(
    failing_servers: tuple[str, ...], grade: SafetyGrade
) -> None:
    before = with_pools(failing(*failing_servers), "app3", traffic=Traffic(needs_more_readings=True))
    before = with_pools(before, "app1", fault=None)
    impact = assess_impact(before, simulate_server_in_maint(before, "app2"))
    assert impact.grade is grade
    assert ("if app3 fails its requests (not measured yet)" in impact.summary) is bool(failing_servers)


def test_errors_that_have_ended_do_not_make_a_returned_server_a_suspect() -> None:
    before = with_pools(calm(), "app3", traffic=Traffic(needs_more_readings=True))
    backend = Route(name="app", fault=Fault.ERRORS, traffic=Traffic(failed=200, is_recovering=True))
    before = with_balancer(before, "lb1", facts=BalancerFacts(backends=(backend,)))
    assert assess_impact(before, simulate_server_in_maint(before, "app2")).grade is SafetyGrade.SAFE
