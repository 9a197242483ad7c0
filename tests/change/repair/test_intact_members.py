"""A member whose data may be intact gets no drastic advice."""

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from console import api
from console.presentation.card import present_card
from tests.change.engine.runs import finished, read_plan, start_as_person
from tests.change.repair.site import Site
from tests.memory import MemoryService

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


async def test_a_start_that_sudo_has_refused_does_not_lead_to_a_resync(tmp_path: Path) -> None:
    async def refuse(*_: object) -> None:
        raise api.Refused("db3: sudo: the password could not be tested")

    site = Site("shop")
    async with site.open_console(tmp_path) as session:
        site.stop("db3")
        await asyncio.sleep(20)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(MemoryService, "turn", refuse)
            await finished(await start_as_person(session, "start", "db3"))
        await asyncio.sleep(60)
        texts = present_card(session.snapshot).texts
        assert "resync" not in texts["Now"]
        assert texts["Then"] == "start db3"


async def test_the_resync_of_a_delayed_member_says_what_is_lost(tmp_path: Path) -> None:
    site = Site("shop")
    async with site.open_console(tmp_path) as session:
        *others, db3 = site.world.config
        site.world.configure([*others, replace(db3, priority=0, votes=0, hidden=True, delay_s=86400)])
        site.stop("db3")
        await asyncio.sleep(20)
        plan = await read_plan(session, "resync", "db3")
        assert any("delayed copy on db3: given up" in check.describe() for check in plan.checks if not check.ok)


async def test_a_member_that_recovers_after_a_power_cut_is_not_restarted(tmp_path: Path) -> None:
    """mongod opens its port only after its recovery. Its unit is of the type `simple`, so it is active at once."""
    site = Site("shop")
    async with site.open_console(tmp_path) as session:
        site.cut_power("db3")
        await asyncio.sleep(30)
        site.world.silent_hosts.clear()
        site.world.boot_ids["db3"] = "second"
        site.world.kill("db3")
        await asyncio.sleep(15)
        assert present_card(session.snapshot).texts["Now"].startswith("wait if db3 has just started")
