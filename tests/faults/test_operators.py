"""Random operators on a cluster in memory, while load balancers lose answers and members fail."""

import asyncio
import collections
import random
import time
from contextlib import AsyncExitStack, ExitStack
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.change.journal import JOURNAL_FILE, verify_chain
from console.cluster.fault_tolerance.impact import SafetyGrade
from tests.change.action_cases import complete
from tests.change.memory_session import memory_session
from tests.faults.disturber import Faults
from tests.faults.judge import SEEN_AFTER_S, Judge
from tests.faults.operators import records_in
from tests.faults.random_operator import RAN, Operator
from tests.memory import World

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]

ACTIONS = 5
NAME = "operators"
SAFETY = "\n\n[safety]\nblock_s = 0\n"


async def _disturb(world: World, faults: Faults, chance: random.Random) -> None:
    """Stop a member, or lose the answers of a load balancer, again and again."""
    while True:
        await asyncio.sleep(chance.uniform(0, 3))
        name = chance.choice(("db1", "db2", "db3", "lb1", "lb2"))
        with faults.outage(name, "in memory"):
            if name in world.balancers:
                world.drop_responses(name, applied=chance.random() < 0.5)
            else:
                world.kill(name)
            await asyncio.sleep(chance.uniform(0, 3))
            if name in world.balancers:
                world.balancers[name].drops_responses = False
            else:
                world.revive(name)


@pytest.mark.timeout(600)  # four consoles in one process: slow on a busy machine
async def test_random_actions_of_three_consoles_are_safe_and_recorded(tmp_path: Path) -> None:
    tally, faults = collections.Counter[str](), Faults()
    folders = [tmp_path / f"operator{n}" for n in range(3)]
    async with AsyncExitStack() as stack:
        observer, world = await stack.enter_async_context(
            memory_session(tmp_path / "observer", read_only=True, name=NAME, more=SAFETY)
        )
        judge = Judge(observer, faults)
        opened = [await stack.enter_async_context(memory_session(folder, name=NAME, more=SAFETY)) for folder in folders]
        operators = [Operator(Path("unused"), folder, judge, tally, f"7 {folder.name}") for folder in folders]
        others = [asyncio.create_task(judge.watch()), asyncio.create_task(_disturb(world, faults, random.Random(7)))]
        for operator in operators:
            operator.killed = 0  # a process of its own would have another cluster in memory
        await asyncio.gather(
            *(operator.work(session, ACTIONS) for operator, (session, _) in zip(operators, opened, strict=True))
        )
        for task in others:
            task.cancel()
    records = [record for folder in folders for record in records_in(folder, NAME)]
    assert tally[RAN] >= ACTIONS
    assert judge.changes
    assert (judge.unsafe, judge.without_intent(records)) == ([], [])
    assert all(verify_chain(folder / JOURNAL_FILE).ok for folder in folders)


@pytest.mark.parametrize("action", ["maint", "stop"])
async def test_the_judge_rejects_a_safe_grade_for_the_last_server_that_may_recover(action: str, tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        judge = Judge(session, Faults())
        with ExitStack() as outages:
            for name, cause_fault in {"app1": world.kill, "app2": world.pause, "app3": world.kill}.items():
                outages.enter_context(judge.faults.outage(name, "in memory"))
                cause_fault(name)
            await asyncio.sleep(SEEN_AFTER_S + 1)
            plan = await session.wait_for_plan(action, "app2", {})
            began_s = time.monotonic()
            await complete(session, plan)
        await judge.look_at(plan, began_s)
        assert judge.unsafe == []
        await judge.look_at(replace(plan, impact=replace(plan.impact, grade=SafetyGrade.SAFE)), began_s)
        assert "no other server was left" in judge.unsafe[0]
