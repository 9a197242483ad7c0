"""A block of text always has room for all its lines."""

from textual.app import App
from textual.content import Content

from console.tui.widgets.common import TextBlock


async def test_a_block_grows_also_if_it_is_laid_out_between_two_changes() -> None:
    async with App().run_test() as pilot:
        block = TextBlock(lambda _: [Content("a line")])
        block.styles.height = "auto"
        await pilot.app.mount(block)
        await pilot.pause()
        block.show(lambda _: [Content("a line")] * 2)
        pilot.app.screen._clear_arrangement_cache()
        pilot.app.screen._refresh_layout()
        block.show(lambda _: [Content("a line")] * 3)
        await pilot.pause()
        pilot.app.screen._refresh_layout()
        assert block.size.height == 3
