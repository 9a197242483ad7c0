"""A busy machine delays a timer of the console, but does not cancel it."""

import asyncio

import pytest

from console.tui.terminal.app import TerminalApp


@pytest.mark.real_time
async def test_a_timer_that_is_overdue_at_its_start_fires() -> None:
    fired = asyncio.Event()
    async with TerminalApp().run_test() as pilot:
        pilot.app.set_timer(1e-9, fired.set)
        assert await asyncio.wait_for(fired.wait(), 10)
