"""The analysis with backup locks, one-way links, arbiters, unusual weights and stopped load balancers."""

from typing import Any

import pytest
from msgspec.structs import replace

from console.cluster import prediction as simulation
from console.cluster.fault_tolerance.absence import check_oplog_window
from console.cluster.fault_tolerance.site_numbers import measure_redundancy
from console.cluster.fault_tolerance.tolerance import measure_fault_tolerance
from console.cluster.replication import oplog, reachability
from console.cluster.replication.primary import explain_unknown_primary
from console.cluster.replication.quorum import measure_quorum
from console.cluster.replication.reachability import is_unreachable_by_all
from console.cluster.replication.successors import ignore_transient_lag, list_electable_members
from console.cluster.replication.write_concern import describe_blocking_locks
from console.cluster.routing.serving import find_unusual_weights, format_weight
from console.cluster.snapshot import Health, MemberState, ReplicaSet, Snapshot
from tests.cluster.fault_tolerance.replica_sets import ARBITER, CALM, FIVE, WITH_NON_VOTER, join, vary
from tests.cluster.pictures import primary_lost, with_frontend, with_pools
from tests.cluster.replica_sets import FAILED, with_cut, with_default, with_locks, with_lost, with_view

DOWN, UNKNOWN = Health.DOWN, Health.UNKNOWN
DB2_LOCKED = with_locks(CALM, "db2")


def copy_set(snapshot: Snapshot, **changes: Any) -> ReplicaSet:
    """A new object, so that no result comes from a cache."""
    return replace(snapshot.replica_set, **changes)


@pytest.mark.parametrize(
    ("snapshot", "blocking"),
    [
        (CALM, None),
        (DB2_LOCKED, None),
        (with_locks(CALM, "db1"), "db1"),
        (with_locks(FIVE, "db1", "db2"), "db1 and db2"),
        (with_locks(CALM, "db2", "db3"), "db2 and db3"),
        (vary(DB2_LOCKED, "db3", health=DOWN), "db2"),
        (vary(DB2_LOCKED, "db3", delay_s=60), "db2"),
        (vary(DB2_LOCKED, "db3", too_stale=True), "db2"),
        (vary(DB2_LOCKED, "db3", configured=False), "db2"),
        (with_locks(ARBITER, "db2"), "db2"),
        (with_locks(WITH_NON_VOTER, "db2", "db3"), "db2 and db3"),
        (vary(DB2_LOCKED, "db2 db3", health=DOWN), None),
        (with_locks(FIVE, "db2"), None),
    ],
)
def test_a_backup_lock_is_named_only_if_majority_writes_wait_for_it(snapshot: Snapshot, blocking: str | None) -> None:
    assert describe_blocking_locks(snapshot.replica_set) == (blocking and f"a backup has locked {blocking}")


def test_a_locked_primary_sends_no_writes() -> None:
    replica_set = with_locks(CALM, "db1").replica_set
    assert reachability.list_members_receiving_writes(replica_set, replica_set.primary) == []


@pytest.mark.parametrize(("chaining", "members"), [(True, "db1 db2 db3"), (None, "db1 db2 db3"), (False, "db1 db2")])
def test_writes_pass_through_a_secondary_unless_chaining_is_forbidden(chaining: bool | None, members: str) -> None:
    facts = replace(CALM.replica_set.facts, is_chaining_allowed=chaining)
    replica_set = copy_set(with_cut(CALM, "db1", "db3"), facts=facts)
    assert join(reachability.list_members_receiving_writes(replica_set, replica_set.primary)) == members


def test_each_broken_link_is_described_once_with_its_direction() -> None:
    one_way = with_view(with_cut(FIVE, "db2", "db3"), "db5", "db4", **FAILED)
    assert list(reachability.describe_broken_links(copy_set(one_way)).values()) == [
        "db2 and db3 cannot reach each other",
        "db5 cannot reach db4",
    ]


def test_a_partition_is_named_if_only_members_without_priority_reach_a_majority() -> None:
    snapshot = vary(with_cut(CALM, "db1", "db2", "db3"), "db2 db3", priority=0)
    assert "db1 and db2 cannot reach each other" in reachability.describe_network_partition(copy_set(snapshot))


def test_a_member_that_is_down_gives_no_vote_across_a_partition() -> None:
    snapshot = vary(with_cut(FIVE, "db1", "db2", "db3"), "db5", health=DOWN)
    assert join(list_electable_members(copy_set(snapshot))) == "db2 db3 db4"


def test_a_member_is_not_unreachable_while_one_peer_reaches_it() -> None:
    snapshot = with_view(with_lost(CALM, "db3"), "db2", "db3", health=Health.UP)
    assert not is_unreachable_by_all(snapshot.find_member("db3"))


@pytest.mark.parametrize(
    ("snapshot", "expected"),
    [
        (with_cut(CALM, "db2", "db3"), {"tolerated_losses": 0, "can_write": True}),
        (with_default(vary(CALM, "db2 db3", too_stale=True), 1), {"is_majority_met": False}),
        (vary(CALM, "db2 db3", health=UNKNOWN), {"can_acknowledge_writes": None}),
        (vary(ARBITER, "db2", **FAILED), {"write_concern_margin": 0, "can_acknowledge_writes": True}),
    ],
)
def test_the_quorum(snapshot: Snapshot, expected: dict[str, object]) -> None:
    quorum = measure_quorum(copy_set(snapshot))
    assert {name: getattr(quorum, name) for name in expected} == expected


def test_a_load_balancer_that_takes_no_clients_is_no_reserve() -> None:
    assert measure_fault_tolerance(with_frontend(CALM, "lb2", closed=True)).balancers == 0


def test_a_backup_server_adds_no_capacity() -> None:
    assert measure_redundancy(with_pools(CALM, "app3", backup=True)).serving_weight_fraction == 1


@pytest.mark.parametrize(("lag_s", "remaining_s"), [(30.0, 0.0), (30.1, 30.1), (None, None)])
def test_only_a_short_lag_is_ignored(lag_s: float | None, remaining_s: float | None) -> None:
    assert ignore_transient_lag(vary(CALM, "db2", lag_s=lag_s)).find_member("db2").lag_s == remaining_s


def test_the_shortest_oplog_is_unknown_while_one_is_unread() -> None:
    snapshot = vary(CALM, "db2", oplog_full_s=None, oplog_window_s=None)
    assert oplog.find_min_window_s(snapshot.replica_set.members) is None


def test_an_oplog_window_just_below_its_limit_does_not_look_equal_to_it() -> None:
    check = check_oplog_window(vary(CALM, "db1 db2", oplog_full_s=1199.0), "db3", absence_s=600)
    assert not check.ok
    assert check.value != check.limit.removeprefix("at least ")


def test_an_unknown_primary_is_explained_by_what_the_members_report() -> None:
    unread = vary(CALM, "db1", health=UNKNOWN)
    assert explain_unknown_primary(unread.replica_set) == "no answer from db1; according to db2 and db3 it is db1"
    assert "rs.initiate()" in explain_unknown_primary(copy_set(CALM, votes=0))


@pytest.mark.parametrize(
    ("snapshot", "unusual"),
    [
        (CALM, set()),
        (with_pools(CALM, "app1", backend="web", weight=50), {"app1"}),
        (with_pools(CALM, "app1", weight=50, backup=True), set()),
    ],
)
def test_a_weight_is_unusual_if_most_regular_servers_have_another(snapshot: Snapshot, unusual: set[str]) -> None:
    assert find_unusual_weights(snapshot) == unusual


@pytest.mark.parametrize(
    ("changes", "text"), [({}, "100"), ({"backend": "web", "weight": 50}, "50-100"), ({"known": False}, "-")]
)
def test_different_weights_are_shown_as_a_range(changes: dict[str, Any], text: str) -> None:
    assert format_weight(with_pools(CALM, "app1", **changes).app_servers[0]) == text


def test_the_pools_of_a_stopped_load_balancer_no_longer_count() -> None:
    after = simulation.simulate_node_stopped(with_pools(CALM, "app1", backend="web", known=False), "lb1")
    assert [balancer.health for balancer in after.balancers] == [DOWN, Health.UP]
    assert [(entry.balancer, entry.backend) for entry in after.app_servers[0].known_pool_entries] == [("lb2", "app")]


def test_a_started_member_is_seen_by_the_others_and_allows_an_election() -> None:
    snapshot = vary(vary(primary_lost(), "db2", **FAILED), "db3", priority=2)
    after = simulation.simulate_node_started(snapshot, "db1")
    started = after.find_member("db1")
    assert (started.state, [peer for peer, _ in started.seen_by]) == (MemberState.SECONDARY, ["db3"])
    assert after.replica_set.primary.name == "db3"
