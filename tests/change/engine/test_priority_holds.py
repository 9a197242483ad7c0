"""A plugin that cannot record priorities refuses `--keep-away`, and nothing else."""

from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.cluster.snapshot.cluster import PriorityHold
from tests.change.actions.members.test_elections import prefer_db1
from tests.change.engine.runs import finish
from tests.change.engine.test_execution_members import start
from tests.change.memory_session import memory_session
from tests.memory.lease import MemoryLease

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


class OlderLease(MemoryLease):
    write_priority_hold = None
    delete_priority_hold = None


@pytest.fixture(autouse=True)
def older_plugin(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tests.memory.replica_set.MemoryLease", OlderLease)


async def test_no_priority_is_lowered_without_its_record(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await prefer_db1(session, world)
        message = await finish(start(session, "step-down", "db1", keep_away="yes"), Outcome.REFUSED)
        assert ("give `--keep-away no`" in message, world.command_log) == (True, [])


async def test_a_priority_can_be_set_beside_the_record_of_a_newer_plugin(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        address = world.config[0].address
        world.lease_store.priority_holds[address] = PriorityHold(
            address=address, original_priority=9, lowered_priority=5, owner="bob", reason="x", since=session.snapshot.at
        )
        await prefer_db1(session, world)
        await finish(start(session, "set-priority", "db1", priority="3"))
        assert world.config[0].priority == 3
