"""A runbook reads for its next plan while it waits, but takes nothing out before that wait has ended."""

import asyncio
import time
from pathlib import Path
from typing import Any

import pytest

from console.base.values.freshness import MAX_OBSERVATION_AGE_S
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import RunbookEvent
from tests.change.engine.test_pace import delay_calls
from tests.change.memory_session import memory_session
from tests.change.runbook.operator import Says, begun, followed, told

pytestmark = pytest.mark.virtual_time

RESTARTS = """
title = "Restart two members"
purpose = "a test"

[[stages]]
name = "in turn"
each = "each secondary"

  [[stages.stages]]
  name = "restart"
  action = "restart"
  on = "{target}"

  [[stages.stages]]
  name = "it stays"
  wait = "every member replicates"
  patience_s = 10
  steady_s = STEADY_S
"""


@pytest.mark.parametrize(("steady_s", "later_reads"), [(2, 0), (MAX_OBSERVATION_AGE_S + 1, 1)])
async def test_the_next_plan_uses_what_was_read_during_the_wait_unless_that_is_old(
    tmp_path: Path, steady_s: float, later_reads: int
) -> None:
    ended_s: dict[str, float] = {}

    def note_end(_: RunbookRun, moment: RunbookEvent) -> None:
        if moment.kind == "done" and moment.task:
            ended_s[moment.task.key] = time.monotonic()

    async with memory_session(tmp_path) as (session, _):
        reads = delay_calls(session, "refresh_for_plan", 0.0)
        run = await begun(session, Says(), RESTARTS.replace("STEADY_S", str(steady_s)))
        await followed(run, note_end)
        restarted_s, steady_until_s, *_ = ended_s.values()
        assert run.progress.outcome == "done"
        assert sum(restarted_s <= read_s < steady_until_s for read_s in reads) == 1
        assert sum(read_s >= steady_until_s for read_s in reads) == later_reads


async def test_a_member_that_fails_soon_after_its_return_keeps_the_next_one_running(tmp_path: Path) -> None:
    def kill_during_wait(_: RunbookRun, moment: RunbookEvent) -> None:
        if moment.kind == "stage" and moment.task and moment.task.stage.wait:
            asyncio.get_running_loop().call_later(1.0, world.kill, moment.task.target)

    async with memory_session(tmp_path) as (session, world):
        _, moments = await followed(await begun(session, Says(), RESTARTS.replace("STEADY_S", "2")), kill_during_wait)
        assert len(told(moments, "plan")) == 1
        assert "members that are PRIMARY or up to date: 2 of 3" in told(moments, "stopped")[0]


async def test_the_reads_for_the_next_server_run_beside_the_return_of_this_one(tmp_path: Path) -> None:
    text = RESTARTS.replace("each secondary", "each app server").replace("STEADY_S", "0")
    async with memory_session(tmp_path) as (session, _):
        refresh_for_plan = session.refresh_for_plan
        changed_during_read: dict[str, list[str]] = {}

        def is_changing() -> bool:
            return session.run is not None and session.run.outcome is None

        async def note_read(action: str, target: str, parameters: Any) -> object:
            changed_during_read.setdefault(target, []).append(session.run.plan.target if is_changing() else "")
            return await refresh_for_plan(action, target, parameters)

        vars(session)["refresh_for_plan"] = note_read
        run, _ = await followed(await begun(session, Says(), text))
        assert run.progress.outcome == "done"
        assert (changed_during_read["app2"], changed_during_read["app3"]) == (["app1"], ["app2"])
