"""Plans in states that only look like a stopped node, an empty backend or a harmless change."""

import pytest
from msgspec.structs import replace

from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.site_model.readings import list_untested_servers
from console.cluster.snapshot import Admin, Health, MemberState, ReplicaSet, ServiceState, Snapshot, Traffic
from tests.change.planning.limits import make_plan
from tests.cluster.pictures import (
    calm,
    large,
    with_balancer,
    with_member,
    with_node,
    with_pools,
    with_server,
    with_verified_services,
)
from tests.cluster.readiness.sites import with_address

SILENT = {"health": Health.UNKNOWN, "reason": "no answer within 2 s"}
SUCCESS = Traffic(succeeded=500, window_s=5.0, succeeded_per_s=100.0)


def grade(snapshot: Snapshot, command: str) -> SafetyGrade:
    return make_plan(with_verified_services(snapshot), command).impact.grade


def stop_servers(snapshot: Snapshot, *names: str) -> Snapshot:
    for name in names:
        snapshot = with_server(snapshot, name, health=Health.DOWN, reason="connection refused")
        snapshot = with_node(with_pools(snapshot, name, check=Health.DOWN), name, service_state=ServiceState.STOPPED)
    return snapshot


@pytest.mark.parametrize("state", [ServiceState.PARTIAL, ServiceState.STOPPED])
def test_a_server_that_answers_its_clients_is_not_stopped(state: ServiceState) -> None:
    serving = with_server(with_pools(large(1), "app1", traffic=SUCCESS), "app1", **SILENT)
    assert grade(with_node(serving, "app1", service_state=state), "drain app1") is SafetyGrade.UNSAFE


@pytest.mark.parametrize("state", [ServiceState.PARTIAL, ServiceState.STOPPED])
def test_a_member_that_its_peers_see_is_not_stopped(state: ServiceState) -> None:
    unread = with_member(calm(), "db3", state=MemberState.UNKNOWN, **SILENT)
    assert grade(with_node(unread, "db3", service_state=state), "restart db3") is SafetyGrade.DEGRADED


@pytest.mark.parametrize("state", [ServiceState.PARTIAL, ServiceState.STOPPED])
def test_a_load_balancer_that_refuses_this_console_is_not_stopped(state: ServiceState) -> None:
    unread = with_balancer(with_address(calm()), "lb1", health=Health.UNKNOWN, reason="permission denied")
    assert grade(with_node(unread, "lb1", service_state=state), "move-address lb1") is SafetyGrade.DEGRADED


@pytest.mark.parametrize("command", ["stop db1", "restart db1"])
def test_a_member_of_an_unread_replica_set_may_be_needed(command: str) -> None:
    assert grade(replace(calm(), replica_set=ReplicaSet(is_known=False)), command) is SafetyGrade.UNSAFE


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("stop app2", SafetyGrade.DEGRADED),
        ("remove-server app2", SafetyGrade.DEGRADED),
        ("restart app2", SafetyGrade.SAFE),
    ],
)
def test_the_last_server_that_could_return_is_a_reserve(command: str, expected: SafetyGrade) -> None:
    assert grade(with_pools(stop_servers(calm(), "app1", "app3"), "app2", admin=Admin.MAINT), command) is expected


def test_the_weight_of_a_drained_server_concerns_no_client() -> None:
    assert grade(with_pools(large(2), "app2", admin=Admin.DRAIN), "set-weight app2 weight=50") is SafetyGrade.SAFE


def test_a_standby_without_servers_does_not_have_those_of_its_peer() -> None:
    site = with_address(calm())
    servers = (
        replace(server, entries=tuple(entry for entry in server.entries if entry.balancer != "lb2"))
        for server in site.app_servers
    )
    plan = make_plan(with_verified_services(replace(site, app_servers=tuple(servers))), "stop lb1")
    assert "without a server through lb2" in plan.impact.summary


@pytest.mark.parametrize(("errors", "is_doubted"), [(30, False), (600, True)])
def test_only_many_old_errors_make_a_server_doubtful(errors: int, is_doubted: bool) -> None:
    snapshot = with_pools(large(3), "app3", errors=errors, requests=1200, traffic=None)
    assert list_untested_servers(snapshot) == ({"app3"} if is_doubted else set())
