"""What a runbook says about a change that has failed and was rolled back."""

from pathlib import Path

import pytest

from tests.change.engine.test_service_guard import send_traffic
from tests.change.memory_session import memory_session
from tests.change.runbook.operator import Says, begun, followed

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]

OUT_AND_IN = """
title = "t"
purpose = "p"
stages = [{ name = "out", action = "maint", on = "app2" }, { name = "in", action = "ready", on = "app2" }]
"""


async def test_a_failed_return_does_not_claim_that_nothing_remains(tmp_path: Path) -> None:
    def fails(name: str) -> bool:
        return name == "app2" and session.run is not None and session.run.plan.action == "ready"

    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, fails):
        _, events = await followed(await begun(session, Says(), OUT_AND_IN))
    assert "Rolled back only this change; app2 stays out of service." in events[-1].message
    assert not any("no changes remain" in event.action_event.message for event in events if event.action_event)
