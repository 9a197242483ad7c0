"""Real plans with other steps, for rules that no action shows alone.

The steps set and prove a weight on lb1, which a test can also change from outside.
"""

import asyncio
from typing import Any
from unittest.mock import patch

from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation, Run
from console.change.operations.nodes.operations import StartOrStopService
from console.change.operations.pools.operations import BackendServer, SetWeights
from console.change.operations.pools.proofs import HasWeight
from console.change.values.events import EventKind
from console.change.values.operation import Wait
from console.change.values.plan import Plan, Step
from console.session import Session
from tests.change.engine.runs import finish, reach
from tests.memory import World

ALWAYS = HasWeight(())
WEIGHT_7 = HasWeight(((BackendServer("lb1", "app", "app2"), 7),))
"""No step sets this weight, so it holds only if the test does."""
UNSUPPORTED = SetWeights(((BackendServer("lb9", "app", "app2"), 1),))
START = StartOrStopService("app2", "start")
STOP = StartOrStopService("app2", "stop")


def make_step(old: int = 100, new: int = 50, server: str = "app2", **changes: Any) -> Step:
    entry = BackendServer("lb1", "app", server)
    step = Step(
        description="change",
        op=SetWeights(((entry, new),)),
        proof=HasWeight(((entry, new),)),
        undo=SetWeights(((entry, old),)),
        undo_proof=HasWeight(((entry, old),)),
        timeout_s=2.0,
    )
    return replace(step, **changes)


def make_wait(**changes: Any) -> Step:
    return replace(Step(description="wait", op=Wait(), proof=WEIGHT_7, timeout_s=1.0), **changes)


def set_weight(world: World, weight: int, after_s: float = 0.0, server: str = "app2") -> None:
    asyncio.get_running_loop().call_later(after_s, world.balancers["lb1"].weights.update, {("app", server): weight})


def get_weight(world: World) -> int:
    return world.balancers["lb1"].weights["app", "app2"]


def alter_plan(session: Session, *steps: Step, command: str = "drain app2", **changes: Any) -> Plan:
    """The plan of a command with these steps and other fields, and without its checks and its hold."""
    plan = replace(session.make_plan(*command.split()), steps=steps, checks=(), hold=None)
    return replace(plan, **changes)


def start_plan(
    session: Session, plan: Plan, confirmation: Confirmation | None = None, fresh: Plan | None = None
) -> Run:
    """Start a plan. Whenever this run plans again it gets `fresh`, by default the same plan."""
    with patch.object(session, "plan_on_snapshot", lambda *_: fresh or plan):
        return session.start(plan, confirmation or Confirmation("a test", plan.text_to_type, skip_cooldown=True))


def start_steps(session: Session, *steps: Step, **changes: Any) -> Run:
    """Start the result of `alter_plan`."""
    return start_plan(session, alter_plan(session, *steps, **changes))


async def stop_after(session: Session, *steps: Step, **changes: Any) -> str:
    """The id of a run that has completed these steps, and was stopped at a further wait."""
    run = start_steps(session, *steps, make_wait(), **changes)
    await reach(run, len(steps), EventKind.STEP_VERIFIED)
    run.stop("a test")
    await finish(run, Outcome.PARTIAL)
    return run.id
