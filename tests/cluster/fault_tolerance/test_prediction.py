from copy import replace

import pytest

from console.cluster.fault_tolerance.absence import check_oplog_window
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.fault_tolerance.site_numbers import measure_redundancy
from console.cluster.prediction import (
    simulate_member_added,
    simulate_member_down,
    simulate_member_removed,
    simulate_priority,
    simulate_server_in_maint,
)
from console.cluster.snapshot import AppServer, Member, MemberState, Snapshot, SpareMember
from console.cluster.verdict.topology import list_failure_domains
from tests.cluster.fault_tolerance.grades import assess_impact
from tests.cluster.fault_tolerance.predictions import with_spare_in_service
from tests.cluster.pictures import calm, empty, with_member, with_members, without_server


def test_a_removed_member_no_longer_counts_for_the_majority() -> None:
    after = simulate_member_removed(calm(), "db3")
    assert [m.name for m in after.replica_set.members] == ["db1", "db2"]
    assert (after.replica_set.votes, after.replica_set.majority, measure_redundancy(after).tolerated_losses) == (
        2,
        2,
        0,
    )
    assert assess_impact(calm(), after, "replica_set").grade is SafetyGrade.DEGRADED


def test_removing_a_member_and_losing_it_are_different() -> None:
    five = with_members(calm(), *calm().replica_set.members, *(_third(n) for n in (4, 5)))
    removed, lost = simulate_member_removed(five, "db5").replica_set, simulate_member_down(five, "db5").replica_set
    assert ((removed.votes, removed.majority), (lost.votes, lost.majority)) == ((4, 3), (5, 3))


def test_after_the_removal_of_the_primary_another_member_takes_over() -> None:
    primary = simulate_member_removed(calm(), "db1").replica_set.primary
    assert primary is not None
    assert primary.name == "db2"


@pytest.mark.parametrize(("votes", "expected"), [(1, (4, 3)), (0, (3, 2))])
def test_an_added_member_counts_with_its_vote(votes: int, expected: tuple[int, int]) -> None:
    spare = SpareMember(name="db4", address="10.0.2.14:27017", domain="rack-d")
    after = simulate_member_added(replace(calm(), spare_members=(spare,)), "db4", votes=votes)
    added = after.find_member("db4")
    assert added is not None
    assert (added.address, added.domain, added.electable, after.spare_members) == (
        "10.0.2.14:27017",
        "rack-d",
        votes > 0,
        (),
    )
    assert (after.replica_set.votes, after.replica_set.majority) == expected


def test_a_new_server_serves_in_every_backend_with_the_usual_weight() -> None:
    spare = AppServer(name="app4", address="10.0.1.14:8080", domain="rack-d")
    after = with_spare_in_service(replace(calm(), spare_servers=(spare,)), "app4")
    added = after.find_app_server("app4")
    assert added is not None
    assert {(p.balancer, p.backend, p.weight, p.server) for p in added.entries} == {
        (balancer, backend, 100, "app4") for balancer in ("lb1", "lb2") for backend in ("app", "web")
    }
    assert (measure_redundancy(after).servers_up, after.spare_servers) == (4, ())


def test_a_removed_server_is_no_missing_capacity() -> None:
    removed, drained = without_server(calm(), "app3"), simulate_server_in_maint(calm(), "app3")
    assert (measure_redundancy(removed).servers_up, measure_redundancy(removed).serving_weight_fraction) == (2, 1.0)
    assert measure_redundancy(removed).non_backup_server_count == 2
    assert measure_redundancy(drained).servers_up == 2
    assert measure_redundancy(drained).serving_weight_fraction == pytest.approx(2 / 3)


def test_a_member_with_priority_0_cannot_be_primary() -> None:
    assert measure_redundancy(simulate_priority(calm(), "db2", 0)).electable_count == 2
    assert measure_redundancy(simulate_priority(calm(), "db2", 0)).votes_up == 3


def test_a_lost_domain_includes_its_servers_and_balancers() -> None:
    def count_left(snapshot: Snapshot, domain: str) -> str:
        [lost] = (each for each in list_failure_domains(snapshot) if each.name == domain)
        return lost.summary.split(": ")[1][:6]

    assert count_left(calm(), "rack-a") == "2 of 3"
    assert count_left(_one_rack(calm()), "rack-a") == "0 of 3"
    whole = replace(calm(), balancers=tuple(replace(b, domain="rack-d") for b in calm().balancers))
    assert count_left(whole, "rack-d") == "0 of 3"


def test_a_change_that_makes_a_domain_critical_is_not_safe() -> None:
    four = with_spare_in_service(calm(), "app4")
    two_racks = replace(
        four, app_servers=tuple(replace(s, domain="left" if n < 2 else "right") for n, s in enumerate(four.app_servers))
    )
    first = assess_impact(two_racks, simulate_server_in_maint(two_racks, "app1"))
    assert (first.grade, first.considerations[1:]) == (SafetyGrade.SAFE, ())
    gone = simulate_server_in_maint(two_racks, "app1")
    second = assess_impact(gone, simulate_server_in_maint(gone, "app2"))
    assert (second.grade, second.considerations[1:]) == (
        SafetyGrade.DEGRADED,
        ("the loss of right would then stop service",),
    )


def test_a_domain_that_was_critical_before_is_not_blamed_on_the_change() -> None:
    whole = _one_rack(calm())
    assert assess_impact(whole, simulate_server_in_maint(whole, "app1")).grade is SafetyGrade.SAFE


def test_without_one_of_three_members_each_other_domain_is_critical() -> None:
    assert assess_impact(calm(), simulate_member_down(calm(), "db2"), "replica_set").considerations == (
        "the loss of rack-a or rack-c would then stop writes",
    )


def test_the_oplog_must_cover_twice_a_planned_absence() -> None:
    one_hour = calm()
    for name in ("db1", "db2", "db3"):
        one_hour = with_member(one_hour, name, oplog_window_s=3600.0, oplog_full_s=3600.0)
    covers = check_oplog_window(one_hour, "db2", absence_s=600)
    assert (covers.ok, covers.value, covers.limit) == (True, "60 min", "at least 20 min")
    assert not check_oplog_window(one_hour, "db2", absence_s=1801).ok
    assert assess_impact(one_hour, simulate_member_down(one_hour, "db2"), "replica_set", absence_s=3600).considerations[
        -1
    ] == ("the oplog is too short: it covers 60 min (expected: at least 2 h); db2 will be down for 60 min")


def test_the_oplog_of_the_absent_member_does_not_count() -> None:
    unread = {"oplog_window_s": None, "oplog_full_s": None}
    unknown = with_member(with_member(calm(), "db1", **unread), "db3", **unread)
    covers = check_oplog_window(unknown, "db2", absence_s=1)
    assert (covers.ok, covers.value) == (False, "unknown")


def test_a_change_after_which_a_member_could_not_catch_up_is_not_safe() -> None:
    members = calm().replica_set.members
    others = (replace(members[1], name=f"db{n}", address=f"10.0.2.{10 + n}:27017", domain="") for n in (4, 5))
    five = with_members(calm(), *members, *others)
    gone = simulate_member_down(five, "db2")
    assert assess_impact(five, gone, "replica_set", absence_s=3600).grade is SafetyGrade.SAFE
    assert assess_impact(five, gone, "replica_set", absence_s=90 * 3600).grade is SafetyGrade.DEGRADED


def test_a_stale_member_is_no_sync_source() -> None:
    stale = with_member(calm(), "db3", too_stale=True, state=MemberState.RECOVERING, oplog_full_s=10**7)
    assert not check_oplog_window(stale, "db2", absence_s=10**6).ok


def test_an_unknown_name_changes_nothing() -> None:
    assert simulate_member_down(calm(), "db9") is not None
    assert measure_redundancy(simulate_member_removed(calm(), "db9")) == measure_redundancy(calm())
    assert measure_redundancy(with_spare_in_service(empty(), "app1")).servers_up == 0


def _third(number: int) -> Member:
    return replace(calm().replica_set.members[2], name=f"db{number}", address=f"10.0.2.{10 + number}:27017")


def _one_rack(snapshot: Snapshot) -> Snapshot:
    return replace(
        snapshot,
        app_servers=tuple(replace(server, domain="rack-a") for server in snapshot.app_servers),
        replica_set=replace(
            snapshot.replica_set,
            members=tuple(replace(member, domain="rack-a") for member in snapshot.replica_set.members),
        ),
    )
