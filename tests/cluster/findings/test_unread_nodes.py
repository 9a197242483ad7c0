"""No finding rests on what this console has not read, or has read too long ago."""

import pytest
from msgspec.structs import replace

from console.base.values.reason import Reason, ReasonCode, describe_timeout
from console.change.operations.pools.fixes import suggest_repair
from console.cluster.findings.requirements import check_requirements
from console.cluster.findings.steps import find_working_balancer
from console.cluster.repair.suspects import list_suspects
from console.cluster.snapshot import Health, Probe, ProbeFailure, ServiceState, SuccessState, Traffic
from console.cluster.snapshot.failover import FailoverStatus, StandbyResult
from console.cluster.verdict.next_step import suggest_next_step
from tests.cluster.availability.test_requests import with_console
from tests.cluster.faults import with_traffic
from tests.cluster.pictures import calm, with_balancer, with_member, with_pools

ADDRESSES = ("192.0.2.100",)


@pytest.mark.parametrize(
    ("reason", "is_lost"), [(Reason("last seen 11 s ago", ReasonCode.OUTDATED), False), (describe_timeout(2), True)]
)
def test_only_members_that_were_asked_count_as_lost_votes(reason: Reason, is_lost: bool) -> None:
    snapshot = calm()
    for name in ("db2", "db3"):
        snapshot = with_member(snapshot, name, health=Health.UNKNOWN, reason=reason, seen_by=())
    assert any(finding.code == "quorum-lost" for finding in snapshot.findings) is is_lost


@pytest.mark.parametrize("health", [Health.UP, Health.UNKNOWN])
def test_servers_are_counted_only_if_the_load_balancers_were_read(health: Health) -> None:
    snapshot = replace(calm(), app_servers=tuple(replace(server, entries=()) for server in calm().app_servers))
    codes = {finding.code for finding in check_requirements(with_balancer(snapshot, "lb1", health=health))}
    assert ("requires-app-servers" in codes) is (health is Health.UP)


@pytest.mark.parametrize(
    ("on_holder", "on_standby", "working"),
    [({}, {}, None), ({"fault": "HTTP 503"}, {}, "lb2"), ({"reason": "it fails"}, {"reason": "it fails"}, None)],
    ids=["tested before the fault", "only the holder fails", "both fail"],
)
def test_a_standby_must_do_better_in_the_same_test(on_holder: dict, on_standby: dict, working: str | None) -> None:
    snapshot = with_traffic(calm())
    for name, held, result in (("lb1", ADDRESSES, on_holder), ("lb2", (), on_standby)):
        status = FailoverStatus(node=name, state=ServiceState.RUNNING, addresses=ADDRESSES, held_addresses=held)
        snapshot = with_balancer(
            snapshot, name, failover=replace(status, standby_result=StandbyResult(node=name, **result))
        )
    assert find_working_balancer("lb1/app", snapshot) == working


def test_a_load_balancer_whose_probe_fails_is_no_proof_against_the_other() -> None:
    snapshot = with_traffic(calm())
    probe = Probe(name="second", balancer="lb2", result=SuccessState.NO, failure=ProbeFailure.ERROR)
    assert find_working_balancer("lb1/app", snapshot) == "lb2"
    assert find_working_balancer("lb1/app", replace(snapshot, probes=(probe,))) is None


@pytest.mark.parametrize("is_holder", [True, False])
def test_a_silent_load_balancer_explains_a_failing_address_only_if_it_holds_it(is_holder: bool) -> None:
    probe = Probe(name="site", result=SuccessState.NO, failure=ProbeFailure.UNREACHED, reason=describe_timeout(3))
    held = ADDRESSES if is_holder else ()
    status = FailoverStatus(node="lb1", state=ServiceState.RUNNING, addresses=ADDRESSES, held_addresses=held)
    snapshot = replace(with_traffic(calm(), Traffic()), probes=(probe,))
    snapshot = with_balancer(snapshot, "lb1", health=Health.UNKNOWN, reason=describe_timeout(2), failover=status)
    [failing] = (finding for finding in snapshot.findings if finding.code == "address-failing")
    assert (failing.cause == ("balancer-unknown", "lb1")) is is_holder


def test_files_that_a_load_balancer_rejects_are_no_problem_of_the_connection() -> None:
    reason = Reason("nginx would not start again: bad key", ReasonCode.CONFIGURATION, fix="correct the file")
    snapshot = with_balancer(calm(), "lb1", health=Health.UNKNOWN, reason=reason)
    [finding] = (finding for finding in snapshot.findings if finding.subject == "lb1")
    assert (finding.code, finding.message) == ("balancer-configuration", f"lb1 runs, but {reason.problem}.")
    assert suggest_next_step(finding, snapshot).label == "correct the file on lb1"
    assert suggest_repair(snapshot, snapshot.find_balancer("lb1")) == "correct the file on lb1"


def test_a_busy_console_blames_the_majority_that_is_down_and_not_what_waits_for_it() -> None:
    snapshot = with_member(calm(), "db1", health=Health.UNKNOWN, reason=describe_timeout(2), writable=False, seen_by=())
    for name in ("db2", "db3"):
        snapshot = with_member(snapshot, name, health=Health.DOWN, seen_by=())
    for name in ("app1", "app2", "app3"):
        snapshot = with_pools(snapshot, name, check=Health.DOWN)
    snapshot = with_console(snapshot, is_cpu_starved=True)
    assert list_suspects(snapshot.findings[0], snapshot) == ("db2", "db3")


@pytest.mark.parametrize(("succeeded", "is_blamed"), [(0, True), (3, False)])
def test_an_idle_standby_is_no_proof_while_the_servers_answer_some_requests(succeeded: int, is_blamed: bool) -> None:
    probe = Probe(name="site", result=SuccessState.NO, failure=ProbeFailure.ERROR)
    snapshot = replace(with_traffic(calm(), Traffic(succeeded=succeeded, failed=7)), probes=(probe,))
    status = FailoverStatus(node="lb1", state=ServiceState.RUNNING, addresses=ADDRESSES, held_addresses=ADDRESSES)
    status = replace(status, standby_result=StandbyResult(node="lb1", fault="HTTP 503"))
    codes = {finding.code for finding in with_balancer(snapshot, "lb1", failover=status).findings}
    assert ("address-holder-failing" in codes) is is_blamed


def test_a_certain_fault_comes_before_the_load_of_the_console() -> None:
    snapshot = with_member(calm(), "db3", health=Health.DOWN, seen_by=())
    snapshot = with_balancer(snapshot, "lb1", health=Health.UNKNOWN, reason=describe_timeout(2))
    codes = [finding.code for finding in with_console(snapshot, is_cpu_starved=True).findings]
    assert codes.index("member-down") < codes.index("console-starved")


def test_a_busy_console_reports_a_closed_port_before_the_peers_miss_the_member() -> None:
    snapshot = with_member(calm(), "db3", health=Health.DOWN, reason="connection refused")
    snapshot = with_balancer(snapshot, "lb1", health=Health.UNKNOWN, reason=describe_timeout(2))
    assert with_console(snapshot, is_cpu_starved=True).findings[0].key == ("member-unreachable", "db3")
