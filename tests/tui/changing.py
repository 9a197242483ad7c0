"""The console on a cluster in memory, while a change is running."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation, Run
from console.session import Session
from tests.change.engine.runs import DRAIN_ONLY
from tests.change.memory_session import memory_session
from tests.memory import World, world
from tests.tui.driver import Driver, drive, make_console


@asynccontextmanager
async def changing(folder: Path, name: str, deadline_s: int = 60) -> AsyncIterator[tuple[Driver, Run, World]]:
    """A drain of app2 that waits for its sessions, and asks after the deadline."""

    @asynccontextmanager
    async def opened(_: object) -> AsyncIterator[Session]:
        async with memory_session(folder, name=name) as (session, _):
            yield session

    app = make_console(name, opened, folder)
    world(name).set_sessions("app2", 3)
    async with drive(app) as pilot:
        session = app.feed.session
        plan = session.make_plan("drain", "app2", {"deadline": deadline_s, **DRAIN_ONLY})
        yield pilot, session.start(plan, Confirmation("a test")), world(name)


async def finish(run: Run, there: World) -> None:
    """End the sessions, and wait until the change is done."""
    there.set_sessions("app2", 0)
    async with asyncio.timeout(30):
        assert await run.wait() is Outcome.DONE
