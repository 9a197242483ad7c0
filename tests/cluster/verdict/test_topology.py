"""The impact of losing each failure domain, and contradictions between nodes."""

from copy import replace

import pytest

from console.cluster.snapshot import Admin, Health, MemberState, Snapshot
from console.cluster.verdict.topology import (
    count_destinations,
    describe_member_state_mismatch,
    describe_server_state_mismatch,
    get_sync_source_name,
    list_failure_domains,
    sort_by_domain,
)
from console.presentation.topology import present_health_reports
from tests.cluster.pictures import (
    calm,
    empty,
    primary_lost,
    unknown,
    with_backend,
    with_balancer,
    with_member,
    with_pools,
    with_server,
)
from tests.cluster.readiness.sites import with_address


def of_server(snapshot: Snapshot, name: str) -> str:
    server = snapshot.find_app_server(name)
    assert server
    return describe_server_state_mismatch(snapshot, server)


def of_member(snapshot: Snapshot, name: str) -> str:
    member = snapshot.find_member(name)
    assert member
    return describe_member_state_mismatch(snapshot, member)


def test_the_healthy_cluster_tolerates_the_loss_of_each_domain() -> None:
    first, second, third = list_failure_domains(with_address(calm()))
    assert (first.balancers, first.app_servers, first.members) == (("lb1",), ("app1",), ("db1",))
    assert first.summary == "service and writes continue: 2 of 3 servers in service, 2 of 3 votes, 2 needed"
    assert [domain.is_loss_tolerated for domain in (first, second, third)] == [True, True, True]


def test_without_a_virtual_address_the_loss_of_a_balancer_depends_on_the_clients() -> None:
    first, _, third = list_failure_domains(calm())
    assert (first.is_loss_tolerated, third.is_loss_tolerated) == (None, True)
    assert first.summary.startswith("clients must switch to lb2, writes continue: ")
    assert calm().fault_tolerance.must_clients_switch


def test_the_domain_of_the_only_balancer_stops_service_but_not_writes() -> None:
    snapshot = replace(calm(), balancers=calm().balancers[:1])
    for server in snapshot.app_servers:
        entries = tuple(pool for pool in server.entries if pool.balancer == "lb1")
        snapshot = with_server(snapshot, server.name, entries=entries)
    first, *_ = list_failure_domains(snapshot)
    assert (first.service_survives, first.writes_survive, first.is_loss_tolerated) == (False, True, False)
    assert first.summary.startswith("service stops: 0 of 3 serve")


def test_nothing_is_promised_about_writes_during_an_election() -> None:
    lost = {domain.name: domain for domain in list_failure_domains(with_address(primary_lost()))}
    assert [domain.writes_survive for domain in lost.values()] == [None, False, False]  # db1 of rack-a is down
    assert lost["rack-a"].summary.endswith(": 2 of 3 servers in service, 2 of 3 votes, 2 needed")
    assert lost["rack-b"].summary.endswith(": 2 of 3 servers in service, 1 of 3 votes, 2 needed")


def test_votes_are_counted_while_one_member_has_not_been_read_yet() -> None:
    lost = primary_lost()
    lost = replace(lost, replica_set=replace(lost.replica_set, is_known=False))
    assert list_failure_domains(lost)[1].summary.endswith(": 2 of 3 servers in service, 1 of 3 votes, 2 needed")


def test_writes_that_have_stopped_are_not_unknown() -> None:
    stopped = with_member(calm(), "db1", state=MemberState.SECONDARY, writable=False, believes_primary=None)
    for name in ("db2", "db3"):
        stopped = with_member(stopped, name, health=Health.DOWN, state=MemberState.DOWN, seen_by=())
    for domain in list_failure_domains(with_address(stopped)):
        assert domain.summary.startswith("service continues, writes have already stopped:")


def test_the_impact_on_an_unknown_state_is_unknown() -> None:
    for domain in list_failure_domains(unknown()):
        assert (domain.service_survives, domain.writes_survive, domain.is_loss_tolerated) == (None, None, None)
        assert domain.summary.startswith("service and writes unknown now")
    assert list_failure_domains(empty()) == ()


def test_nodes_without_a_domain_come_last_and_are_not_lost_together() -> None:
    snapshot = with_server(calm(), "app1", domain="")
    *_, last = list_failure_domains(snapshot)
    assert (last.name, last.app_servers) == ("", ("app1",))
    assert last.is_loss_tolerated is None
    assert [server.name for server in sort_by_domain(snapshot.app_servers)] == ["app2", "app3", "app1"]


def test_a_balancer_sends_to_healthy_servers() -> None:
    snapshot = with_server(calm(), "app3", health=Health.DOWN, reason="no answer")
    lb1 = snapshot.find_balancer("lb1")
    assert lb1
    assert (count_destinations(snapshot, lb1).serving, count_destinations(snapshot, lb1).total) == (2, 3)
    left = with_pools(snapshot, "app1", balancer="lb1", admin=Admin.MAINT)
    assert count_destinations(left, lb1).serving == 1


def test_a_healthy_cluster_has_no_contradictions() -> None:
    snapshot = calm()
    assert not any(of_server(snapshot, server.name) for server in snapshot.app_servers)
    assert not any(of_member(snapshot, member.name) for member in snapshot.replica_set.members)


def test_a_check_that_contradicts_the_servers_health_is_shown_with_its_balancer() -> None:
    assert of_server(with_pools(calm(), "app2", balancer="lb1", check=Health.DOWN), "app2") == (
        "DOWN on lb1, own health check UP"
    )
    down = with_server(calm(), "app2", health=Health.DOWN, reason="HTTP 500")
    assert of_server(down, "app2") == "UP on lb1 and lb2, own health check DOWN"


def test_different_states_on_two_balancers_are_a_contradiction() -> None:
    split = with_pools(calm(), "app2", balancer="lb1", backend="app", admin=Admin.DRAIN)
    assert of_server(split, "app2") == "in app: lb1 drain, lb2 ready"


def test_a_server_without_a_database_contradicts_a_set_with_a_primary() -> None:
    without = with_server(calm(), "app2", database_health=Health.DOWN)
    assert of_server(without, "app2") == "it reports that its database fails, but the replica set has a Primary"
    assert not of_server(replace(without, replica_set=primary_lost().replica_set), "app2")


def test_a_member_that_others_see_differently_is_a_contradiction() -> None:
    db2 = calm().find_member("db2")
    assert db2
    seen = tuple((peer, replace(view, health=Health.DOWN, state=MemberState.DOWN)) for peer, view in db2.seen_by[:1])
    assert of_member(with_member(calm(), "db2", seen_by=seen), "db2") == "db1 sees DOWN, it reports SECONDARY"
    unseen = with_member(calm(), "db2", health=Health.DOWN, state=MemberState.DOWN)
    assert of_member(unseen, "db2") == (
        "db1 sees SECONDARY, it is down for this console; db3 sees SECONDARY, it is down for this console"
    )


def test_a_member_that_reports_another_primary_is_a_contradiction() -> None:
    snapshot = with_member(calm(), "db2", believes_primary="10.0.2.13:27017")
    assert of_member(snapshot, "db2") == "it reports db3 as Primary, but db1 is Primary"


def test_the_sync_source_is_shown_by_node_name() -> None:
    snapshot = with_balancer(calm(), "lb1", health=Health.DOWN)
    db1, db2, _ = snapshot.replica_set.members
    assert (get_sync_source_name(snapshot, db1), get_sync_source_name(snapshot, db2)) == (None, "db1")


@pytest.mark.parametrize(
    ("regular", "all_backups", "text"),
    [
        (Admin.READY, True, "1 of 3 servers, 2 backups waiting"),
        (Admin.MAINT, True, "2 of 3 servers, including the backups app2 and app3"),
        (Admin.MAINT, False, "1 of 3 servers, including the backup app2, 1 backup waiting"),
    ],
)
def test_backups_count_while_they_get_the_requests(regular: Admin, all_backups: bool, text: str) -> None:
    snapshot = with_pools(calm(), "app1", admin=regular)
    for name in ("app2", "app3"):
        snapshot = with_pools(snapshot, name, backup=True)
    for backend in ("app", "web"):
        snapshot = with_backend(snapshot, "lb1", backend, all_backups=all_backups)
    assert text in repr(present_health_reports(snapshot, snapshot.balancers[0]))


def test_the_loss_of_a_domain_names_the_backups_that_are_left() -> None:
    snapshot = with_pools(with_pools(with_address(calm()), "app2", backup=True), "app3", backup=True)
    assert list_failure_domains(snapshot)[0].remainder.startswith("only 2 backups in service")
