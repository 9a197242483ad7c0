"""Every action with every single fault, between plan and run and between two steps; its true state is the judge.

The seed chooses the example, the node, the step and who confirms. `SEED=7 pytest …` tries other choices.
"""

import asyncio
import copy
import os
import random
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from console.api import Admin
from console.change.engine.run import Confirmation, Run
from console.change.planning.registry import ACTIONS
from console.change.values.events import EventKind
from console.change.values.plan import Plan
from console.session import Session
from tests.change.action_cases import Example, load_case
from tests.change.engine.fatal_losses import count_fatal_losses, list_servers
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

SEED = os.environ.get("SEED", "1")
FATAL_LOSSES_BY_GRADE = {"safe": 2, "degraded": 1, "unsafe": 0}
RETURNING_ACTIONS = ("start", "add-server", "add-secondary")
RUN_LIMIT_S = 40.0
"""A run that still waits after this time, for example for a sync that cannot end, is stopped."""


@dataclass(frozen=True)
class Fault:
    list_nodes: Callable[[World], list[str]]
    cause: Callable[[World, str], None]


def list_secondaries(world: World) -> list[str]:
    return [name for name in world.members if name != world.primary]


def list_primary(world: World) -> list[str]:
    return [world.primary] if world.primary else []


def list_balancers(world: World) -> list[str]:
    return list(world.balancers)


def drain_by_hand(world: World, server: str) -> None:
    for balancer in world.balancers.values():
        balancer.admin_states |= {key: Admin.DRAIN for key in balancer.admin_states if key[1] == server}


FAULTS = {
    "server dies": Fault(list_servers, World.kill),
    "server hangs": Fault(list_servers, World.pause),
    "server is drained by hand": Fault(list_servers, drain_by_hand),
    "secondary dies": Fault(list_secondaries, World.kill),
    "secondary hangs": Fault(list_secondaries, World.pause),
    "secondary falls behind": Fault(list_secondaries, lambda world, name: world.set_lag(name, 300.0)),
    "secondary is locked": Fault(list_secondaries, lambda world, name: world.backup_locked_members.add(name)),
    "Primary dies": Fault(list_primary, World.kill),
    "Primary hangs": Fault(list_primary, World.pause),
    "balancer dies": Fault(list_balancers, World.kill),
    "balancer hangs": Fault(list_balancers, World.pause),
    "keepalived stops": Fault(list_balancers, lambda world, name: world.vrrp_election.stopped_hosts.add(name)),
}
SINGLE_STEP_CASES = {
    *("reload lb", "remove-member db", "freeze db"),
    *("unfreeze db", "rotate-certificates db", "end-operation db", "release-backup-lock db", "delete-old-data db"),
    *("raise-compatibility db", "force-reconfigure db"),
}
"""Their examples have no time between two steps; the test of the time before the run checks that."""


def group_examples() -> dict[str, list[Example]]:
    """By action and kind of target, such as `restart db`."""
    groups: dict[str, list[Example]] = {}
    for action in ACTIONS:
        for example in load_case(action.name).examples:
            groups.setdefault(f"{action.name} {example.target.rstrip('1234')}", []).append(example)
    return groups


CASES = group_examples()


class Trial:
    """One run with one fault."""

    def __init__(self, session: Session, world: World, plan: Plan, fault: str, chance: random.Random) -> None:
        self.session = session
        self.world = world
        self.plan = plan
        self.fault = FAULTS[fault]
        self.chance = chance
        self.samples: list[dict[str, int]] = []
        """The state after each step that followed the fault."""

    def cause_fault(self, *twins: World) -> None:
        """Cause it on another node than the target, if there is one; also in these copies of the world."""
        if nodes := self.fault.list_nodes(self.world):
            node = self.chance.choice([name for name in nodes if name != self.plan.target] or nodes)
            for world in (self.world, *twins):
                self.fault.cause(world, node)

    def start(self) -> Run:
        without_lease = self.plan.action == "force-reconfigure"
        typed = self.session.cluster if without_lease else self.plan.text_to_type
        is_person = self.chance.random() < 0.5
        confirmation = Confirmation(
            "a test",
            typed,
            plan_hash=self.plan.hash if is_person else None,
            without_lease=without_lease,
            skip_cooldown=True,
        )
        run = self.session.start(self.plan, confirmation)
        asyncio.get_running_loop().call_later(RUN_LIMIT_S, run.stop, "the test")
        return run

    def list_unconfirmed_losses(self, allowed: dict[str, int]) -> list[str]:
        """What the steps have left with less tolerance than `allowed`, and than the confirmed grade."""
        confirmed = FATAL_LOSSES_BY_GRADE[self.plan.impact.grade]
        return [
            f"{subject}: {count} more losses are fatal, but the plan was confirmed as {self.plan.impact.grade}"
            for sample in self.samples
            for subject, count in sample.items()
            if count < min(allowed[subject], confirmed)
        ]


def describe(run: Run) -> str:
    return "\n".join(f"{event.kind}: {event.message}" for event in run.events)


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("case", CASES)
async def test_a_fault_between_plan_and_run_never_makes_the_impact_worse(tmp_path: Path, case: str, fault: str) -> None:
    chance = random.Random(f"{SEED} {case} {fault}")
    example = chance.choice(CASES[case])
    action = case.split()[0]
    async with memory_session(tmp_path, failover=example.failover) as (session, world):
        trial = Trial(session, world, await example.prepare(session, action), fault, chance)
        assert case not in SINGLE_STEP_CASES or len(trial.plan.steps) == 1
        trial.cause_fault()
        allowed = count_fatal_losses(world)
        if action == "step-down":  # it takes nothing out, but an election needs the tolerance that was confirmed
            allowed["writes"] = 2
        run = trial.start()
        async for event in run.follow():
            if event.step and event.kind is EventKind.STEP_VERIFIED:
                trial.samples.append(count_fatal_losses(world))
        assert not trial.list_unconfirmed_losses(allowed), describe(run)
        assert FATAL_LOSSES_BY_GRADE[run.plan.impact.grade] >= FATAL_LOSSES_BY_GRADE[trial.plan.impact.grade]


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("case", [case for case in CASES if case not in SINGLE_STEP_CASES])
async def test_a_fault_between_two_steps_never_makes_the_impact_worse(tmp_path: Path, case: str, fault: str) -> None:
    chance = random.Random(f"{SEED} {case} {fault}")
    for example in chance.sample(CASES[case], len(CASES[case])):
        async with memory_session(tmp_path, failover=example.failover) as (session, world):
            trial = Trial(session, world, await example.prepare(session, case.split()[0]), fault, chance)
            if len(trial.plan.steps) > 1:
                await run_with_fault_between_steps(trial)
                return
    pytest.fail(f"add {case} to SINGLE_STEP_CASES")


async def run_with_fault_between_steps(trial: Trial) -> None:
    """What earlier steps have taken out counts as impact too, so the state is compared with a world without the run."""
    world = trial.world
    untouched = copy.deepcopy(replace(world, _subscribers=set()))
    last_step_before = trial.chance.randrange(1, len(trial.plan.steps))
    allowed: dict[str, int] = {}
    run = trial.start()
    async for event in run.follow():
        if event.kind is not EventKind.STEP_VERIFIED or not event.step:
            continue
        if event.step > last_step_before:
            trial.samples.append(count_fatal_losses(world))
        elif event.step == last_step_before:
            trial.cause_fault(untouched)
            sent = world.command_log[len(untouched.command_log) :]
            # After a stop, and in a plan that returns its target, all further steps lead back into service.
            is_returning = any("systemctl stop" in line for line in sent) or trial.plan.action in RETURNING_ACTIONS
            allowed = count_fatal_losses(world if is_returning else untouched)
    assert allowed, describe(run)
    assert not trial.list_unconfirmed_losses(allowed), describe(run)
