"""The screens of a site whose three machines have several roles each."""

from pathlib import Path

import pytest

from tests.cluster.small_site import make_small_site, switch_off
from tests.screens.approved import Gallery
from tests.tui.driver import Driver
from tests.tui.fakes import StillSession, console_on

pytestmark = pytest.mark.thorough

SCREENS = ("dashboard-machines", "dashboard-machine-off", "detail-machine", "topology-machines", "plan-resize-machine")


@pytest.mark.parametrize("name", SCREENS)
async def test_the_screen_is_as_approved(name: str, as_approved: Gallery, tmp_path: Path) -> None:
    snapshot = switch_off(make_small_site(), "pw2") if name == "dashboard-machine-off" else make_small_site()

    async def before(pilot: Driver) -> None:
        if name == "detail-machine":
            pilot.app.navigator.open_page("detail", "node", "app1")
        elif name == "topology-machines":
            await pilot.press("t")
        elif name == "plan-resize-machine":
            pilot.app.navigator.open_plan("resize", "app1", {"memory": "15.5GiB"})
        await pilot.pause()

    await as_approved(console_on(StillSession(snapshot), tmp_path), name, before)
