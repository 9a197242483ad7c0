"""A run and its followers, without a cluster."""

import asyncio

from console.change.engine.run import Run
from console.change.model.events import Outcome
from tests.change.planning.test_check_limits import CALM, make_plan

PLAN = make_plan(CALM, "drain app2")


async def test_a_follower_is_woken_by_the_last_event_and_ends() -> None:
    run = Run(PLAN, lambda _: asyncio.sleep(1, (Outcome.DONE, "finished")))
    async with asyncio.timeout(2):
        assert [event.message async for event in run.follow()] == ["finished"]
    assert not run.stopped_by_guard
