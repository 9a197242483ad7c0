"""The age of its data does not refuse a plan that stays open on a healthy site."""

import asyncio
import random
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest

from console.change.planning.data_wait import MAX_WAIT_S
from tests.change.memory_session import memory_session
from tests.memory.balancer import MemoryBalancer, MemoryHealth
from tests.memory.lease import MemoryLease
from tests.memory.replica_set import MemoryReplicaSet
from tests.tui.fakes import opened

pytestmark = [pytest.mark.virtual_time, pytest.mark.thorough]

OPEN_S = 70
SLOW_READ_S = 3.0
READS = (
    (MemoryBalancer, "look"),
    (MemoryHealth, "look"),
    (MemoryLease, "look"),
    (MemoryReplicaSet, "look"),
    (MemoryReplicaSet, "look_at_spare"),
)


def delay[**P, T](read: Callable[P, Awaitable[T]]) -> Callable[P, Awaitable[T]]:
    """A fast read is often followed by a slow one, for which its pause has left no time."""
    chance = random.Random(read.__qualname__)

    async def read_late(*arguments: P.args, **options: P.kwargs) -> T:
        await asyncio.sleep(chance.choice((0.0, SLOW_READ_S)))
        return await read(*arguments, **options)

    return read_late


@pytest.mark.parametrize(
    ("action", "target", "values"),
    [("drain", "app2", {}), ("step-down", "db1", {}), ("add-secondary", "db4", {}), ("resize", "app2", {"cpus": "7"})],
)
async def test_an_open_plan_can_be_started_all_the_time(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, action: str, target: str, values: dict[str, str]
) -> None:
    for port, name in READS:
        monkeypatch.setattr(port, name, delay(getattr(port, name)))
    async with memory_session(tmp_path) as (session, _), opened(session) as pilot:
        pilot.app.navigator.open_plan(action, target, values)
        await asyncio.sleep(MAX_WAIT_S)
        for second in range(OPEN_S):
            assert pilot.app.screen.query_one("#go").display, (second, pilot.read("text"))
            await asyncio.sleep(1)
