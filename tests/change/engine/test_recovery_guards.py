"""A resume and a rollback have the guards of a new plan, whatever has happened since the interruption."""

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.values.events import EventKind
from console.cluster.snapshot import Admin
from console.session import Session
from tests.change.engine.runs import add_hold, fill_disk, finish, recover_as_person, start_as_person, stop_after_step
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time(step_s=0.25)]

SCRIPT = Confirmation("a test", skip_cooldown=True)


async def interrupt_start(session: Session, node: str) -> str:
    await finish(await start_as_person(session, "stop", node))
    return await stop_after_step(session, 1, "start", node)


@pytest.mark.parametrize(
    ("event", "reason"),
    [
        ("election", "db3 cannot be stopped: it is the Primary"),
        ("backup", "backup lock on db3: locked"),
        ("other unit", "process of db3: its service runs db1"),
        ("bad file", "configuration of db3: syntax error"),
        ("lost member", "would stop writes"),
    ],
)
async def test_the_rollback_of_a_start_has_the_checks_of_a_stop(
    session: Session, world: World, event: str, reason: str
) -> None:
    run_id = await interrupt_start(session, "db3")
    match event:
        case "election":
            await finish(await start_as_person(session, "step-down", "db1", to="db3"))
        case "backup":
            world.backup_locked_members.add("db3")
        case "other unit":
            world.node_by_service["db3"] = "db1"
        case "bad file":
            world.config_error_by_node["db3"] = "syntax error"
        case "lost member":
            world.kill("db2")
    world.command_log.clear()
    assert reason in await finish(await recover_as_person(session, "undo", run_id), Outcome.REFUSED)
    assert reason in await finish(session.undo(run_id, replace(SCRIPT, typed_text=session.cluster)), Outcome.REFUSED)
    assert world.command_log == []


async def test_the_rollback_of_a_start_does_not_stop_a_server_that_gets_requests(
    session: Session, world: World
) -> None:
    await session.plugins.get_service("app2").turn("stop")
    run_id = await stop_after_step(session, 1, "start", "app2")
    assert "app2 cannot be stopped: it gets requests" in await finish(session.undo(run_id, SCRIPT), Outcome.REFUSED)
    assert world.stopped_nodes == set()


async def test_the_rollback_of_a_start_does_not_stop_a_load_balancer_that_has_the_address(tmp_path: Path) -> None:
    async with memory_session(tmp_path, failover=True) as (session, world):
        run_id = await interrupt_start(session, "lb1")
        await session.plugins.get_failover_plugin("lb1").turn("start")
        await session.plugins.get_failover_plugin("lb2").turn("stop")
        assert "lb1 cannot be stopped: it holds" in await finish(session.undo(run_id, SCRIPT), Outcome.REFUSED)
        assert world.stopped_nodes == set()


async def test_a_rollback_has_its_own_plan_and_needs_its_name(session: Session, world: World) -> None:
    await finish(await start_as_person(session, "maint", "app3"))
    run_id = await interrupt_start(session, "db3")
    plan = await session.read_recovery_plan(run_id, roll_back=True)
    assert (plan.title, plan.text_to_type) == ("Roll back start db3", "db3")
    assert [step.command for step in plan.steps] == ["db3: systemctl stop db3"]
    assert "Type db3" in await finish(session.undo(run_id, SCRIPT, plan), Outcome.REFUSED)
    await finish(session.undo(run_id, replace(SCRIPT, typed_text="db3"), plan))
    assert world.stopped_nodes == {"db3"}
    assert "db3" in world.lease_store.holds


async def test_a_script_must_name_the_target_if_its_rollback_leaves_less_than_there_was(
    session: Session, world: World
) -> None:
    run_id = await stop_after_step(session, 4, "add-server", "app4")
    assert world.get_admin_states("app4") == {Admin.READY}
    world.kill("app1")
    world.kill("app2")
    assert "Type app4 to confirm" in await finish(session.undo(run_id, SCRIPT), Outcome.REFUSED)
    await finish(session.undo(run_id, replace(SCRIPT, typed_text="app4")))


@pytest.mark.parametrize(
    ("action", "verb"), [("restart", "resume"), ("restart", "undo"), ("maint", "undo"), ("drain", "resume")]
)
async def test_a_later_hold_of_a_colleague_needs_the_name(
    session: Session, world: World, action: str, verb: str
) -> None:
    run_id = await stop_after_step(session, 1, action, "app2")
    for balancer in world.balancers.values():
        balancer.admin_states |= {key: Admin.MAINT for key in balancer.admin_states if key[1] == "app2"}
    hold = add_hold(world, admin=Admin.MAINT)
    refusal = await finish(getattr(session, verb)(run_id, SCRIPT), Outcome.REFUSED)
    assert "ends the stop or hold of app2 by bob. Type app2 to confirm" in refusal
    assert (world.get_admin_states("app2"), world.lease_store.holds["app2"]) == ({Admin.MAINT}, hold)
    run = await recover_as_person(session, verb, run_id)
    await finish(run)
    assert (run.confirmation.typed_text, run.confirmed_plan.overridden_hold_owner) == ("app2", "bob")
    assert world.lease_store.holds.get("app2") != hold


async def test_a_rollback_does_not_put_a_stopped_server_into_service(session: Session, world: World) -> None:
    run_id = await stop_after_step(session, 1, "maint", "app2")
    await finish(await start_as_person(session, "stop", "app2"))
    hold = add_hold(world, admin=Admin.MAINT, stopped=True)
    assert "health of app2: down" in await finish(await recover_as_person(session, "undo", run_id), Outcome.REFUSED)
    assert (world.get_admin_states("app2"), world.lease_store.holds["app2"]) == ({Admin.MAINT}, hold)


async def test_a_rollback_that_returns_nothing_leaves_a_later_hold(session: Session, world: World) -> None:
    run_id = await stop_after_step(session, 1, "stop", "db1")
    await session.plugins.get_service("db1").turn("stop")
    hold = replace(add_hold(world), target="db1", admin=Admin.MAINT, stopped=True)
    world.lease_store.holds = {"db1": hold}
    await finish(session.undo(run_id, SCRIPT))
    assert world.lease_store.holds == {"db1": hold}


async def test_a_resumed_maint_needs_a_confirmation_of_its_present_impact(session: Session, world: World) -> None:
    run_id = await stop_after_step(session, 1, "maint", "app2")
    world.kill("app3")
    assert "is graded CAUTION" in await finish(session.resume(run_id, SCRIPT), Outcome.REFUSED)
    await finish(session.resume(run_id, replace(SCRIPT, typed_text=session.cluster)))


async def test_the_stop_of_a_rollback_is_judged_again_after_its_wait(session: Session, world: World) -> None:
    run_id = await interrupt_start(session, "app2")
    world.set_sessions("app2", 1)
    run = await recover_as_person(session, "undo", run_id)
    await asyncio.sleep(10)
    world.config_error_by_node["app2"] = "syntax error"
    world.set_sessions("app2", 0)
    assert "not rolled back: configuration of app2: syntax error" in await finish(run, Outcome.UNKNOWN)
    assert not any(event.kind is EventKind.UNDOING for event in run.events)


@pytest.mark.parametrize("is_down", [False, True])
async def test_a_member_is_added_again_without_a_name_only_if_it_still_has_the_data_of_this_set(
    session: Session, world: World, is_down: bool
) -> None:
    with fill_disk(session, lambda kind: kind == "step.verified"):
        run = await start_as_person(session, "remove-member", "db3")
        await finish(run, Outcome.UNKNOWN)
    if is_down:
        world.kill("db3")
    plan = await session.read_recovery_plan(run.id, roll_back=True)
    assert [check.name for check in plan.unread_checks] == (["databases on db3:27017"] if is_down else [])


@pytest.mark.parametrize("verb", ["resume", "undo"])
async def test_the_start_of_a_stopped_restart_tests_the_configuration(
    session: Session, world: World, verb: str
) -> None:
    run_id = await stop_after_step(session, 1, "restart", "db3")
    world.config_error_by_node["db3"] = "syntax error"
    given = replace(SCRIPT, typed_text="db3")
    assert "configuration of db3: syntax error" in await finish(getattr(session, verb)(run_id, given), Outcome.REFUSED)
    world.config_error_by_node.clear()
    await finish(getattr(session, verb)(run_id, given))


async def test_a_script_does_not_stop_the_last_server_that_could_serve(session: Session, world: World) -> None:
    run_id = await interrupt_start(session, "app2")
    world.kill("app1")
    world.kill("app3")
    assert "is unsafe" in await finish(session.undo(run_id, SCRIPT), Outcome.REFUSED)
    assert world.stopped_nodes == set()


async def test_a_resumed_start_waits_for_a_server_that_is_not_healthy_yet(session: Session, world: World) -> None:
    run_id = await interrupt_start(session, "app2")
    world.kill("app2")
    run = session.resume(run_id, SCRIPT)
    await asyncio.sleep(20)
    assert (run.outcome, world.get_admin_states("app2")) == (None, {Admin.MAINT})
    world.revive("app2")
    await finish(run)
