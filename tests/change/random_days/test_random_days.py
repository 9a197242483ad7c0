"""Two properties of any mix of changes, interruptions, recoveries, colleagues, faults and edits of the cluster file.

1. A console that has been open all day gives the same plans as a new one.
2. No operation is sent that a new plan would refuse, or for which it would ask a stronger confirmation.

The judge of both is a console that is opened for that one question. `SEED=` and `DAYS=` choose other days.
"""

import asyncio
import os
from collections.abc import Awaitable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from console.change.engine.run import Run
from console.change.engine.sender import OperationSender
from console.change.journal.record import identify_writer
from console.change.operations.members.operations import Reconfigure
from console.change.planning.rules.team import HOLDS_CHECK_NAME
from console.change.values.events import EventKind
from console.change.values.operation import Operation
from console.change.values.plan import Plan, PlanError
from tests.change.random_days.day import CLUSTER, Command, Day, read_plan
from tests.memory import World
from tests.virtual_time import TASK_FACTORIES

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.timeout(600)]

FIRST_SEED = int(os.environ.get("SEED", 1))
DAY_COUNT = int(os.environ.get("DAYS", 12))
MOVES_PER_DAY = 25
CHECKS_WITH_HISTORY = ("elections in the last minute",)
SEEDS = [FIRST_SEED, *(pytest.param(FIRST_SEED + day, marks=pytest.mark.thorough) for day in range(1, DAY_COUNT))]


@pytest.mark.parametrize("seed", SEEDS)
async def test_an_old_console_plans_and_guards_like_a_new_one(tmp_path: Path, seed: int) -> None:
    asyncio.get_running_loop().set_task_factory(TASK_FACTORIES[seed % len(TASK_FACTORIES)])
    day = Day(tmp_path, seed)
    async with day.open_console("ann") as day.ann:
        with judge_each_operation(day) as violations:
            for _ in range(MOVES_PER_DAY):
                await day.make_move()
                assert violations == [], "\n".join(day.log)
                await compare_plans(day, day.choose_command())
    assert day.counts["judged operation"], "\n".join(day.log)


async def compare_plans(day: Day, command: Command) -> None:
    """The old console plans as its screen does: once when it opens and again with new data, without a refresh."""
    await asyncio.sleep(10)  # the holds and runs of a colleague are read in the background
    with suppress(PlanError):
        day.ann.make_plan(*command)
    await asyncio.sleep(1)
    async with day.open_console("ann") as session:
        new = await summarize(read_plan(session, command))
        old = await summarize(day.ann.wait_for_plan(*command))
    assert old == new, "\n".join((*day.log, f"the plans of {command} differ"))


async def summarize(planning: Awaitable[Plan]) -> dict[str, object]:
    try:
        plan = await planning
    except PlanError as error:
        return {"error": str(error)}
    remembered = list(CHECKS_WITH_HISTORY)
    if any(check.name == HOLDS_CHECK_NAME for check in plan.unread_checks):  # both consoles then need a typed name
        remembered.append(f"work of other operators on {plan.target}")
    return {
        **{check.name: check.result for check in plan.checks if check.name not in remembered},
        "commands": [step.command for step in plan.steps],
        "impact": (plan.impact.grade, plan.impact.summary),
        "text to type": plan.text_to_type,
    }


@contextmanager
def judge_each_operation(day: Day) -> Iterator[list[str]]:
    """Right before each operation, a new console of the same operator plans the same change."""
    violations: list[str] = []
    send = OperationSender.send

    async def judge_and_send(sender: OperationSender, step: int, op: Operation, *rest: Any, **options: Any) -> object:
        run = sender._run
        follows_failure = any(event.kind is EventKind.FAILED for event in run.events)
        if not follows_failure and (command := find_same_change(op, run.plan.target, day.world)):
            async with day.open_console(identify_writer()["user.name"]) as session:
                plan = await read_plan(session, command)
            day.counts["judged operation"] += 1
            violations.extend(
                f"{run.plan.title} sent {command}, but {text}" for text in list_objections(day, plan, op, run)
            )
        return await send(sender, step, op, *rest, **options)

    with patch.object(OperationSender, "send", judge_and_send):
        yield violations


def find_same_change(op: Operation, target: str, world: World) -> Command | None:
    """By the true state of the cluster; None if the operation takes nothing out of service and puts nothing back."""
    if op.stopped_service and target not in world.stopped_nodes:
        return "stop", target, {}
    if op.started_service and target in world.stopped_nodes:
        return "start", target, {}
    if op.moves_primary and world.primary == target:
        return "step-down", target, {}
    if isinstance(op, Reconfigure) and len(op.after) < len(op.before) and target in world.members:
        return "remove-member", target, {}
    for entry, state in op.states if op.new_admin_state else ():
        present = world.balancers[entry.balancer].admin_states[entry.backend, entry.server]
        if state is not present:
            return state.value, target, {}
    return None


def list_objections(day: Day, plan: Plan, op: Operation, run: Run) -> Iterator[str]:
    yield from (f"a new plan is refused: {check.describe()}" for check in plan.blocking_checks)
    if op.stopped_service and any(step.op.moves_primary for step in plan.steps):
        yield "a new plan would step down first"
    strengths = {None: 0, CLUSTER: 2}
    is_weaker = strengths.get(run.confirmation.typed_text, 1) < strengths.get(plan.text_to_type, 1)
    if plan.overridden_hold_owner:
        # A restart restores the state that it has found, and so leaves the hold as it is.
        only_restores = run.plan.effect.is_temporary and run.id not in day.recovered_runs
        is_weaker = is_weaker and not only_restores
    if is_weaker:
        yield f"a new plan {plan.risk_description}, and {run.confirmation.typed_text} was typed"
