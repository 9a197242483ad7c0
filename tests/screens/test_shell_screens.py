"""The key of the shell, and the reason why there is none."""

import pytest

from tests.cluster.pictures import calm
from tests.screens.approved import Gallery
from tests.tui.driver import Driver
from tests.tui.fakes import StillSession, console_on

pytestmark = pytest.mark.thorough

SCREENS = {"shell-dashboard": (), "shell-details": ("enter",), "shell-off": (*":shell", "enter")}


@pytest.mark.parametrize("name", SCREENS)
async def test_screen(as_approved: Gallery, name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("textual.notifications.Notification.time_left", 3600.0)
    session = StillSession(calm())
    session.file.table.shell = {"interactive": name != "shell-off"}

    async def press_keys(pilot: Driver) -> None:
        await pilot.press(*SCREENS[name])

    await as_approved(console_on(session), name, press_keys)
