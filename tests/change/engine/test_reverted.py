"""Another tool reverts a change of this console."""

import asyncio
from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.cluster.snapshot import Admin
from tests.change.engine.runs import YES
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = pytest.mark.virtual_time


def make_ready(world: World) -> None:
    """As another tool does, without this console."""
    for balancer in world.balancers.values():
        balancer.admin_states |= {place: Admin.READY for place in balancer.admin_states if place[1] == "app2"}


async def test_a_drain_that_another_tool_reverts_is_not_reported_as_done(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.set_sessions("app2", 2)
        run = session.start(session.make_plan("drain", "app2", {"deadline": 1}), YES)
        async for event in run.follow():
            if event.step == 2:
                make_ready(world)
                world.set_sessions("app2", 0)
            if event.choices:
                break
        assert "app2 is ready again and receives new traffic" in event.message
        run.answer("undo")
        assert await asyncio.wait_for(run.wait(), 60) is Outcome.FAILED


async def test_a_drain_that_another_tool_reverts_later_is_a_finding(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = session.start(session.make_plan("drain", "app2"), YES)
        assert await asyncio.wait_for(run.wait(), 60) is Outcome.DONE
        make_ready(world)
        found = [finding.code for finding in (await session.refresh()).findings if finding.subject == "app2"]
        assert "hold-not-kept" in found
