"""A vote passes to a member without one, by `remove-member` or `set-priority`."""

from copy import replace
from typing import Any

import pytest

from console.change.planning.planner import find_reversal
from console.session import Session
from tests.change.engine.runs import finish, read_plan, recover_as_person, start_as_person, stop_after_step
from tests.memory import World

pytestmark = pytest.mark.virtual_time(step_s=0.5)


@pytest.fixture(autouse=True)
async def with_fourth_member(session: Session) -> None:
    await finish(await start_as_person(session, "add-secondary", "db4"))


def read_votes(world: World) -> dict[str, tuple[int, float]]:
    return {config.address.partition(":")[0]: (config.votes, config.priority) for config in world.config}


@pytest.mark.parametrize("is_lost", [False, True])
async def test_the_vote_of_a_removed_member_passes_on(session: Session, world: World, is_lost: bool) -> None:
    if is_lost:
        world.kill("db3")
    plan = await read_plan(session, "remove-member", "db3")
    assert [step.description.split()[0] for step in plan.steps] == (
        ["remove", "give"] if is_lost else ["give", "remove"]
    )
    assert plan.text_to_type in (None, "db3")
    await finish(await start_as_person(session, "remove-member", "db3"))
    assert read_votes(world) == dict.fromkeys(("db1", "db2", "db4"), (1, 1.0))


@pytest.mark.parametrize("is_lost", [False, True])
async def test_an_interrupted_removal_is_resumed(session: Session, world: World, is_lost: bool) -> None:
    if is_lost:
        world.kill("db3")
    run = await stop_after_step(session, 1, "remove-member", "db3")
    await finish(await recover_as_person(session, "resume", run))
    assert read_votes(world) == dict.fromkeys(("db1", "db2", "db4"), (1, 1.0))


@pytest.mark.parametrize("settings", [{"hidden": True}, {"delay_s": 3600}, {"votes": 1}, None])
async def test_no_vote_passes_to_an_unsuitable_member(
    session: Session, world: World, settings: dict[str, Any] | None
) -> None:
    if settings:
        world.configure((*world.config[:3], replace(world.config[3], **settings)))
    else:
        world.kill("db4")
    assert len((await read_plan(session, "remove-member", "db3")).steps) == 1


async def test_a_priority_gives_a_vote_and_its_reversal_removes_it(session: Session, world: World) -> None:
    plan = await read_plan(session, "set-priority", "db4", priority=1)
    reversal = find_reversal(plan, session.snapshot)
    assert plan.text_to_type == "db4", "four voters are an even number"
    await finish(await start_as_person(session, "set-priority", "db4", priority=1))
    assert read_votes(world)["db4"] == (1, 1.0)
    await finish(await start_as_person(session, reversal.action, reversal.target, **dict(reversal.parameters)))
    assert read_votes(world)["db4"] == (0, 0.0)


async def test_a_member_that_is_down_gets_no_vote(session: Session, world: World) -> None:
    world.kill("db4")
    plan = await read_plan(session, "set-priority", "db4", priority=1)
    assert [check.name for check in plan.blocking_checks] == ["new voter db4"]
