"""Whatever happens to the front end, a run finishes its current step, and the journal shows how it ended."""

import asyncio
from contextlib import closing, suppress
from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Run
from console.change.journal import Journal, Record
from console.change.operations.pools.persist_option import TEMPORARY
from console.change.values.events import EventKind
from console.cluster.snapshot import Admin
from tests.change.engine.runs import YES
from tests.change.memory_session import memory_session
from tests.memory import WORLDS_BY_NAME, World

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]

BOUNDARIES = [(kind, step) for step in (1, 2, 3, 4) for kind in (EventKind.STEP_STARTED, EventKind.STEP_VERIFIED)]
"""Start and end of each step of a maint."""


class FrontEndError(Exception):
    """A bug in a screen or a command."""


async def follow_until(run: Run, boundary: tuple[EventKind, int], failure: str) -> None:
    """Follow a run, and fail at this event."""
    async for event in run.follow():
        if (event.kind, event.step) == boundary:
            if failure == "raises":
                raise FrontEndError
            task = asyncio.current_task()
            assert task
            task.cancel()


def written(state_dir: Path, cluster: str) -> list[Record]:
    with closing(Journal.open(state_dir, cluster, read_only=True)) as journal:
        return list(journal.read_records())


@pytest.mark.parametrize("failure", ["raises", "is cancelled"])
@pytest.mark.parametrize("boundary", BOUNDARIES)
async def test_a_run_continues_when_a_follower_fails(
    tmp_path: Path, boundary: tuple[EventKind, int], failure: str
) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = session.start(session.make_plan("maint", "app2"), YES)
        followers = [asyncio.create_task(follow_until(run, boundary, failure)) for _ in range(3)]
        found = await asyncio.gather(*followers, return_exceptions=True)
        assert {type(one) for one in found} == {FrontEndError if failure == "raises" else asyncio.CancelledError}
        assert await asyncio.wait_for(run.wait(), 30) is Outcome.DONE
        assert world.get_admin_states("app2") == {Admin.MAINT}
        assert [event async for event in run.follow()] == run.events
    assert written(tmp_path, session.cluster)[-1].kind == "plan.finished"


@pytest.mark.parametrize("failure", ["raises", "is cancelled"])
@pytest.mark.parametrize("boundary", BOUNDARIES)
async def test_a_console_that_fails_lets_the_current_step_finish(
    tmp_path: Path, boundary: tuple[EventKind, int], failure: str
) -> None:
    WORLDS_BY_NAME["failing"] = world = World()

    async def console() -> None:
        async with memory_session(tmp_path, name="failing") as (session, _):
            await follow_until(session.start(session.make_plan("maint", "app2", TEMPORARY), YES), boundary, failure)

    with suppress(FrontEndError, asyncio.CancelledError):
        await asyncio.create_task(console())
    records = written(tmp_path, "failing")
    verified = [record.step for record in records if record.kind == "step.verified" and record.outcome == "success"]
    assert verified == list(range(1, len(verified) + 1))
    assert len(verified) >= boundary[1] - (
        boundary in ((EventKind.STEP_STARTED, 2), (EventKind.STEP_STARTED, 4))
    )  # a wait ends at once
    assert world.get_admin_states("app2") == {Admin.MAINT if 3 in verified else Admin.DRAIN}
    end = records[-1]
    assert end.kind == "plan.finished"
    if 4 in verified:
        assert end.outcome == "done"
    else:
        assert (end.outcome, records[-2].kind, records[-2].detail["steps_done"]) == (
            "partial",
            "session.lost",
            len(verified),
        )
        assert "stopped by the end of the console" in end.detail["says"]
    assert world.lease_store.state.holder is None


@pytest.mark.real_time
def test_an_event_loop_that_ends_during_a_run_leaves_an_end_in_the_journal(tmp_path: Path) -> None:
    WORLDS_BY_NAME["ending"] = world = World()
    world.set_sessions("app2", 1)

    async def worker(waits: asyncio.Event) -> None:
        async with memory_session(tmp_path, name="ending") as (session, _):
            async for event in session.start(session.make_plan("maint", "app2"), YES).follow():
                if event.step == 2:
                    waits.set()

    async def main() -> asyncio.Task[None]:
        waits = asyncio.Event()
        task = asyncio.create_task(worker(waits))
        await waits.wait()
        return task  # asyncio.run cancels it, and the run

    asyncio.run(main())
    records = written(tmp_path, "ending")
    assert (records[-1].kind, records[-1].outcome) == ("plan.finished", "unknown")
    assert "interrupted by the end of the console" in records[-1].detail["says"]
    assert world.lease_store.state.holder is None
