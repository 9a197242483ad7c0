"""`--keep-away` on a real replica set with the priorities 2.5, 1 and 1. Elections are counted by terms."""

import asyncio
from pathlib import Path

import pytest

from console import lab as labs
from console.session import Session
from tests.conftest import RunningLab
from tests.live.sessions import session_on, until
from tests.live.test_members import carried_out

pytestmark = [pytest.mark.live, pytest.mark.slow, pytest.mark.timeout(400)]


async def run(session: Session, action: str, target: str, values: dict[str, str]) -> None:
    await session.refresh_for_plan(action, target, values)
    await carried_out(session, action, target, **values)


async def test_a_member_stays_away_through_a_restart_until_another_console_ends_the_hold(
    lab: RunningLab, tmp_path: Path
) -> None:
    labs.wait_until_healthy(lab.name, lab.state_dir)
    async with session_on(lab, tmp_path / "ann") as ann:
        before = (await until(ann, lambda now: now.replica_set.elections_last_minute <= 1, 90)).replica_set
        assert before.primary
        assert before.term
        name = before.primary.name
        await run(ann, "set-priority", name, {"priority": "2.5"})
        await run(ann, "restart", name, {"keep-away": "yes"})
    await asyncio.sleep(2 * before.election_timeout_s)  # a member with a higher priority takes over after one
    async with session_on(lab, tmp_path / "bob") as bob:
        held = await until(bob, lambda now: now.find_priority_hold(name) is not None)
        assert held.replica_set.term == before.term + 1
        await run(bob, "unfreeze", name, {})
        after = await until(bob, lambda now: [m.name for m in now.replica_set.members if m.writable] == [name], 90)
        await until(bob, lambda now: now.replica_set.elections_last_minute <= 2, 90)
        await run(bob, "set-priority", name, {"priority": "1"})
    assert after.replica_set.term == before.term + 2
    assert after.replica_set.primary
    assert after.replica_set.primary.priority == 2.5
    assert after.priority_holds == ()
