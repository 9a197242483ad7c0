"""F3 opens the manual at what is on screen."""

import pytest
from textual.widgets import Input

from console.tui.keymap import NO_KEY, Keymap
from tests.cluster.pictures import calm, primary_lost
from tests.tui.fakes import StillSession, opened

pytestmark = pytest.mark.virtual_time


async def test_a_plan_keeps_what_was_typed_while_its_page_is_read() -> None:
    async with opened(StillSession(calm())) as pilot:
        pilot.app.navigator.open_plan("drain", "app2")
        await pilot.see("$ watchkeeper")
        await pilot.press(*"os", "f3")
        await pilot.until(lambda: "Action drain" in "".join(pilot.lines))
        await pilot.press("escape")
        assert pilot.app.screen.query_one("#field-reason Input", Input).value == "os"


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("keys", "topic"),
    [
        ("", primary_lost().findings[0].code),
        ("f down", primary_lost().findings[1].code),
        ("r", "add-capacity"),
        ("r enter", "add-capacity"),
        ("u", "resume-a-run"),
        ("t", "check-readiness"),
    ],
)
async def test_each_screen_opens_its_topic(keys: str, topic: str) -> None:
    async with opened(StillSession(primary_lost())) as pilot:
        await pilot.press(*keys.split(), "f3")
        await pilot.see(f"Manual: {topic}")


@pytest.mark.thorough
async def test_links_and_search_results_open_inside_the_console(monkeypatch: pytest.MonkeyPatch) -> None:
    urls: list[str] = []
    async with opened(StillSession(calm())) as pilot:
        monkeypatch.setattr(pilot.app, "open_url", urls.append)
        await pilot.press("f3")
        await pilot.until(lambda: "Move the Primary" in "".join(pilot.lines))
        await pilot.app.screen.query("MarkdownParagraph").first().run_action("link('install/update')")
        await pilot.see("Manual: install/update")
        await pilot.press("enter", "enter")
        await pilot.see("Manual: resume-a-run")
        await pilot.press("slash", *"vip", "enter")
        await pilot.until(lambda: "Action move-address" in "".join(pilot.lines))
        await pilot.press("enter")
        await pilot.see("Manual: move-address")
    assert urls == []


def test_a_key_file_that_already_uses_the_key_keeps_it() -> None:
    keymap = Keymap.from_table({"view.findings": "f3"})
    assert (keymap.errors, keymap.keys) == ((), {"view.findings": "f3", "everywhere.manual": NO_KEY})
