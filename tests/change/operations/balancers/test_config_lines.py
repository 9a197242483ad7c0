"""The lines that a load balancer gets when it starts."""

from pathlib import Path

import pytest

from tests.change.actions.balancers.pair import run_action
from tests.change.memory_session import memory_session

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


async def test_a_start_keeps_a_server_disabled_that_an_administrator_has_disabled(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await session.plugins.get_service("lb1").turn("stop")
        await session.refresh()
        lines = world.balancers["lb1"].config_lines
        lines["app", "app2"] += " disabled"
        written = dict(lines)
        await run_action(session, "start", "lb1")
        assert world.balancers["lb1"].config_lines == written
