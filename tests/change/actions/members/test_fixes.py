"""A refusal names the step that fits the state of the members."""

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.change.actions.maintenance.planning import read_refusals
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time(step_s=0.5)]


@pytest.mark.parametrize(
    ("arrange", "fix"),
    [
        (lambda world: world.kill("db3"), "run `start db3`"),
        (lambda world: world.set_lag("db3", 600), "wait until db3 has caught up"),
        (lambda world: world.syncing_members.add("db3"), "wait until db3 has copied all data"),
        (lambda world: world.make_stale("db3"), "run `resync db3`"),
        (lambda world: world.stale_members.update(("db2", "db3")), "stop mongod on db3, move its data aside by hand"),
        (lambda world: world.backup_locked_members.add("db3"), "`release-backup-lock db3`"),
    ],
)
async def test_the_fault_of_another_member(tmp_path: Path, arrange: Callable[[World], None], fix: str) -> None:
    async with memory_session(tmp_path) as (session, world):
        arrange(world)
        for action in ("restart", "resync"):
            assert fix in await read_refusals(session, action, "db2")
