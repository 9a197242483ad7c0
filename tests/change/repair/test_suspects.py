"""A fault is repaired where it arises, which is not always where it is counted."""

import pytest
from msgspec.structs import replace

from console.cluster.repair.corrections import describe_correction
from console.cluster.repair.own_step import propose_step
from console.cluster.repair.suspects import list_suspects
from console.cluster.snapshot import AppServer, BalancerFacts, Fault, Finding, Route, Severity, Traffic
from console.cluster.snapshot.evidence import Evidence, Quote
from tests.cluster.pictures import AT, calm, with_balancer


@pytest.mark.parametrize(
    ("code", "suspects"), [("requests-failing", ("lb1",)), ("pool-saturated", ("app1", "app2", "app3"))]
)
def test_the_errors_of_a_balancer_are_its_own_unless_its_queue_is_full(code: str, suspects: tuple[str, ...]) -> None:
    facts = BalancerFacts(backends=(Route(name="app", traffic=Traffic(failed=50)),))
    finding = Finding(code=code, severity=Severity.CRITICAL, subject="lb1/app", message="")
    assert list_suspects(finding, with_balancer(calm(), "lb1", facts=facts)) == suspects


@pytest.mark.parametrize(
    ("suspects", "logged_on", "hosts"),
    [
        (("app1", "app2"), "lb1", "app1 and app2, or on lb1"),
        (("app1", "app2"), "app1", "app1 and app2"),
    ],
)
def test_a_common_fault_may_be_on_the_node_that_logs_it(suspects: tuple[str, ...], logged_on: str, hosts: str) -> None:
    finding = Finding(code="address-failing", severity=Severity.CRITICAL, subject="site", message="")
    quote = Quote(source="nginx", text="upstream sent too big header", nodes=(logged_on,))
    snapshot = replace(calm(), evidence=(Evidence(finding=finding.key, onset=AT, quotes=(quote,)),))
    assert describe_correction(finding, snapshot, suspects)[0] == f"correct this error on {hosts}"


@pytest.mark.parametrize(("failures_of_peers", "action"), [(0, "maint"), (2, "")])
def test_a_server_is_drained_only_if_its_peers_do_better(failures_of_peers: int, action: str) -> None:
    def add_traffic(server: AppServer) -> AppServer:
        failed, fault = (3, Fault.ERRORS) if server.name == "app1" else (failures_of_peers, None)
        traffic = Traffic(failed=failed, succeeded=10 - failed)
        return replace(server, entries=tuple(replace(entry, traffic=traffic, fault=fault) for entry in server.entries))

    snapshot = replace(calm(), app_servers=tuple(map(add_traffic, calm().app_servers)))
    finding = Finding(code="server-failing", severity=Severity.CRITICAL, subject="app1", message="")
    assert propose_step(finding, snapshot).action == action
