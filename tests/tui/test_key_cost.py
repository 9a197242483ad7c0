"""The answer to a key includes no work that it does not need."""

import asyncio
import gc
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from unittest.mock import patch

import pytest
from textual.app import App
from textual.events import Key

from console.base.system.key_priority import MAX_DELAY_S
from console.base.system.tasks import TaskOwner
from console.tui.terminal.keys import InputQueue
from tests.cluster.faults import healthy
from tests.tui.driver import drive
from tests.tui.fakes import StillSession, console_on

pytestmark = pytest.mark.virtual_time

KEY_REPEAT_S = 0.03


@asynccontextmanager
async def deliver_keys(app: App[int]) -> AsyncIterator[InputQueue]:
    queue = InputQueue(app)
    async with TaskOwner() as tasks:
        tasks.start("delivering keys", queue.deliver_forever())
        yield queue


async def test_a_move_to_another_table_does_not_compose_the_whole_screen() -> None:
    async with drive(console_on(StillSession(healthy()))) as pilot:
        await pilot.press("tab")
        screen = pilot.app.screen
        before = screen.focused
        with patch.object(screen, "refresh", wraps=screen.refresh) as refresh:
            await pilot.press("shift+tab")
        assert screen.focused is not before
        assert not refresh.called


async def test_garbage_is_collected_after_the_answer_also_while_a_key_is_held_down() -> None:
    async with drive(console_on(StillSession(healthy()))) as pilot, deliver_keys(pilot.app) as queue:
        with patch.object(gc, "enable", wraps=gc.enable) as enable:
            for _ in range(int(2 * MAX_DELAY_S / KEY_REPEAT_S)):
                queue.put(Key("down", None), 0.0)
                await asyncio.sleep(KEY_REPEAT_S)
        assert enable.called


async def test_garbage_collection_waits_for_a_key_but_not_beyond_the_end_of_the_console() -> None:
    async with drive(console_on(StillSession(healthy()))) as pilot:
        async with deliver_keys(pilot.app) as queue:
            queue.put(Key("down", None), 0.0)
            await asyncio.sleep(KEY_REPEAT_S)
            assert not gc.isenabled()
        assert gc.isenabled()
