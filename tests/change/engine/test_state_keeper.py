"""Without a state file, a running change or runbook restores its states after a reload by another program."""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest

from console.base.system.waiting import wait_until
from console.base.values.outcome import Outcome
from console.change.engine.run import Run
from console.change.runbook.operator import Answer, StageQuestion
from console.change.values.events import EventKind
from console.cluster.snapshot import Admin
from console.session import Session
from tests.change.engine.runs import YES, finished, reach
from tests.change.memory_session import memory_session
from tests.change.runbook.operator import Says, begun, followed, told
from tests.memory import World

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

RUNBOOK = """
title = "Patch"
purpose = "Patches one server."
stages = [
    { name = "stop", action = "stop", on = "app2", with = { persist = "no" } },
    { name = "patch", manual = "Is it patched?" },
    { name = "drain", action = "drain", on = "app3" },
    { name = "start", action = "start", on = "app2" },
]
"""


class Patches(Says):
    def __init__(self, patch: Callable[[], Awaitable[None]]) -> None:
        super().__init__()
        self._patch = patch

    async def answer(self, question: StageQuestion) -> Answer:
        if question.kind == "manual":
            await self._patch()
        return await super().answer(question)


async def start_waiting(session: Session, world: World, action: str) -> Run:
    """A run that has drained app2, and waits for its sessions."""
    world.set_sessions("app2", 1)
    await session.refresh_for_plan(action, "app2")
    run = session.start(session.make_plan(action, "app2", {"deadline": 600}), YES)
    assert await wait_until(lambda: run.step == 2, 300)
    return run


async def reload_and_wait(world: World, admin: Admin) -> None:
    world.reload("lb1")
    assert Admin.READY in world.get_admin_states("app2")
    assert await wait_until(lambda: world.get_admin_states("app2") == {admin}, 50)


@pytest.mark.parametrize(("action", "admin"), [("drain", Admin.MAINT), ("stop", Admin.MAINT), ("restart", Admin.READY)])
async def test_a_run_restores_its_drain_after_each_reload(tmp_path: Path, action: str, admin: Admin) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = await start_waiting(session, world, action)
        for _ in range(2):
            await reload_and_wait(world, Admin.DRAIN)
        world.set_sessions("app2", 0)
        assert await finished(run) is Outcome.DONE
        assert world.get_admin_states("app2") == {admin}
        repeated = [r.event.message for r in session.journal.read_records() if r.kind == "operation.repeated"]
        assert repeated == ["keeping app2 draining after a reload of lb1"] * 2


async def test_the_last_serving_server_is_not_taken_out_again(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = await start_waiting(session, world, "drain")
        world.reload("lb1")
        for server in ("app1", "app3"):
            await session.plugins.balancers["lb1"].set_admin("app", server, Admin.MAINT)
        assert await wait_until(lambda: world.command_log.count("lb1: set server web/app2 state drain") == 2, 50)
        assert world.command_log.count("lb1: set server app/app2 state drain") == 1
        run.stop("the test")


async def test_a_runbook_restores_its_states_during_a_question_and_other_changes(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):

        async def patch() -> None:
            await reload_and_wait(world, Admin.MAINT)
            await session.refresh()
            world.reload("lb2")  # right before the answer
            world.set_sessions("app3", 1)

        running = asyncio.create_task(followed(await begun(session, Patches(patch), RUNBOOK)))
        await wait_until(lambda: running.done() or world.get_admin_states("app3") == {Admin.DRAIN}, 600)
        assert not running.done(), running.result()[1][-1]
        await reload_and_wait(world, Admin.MAINT)
        world.set_sessions("app3", 0)
        run, events = await running
        assert (run.progress.outcome, told(events, "problem")) == ("done", [])
        assert (world.get_admin_states("app2"), world.get_admin_states("app3")) == ({Admin.READY}, {Admin.MAINT})
        assert session.list_interrupted_runs_and_runbooks() == ([], [])


async def test_after_a_reload_the_stop_waits_for_late_requests(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = await start_waiting(session, world, "stop")
        await reload_and_wait(world, Admin.DRAIN)
        world.set_sessions("app2", 0)
        last_wait = max(number for number, step in enumerate(run.plan.steps, 1) if step.proof.waits_for_sessions)
        await reach(run, last_wait, EventKind.STEP_VERIFIED)
        world.set_sessions("app2", 1)
        await asyncio.sleep(20)
        assert not world.stopped_nodes
        world.set_sessions("app2", 0)
        assert (await finished(run), world.stopped_nodes) == (Outcome.DONE, {"app2"})
