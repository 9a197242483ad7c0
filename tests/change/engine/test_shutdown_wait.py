"""A member's wait at its shutdown is shortened only on evidence, and is restored if the member runs on."""

import asyncio
import time
from collections.abc import Callable
from itertools import count
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.operations.members.shutdown_wait import SHORT_WAIT_S
from console.ports.protocols import Refused, Unclear
from console.session import Session
from tests.change.engine.runs import (
    before_each_record,
    fill_disk,
    finish,
    read_kinds,
    read_plan,
    recover_as_person,
    start_as_person,
)
from tests.change.engine.test_dependent_clients import BILLING, EXPORT
from tests.memory import World

pytestmark = pytest.mark.virtual_time(step_s=0.1)

DEFAULT_WAIT_S = 15.0
SHORTEN = "db2: wait 0.5 s at shutdown"
RESTORE = "db2: wait 15 s at shutdown"


@pytest.fixture(autouse=True)
def wait_at_shutdown(world: World) -> None:
    world.shutdown_wait_s |= dict.fromkeys(world.members, DEFAULT_WAIT_S)


def list_changes_of_wait(world: World) -> list[str]:
    return [command for command in world.command_log if command.endswith("at shutdown")]


@pytest.mark.parametrize(("action", "target"), [("restart", "db2"), ("stop", "db2"), ("restart", "db1")])
async def test_a_member_without_clients_stops_without_its_wait(
    session: Session, world: World, action: str, target: str
) -> None:
    began_s = time.monotonic()
    run = await start_as_person(session, action, target)
    assert f"{target} waits 15 s for its clients" in " ".join(run.plan.notes)
    await finish(run)
    assert list_changes_of_wait(world) == [f"{target}: wait 0.5 s at shutdown"]
    assert time.monotonic() - began_s < DEFAULT_WAIT_S


async def test_the_wait_is_no_part_of_the_hash(session: Session, world: World) -> None:
    waiting = await read_plan(session, "restart", "db2")
    world.shutdown_wait_s.clear()
    assert (await read_plan(session, "restart", "db2")).hash == waiting.hash


async def test_reads_that_have_ended_long_ago_do_not_keep_the_wait(session: Session, world: World) -> None:
    world.secondary_read_counts["db2"] = 7
    await finish(await start_as_person(session, "restart", "db2"))
    assert list_changes_of_wait(world) == [SHORTEN]


def read_from(member: str) -> Callable[[Session, World], None]:
    def begin(session: Session, world: World) -> None:
        numbers = count(1)
        counter = AsyncMock(side_effect=lambda name: next(numbers) if name == member else 0)
        session.plugins.replica_set.count_secondary_reads = counter

    return begin


def refuse(method: str) -> Callable[[Session, World], None]:
    return lambda session, _: setattr(session.plugins.replica_set, method, AsyncMock(side_effect=Refused("no")))


REASONS_TO_WAIT: dict[str, Callable[[Session, World], None]] = {
    "reads on it": read_from("db2"),
    "reads on another secondary": read_from("db3"),
    "a short read": lambda _, world: world.open_reads["db2"].append(replace(EXPORT, duration_s=0.1)),
    "a direct client": lambda _, world: world.connected_clients["db2"].append(BILLING),
    "no counters": refuse("count_secondary_reads"),
    "no list of clients": refuse("list_clients"),
    "no permission": refuse("require_shutdown_wait_permission"),
    "a refused change": refuse("set_shutdown_wait"),
    "no answer": lambda session, _: setattr(
        session.plugins.replica_set, "count_secondary_reads", lambda _: asyncio.Event().wait()
    ),
}


@pytest.mark.parametrize("reason", REASONS_TO_WAIT)
async def test_the_default_stays_without_evidence(session: Session, world: World, reason: str) -> None:
    REASONS_TO_WAIT[reason](session, world)
    await finish(await start_as_person(session, "restart", "db2"))
    assert list_changes_of_wait(world) == []


async def test_nothing_is_sent_without_its_intent_on_disk(session: Session, world: World) -> None:
    with fill_disk(session, lambda kind: kind == "step.shutdown_shortened"):
        await finish(await start_as_person(session, "restart", "db2"), Outcome.FAILED)
    assert world.command_log == []


async def test_a_refused_stop_restores_the_wait(session: Session, world: World) -> None:
    session.plugins.services["db2"].turn = AsyncMock(side_effect=Refused("Permission denied"))
    await finish(await start_as_person(session, "restart", "db2"), Outcome.FAILED)
    assert list_changes_of_wait(world) == [SHORTEN, RESTORE]


async def test_a_change_whose_answer_is_lost_is_restored_too(session: Session, world: World) -> None:
    plugin = session.plugins.replica_set
    set_wait = plugin.set_shutdown_wait

    async def lose_answer(member: str, process_id: str, wait_s: float) -> None:
        await set_wait(member, process_id, wait_s)
        if wait_s == SHORT_WAIT_S:
            run.stop("Ctrl-C")
            raise Unclear("the connection was lost")

    plugin.set_shutdown_wait = lose_answer
    run = await start_as_person(session, "restart", "db2")
    await finish(run, Outcome.PARTIAL)
    assert world.command_log == [SHORTEN, RESTORE]
    assert not session.list_unfinished_runs()


async def test_the_precondition_of_the_stop_is_tested_again(session: Session, world: World) -> None:
    async def lose_other_member(kind: str) -> None:
        if kind == "step.shutdown_shortened":
            world.kill("db3")
            await session.refresh()

    with before_each_record(session, lose_other_member):
        await finish(await start_as_person(session, "restart", "db2"), Outcome.FAILED)
    assert world.command_log == [SHORTEN, RESTORE]


async def test_a_wait_that_stays_short_is_reported(session: Session, world: World) -> None:
    async def refuse_from_now(verb: str) -> None:
        refuse("set_shutdown_wait")(session, world)
        raise Refused("Permission denied")

    session.plugins.services["db2"].turn = refuse_from_now
    message = await finish(await start_as_person(session, "restart", "db2"), Outcome.FAILED)
    assert "db2 may wait only 0.5 s for its clients at a stop, because 15 s could not be restored" in message


@pytest.fixture
async def run_id(session: Session, world: World, monkeypatch: pytest.MonkeyPatch) -> str:
    """The id of a run that has shortened the wait, and has left only its records, as after a kill."""
    with fill_disk(session, lambda _: SHORTEN in world.command_log):
        run = await start_as_person(session, "restart", "db2")
        await finish(run, Outcome.UNKNOWN)
    assert world.shutdown_wait_s["db2"] == SHORT_WAIT_S
    assert "plan.finished" not in read_kinds(session)
    monkeypatch.setattr("console.change.journal.run_state.is_writer_alive", lambda _: False)
    return run.id


async def test_the_rollback_of_an_interrupted_run_restores_the_wait(
    session: Session, world: World, run_id: str
) -> None:
    await finish(await recover_as_person(session, "undo", run_id))
    assert world.command_log == [SHORTEN, RESTORE]


async def test_closing_an_interrupted_run_restores_the_wait(session: Session, world: World, run_id: str) -> None:
    await session.close_run(run_id, "a test")
    assert world.command_log == [SHORTEN, RESTORE]


async def test_a_resumed_run_needs_new_evidence(session: Session, world: World, run_id: str) -> None:
    read_from("db2")(session, world)
    await finish(await recover_as_person(session, "resume", run_id))
    assert world.command_log[:3] == [SHORTEN, RESTORE, f"db2: {session.plugins.services['db2'].command('stop')}"]


async def test_a_value_that_somebody_else_has_set_stays(session: Session, world: World, run_id: str) -> None:
    world.shutdown_wait_s["db2"] = 30.0
    await finish(await recover_as_person(session, "undo", run_id))
    assert world.command_log == [SHORTEN]
