"""Long writes and reads of a member: what the plan says, when the run waits, and what the result names."""

import asyncio
from typing import Any

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation, Run
from console.change.values.events import Event
from console.change.values.plan import Plan
from console.cluster.snapshot.open_writes import OpenWrite, OpenWrites, WriteKind
from console.ports.protocols import Refused
from console.session import Session
from tests.change.engine.runs import confirm_as_person, finish, reach, read_plan, start_as_person
from tests.memory import World

pytestmark = pytest.mark.virtual_time(step_s=0.1)

MIGRATION = OpenWrite(
    id="7-0badcafe",
    kind=WriteKind.PLAIN,
    command="update",
    collection="shop.users",
    duration_s=15.0,
    client="10.0.0.7:40312",
    application="migration",
)
CUT_OFF_TEXT = "The step-down cut off update on shop.users by migration (10.0.0.7:40312, for "
CUT_OFF = {"long-writes": "cut-off"}
SCRIPT = Confirmation("a test", "db1")
PLANS_WITH_STEP_DOWN = [
    ("step-down", {}),
    ("step-down", {"to": "db3"}),
    ("restart", {}),
    ("stop", {}),
    ("resize", {"cpus": 3}),
]


def list_warnings(plan: Plan) -> dict[str, str]:
    return {check.name: check.actual for check in plan.checks if not check.ok}


def find_wait_note(plan: Plan) -> str:
    return next(note for note in plan.notes if note.startswith("The run first waits up to 1 min for "))


async def start_as_script(session: Session, parameters: dict[str, Any] | None = None) -> Run:
    await session.refresh_for_plan("step-down", "db1")
    return session.start(await session.wait_for_plan("step-down", "db1", parameters or {}), SCRIPT)


async def reach_question(run: Run) -> Event:
    return await anext(event async for event in run.follow() if event.choices)


def has_waited(run: Run) -> bool:
    return any("has no long writes" in event.message for event in run.events)


@pytest.mark.parametrize(
    ("kind", "name", "fate"),
    [
        (WriteKind.PLAIN, "long writes on db1", "half done"),
        (WriteKind.RETRYABLE, "long retryable writes on db1", "retried once"),
        (WriteKind.TRANSACTION, "open transactions on db1", "aborted"),
        (WriteKind.INDEX_BUILD, "index builds on db1", "would continue"),
    ],
)
async def test_a_plan_that_does_not_wait_names_each_kind_with_its_client_and_its_fate(
    session: Session, world: World, kind: WriteKind, name: str, fate: str
) -> None:
    idle = await read_plan(session, "step-down", "db1", **CUT_OFF)
    world.open_writes.append(replace(MIGRATION, kind=kind))
    plan = await read_plan(session, "step-down", "db1", **CUT_OFF)
    assert list(list_warnings(plan)) == [name]
    assert all(text in list_warnings(plan)[name] for text in ("shop.users", "migration", "10.0.0.7:40312", fate))
    assert (plan.hash, plan.text_to_type, plan.blocking_checks) == (idle.hash, None, ())


async def test_many_writes_are_counted(session: Session, world: World) -> None:
    world.open_writes += [replace(MIGRATION, id=str(number)) for number in range(40)]
    assert "and 37 more" in find_wait_note(await read_plan(session, "step-down", "db1"))


async def test_a_short_write_causes_no_warning_and_no_wait(session: Session, world: World) -> None:
    async def list_new_write(member: str) -> OpenWrites:
        return OpenWrites(writes=(replace(MIGRATION, id=str(next(numbers)), duration_s=0.3),))

    numbers = iter(range(10_000))
    session.plugins.replica_set.list_open_writes = list_new_write
    run = await start_as_person(session, "step-down", "db1")
    assert "cut off" not in await finish(run)
    assert not list_warnings(run.plan)
    assert not has_waited(run)


async def test_a_batch_is_long_although_each_of_its_statements_is_short(session: Session, world: World) -> None:
    world.open_writes.append(replace(MIGRATION, duration_s=0.01, may_be_batch=True))
    assert "migration" in find_wait_note(await read_plan(session, "step-down", "db1"))


@pytest.mark.thorough
@pytest.mark.parametrize(("action", "parameters"), PLANS_WITH_STEP_DOWN)
async def test_a_run_waits_before_anything_can_move_the_primary(
    session: Session, world: World, action: str, parameters: dict[str, Any]
) -> None:
    world.open_writes.append(MIGRATION)
    run = await start_as_person(session, action, "db1", **parameters)
    assert "migration" in find_wait_note(run.plan)
    await reach(run, 1)
    await asyncio.sleep(5)
    assert (world.primary, world.command_log) == ("db1", [])
    world.open_writes.clear()
    assert "cut off" not in await finish(run)
    assert any("replSetStepDown" in command for command in world.command_log)


async def test_a_write_that_begins_after_the_plan_is_waited_for_too(session: Session, world: World) -> None:
    plan = await read_plan(session, "step-down", "db1")
    world.open_writes.append(MIGRATION)
    run = session.start(plan, confirm_as_person(session, plan))
    assert "migration" in (await reach_question(run)).question


@pytest.mark.parametrize(("choice", "outcome"), [("cut-off", Outcome.DONE), ("undo", Outcome.FAILED)])
async def test_the_operator_decides_at_the_deadline(
    session: Session, world: World, choice: str, outcome: Outcome
) -> None:
    world.open_writes.append(MIGRATION)
    run = await start_as_person(session, "step-down", "db1", deadline=2)
    assert (await reach_question(run)).choices == ("wait", "extend", "cut-off", "undo")
    assert world.command_log == []
    run.answer(choice)
    message = await finish(run, outcome)
    assert (CUT_OFF_TEXT in message) is (world.primary != "db1") is (choice == "cut-off")


async def test_a_stop_ends_the_wait_without_a_change(session: Session, world: World) -> None:
    world.open_writes.append(MIGRATION)
    run = await start_as_person(session, "step-down", "db1")
    await reach(run, 1)
    run.stop("Ctrl-C")
    assert (await finish(run, Outcome.PARTIAL)).endswith("No changes were made")
    assert world.command_log == []


async def test_a_successor_that_is_lost_during_the_wait_prevents_the_step_down(session: Session, world: World) -> None:
    world.open_writes.append(MIGRATION)
    run = await start_as_person(session, "step-down", "db1")
    await reach(run, 1)
    world.lag_s |= {"db2": 300.0, "db3": 300.0}
    await asyncio.sleep(3)
    world.open_writes.clear()
    await run.wait()
    assert (world.primary, world.command_log) == ("db1", [])


@pytest.mark.parametrize("parameters", [{}, {"long-writes": "ask"}])
async def test_a_script_waits_too(session: Session, world: World, parameters: dict[str, Any]) -> None:
    world.open_writes.append(MIGRATION)
    run = await start_as_script(session, parameters)
    await reach(run, 1)
    world.open_writes.clear()
    assert "cut off" not in await finish(run)
    assert has_waited(run)


async def test_with_the_option_the_result_names_what_was_cut_off(session: Session, world: World) -> None:
    world.open_writes.append(MIGRATION)
    run = await start_as_person(session, "step-down", "db1", **{"long-writes": "cut-off"})
    assert CUT_OFF_TEXT in await finish(run)
    assert not has_waited(run)


async def test_a_write_that_ends_during_the_preparation_was_not_cut_off(session: Session, world: World) -> None:
    async def prepare_and_step_down(*arguments: Any, **options: Any) -> None:
        world.open_writes.clear()
        await asyncio.sleep(2)
        await step_down(*arguments, **options)

    step_down = session.plugins.replica_set.step_down
    session.plugins.replica_set.step_down = prepare_and_step_down
    world.open_writes.append(MIGRATION)
    assert "cut off" not in await finish(await start_as_script(session, CUT_OFF))


@pytest.mark.parametrize("has_interrupted", [False, True])
async def test_a_failed_step_down_names_writes_only_if_it_has_interrupted_them(
    session: Session, world: World, has_interrupted: bool
) -> None:
    async def fail(*arguments: Any, **options: Any) -> None:
        if has_interrupted:
            plugin.list_open_writes = lambda member: asyncio.sleep(0, OpenWrites(accepts_writes=False))
        await asyncio.sleep(2)
        raise Refused("no secondary caught up")

    plugin = session.plugins.replica_set
    plugin.step_down = fail
    world.open_writes.append(MIGRATION)
    assert (CUT_OFF_TEXT in await finish(await start_as_script(session, CUT_OFF), Outcome.FAILED)) is has_interrupted


async def refuse_to_list(member: str) -> OpenWrites:
    raise Refused("the monitoring user lacks the privilege inprog")


async def test_writes_that_cannot_be_listed_need_a_typed_name(session: Session, world: World) -> None:
    session.plugins.replica_set.list_open_writes = refuse_to_list
    run = await start_as_person(session, "step-down", "db1")
    await finish(run)
    assert list_warnings(run.plan)["long writes on db1"].startswith("unknown: ")
    assert run.plan.text_to_type == "db1"


async def test_a_failed_read_does_not_end_the_wait(session: Session, world: World) -> None:
    async def list_or_refuse(member: str) -> OpenWrites:
        return OpenWrites(writes=(MIGRATION,)) if world.open_writes else await refuse_to_list(member)

    session.plugins.replica_set.list_open_writes = list_or_refuse
    world.open_writes.append(MIGRATION)
    run = await start_as_person(session, "step-down", "db1", deadline=3)
    await reach(run, 1)
    world.open_writes.clear()
    assert "cannot read the writes of db1" in (await reach_question(run)).question


async def test_a_step_down_is_judged_again_after_its_wait(session: Session, world: World) -> None:
    world.open_writes.append(MIGRATION)
    run = await start_as_script(session)
    await asyncio.sleep(5)
    assert has_waited(run)
    world.kill("db3")
    await asyncio.sleep(5)
    world.open_writes.clear()
    assert await run.wait() is not Outcome.DONE
    assert not any("replSetStepDown" in command for command in world.command_log)
