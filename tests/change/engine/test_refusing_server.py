"""A run is not done if its server refuses or redirects the clients, and it counts these requests as failed."""

import asyncio
import random
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

import pytest

from console.base.values.outcome import Outcome
from console.cluster.snapshot import Admin, AnswerCounters
from console.session import Session
from tests.change.engine.runs import finish, start_as_person
from tests.memory import World

pytestmark = [pytest.mark.virtual_time, pytest.mark.thorough]

BALANCER = "lb1"
BACKEND = "app"


@asynccontextmanager
async def send_requests(world: World, per_s: float, answer: Callable[[str], int]) -> AsyncIterator[Counter[int]]:
    """Clients at random times, sent to the ready servers in turn. Yields the statuses that they have got."""
    statuses = Counter[int]()
    by_server = Counter[tuple[str, int]]()
    balancer = world.balancers[BALANCER]
    chance = random.Random(1)

    async def send() -> None:
        while True:
            states = balancer.admin_states.items()
            ready = [server for (backend, server), admin in states if backend == BACKEND and admin is Admin.READY]
            server = ready[statuses.total() % len(ready)]
            status = answer(server)
            statuses[status] += 1
            by_server[server, status // 100] += 1
            balancer.requests[BACKEND, server] += 1
            answers = AnswerCounters(refusals=by_server[server, 4], redirects=by_server[server, 3])
            balancer.pool_member_overrides[BACKEND, server] = {"answers": answers}
            await asyncio.sleep(chance.expovariate(per_s))

    task = asyncio.create_task(send())
    try:
        await asyncio.sleep(3)
        yield statuses
    finally:
        task.cancel()


@pytest.mark.parametrize(
    ("before", "action", "target", "per_s", "status", "outcome"),
    [
        ("maint", "ready", "app2", 4, 403, Outcome.FAILED),
        ("maint", "ready", "app2", 50, 302, Outcome.FAILED),
        ("stop", "start", "app2", 4, 302, Outcome.FAILED),
        ("", "restart", "app2", 4, 403, Outcome.PARTIAL),
        ("", "add-server", "app4", 4, 403, Outcome.FAILED),
    ],
)
async def test_the_server_is_taken_out_again(
    session: Session, world: World, before: str, action: str, target: str, per_s: int, status: int, outcome: Outcome
) -> None:
    if before:
        await finish(await start_as_person(session, before, target))
    has_left = False

    def answer(server: str) -> int:
        nonlocal has_left
        has_left |= world.get_admin_states(target) != {Admin.READY}
        return status if server == target and has_left else 200

    async with send_requests(world, per_s, answer) as statuses:
        run = await start_as_person(session, action, target)
        message = await finish(run, outcome)
    assert f"{target} {'redirects' if status == 302 else 'refuses'} requests" in message
    assert Admin.READY not in world.get_admin_states(target)
    assert run.client_impact.requests.failed == pytest.approx(statuses[status], abs=2)


@pytest.mark.parametrize("per_s", [4, 20])
async def test_bursts_of_ordinary_refusals_roll_nothing_back(session: Session, world: World, per_s: int) -> None:
    began_s = time.monotonic()
    async with send_requests(world, per_s, lambda _: 401 if (time.monotonic() - began_s) % 15 >= 12 else 200):
        await asyncio.sleep(22)
        for name in ("app1", "app2", "app3"):
            run = await start_as_person(session, "restart", name)
            await finish(run)
            assert not run.client_impact.requests.failed
