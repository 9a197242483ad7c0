"""How many of three load balancers can be lost."""

import pytest
from msgspec.structs import replace

from console.change.operations.balancers.operations import StartOrStopFailoverService
from console.change.planning.grading import grade_operation
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.fault_tolerance.tolerance import measure_fault_tolerance
from tests.cluster.routing.test_virtual_addresses import CALM, HOLDER, ROUTER, STANDBY


@pytest.mark.parametrize(
    ("changes", "can_lose", "grade"),
    [
        ({}, 2, SafetyGrade.SAFE),
        ({"lb1": {"check_weights": ()}}, 0, SafetyGrade.DEGRADED),
        ({"lb1": {"other_weight": 30}}, 0, SafetyGrade.DEGRADED),
        ({"lb2": {"effective_priority": 79}}, 1, SafetyGrade.DEGRADED),
        ({"lb2": {"preempts": False}, "lb3": {"preempts": False}}, 0, SafetyGrade.DEGRADED),
        ({"lb2": {"drops_packets": True}}, 0, SafetyGrade.DEGRADED),
        ({"lb3": {"drops_packets": True}}, 1, SafetyGrade.SAFE),
    ],
)
def test_the_election_decides(changes: dict[str, dict[str, object]], can_lose: int, grade: SafetyGrade) -> None:
    """`grade` is that of a stop of lb3."""
    balancers = []
    for name, host, priority in (("lb1", HOLDER, 100), ("lb2", STANDBY, 99), ("lb3", STANDBY, 98)):
        router = replace(replace(ROUTER, priority=priority, check_weights=(-20,)), **changes.get(name, {}))
        balancers.append(replace(CALM.balancers[0], name=name, failover=replace(host, node=name, routers=(router,))))
    servers = (
        replace(s, entries=(*s.entries, *(replace(e, balancer="lb3") for e in s.entries if e.balancer == "lb1")))
        for s in CALM.app_servers
    )
    snapshot = replace(CALM, balancers=tuple(balancers), app_servers=tuple(servers))
    assert measure_fault_tolerance(snapshot).balancers == can_lose
    assert grade_operation(snapshot, StartOrStopFailoverService("lb3", "stop")).grade is grade
