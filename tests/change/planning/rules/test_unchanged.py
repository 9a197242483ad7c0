"""A plan without steps is accepted only if its purpose holds for clients."""

from typing import Any

import pytest

from console.cluster.snapshot import Admin, Fault, Health
from tests.change.planning.limits import make_plan
from tests.cluster.pictures import calm, with_member, with_pools, with_server

CALM = calm()


@pytest.mark.parametrize("command", ["ready app2", "start app2"])
@pytest.mark.parametrize(
    ("changes", "obstacle"),
    [
        ({"check": Health.DOWN, "agent": True, "check_says": "DOWN (agent)"}, "(DOWN (agent))"),
        ({"check": Health.DOWN, "balancer": "lb2"}, "it is ready, but down in"),
        ({"stopping": True}, "that it is stopping"),
        ({"weight": 0}, "its weight is 0 on lb1 and lb2"),
        ({"has_no_clients": True}, "its access log shows none"),
        ({"fault": Fault.ERRORS}, "it fails requests"),
    ],
)
def test_a_ready_server_without_clients_is_no_success(command: str, changes: dict[str, Any], obstacle: str) -> None:
    [check] = make_plan(with_pools(CALM, "app2", **changes), command).blocking_checks
    assert obstacle in check.actual
    assert check.fix


@pytest.mark.parametrize("command", ["ready app2", "start app2", "start db2"])
def test_a_node_that_serves_needs_no_change(command: str) -> None:
    plan = make_plan(CALM, command)
    assert (plan.steps, plan.blocking_checks) == ((), ())


def test_a_running_service_whose_node_is_down_is_not_started() -> None:
    server = with_server(CALM, "app2", health=Health.DOWN, reason="HTTP 503")
    member = with_member(CALM, "db2", health=Health.DOWN, reason="it reports an error")
    for snapshot, name in ((server, "app2"), (member, "db2")):
        [check] = make_plan(snapshot, f"start {name}").blocking_checks
        assert f"`restart {name}`" in check.fix


@pytest.mark.parametrize("admin", [Admin.DRAIN, Admin.MAINT])
def test_a_repeated_drain_waits_for_the_remaining_sessions(admin: Admin) -> None:
    command = f"{admin} app2 persist=no" + (" sticky=keep" if admin is Admin.DRAIN else "")
    assert not make_plan(with_pools(CALM, "app2", admin=admin, sessions=0), command).steps
    [wait] = make_plan(with_pools(CALM, "app2", admin=admin, sessions=2), command).steps
    assert wait.proof.waits_for_sessions
