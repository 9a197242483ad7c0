"""A notice has lines of its own above the key bar, so that it covers nothing."""

import pytest
from textual.widgets import Input

from console.tui.widgets.common import KeyBar
from console.tui.widgets.table import Table
from tests.cluster.pictures import calm, primary_lost
from tests.tui.fakes import StillSession, opened

pytestmark = pytest.mark.virtual_time


@pytest.mark.parametrize("keys", ["", "f", "a", "t"])
@pytest.mark.thorough
async def test_the_parts_of_a_screen_end_above_the_notice(keys: str) -> None:
    async with opened(StillSession(primary_lost())) as pilot:
        await pilot.resize_terminal(80, 24)
        await pilot.press(*keys)
        pilot.app.show_notice("The theme [red] is ignored", "warning")
        await pilot.until(lambda: "▲ The theme [red] is ignored" in pilot.read("keys"))
        await pilot.pause()
        screen = pilot.app.screen
        bar = screen.query_one(KeyBar)
        assert (bar.region.height, bar.region.bottom) == (2, 24)
        others = [part for part in screen.children if part is not bar and part.display and part.region]
        assert max(part.region.bottom for part in others) <= bar.region.y


@pytest.mark.thorough
async def test_the_form_of_a_plan_moves_up_for_a_notice_and_down_again_at_its_end() -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.resize_terminal(80, 24)
        pilot.app.navigator.open_plan("drain", "app2")
        await pilot.pause()
        await pilot.press("ctrl+e")  # the details fill the screen
        form, bar = pilot.app.screen.query_one("#form"), pilot.app.screen.query_one(KeyBar)
        pilot.app.notify("read again", timeout=0.3)
        await pilot.until(lambda: (form.region.bottom, bar.region.y) == (22, 22))
        assert isinstance(pilot.app.focused, Input)
        await pilot.until(lambda: (form.region.bottom, bar.region.y) == (23, 23))


@pytest.mark.thorough
async def test_a_long_notice_on_a_small_terminal_leaves_the_focus_in_its_table() -> None:
    async with opened(StillSession(primary_lost())) as pilot:
        await pilot.resize_terminal(60, 20)
        await pilot.pause()
        pilot.app.show_notice("a long reason " * 25, "error")
        await pilot.until(lambda: pilot.app.screen.query_one(KeyBar).region.height > 4)
        await pilot.pause()
        assert isinstance(pilot.app.focused, Table)
        assert pilot.app.focused.id == "app"
        assert pilot.app.screen.query_one("#findings").display


async def test_a_click_on_a_notice_closes_it() -> None:
    async with opened(StillSession(calm())) as pilot:
        pilot.app.show_notice("read again")
        await pilot.until(lambda: "read again" in pilot.read("keys"))
        await pilot.pause()
        await pilot.click(KeyBar, offset=(3, 0))
        await pilot.until(lambda: "read again" not in pilot.read("keys"))
