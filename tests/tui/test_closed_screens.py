"""A console that stays open through many changes does not keep their screens."""

import gc
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from textual.screen import Screen
from textual.strip import Strip

from console.session import Session
from console.tui.screens.dashboard.screen import Dashboard
from tests.change.memory_session import memory_session
from tests.tui.driver import Driver, drive, make_console

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]


async def run_action(pilot: Driver, action: str) -> None:
    pilot.app.navigator.open_plan(action, "app2")
    await pilot.confirm()
    await pilot.until(lambda: (run := pilot.app.feed.session.run) and run.plan.action == action and run.outcome)
    await pilot.press("escape")
    await pilot.until(lambda: isinstance(pilot.app.screen, Dashboard))


def count_objects(kind: type) -> int:
    gc.collect()
    return sum(issubclass(type(each), kind) for each in gc.get_objects())


async def test_further_changes_leave_no_further_screens_or_lines(tmp_path: Path) -> None:
    @asynccontextmanager
    async def opened(_: object) -> AsyncIterator[Session]:
        async with memory_session(tmp_path, name=tmp_path.name) as (session, _):
            yield session

    counts = []
    async with drive(make_console(tmp_path.name, opened, tmp_path)) as pilot:
        for _ in range(4):
            await run_action(pilot, "maint")
            await run_action(pilot, "ready")
            counts.append((count_objects(Screen), count_objects(Strip)))
    assert counts[-1][0] <= counts[0][0]
    assert counts[-1][1] < 1.2 * counts[0][1]
