"""Repairs during an outage are safe, and run to their end with `--yes` or any stronger confirmation."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.snapshot import Admin, Health
from console.session import Session
from tests.change.engine.runs import YES, finish, interrupt, reach, read_plan, start_as_person
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = [pytest.mark.virtual_time, pytest.mark.thorough]

SERVERS = ("app1", "app2", "app3")


@asynccontextmanager
async def send_requests(world: World, fails: Callable[[str], bool]) -> AsyncIterator[None]:
    """One request a second to each ready server, through one backend of lb1; lb2 is an idle standby."""

    async def send() -> None:
        while True:
            for name in SERVERS:
                if world.get_admin_states(name) == {Admin.READY}:
                    world.balancers["lb1"].requests["app", name] += 1
                    world.balancers["lb1"].errors["app", name] += fails(name)
            await asyncio.sleep(1)

    task = asyncio.create_task(send())
    try:
        await asyncio.sleep(10)
        yield
    finally:
        task.cancel()


async def run_safe_plan(session: Session, action: str, target: str, typed_text: str | None = None) -> None:
    await session.refresh_for_plan(action, target)
    plan = await session.wait_for_plan(action, target, {})
    assert (plan.impact.grade, plan.text_to_type) == (SafetyGrade.SAFE, None), plan.impact.summary
    assert plan.steps
    assert [check.describe() for check in plan.checks if not check.ok] == []
    await finish(session.start(plan, Confirmation("a test", typed_text)))


def has_old_code(world: World, name: str) -> bool:
    return f"{name}: systemctl start {name}" not in world.command_log


def drain_by_hand(world: World, *names: str) -> None:
    for balancer in world.balancers.values():
        balancer.admin_states |= {entry: Admin.DRAIN for entry in balancer.admin_states if entry[1] in names}


async def test_servers_that_all_fail_are_restarted_in_turn(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world), send_requests(world, partial(has_old_code, world)):
        assert session.snapshot.availability.requests.is_failing
        for name in SERVERS:
            await run_safe_plan(session, "restart", name)
        assert not any(has_old_code(world, name) for name in SERVERS)
        assert all(world.get_admin_states(name) == {Admin.READY} for name in SERVERS)


async def test_a_failing_server_is_restarted_beside_an_unreachable_load_balancer(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.pause("lb2")
        async with send_requests(world, partial(has_old_code, world)):
            await finish(await start_as_person(session, "restart", "app1"))
        assert not has_old_code(world, "app1")


@pytest.mark.parametrize("action", ["restart", "start"])
async def test_members_in_restart_loops_are_repaired_without_a_majority(tmp_path: Path, action: str) -> None:
    async with memory_session(tmp_path) as (session, world):
        for name in ("db2", "db3"):
            world.stopped_nodes.add(name)
            world.restarting_nodes.add(name)
            world.kill(name)
        await asyncio.sleep(15)
        await finish(await start_as_person(session, action, "db2"))
        assert world.primary


async def test_the_last_ready_server_needs_its_name_to_stay_out(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        drain_by_hand(world, "app1", "app3")
        async with send_requests(world, lambda _: True):
            assert [session.make_plan(action, "app2").text_to_type for action in ("restart", "stop")] == [None, "app2"]


@pytest.mark.parametrize("error_count", [0, 4])
@pytest.mark.parametrize(("action", "take_out"), [("stop", World.kill), ("restart", drain_by_hand)])
async def test_a_few_errors_do_not_make_the_stop_of_the_last_server_safe(
    tmp_path: Path, action: str, take_out: Callable[[World, str], None], error_count: int
) -> None:
    async with memory_session(tmp_path) as (session, world):
        for name in ("app1", "app3"):
            take_out(world, name)
        await asyncio.sleep(30)
        for _ in range(error_count):
            world.balancers["lb1"].requests["app", "app2"] += 1
            world.balancers["lb1"].errors["app", "app2"] += 1
            await asyncio.sleep(1)
        await finish(session.start(await read_plan(session, action, "app2"), YES), Outcome.REFUSED)
        assert not world.command_log


@pytest.mark.parametrize("lose", [World.kill, World.pause])
async def test_the_last_living_server_needs_its_name_to_stay_out(
    tmp_path: Path, lose: Callable[[World, str], None]
) -> None:
    async with memory_session(tmp_path) as (session, world):
        lose(world, "app1")
        lose(world, "app3")
        async with send_requests(world, lambda _: True):
            assert (await read_plan(session, "stop", "app2")).text_to_type == "app2"
            for action in ("drain", "maint", "remove-server"):
                assert session.make_plan(action, "app2").text_to_type
            assert session.make_plan("restart", "app2").text_to_type is None


async def test_the_last_living_server_is_not_stopped_as_safe_while_it_is_in_maintenance(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await run_safe_plan(session, "maint", "app2")
        world.kill("app1")
        world.kill("app3")
        assert (await read_plan(session, "stop", "app2")).text_to_type == "app2"


async def test_a_member_that_a_majority_needs_is_not_stopped_as_safe(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        for name in ("db2", "db3"):
            world.stopped_nodes.add(name)
            world.kill(name)
        world.restarting_nodes.add("db2")
        await asyncio.sleep(15)
        await session.refresh("db2", "db3")
        grades = [session.make_plan(action, "db2").impact.grade for action in ("restart", "stop")]
        assert grades == [SafetyGrade.SAFE, SafetyGrade.DEGRADED]


@pytest.mark.parametrize("typed_text", [None, "app1", "CLUSTER"])
async def test_the_first_ready_in_an_outage_is_safe(tmp_path: Path, typed_text: str | None) -> None:
    async with memory_session(tmp_path) as (session, world):
        drain_by_hand(world, *SERVERS)
        typed_text = session.snapshot.cluster if typed_text == "CLUSTER" else typed_text
        await run_safe_plan(session, "ready", "app1", typed_text)


async def test_the_address_safely_leaves_a_load_balancer_that_reaches_no_server(tmp_path: Path) -> None:
    async with memory_session(tmp_path, failover=True) as (session, world):
        banned = world.balancers["lb1"]
        banned.pool_member_overrides = {entry: {"check": Health.DOWN} for entry in banned.admin_states}
        await run_safe_plan(session, "move-address", "lb1")
        await run_safe_plan(session, "drain", "app2")


async def test_load_balancers_that_are_all_stopped_are_started_safely(tmp_path: Path) -> None:
    async with memory_session(tmp_path, failover=True) as (session, world):
        for name in world.balancers:
            world.stopped_nodes.add(name)
            world.kill(name)
        for name in ("lb1", "lb2"):
            await run_safe_plan(session, "start", name)


async def test_a_server_that_the_run_has_drained_is_not_stopped_after_another_has_failed(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        for balancer in world.balancers.values():
            balancer.pool_member_overrides = {entry: {"sticky": False} for entry in balancer.admin_states}
        await session.refresh("app2")
        run = session.start(session.make_plan("stop", "app2"), YES)
        await reach(run, 2)
        world.kill("app1")
        assert "is now graded CAUTION" in await finish(run, Outcome.FAILED)
        assert world.get_admin_states("app2") == {Admin.READY}


@pytest.mark.parametrize("verb", ["run", "resume", "undo"])
async def test_the_name_of_the_cluster_confirms_a_degraded_plan(tmp_path: Path, verb: str) -> None:
    async with memory_session(tmp_path) as (session, world):
        drain_by_hand(world, "app1")
        await session.refresh("app2")
        plan = session.make_plan("maint", "app2")
        assert plan.impact.grade is SafetyGrade.DEGRADED
        confirmation = Confirmation("a test", plan.cluster)
        if verb == "run":
            await finish(session.start(plan, confirmation))
        else:
            await finish(getattr(session, verb)(await interrupt(session, world), confirmation))
