"""A drill, and a step-down in favour of a kept-away member, leave the priorities as the site has chosen them."""

from copy import replace

import pytest

from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import load_runbook
from console.session import Session
from tests.change.engine.runs import finish, start_as_person
from tests.change.runbook.operator import Says, followed
from tests.change.sharing.colleagues import NO_CONFIG
from tests.memory import World

pytestmark = pytest.mark.virtual_time(step_s=0.5)


@pytest.fixture(autouse=True)
async def with_preferred_member(session: Session, world: World) -> None:
    world.configure((replace(world.config[0], priority=2.0), *world.config[1:]))
    await session.refresh()


async def test_a_drill_restores_the_priority_that_it_has_lowered(session: Session, world: World) -> None:
    operator = Says()
    run = await RunbookRun.start(session, operator, load_runbook("failover-drill", NO_CONFIG), {}, "a test")
    ended, _ = await followed(run)
    assert ended.progress.result.is_completed, operator.problems
    assert sum("replSetStepDown" in line for line in world.command_log) == 2
    assert (world.primary, world.config[0].priority, (await session.refresh()).priority_holds) == ("db1", 2.0, ())


async def test_a_step_down_in_favour_of_a_kept_away_member_ends_its_hold(session: Session, world: World) -> None:
    await finish(await start_as_person(session, "step-down", "db1"))
    assert world.config[0].priority == 1.0
    await finish(await start_as_person(session, "step-down", "", to="db1"))
    assert (world.primary, world.config[0].priority, (await session.refresh()).priority_holds) == ("db1", 2.0, ())
