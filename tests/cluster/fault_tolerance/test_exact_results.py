"""The numbers, orders and explanations of the analysis in unusual states."""

import pytest
from msgspec.structs import replace

from console.base.values.reason import Reason, ReasonCode
from console.cluster import prediction as simulation
from console.cluster.configuration import list_member_configs
from console.cluster.fault_tolerance.absence import check_oplog_window
from console.cluster.fault_tolerance.capacity import estimate_peak_load, sum_session_limits
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.fault_tolerance.site_numbers import measure_redundancy
from console.cluster.fault_tolerance.tolerance import measure_fault_tolerance
from console.cluster.replication import oplog, reachability
from console.cluster.replication.primary import explain_unknown_primary
from console.cluster.replication.quorum import measure_quorum
from console.cluster.replication.reachability import is_unreachable_by_all
from console.cluster.replication.successors import (
    list_electable_members,
    list_successors,
    list_up_to_date_members,
    predict_primary,
)
from console.cluster.replication.write_concern import (
    derive_implicit_write_concern,
    explain_unmet_concern,
    find_write_concern_change,
)
from console.cluster.site_model.site import count_serving_servers
from console.cluster.snapshot import Admin, Bar, Health, Load, MemberState, ServerLoad, Snapshot
from tests.cluster.fault_tolerance.grades import assess_impact
from tests.cluster.fault_tolerance.replica_sets import ARBITER, CALM, FIVE, WITH_NON_VOTER, join, vary
from tests.cluster.pictures import primary_lost, unknown, with_balancer, with_frontend, with_pools, with_server
from tests.cluster.replica_sets import build_set, with_cut, with_default, with_lost

UNKNOWN, DOWN = Health.UNKNOWN, Health.DOWN
PEAK = Load(window_s=600, peak_requests_per_s=90, peak_sessions=60)


CUT = with_cut(CALM, "db2", "db3")


@pytest.mark.parametrize(
    ("snapshot", "expected"),
    [
        (FIVE, {"tolerated_losses": 2, "write_concern_margin": 2}),
        (with_default(FIVE, 4), {"tolerated_losses": 1}),
        (vary(FIVE, "db3 db4 db5", priority=0), {"tolerated_losses": 1, "electable_count": 2}),
        (with_default(vary(FIVE, "db5", too_stale=True), 1), {"tolerated_losses": 1}),
        (
            vary(FIVE, "db1", writable=False),
            {"tolerated_losses": 0, "has_primary": False, "can_acknowledge_writes": None},
        ),
        (with_cut(FIVE, "db4", "db5"), {"tolerated_losses": 1}),
        (vary(with_cut(FIVE, "db4", "db5"), "db1", writable=False), {"tolerated_losses": 0}),
        (vary(FIVE, "db3 db4 db5", arbiter=True, health=DOWN), {"write_majority": 2, "is_majority_met": False}),
        (vary(WITH_NON_VOTER, "db2 db3", arbiter=True), {"write_majority": 1, "is_majority_met": True}),
        (vary(CALM, "db2 db3", health=DOWN), {"are_votes_known": True}),
        (vary(CALM, "db2 db3", health=UNKNOWN), {"are_votes_known": False}),
        (vary(CALM, "db2", health=UNKNOWN), {"are_votes_known": True}),
        (
            replace(CALM, replica_set=replace(build_set(1).replica_set, is_known=False)),
            {"are_votes_known": True, "can_acknowledge_writes": None},
        ),
        (CALM, {"weakest_backend": "", "are_servers_known": True}),
        (replace(unknown(), balancers=(replace(CALM.balancers[0], health=DOWN),)), {"are_servers_known": True}),
        (with_server(unknown(), "app3", entries=()), {"non_backup_server_count": 3}),
    ],
)
def test_the_numbers_of_a_snapshot(snapshot: Snapshot, expected: dict[str, object]) -> None:
    numbers = measure_redundancy(replace(snapshot, replica_set=replace(snapshot.replica_set)))  # not from the cache
    assert {name: getattr(numbers, name) for name in expected} == expected


def test_which_load_balancers_count() -> None:
    assert measure_fault_tolerance(with_balancer(CALM, "lb2", health=UNKNOWN)).balancers == 0
    drained = with_pools(CALM, "app2", balancer="lb2", admin=Admin.DRAIN)
    assert count_serving_servers(with_balancer(drained, "lb2", domain="")) == 2
    assert count_serving_servers(with_frontend(drained, "lb2", closed=True)) == 2


@pytest.mark.parametrize(
    ("snapshot", "order"),
    [
        (vary(CALM, "db2 db3", priority=1.5), "db3 db2"),
        (vary(FIVE, "db2", priority=9, delay_s=1), "db3 db4 db5 db2"),
        (vary(vary(FIVE, "db3 db4", priority=1.5), "db2", priority=9, hidden=True), "db4 db3 db5 db2"),
    ],
)
def test_the_order_of_candidates(snapshot: Snapshot, order: str) -> None:
    assert [candidate.member for candidate in list_successors(snapshot)] == order.split()


def test_a_freeze_does_not_hide_other_reasons() -> None:
    frozen = replace(
        vary(CALM, "db3", priority=0), election_freezes=(Bar(address=CALM.find_member("db3").address, until=CALM.at),)
    )
    assert [part.name for part in list_successors(frozen)[-1].criteria if not part.ok] == ["priority", "election"]


@pytest.mark.parametrize(
    ("snapshot", "electable", "primary"),
    [
        (vary(CUT, "db2", priority=2), "db1 db2 db3", "db1"),
        (with_cut(WITH_NON_VOTER, "db1", "db2", "db3"), "db2 db3", "db2"),
        (vary(with_cut(FIVE, "db1", "db2", "db3"), "db4", backup_lock=True), "db2 db3 db5", "db2"),
        (vary(with_cut(CALM, "db1", "db2", "db3"), "db2 db3", health=DOWN), "db1", "db1"),
    ],
)
def test_who_can_be_elected_across_broken_links(snapshot: Snapshot, electable: str, primary: str) -> None:
    replica_set = replace(snapshot.replica_set)
    assert (join(list_electable_members(replica_set)), predict_primary(replica_set).name) == (electable, primary)
    assert reachability.describe_network_partition(replica_set) is None


def test_a_link_is_broken_only_between_running_members_that_both_report() -> None:
    for change in ({"health": DOWN}, {"seen_by": ()}):
        assert not reachability.find_broken_links(vary(CUT, "db3", **change).replica_set)
    assert not is_unreachable_by_all(with_cut(CALM, "db1", "db2", "db3").find_member("db1"))


def test_only_a_member_without_a_vote_copies_from_another_one() -> None:
    replica_set = with_cut(with_cut(build_set(3, 2), "db3", "db1", "db2"), "db5", "db1", "db2").replica_set
    assert join(reachability.list_members_receiving_writes(replica_set, replica_set.primary)) == "db1 db2 db4 db5"
    assert join(list_up_to_date_members(replica_set)) == "db1 db2"


@pytest.mark.parametrize(
    ("snapshot", "text"),
    [
        (replace(CALM, replica_set=replace(CALM.replica_set, is_known=False)), "has not been read yet"),
        (replace(CALM, replica_set=replace(CALM.replica_set, members=())), "has not been read yet"),
        (with_lost(WITH_NON_VOTER, "db4"), "3 of 3 votes are up"),
        (primary_lost(), "no answer from db1"),
        (with_lost(CALM, "db3"), "no answer from db3"),
    ],
)
def test_why_the_primary_is_unknown(snapshot: Snapshot, text: str) -> None:
    assert explain_unknown_primary(snapshot.replica_set).endswith(text)


def test_refused_logins_explain_an_unknown_primary_although_one_member_answers() -> None:
    snapshot = CALM
    for name, code in (("db1", ReasonCode.LOGIN_REQUIRED), ("db2", ReasonCode.LOGIN_REFUSED)):
        snapshot = vary(snapshot, name, health=UNKNOWN, reason=Reason("no login", code))
    assert explain_unknown_primary(snapshot.replica_set) == "no login"


@pytest.mark.parametrize(
    ("snapshot", "start"),
    [
        (vary(CALM, "db1", backup_lock=True), "db1 is locked for a backup"),
        (ARBITER, "the default write concern"),
        (vary(CALM, "db3", configured=False), "the default write concern"),
        (vary(CALM, "db3", state=MemberState.UNKNOWN), None),
        (vary(CALM, "db3", health=UNKNOWN), None),
        (vary(CALM, "db3", health=DOWN, seen_by=()), "db3 is down"),
        (vary(with_lost(CALM, "db3"), "db3", health=UNKNOWN), "db3 is down"),
    ],
)
def test_why_three_members_cannot_acknowledge(snapshot: Snapshot, start: str | None) -> None:
    text = explain_unmet_concern(with_default(snapshot, 3).replica_set)
    assert (text and text.partition(";")[0].partition(" (")[0]) == start


def test_the_implicit_default_ignores_members_that_are_joining_or_removed() -> None:
    assert derive_implicit_write_concern(vary(ARBITER, "db3", newly_added=True).replica_set.members) == 'w: "majority"'
    replica_set = vary(ARBITER, "db3", configured=False).replica_set
    assert find_write_concern_change(replica_set, list_member_configs(replica_set)) is None


def test_the_longest_oplog_decides_even_if_it_is_not_full() -> None:
    snapshot = vary(vary(CALM, "db1", oplog_full_s=1.0), "db2", oplog_full_s=None, oplog_window_s=4000.0)
    assert oplog.find_max_window_s(snapshot.replica_set.members[:2]) == 4000
    assert [check_oplog_window(snapshot, "db3", absence_s).ok for absence_s in (2000, 2001)] == [True, False]


def test_the_use_of_session_limits() -> None:
    limited = with_pools(with_pools(CALM, "app1", limit=10), "app2", limit=20)
    assert estimate_peak_load(replace(limited, load=PEAK)).session_limit_usage == 0.5
    unmeasured = Load(peak_sessions=60, servers=(ServerLoad(server="app1", peak_requests_per_s=9),))
    load = estimate_peak_load(replace(limited, load=unmeasured))
    assert (load.session_limit_usage, load.ratio_to_observed_peak) == (None, None)
    unread = (with_pools(limited, "app1", balancer=name, known=False) for name in ("lb2", ""))
    assert [sum_session_limits(snapshot.app_servers[0]) for snapshot in unread] == [20, None]


def test_the_peak_is_described_only_for_servers_that_remain() -> None:
    last = replace(with_pools(replace(CALM, app_servers=CALM.app_servers[:1]), "app1", limit=30), load=PEAK)
    requests, sessions = assess_impact(last, last).considerations
    assert requests.endswith("one server would get 90")
    assert sessions.endswith("50% of one server's limit")
    none = with_pools(last, "app1", backup=True, admin=Admin.MAINT)
    assert assess_impact(none, none).considerations == ()


def add_spare_node(snapshot: Snapshot, tier: str) -> Snapshot:
    if tier == "app":
        return simulation.simulate_server_added(snapshot, replace(CALM.app_servers[0], name="app4"))
    return simulation.simulate_member_added(snapshot, "db4", votes=0)


@pytest.mark.parametrize(
    ("snapshot", "tier", "grade", "text"),
    [
        (replace(CALM, app_servers=()), "replica_set", SafetyGrade.SAFE, "one more can be lost"),
        (vary(CALM, "db2 db3", health=DOWN), "app", SafetyGrade.SAFE, "2 more can be lost"),
        (vary(CALM, "db2 db3", priority=0), "replica_set", SafetyGrade.DEGRADED, "no more can be lost"),
        (vary(CALM, "db2 db3", too_stale=True), "replica_set", SafetyGrade.UNSAFE, "majority writes wait"),
        (with_default(CALM, 4), "replica_set", SafetyGrade.UNSAFE, "3 are available: writes wait"),
        (with_pools(CALM, "app3", backup=True), "app", SafetyGrade.SAFE, "and a backup stay"),
        (replace(with_pools(CALM, "app3", limit=1), load=PEAK), "app", SafetyGrade.DEGRADED, "3 of 3"),
        (replace(with_pools(CALM, "app3", limit=1), load=PEAK), "replica_set", SafetyGrade.SAFE, "3 votes"),
    ],
)
def test_the_grade_and_summary_of_one_tier(snapshot: Snapshot, tier: str, grade: SafetyGrade, text: str) -> None:
    """After the loss of a further node."""
    impact = assess_impact(add_spare_node(snapshot, tier), snapshot, tier)
    assert impact.grade is grade
    assert text in impact.summary


def test_broken_links_concern_only_the_replica_set() -> None:
    impacts = (assess_impact(CUT, CUT, tier) for tier in ("app", "replica_set"))
    assert ["cannot reach each other" in str(impact.considerations) for impact in impacts] == [False, True]


def test_a_failure_domain_without_application_servers_is_weighed() -> None:
    before = with_balancer(vary(CALM, "db1", domain="data"), "lb1", domain="edge")
    assert "data" in assess_impact(before, with_lost(before, "db3"), "replica_set").considerations[-1]
    assert "edge" in assess_impact(before, with_balancer(before, "lb2", health=DOWN), "app").considerations[-1]


def test_a_simulation_changes_no_more_than_it_must() -> None:
    assert simulation.simulate_node_started(CALM, "app2").app_servers == CALM.app_servers
    assert not simulation.simulate_member_down(CALM, "db1").find_member("db1").writable
    assert simulation.simulate_member_removed(primary_lost(), "db9") == primary_lost()
    single = build_set(1).replica_set
    assert simulation.simulate_election(single) == single
    assert measure_quorum(single).can_write
