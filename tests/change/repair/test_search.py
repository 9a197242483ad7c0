"""The step for states that the simulated cluster does not reach."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from console.change.repair.search import RepairSearch
from console.cluster.repair.actions import list_actions
from console.cluster.repair.attempts import Attempts
from console.cluster.repair.own_step import propose_step
from console.cluster.snapshot import Health, MemberState, Probe, ProbeFailure, ServiceState, Snapshot, SuccessState
from console.cluster.snapshot.repair import Repair
from console.cluster.verdict.next_step import list_faults
from tests.cluster.availability.site import Site
from tests.cluster.availability.test_requests import with_probes
from tests.cluster.pictures import calm, failing, with_member, with_node, with_pools, with_server
from tests.cluster.small_site import NO_ANSWER, make_small_site, switch_off
from tests.tui.fakes import StillSession


def find_repair(snapshot: Snapshot, attempts: Attempts | None = None) -> Repair | None:
    planner = StillSession(snapshot).plan_on_snapshot
    return RepairSearch(list_faults(snapshot)[0], snapshot, planner, attempts or Attempts()).find_repair()


@pytest.mark.parametrize(("check", "action"), [(Health.UP, "maint"), (Health.DOWN, "restart")])
def test_an_unhealthy_server_is_taken_out_if_the_balancers_still_use_it(check: Health, action: str) -> None:
    snapshot = with_server(failing("app2"), "app2", health=Health.DOWN, reason="mongodb: fail")
    repair = find_repair(with_pools(snapshot, "app2", check=check))
    assert (repair.action, repair.target) == (action, "app2")


def test_two_silent_roles_point_to_their_machine() -> None:
    missed = switch_off(make_small_site(), "pw3").find_member("db3").seen_by
    snapshot = with_member(make_small_site(), "db3", **NO_ANSWER, state=MemberState.UNKNOWN, seen_by=missed)
    assert find_repair(snapshot).instruction == ""
    repair = find_repair(with_server(snapshot, "app3", **NO_ANSWER))
    assert repair.instruction == "check the network and the load of pw3: app3 and db3 do not answer"


def test_members_that_have_returned_get_time_for_an_election() -> None:
    snapshot = with_member(calm(), "db1", state=MemberState.SECONDARY, writable=False)
    repair = find_repair(snapshot, Attempts(recovered_nodes={"db2"}))
    assert repair.instruction == "wait a few seconds: the members can now elect a Primary"


def test_a_server_that_has_left_its_restart_loop_needs_no_start() -> None:
    snapshot = with_node(calm(), "app2", service_restarting=True, service_state=ServiceState.UNKNOWN)
    repair = find_repair(with_pools(snapshot, "app2", check=Health.DOWN), Attempts(recovered_nodes={"app2"}))
    assert (repair.action, repair.instruction[:4]) == ("", "wait")


def test_a_server_that_only_the_balancers_reject_is_not_simply_restarted() -> None:
    repair = find_repair(with_pools(failing("app2"), "app2", check=Health.DOWN))
    assert repair.instruction
    assert "app2" in repair.hosts


def test_the_servers_are_not_blamed_just_after_an_election() -> None:
    snapshot = failing("app1", "app2", "app3")
    assert not find_repair(snapshot).instruction.startswith("wait")
    repair = find_repair(with_member(snapshot, "db1", election_at=snapshot.at))
    assert repair.instruction == "wait a few seconds: the servers must find the new Primary"


@pytest.mark.parametrize(("silence_s", "step"), [(3, "wait"), (60, "run `rs.freeze(0)`")])
def test_a_new_console_knows_from_the_last_write_that_an_election_is_overdue(silence_s: int, step: str) -> None:
    snapshot = with_member(calm(), "db1", state=MemberState.SECONDARY, writable=False)
    facts = replace(snapshot.replica_set.facts, last_acknowledged_at=snapshot.at - timedelta(seconds=silence_s))
    snapshot = replace(snapshot, replica_set=replace(snapshot.replica_set, facts=facts, no_primary_s=None))
    assert propose_step(list_faults(snapshot)[0], snapshot).label.startswith(step)


def test_a_new_console_has_the_reload_for_a_load_balancer_that_refuses_its_clients() -> None:
    """Without a past, its finding is only a warning."""
    site = Site()
    site.run(30)
    site.own_status = 429
    site.run(20)
    site.open_console()
    probe = Probe(name="site", result=SuccessState.NO, failure=ProbeFailure.ERROR, reason="HTTP 429")
    snapshot = with_probes(site.run(5)[-1], probe)
    finding = next(fault for fault in snapshot.findings if fault.key == ("requests-failing", "lb1/web"))
    candidates = list_actions(finding, propose_step(finding, snapshot), ("lb1",), snapshot, Attempts())
    assert (finding.severity, [candidate.action for candidate in candidates]) == ("warning", ["reload"])
