"""`replace-member` gives the new member the settings of the lost one."""

from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.runbook.error import RunbookError
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import load_runbook
from console.cluster.views import MemberConfig
from console.session import Session
from tests.change.memory_session import memory_session
from tests.change.runbook.operator import Says, followed
from tests.memory.world import World

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

HIDDEN = {"priority": 0.0, "hidden": True, "options": ("hidden=true",)}
DELAYED = {**HIDDEN, "delay_s": 3600, "options": ("hidden=true", "secondaryDelaySecs=3600", 'tags.use="backup"')}


async def start_replacement(session: Session, world: World, folder: Path, settings: dict[str, Any]) -> RunbookRun:
    world.kill("db3")
    world.configure((*world.config[:2], replace(world.config[2], **settings)))
    await session.refresh()
    runbook = load_runbook("replace-member", folder)
    values = runbook.resolve_values({"failed": "db3", "prepared": "db4"})
    return await RunbookRun.start(session, Says(), runbook, values, "a test")


@pytest.mark.parametrize(
    "settings", [{}, {"priority": 0.0}, {"priority": 3.0}, {"priority": 0.0, "votes": 0}, HIDDEN, DELAYED], ids=str
)
async def test_the_new_member_is_like_the_lost_one(tmp_path: Path, settings: dict[str, Any]) -> None:
    async with memory_session(tmp_path) as (session, world):
        run, moments = await followed(await start_replacement(session, world, tmp_path, settings))
        assert run.progress.result is Outcome.DONE, moments[-1].message
        new = world.config[-1]
        assert new == MemberConfig(address=new.address, **{"votes": 1, "priority": 1.0, **settings})
        assert world.primary == ("db4" if new.priority > 1 else "db1")


async def test_settings_that_cannot_be_copied_refuse_the_run_before_any_change(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        with pytest.raises(RunbookError, match=r"db3 is configured with horizons\.public"):
            await start_replacement(session, world, tmp_path, {"options": ('horizons.public="db3.example:27017"',)})
        assert len(world.config) == 3
