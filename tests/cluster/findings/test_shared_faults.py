"""Only the servers that get clients can share a fault."""

import pytest

from console.cluster.findings.shared_faults import SharedFaultTracker
from console.cluster.snapshot import Admin, Finding, ServiceState, Severity
from console.cluster.snapshot.failover import FailoverStatus
from tests.cluster.pictures import calm, with_balancer, with_pools

ADDRESSES = ("192.0.2.100",)


@pytest.mark.parametrize(("holder", "expected"), [("lb1", ("app1", "app2")), ("lb2", ("app1", "app2", "app3"))])
def test_a_server_that_is_ready_only_on_the_standby_is_left_out(holder: str, expected: tuple[str, ...]) -> None:
    snapshot = with_pools(calm(), "app3", balancer="lb1", admin=Admin.MAINT)
    for name in ("lb1", "lb2"):
        held = ADDRESSES if name == holder else ()
        status = FailoverStatus(node=name, state=ServiceState.RUNNING, addresses=ADDRESSES, held_addresses=held)
        snapshot = with_balancer(snapshot, name, failover=status)
    codes = {"app1": "server-failing", "app2": "server-down", "app3": "server-down"}
    findings = [Finding(code=code, severity=Severity.WARNING, subject=name, message="") for name, code in codes.items()]
    [explanation] = SharedFaultTracker().link(findings, snapshot)
    assert explanation.cause.nodes == expected
