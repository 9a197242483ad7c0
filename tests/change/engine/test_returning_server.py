"""A server returns to service when the others fail, and is taken out again when it fails itself."""

import asyncio

import click
import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.cli.commands.change import follow_run
from console.cluster.snapshot import Admin
from console.session import Session
from tests.change.engine.runs import NAMED, finish, reach, start_as_person
from tests.change.engine.test_service_guard import send_traffic
from tests.memory import World

pytestmark = [pytest.mark.virtual_time, pytest.mark.thorough]


@pytest.mark.parametrize("step", [5, 6])
@pytest.mark.parametrize("fault", ["overloaded", "dead"])
async def test_a_restart_returns_its_server_when_the_others_fail(
    session: Session, world: World, fault: str, step: int
) -> None:
    is_overloaded = False
    async with send_traffic(session, world, lambda _: is_overloaded and Admin.MAINT in world.get_admin_states("app2")):
        world.service_start_stop_delay_s = 3.0
        run = await start_as_person(session, "restart", "app2")
        await reach(run, step)
        is_overloaded = fault == "overloaded"
        for name in ("app1", "app3") if fault == "dead" else ():
            world.kill(name)
        await finish(run)
        assert (world.stopped_nodes, world.get_admin_states("app2")) == (set(), {Admin.READY})


async def test_harm_by_other_servers_is_reported_after_the_return(session: Session, world: World) -> None:
    await finish(await start_as_person(session, "stop", "app2"))
    async with send_traffic(session, world, lambda name: name != "app2" and not world.stopped_nodes):
        run = await start_as_person(session, "start", "app2")
        assert "done, but service got worse meanwhile: some requests fail" in await finish(run)
    with click.Context(click.Command("run")):
        assert await follow_run(run, as_json=True) == 5
    assert world.get_admin_states("app2") == {Admin.READY}
    assert (await session.refresh("app2")).find_hold("app2") is None
    assert not session.list_unfinished_runs()


@pytest.mark.parametrize("interval_s", [0.6, 4.0])
@pytest.mark.parametrize("failing", [{"app2"}, {"app1", "app2"}], ids=["alone", "during another fault"])
async def test_ready_is_rolled_back_if_the_server_fails_its_clients(
    session: Session, world: World, failing: set[str], interval_s: float
) -> None:
    await finish(await start_as_person(session, "drain", "app2"))
    async with send_traffic(session, world, failing.__contains__, 1, interval_s):
        await asyncio.sleep(10)
        message = await finish(await start_as_person(session, "ready", "app2"), Outcome.FAILED)
    assert message.startswith("app2 has failed ")
    assert message.endswith("Rolled back; no changes remain")
    assert world.get_admin_states("app2") == {Admin.MAINT}
    assert (await session.refresh("app2")).find_hold("app2")


@pytest.mark.parametrize("dead", [(), ("app1", "app3")])
async def test_a_server_stays_if_no_other_does_better(session: Session, world: World, dead: tuple[str, ...]) -> None:
    await finish(await start_as_person(session, "drain", "app2"))
    async with send_traffic(session, world, lambda _: True, interval_s=0.5):
        for name in dead:
            world.kill(name)
        await asyncio.sleep(10)
        await finish(await start_as_person(session, "ready", "app2"))
    assert world.get_admin_states("app2") == {Admin.READY}


async def test_errors_from_before_its_return_do_not_count(session: Session, world: World) -> None:
    failing = {"app2"}
    async with send_traffic(session, world, failing.__contains__):
        await finish(await start_as_person(session, "drain", "app2"))
        failing.clear()
        await finish(await start_as_person(session, "ready", "app2"))


async def test_a_restarted_server_that_fails_stays_out_until_the_run_is_resumed(session: Session, world: World) -> None:
    failing = set()
    async with send_traffic(session, world, failing.__contains__):
        run = await start_as_person(session, "restart", "app2")
        await reach(run, 5)
        failing.add("app2")
        assert "so app2 is in maintenance again" in await finish(run, Outcome.PARTIAL)
        assert (world.stopped_nodes, world.get_admin_states("app2")) == (set(), {Admin.MAINT})
        failing.clear()
        await finish(session.resume(run.id, NAMED))
        assert world.get_admin_states("app2") == {Admin.READY}


@pytest.mark.parametrize("is_repaired", [False, True])
async def test_a_restart_is_rolled_back_only_if_its_server_serves_again(
    session: Session, world: World, is_repaired: bool
) -> None:
    failing = set()
    async with send_traffic(session, world, failing.__contains__):
        run = await start_as_person(session, "restart", "app2")
        await reach(run, 5)
        failing.add("app2")
        await finish(run, Outcome.PARTIAL)
        if is_repaired:
            failing.clear()
        message = await finish(session.undo(run.id, NAMED), Outcome.DONE if is_repaired else Outcome.UNKNOWN)
    assert ("app2 is not as before: app2 has failed" in message) is not is_repaired


async def test_a_repair_is_not_stopped_by_a_fault_that_shows_only_after_its_first_step(
    session: Session, world: World
) -> None:
    await finish(await start_as_person(session, "maint", "app2"))
    async with send_traffic(
        session, world, lambda name: name == "app1" and world.get_admin_states("app2") == {Admin.READY}
    ):
        run = session.start(session.make_plan("ready", "app2"), replace(NAMED, is_repair=True))
        assert await finish(run) == "Make app2 ready: done"
    assert not run.stopped_by_guard
