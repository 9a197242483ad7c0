"""Exact results of the analysis, in the cases in which a single condition decides."""

from typing import Any

import pytest
from msgspec.structs import replace

from console.cluster import prediction as simulation
from console.cluster.configuration import list_member_configs
from console.cluster.fault_tolerance.site_numbers import measure_redundancy
from console.cluster.replication import oplog
from console.cluster.replication.quorum import measure_quorum
from console.cluster.replication.reachability import find_broken_links, is_applying_writes
from console.cluster.replication.successors import get_heartbeat_age_s, is_caught_up
from console.cluster.replication.write_concern import explain_unmet_concern, find_write_concern_change
from console.cluster.snapshot import Admin, Health, MemberState, ServiceState
from tests.cluster.fault_tolerance.grades import assess_impact
from tests.cluster.fault_tolerance.predictions import predict_successor, with_spare_in_service
from tests.cluster.pictures import (
    calm,
    primary_lost,
    unknown,
    with_balancer,
    with_member,
    with_pools,
    with_server,
    with_spare,
    with_spare_server,
)
from tests.cluster.replica_sets import FAILED, build_set, with_cut, with_default, with_lost, with_view

CALM = calm()


@pytest.mark.parametrize("arbiter", [False, True])
def test_a_started_member_follows_the_primary_and_is_seen_by_the_running_ones(arbiter: bool) -> None:
    before = with_member(
        with_lost(with_lost(build_set(5), "db4"), "db5"), "db5", arbiter=arbiter, believes_primary=None
    )
    after = simulation.simulate_node_started(before, "db5")
    member = after.find_member("db5")
    assert (member.state, member.lag_s) == ((MemberState.ARBITER, None) if arbiter else (MemberState.SECONDARY, 0))
    assert member.believes_primary == before.find_member("db1").address
    assert [name for name, _ in member.seen_by] == ["db1", "db2", "db3"]
    assert after.replica_set.members[:4] == before.replica_set.members[:4]
    assert simulation.simulate_node_started(before, "db1").replica_set == before.replica_set


def test_a_start_or_stop_changes_only_its_node() -> None:
    stopped = simulation.simulate_node_stopped(CALM, "app2")
    assert [node.name for node in stopped.nodes if node.service_state is ServiceState.STOPPED] == ["app2"]
    assert [server.name for server in stopped.app_servers if server.health is Health.DOWN] == ["app2"]
    started = simulation.simulate_node_started(with_pools(unknown(), "app2", balancer="lb2", checked=False), "app2")
    assert [node.name for node in started.nodes if node.service_state is ServiceState.RUNNING] == ["app2"]
    assert [node.name for node in (*started.app_servers, *started.balancers) if node.health is Health.UP] == ["app2"]
    assert {entry.balancer for entry in started.find_app_server("app2").entries if entry.check is Health.UP} == {"lb1"}
    started = simulation.simulate_node_started(started, "lb2")
    assert [balancer.health for balancer in started.balancers] == [Health.UNKNOWN, Health.UP]
    assert {entry.balancer for entry in started.find_app_server("app1").known_pool_entries} == {"lb2"}


@pytest.mark.parametrize(("name", "domain", "spares"), [("app4", "rack-a", 0), ("app5", "", 1)])
def test_a_new_server_is_like_the_regular_ones(name: str, domain: str, spares: int) -> None:
    after = with_spare_in_service(with_pools(with_spare_server(CALM), "app1", backup=True), name)
    assert (after.find_app_server(name).domain, len(after.spare_servers), measure_redundancy(after).servers_up) == (
        domain,
        spares,
        3,
    )
    assert simulation.simulate_server_added(after, after.find_app_server(name)).app_servers == after.app_servers


@pytest.mark.parametrize(
    ("name", "votes", "expected"),
    [
        ("10.0.2.14:27017", 1, ("db4", "10.0.2.14:27017", "rack-a", 1, 0)),
        ("db4", 1, ("db4", "10.0.2.14:27017", "rack-a", 1, 0)),
        ("db5", 0, ("db5", "db5", "", 0, 1)),
    ],
)
def test_a_new_member_takes_the_place_of_its_spare(name: str, votes: int, expected: tuple[object, ...]) -> None:
    after = simulation.simulate_member_added(with_spare(CALM), name, votes)
    member = after.replica_set.members[-1]
    assert (member.name, member.address, member.domain, member.priority, len(after.spare_members)) == expected


def test_an_election_changes_the_term_and_the_two_members() -> None:
    before = with_member(with_view(CALM, "db3", "db2", **FAILED), "db3", lag_s=5.0)
    after = simulation.simulate_new_primary(before.replica_set, CALM.find_member("db2").address)
    assert after.term == 8
    assert [(member.state, member.writable, member.lag_s) for member in after.members] == [
        (MemberState.SECONDARY, False, 0),
        (MemberState.PRIMARY, True, 0),
        (MemberState.SECONDARY, False, 5),
    ]
    assert [view.state for _, view in after.members[1].seen_by] == [MemberState.PRIMARY, MemberState.DOWN]


def test_without_a_majority_no_member_sees_a_primary() -> None:
    after = simulation.simulate_member_absence(
        with_member(CALM, "db1", believes_primary=None).replica_set, {"db2", "db3"}
    )
    assert [member.state for member in after.members] == [MemberState.SECONDARY, MemberState.DOWN, MemberState.DOWN]
    assert {(member.writable, member.believes_primary) for member in after.members} == {(False, None)}


def test_a_primary_has_the_newest_writes_without_a_measured_lag() -> None:
    member = replace(CALM.find_member("db2"), lag_s=None)
    variants = (member, replace(member, writable=True), replace(member, state=MemberState.PRIMARY))
    assert list(map(is_caught_up, variants)) == [False, True, True]


def test_the_heartbeat_of_one_peer_or_the_newest() -> None:
    member = with_view(CALM, "db1", "db2", heartbeat_age_s=9.0).find_member("db2")
    assert (get_heartbeat_age_s(member), get_heartbeat_age_s(member, CALM.find_member("db1"))) == (1.1, 9.0)


def test_a_small_lag_does_not_change_the_successor() -> None:
    assert [predict_successor(with_member(CALM, "db2", lag_s=lag_s)) for lag_s in (2.0, 2.1)] == ["db2", "db3"]


@pytest.mark.parametrize(
    "change",
    [
        {"too_stale": True},
        {"delay_s": 1},
        {"backup_lock": True},
        {"arbiter": True},
        {"configured": False},
        {"health": Health.UNKNOWN},
        {"state": MemberState.RECOVERING},
    ],
)
def test_each_reason_why_a_member_applies_no_writes(change: dict[str, Any]) -> None:
    assert is_applying_writes(CALM.find_member("db2"))
    assert not is_applying_writes(replace(CALM.find_member("db2"), **change))


@pytest.mark.parametrize(
    ("reverse", "age_s", "broken"),
    [
        ({"uptime_s": 10}, 4.0, True),
        ({"uptime_s": 9.9}, 4.0, False),
        ({}, 4.1, False),
        ({}, None, False),
        ({"health": Health.UNKNOWN}, 4.0, False),
    ],
)
def test_a_link_that_fails_in_one_direction(reverse: dict[str, Any], age_s: float | None, broken: bool) -> None:
    snapshot = with_view(
        with_view(build_set(3), "db2", "db3", **FAILED, heartbeat_age_s=age_s), "db3", "db2", **reverse
    )
    assert bool(find_broken_links(snapshot.replica_set)) is broken


@pytest.mark.parametrize(
    ("compatibility", "versions", "refused"),
    [
        ("", ("4.4.9", ""), False),
        ("", ("5.0.1", "4.4.9"), True),
        ("4.4", ("5.0.1", "5.0.1"), False),
        ("4.4", ("", ""), False),
        ("", ("", ""), True),
        ("", ("x", "x"), True),
    ],
)
def test_the_implicit_default_matters_from_version_5(
    compatibility: str, versions: tuple[str, str], refused: bool
) -> None:
    members = tuple(
        replace(CALM.find_member("db2"), compatibility=compatibility, version=version) for version in versions
    )
    after = list_member_configs(with_member(CALM, "db3", arbiter=True).replica_set)
    assert bool(find_write_concern_change(replace(CALM.replica_set, members=members), after)) is refused


def test_an_unmet_default_is_reported_only_for_a_known_set_with_a_primary() -> None:
    unmet = with_default(CALM, 4).replica_set
    sets = (
        unmet,
        replace(unmet, is_known=False),
        with_default(primary_lost(), 4).replica_set,
        with_default(CALM, 3).replica_set,
    )
    first, *others = map(explain_unmet_concern, sets)
    assert (first[:11], others) == ("the default", [None, None, None])
    assert [measure_quorum(replica_set).can_acknowledge_writes for replica_set in sets] == [False, None, None, True]


def test_each_tag_of_a_custom_mode_is_counted_on_its_own() -> None:
    tagged = with_member(CALM, "db1", tags=(("site", "a"), ("disk", "ssd")))
    assert [
        measure_quorum(with_default(tagged, "custom", site=sites, disk=1).replica_set).write_concern_margin
        for sites in (1, 2)
    ] == [0, -1]


def test_votes_are_unknown_only_if_unread_voters_could_decide() -> None:
    one_lost = with_lost(build_set(3, 1), "db3")
    cases = ((CALM, "db2"), (one_lost, "db2"), (with_lost(one_lost, "db2"), "db4"))
    sets = (with_member(snapshot, name, health=Health.UNKNOWN).replica_set for snapshot, name in cases)
    assert [measure_quorum(replica_set).are_votes_known for replica_set in sets] == [True, False, True]


def test_capacity_is_that_of_the_weakest_backend_without_backups() -> None:
    snapshot = with_pools(with_pools(CALM, "app3", backup=True), "app2", backend="web", admin=Admin.DRAIN)
    numbers = measure_redundancy(snapshot)
    assert (
        numbers.servers_up,
        numbers.non_backup_server_count,
        numbers.backup_server_count,
        numbers.serving_weight_fraction,
    ) == (1, 2, 1, 0.5)
    assert measure_redundancy(with_server(snapshot, "app3", health=Health.DOWN)).backup_server_count == 0
    assert measure_redundancy(with_pools(CALM, "app3", backend="web", backup=True)).backup_server_count == 0
    unread = measure_redundancy(with_balancer(with_pools(unknown(), "app3", backup=True), "lb1", health=Health.DOWN))
    assert (unread.non_backup_server_count, unread.are_servers_known) == (2, False)


def test_one_more_loss_is_that_of_the_heaviest_server_and_only_in_the_changed_tier() -> None:
    snapshot = with_pools(CALM, "app2", weight=200)
    losses = (assess_impact(snapshot, snapshot, tier).after_next_loss for tier in ("app", "replica_set"))
    assert [(numbers.serving_weight_fraction, numbers.votes_up) for numbers in losses] == [(0.5, 3), (1.0, 2)]


def test_the_oplog_is_weighed_only_for_the_member_with_data_that_goes_down() -> None:
    before = with_member(with_lost(build_set(5), "db5"), "db4", arbiter=True)
    for name, absence_s, count in (("db2", 60, 1), ("db2", 0, 0), ("db4", 60, 0)):
        considered = assess_impact(
            before, simulation.simulate_member_down(before, name), "replica_set", absence_s
        ).considerations
        assert sum("oplog" in sentence for sentence in considered) == count
    assert [oplog.compute_required_window_s(window_s, 60) for window_s in (None, 119, 120, 3599, 3600)] == [
        120,
        120,
        3600,
        3600,
        120,
    ]


def test_the_votes_of_an_unread_configuration_are_unknown() -> None:
    assert not measure_quorum(replace(CALM.replica_set, is_known=False, members=())).are_votes_known


def test_one_more_loss_hits_the_backend_with_the_fewest_servers() -> None:
    snapshot = with_pools(CALM, "app3", backend="web", admin=Admin.MAINT)
    assert assess_impact(snapshot, snapshot, "app").after_next_loss.servers_up == 1


@pytest.mark.parametrize(("absence_s", "text"), [(60, "the oplog covers"), (100_000, "the oplog is too short")])
def test_the_impact_states_whether_the_oplog_suffices(absence_s: float, text: str) -> None:
    assert (
        assess_impact(CALM, simulation.simulate_member_down(CALM, "db2"), "replica_set", absence_s)
        .considerations[-1]
        .startswith(text)
    )


def test_an_unmet_default_names_the_cause() -> None:
    snapshots = (
        with_cut(CALM, "db3", "db1", "db2"),
        with_lost(CALM, "db3"),
        with_member(CALM, "db3", state=MemberState.RECOVERING),
    )
    causes = [explain_unmet_concern(with_default(snapshot, 3).replica_set).partition(";")[0] for snapshot in snapshots]
    assert causes == ["db3 is cut off", "db3 is down", "db3 is RECOVERING"]


def test_a_backup_that_is_down_takes_no_load() -> None:
    alone = with_pools(replace(CALM, app_servers=CALM.app_servers[:1]), "app1", backup=True)
    assert measure_redundancy(alone).peak_load.server == "app1"
    assert measure_redundancy(with_server(alone, "app1", health=Health.DOWN)).peak_load.server == ""


@pytest.mark.parametrize(("window_s", "marked"), [(59.0, True), (60.0, False)])
def test_a_peak_from_less_than_a_minute_is_marked(window_s: float, marked: bool) -> None:
    snapshot = replace(CALM, load=replace(CALM.load, peak_requests_per_s=90.0, window_s=window_s))
    assert (" only" in assess_impact(snapshot, snapshot).considerations[0]) is marked
