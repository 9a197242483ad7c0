"""A few keys lead from the card to a healthy cluster, with the real engine."""

from pathlib import Path

import pytest

from tests.change.repair.site import Site
from tests.tui.driver import drive, make_console

pytestmark = pytest.mark.virtual_time(step_s=0.25)


async def test_each_repair_takes_three_keys_and_its_result_leads_to_the_next(tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    async with drive(make_console(site.name, lambda _: site.open_console(tmp_path), tmp_path), (80, 24)) as pilot:
        site.stop("db3", "app2")
        session = pilot.app.feed.session
        await session.refresh()
        for name in ("db3", "app2"):
            await pilot.see(f"Now start {name} ● SAFE")
            await pilot.press("F")
            await pilot.see(f"run start {name}")
            await pilot.press("enter", "enter")
            await pilot.see("Done in")
            assert session.run.confirmation.reason.startswith(f"{name} ")
        await pilot.see("HEALTHY")
        assert not site.world.stopped_nodes
