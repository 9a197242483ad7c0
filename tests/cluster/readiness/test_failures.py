"""The rows of "if it fails now"."""

from datetime import timedelta
from typing import Any

import pytest
from msgspec.structs import replace

from console.cluster.incidents.incident import Cause, Incident, Interruption, OperatorAction, PrimaryElection
from console.cluster.incidents.pauses import list_measured_pauses
from console.cluster.readiness.failures import predict_failures
from console.cluster.readiness.report import Pause, assess_readiness
from console.cluster.snapshot import Admin, Health, ServiceState, Snapshot
from console.cluster.snapshot.failover import StandbyResult
from tests.cluster.pictures import AT, begun, calm, primary_lost, unknown, with_balancer, with_member, with_pools
from tests.cluster.readiness.sites import ROUTER, with_access, with_address
from tests.cluster.small_site import make_small_site, switch_off

SITE = with_address(make_small_site())


def list_exceptions(snapshot: Snapshot) -> dict[str, bool | None]:
    return {row.name: row.is_survived for row in predict_failures(snapshot) if not row.is_survived}


def test_a_healthy_site_survives_each_loss_and_names_what_takes_over() -> None:
    assert list_exceptions(with_access(SITE)) == {}
    first, *others = predict_failures(SITE)
    assert [row.name for row in others] == ["pw2", "pw3"]
    assert [takeover.successors for takeover in first.takeovers] == [("lb2",), (), ("db2", "db3")]


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"state": ServiceState.STOPPED}, False),
        ({"routers": (replace(ROUTER, can_become_master=False),)}, False),
        ({"routers": (replace(ROUTER, drops_packets=True),)}, False),
        ({"standby_result": StandbyResult(node="lb2", fault="certificate expired")}, False),
        ({"routers": (), "reason": "sudo does not allow reading it"}, None),
    ],
)
def test_the_holder_depends_on_its_standby(changes: dict[str, Any], expected: bool | None) -> None:
    assert list_exceptions(with_address(SITE, **changes)) == {"pw1": expected}


@pytest.mark.parametrize(
    ("changes", "fix"),
    [
        ({"state": ServiceState.STOPPED}, "run `start lb2`"),
        ({"routers": (replace(ROUTER, can_become_master=False),)}, "repair what keepalived on lb2 tracks"),
        (
            {"routers": (replace(ROUTER, addresses=("10.0.0.99",)),)},
            "add 10.0.0.9 to the configuration of keepalived on lb2",
        ),
    ],
)
def test_the_fix_says_why_the_standby_takes_no_address(changes: dict[str, Any], fix: str) -> None:
    assert predict_failures(with_address(SITE, **changes))[0].takeovers[0].fix == fix


def test_the_standby_needs_a_process_and_servers_of_its_own() -> None:
    assert list_exceptions(with_balancer(SITE, "lb2", health=Health.DOWN)) == {"pw1": False}
    snapshot = with_pools(SITE, "app2", balancer="lb2", admin=Admin.MAINT)
    assert list_exceptions(with_pools(snapshot, "app3", balancer="lb2", admin=Admin.MAINT)) == {"pw1": False}
    assert list_exceptions(with_pools(snapshot, "app3", balancer="lb2", backup=True)) == {}


def test_a_machine_or_domain_with_the_majority_cannot_be_lost() -> None:
    assert list_exceptions(with_address(make_small_site(db2="pw3"))) == {"pw3": False}
    assert list_exceptions(with_address(make_small_site("hall"))) == {"hall": False}
    assert list_exceptions(switch_off(SITE, "pw3")) == {"pw1": False, "pw2": False}


def test_hosts_that_have_never_answered_may_be_one_machine() -> None:
    unread = {"machine": "", "system_id": "", "health": Health.UNKNOWN, "reason": "no answer within 2 s"}
    nodes = tuple(replace(node, **unread) if node.machine == "pw3" else node for node in SITE.nodes)
    assert list_exceptions(replace(SITE, nodes=nodes)) == dict.fromkeys(("app3", "db3", "pw1", "pw2"))


def test_a_node_that_the_cluster_file_lacks_may_be_on_any_shared_machine() -> None:
    nodes = tuple(node for node in SITE.nodes if node.name != "db3")
    assert list_exceptions(replace(SITE, nodes=nodes)) == dict.fromkeys(("db3", "pw1", "pw2", "pw3"))


def test_nothing_is_promised_without_a_virtual_address() -> None:
    assert list_exceptions(make_small_site()) == {"pw1": None, "pw2": None}


@pytest.mark.parametrize("snapshot", [unknown(), begun()])
def test_nothing_is_promised_unless_the_site_is_seen_to_work(snapshot: Snapshot) -> None:
    assert {row.is_survived for row in predict_failures(snapshot)} == {None}


def test_during_an_election_only_the_loss_of_its_voters_is_known() -> None:
    results = {row.name: row.is_survived for row in predict_failures(primary_lost())}
    assert {name for name, result in results.items() if result is False} == {"db2", "db3", "rack-b", "rack-c"}
    assert True not in results.values()


@pytest.mark.parametrize("fault", [{"blocked": "db2 db3"}, {"blocked": "db3"}, {"named": "db1"}])
def test_a_server_that_could_not_follow_lowers_what_can_be_lost(fault: dict[str, str]) -> None:
    snapshot = with_access(SITE, **fault)
    assert list_exceptions(snapshot) == {"pw1": False}
    assert (snapshot.fault_tolerance.members, snapshot.fault_tolerance.machines) == (0, 0)
    assert [finding.key for finding in snapshot.findings] == [("takeover-fails", "pw1")]


@pytest.mark.parametrize(
    "snapshot",
    [
        with_access(SITE, named="db1 db2"),
        with_access(SITE, named="db2"),
        with_access(SITE, blocked="db3", is_outside_container=True),
        with_access(with_member(SITE, "db3", priority=0.0), blocked="db3"),
        with_access(with_pools(SITE, "app2", admin=Admin.MAINT), blocked="db3"),
    ],
)
def test_a_fault_that_no_client_would_meet_costs_no_machine(snapshot: Snapshot) -> None:
    assert list_exceptions(snapshot) == {}
    assert snapshot.fault_tolerance.machines == 1


def test_only_a_takeover_of_the_same_kind_without_help_is_a_measurement() -> None:
    def find_pauses(*incidents: Incident) -> tuple[Pause, ...]:
        rows = assess_readiness(calm(), list_measured_pauses(calm(), incidents)).rows
        return next(row.pauses for row in rows if row.prediction.name == "db1")

    gap = Interruption(service="writes", started_at=AT, ended_at=AT + timedelta(seconds=9), is_duration_measured=True)
    incident = Incident(
        id="1",
        cause=Cause(code="member-down", text="db2 failed", subjects=("db2",)),
        started_at=AT,
        interruptions=(gap,),
        elections=(PrimaryElection(at=AT, term=2, member="db1"),),
    )
    assert find_pauses(incident) == (Pause("writes", 9.0, True, AT),)
    assert find_pauses(
        replace(incident, kind="change"),
        replace(incident, cause=replace(incident.cause, subjects=("db2", "db3"))),
        replace(incident, actions=(OperatorAction(at=AT, operator="ann", title="start db2"),)),
        replace(incident, interruptions=(replace(gap, is_duration_measured=False),)),
    ) == (Pause("writes", calm().replica_set.election_timeout_s + 2, True),)
