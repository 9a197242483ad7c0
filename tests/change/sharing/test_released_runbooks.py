"""A run of a runbook that was bundled with 0.8.0 can be taken over, although that runbook has changed since."""

from pathlib import Path

import pytest

from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import load_runbook
from tests.change.runbook.operator import Says, followed
from tests.change.sharing.colleagues import open_console, take_over

pytestmark = pytest.mark.virtual_time(step_s=0.5)


async def test_the_former_failover_drill_is_taken_over(tmp_path: Path) -> None:
    runbook = load_runbook("former-drill", Path(__file__).with_name("released"))
    async with open_console(tmp_path, "ann") as ann:
        stopped, _ = await followed(await RunbookRun.start(ann, Says(lambda task: False), runbook, {}, "drill"))
    async with open_console(tmp_path, "bob") as bob:
        assert await take_over(bob) == stopped.progress.id
