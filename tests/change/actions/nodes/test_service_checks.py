"""Before any stop, the service is the right one and would start again; afterwards, the node no longer answers."""

from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from console.api import Verification
from console.base.system.waiting import wait_until
from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.operations.nodes.operations import StartOrStopService
from console.change.planning.registry import ACTIONS
from console.change.values.plan import Plan
from console.session import Session
from tests.change.action_cases import complete, start_confirmed
from tests.change.memory_session import memory_session
from tests.change.refusals import refusal, warned
from tests.memory import World

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]

STOPS = {"stop": ("app1", "db2", "lb2"), "restart": ("app1", "db2", "lb2"), "resize": ("app1", "db2", "lb2")}
STOPS |= {"resync": ("db2",)}
Fault = Callable[[World, str], None]


def use_wrong_service(world: World, node: str) -> None:
    world.node_by_service[node] = "db1"


def break_configuration(world: World, node: str) -> None:
    if node in world.balancers:
        world.balancers[node].config_error = "unknown keyword"
    world.config_error_by_node[node] = "unknown keyword"


FAULTS = pytest.mark.parametrize(
    ("fault", "reason"),
    [
        (use_wrong_service, "process of {}: its service runs db1"),
        (break_configuration, "configuration of {}: unknown keyword"),
    ],
)


async def read_plan(session: Session, action: str, target: str) -> Plan:
    parameters = {"cpus": 4} if action == "resize" else {}
    await session.refresh_for_plan(action, target, parameters)
    return session.make_plan(action, target, parameters)


def test_all_actions_that_stop_a_service_are_tested_here() -> None:
    assert STOPS.keys() == {action.name for action in ACTIONS if action.effect.stops_service}


@FAULTS
async def test_a_mismatch_refuses_the_plan_and_an_earlier_one(tmp_path: Path, fault: Fault, reason: str) -> None:
    async with memory_session(tmp_path, failover=True) as (session, world):
        plans = [await read_plan(session, action, target) for action, targets in STOPS.items() for target in targets]
        assert not any(plan.blocking_checks or "not checked" in warned(plan) for plan in plans)
        for plan in plans:
            fault(world, plan.target)
            run = start_confirmed(session, plan)
            assert await run.wait() is Outcome.REFUSED
            assert reason.format(plan.target) in run.events[-1].message
            assert reason.format(plan.target) in refusal(session.make_plan(plan.action, plan.target, plan.parameters))
        assert world.command_log == []


@FAULTS
async def test_a_resume_gets_the_checks_of_its_remaining_steps(tmp_path: Path, fault: Fault, reason: str) -> None:
    """A start needs a valid configuration too; only a stop has a process to compare."""
    async with memory_session(tmp_path) as (session, world):
        world.service_start_stop_delay_s = 1.0
        for target, is_stopped in (("app1", False), ("db2", True)):
            plan = await read_plan(session, "restart", target)
            assert isinstance(plan.steps[0].op, StartOrStopService) is is_stopped
            run = start_confirmed(session, plan)
            world.command_log.clear()
            await wait_until(lambda: world.command_log, 60.0, interval_s=0.01)
            run.stop("a test")
            await run.wait()
            confirmation = Confirmation("a test", typed_text=plan.text_to_type)
            if not is_stopped or fault is break_configuration:
                fault(world, target)
                resumed = session.resume(run.id, confirmation)
                assert await resumed.wait() is Outcome.REFUSED
                assert reason.format(target) in resumed.events[-1].message
            if is_stopped:
                world.config_error_by_node.clear()
                assert await session.resume(run.id, confirmation).wait() is Outcome.DONE
        assert world.stopped_nodes == set()


async def test_what_cannot_be_checked_is_shown_and_changes_nothing_else(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with memory_session(tmp_path) as (session, world):
        checked = await read_plan(session, "restart", "db2")
        world.can_verify_services = False
        service = session.plugins.services["db2"]
        older = SimpleNamespace(look=service.look, turn=service.turn, command=service.command)
        monkeypatch.setitem(session.plugins.services, "db2", older)
        plan = await read_plan(session, "restart", "db2")
        assert "process of db2: not checked: its plugin does not support it" in warned(plan)
        assert "configuration of db2: not checked: Permission denied" in warned(plan)
        assert (plan.hash, plan.text_to_type, plan.impact) == (checked.hash, checked.text_to_type, checked.impact)
        await complete(session, plan)
        safe = await read_plan(session, "restart", "app1")
        assert "not checked" in warned(safe)
        assert safe.text_to_type is None


async def test_a_plan_without_a_stop_has_no_such_check(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.supports_live_resize = True
        break_configuration(world, "app1")
        await complete(session, await read_plan(session, "resize", "app1"))


@pytest.mark.virtual_time(step_s=0.5)
@pytest.mark.parametrize(("target", "other"), [("db2", "db4"), ("app1", "app4"), ("lb2", "app4")])
async def test_a_stop_is_rolled_back_if_the_node_still_answers(tmp_path: Path, target: str, other: str) -> None:
    async with memory_session(tmp_path, failover=True) as (session, world):
        world.can_verify_services = False
        world.node_by_service[target] = other
        run = start_confirmed(session, await read_plan(session, "stop", target))
        assert await run.wait() is Outcome.FAILED
        assert f"is stopped, but {target} still answers" in run.events[-1].message
        assert world.stopped_nodes == set()
        assert world.is_up(other)


async def test_an_application_behind_a_web_server_is_stopped_although_its_health_check_passes(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.node_by_service["app1"] = "php-fpm"
        elsewhere = Verification(None, "port 80 is used by nginx.service", is_port_elsewhere=True)
        with patch.object(session.plugins.get_service("app1"), "verify_process", return_value=elsewhere):
            run = start_confirmed(session, await read_plan(session, "stop", "app1"))
            assert await run.wait() is Outcome.DONE
        assert any("answered by another program" in event.message for event in run.events)


@FAULTS
async def test_a_mismatch_that_arises_during_the_drain_prevents_the_stop(
    tmp_path: Path, fault: Fault, reason: str
) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = start_confirmed(session, await read_plan(session, "restart", "app1"))
        async for event in run.follow():
            if event.step == 2:
                fault(world, "app1")
        assert run.outcome is Outcome.FAILED
        assert reason.format("app1") in run.events[-1].message
        assert not any("systemctl" in command for command in world.command_log)
