"""No refusal is a dead end: each names a step, and the actions that it names do not lead back to it."""

import ast
import asyncio
import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import pytest

import console.change
from console.change.planning.registry import ACTIONS
from console.change.values.plan import Check, Plan, PlanError
from console.cluster.snapshot import Admin
from console.session import Session
from tests.change.action_cases import load_case, read_all
from tests.change.memory_session import memory_session
from tests.memory import World

Command = tuple[str, str]
"""An action and its target."""
COMMAND_PATTERN = re.compile(rf"`({'|'.join(action.name for action in ACTIONS)}) ((?:app|db|lb)\d)")


def stop_service(world: World, name: str) -> None:
    world.stopped_nodes.add(name)
    world.kill(name)


def set_maint(world: World, name: str) -> None:
    for balancer in world.balancers.values():
        balancer.admin_states |= {entry: Admin.MAINT for entry in balancer.admin_states if entry[1] == name}


FAULTS: dict[str, Callable[[World, str], None]] = {
    "stopped": stop_service,
    "down": World.kill,
    "silent": World.pause,
    "stale": World.make_stale,
    "lagging": lambda world, name: world.set_lag(name, 600),
    "maint": set_maint,
    "reloaded": World.reload,
    "withdrawn": lambda world, name: world.vrrp_election.stopped_hosts.add(name),
}
STATES = (
    "app1 stopped, app3 down, db3 stopped",
    "app1 maint, app3 silent, db3 down",
    "app1 down, app2 down, app3 down, db3 silent",
    "app1 maint, app1 stopped, app2 maint, app2 down, db3 stale",
    "app2 maint, lb2 reloaded, db2 lagging, db3 lagging",
    "lb1 silent, app1 down, db2 stale, db3 stopped",
    "lb1 silent, lb2 withdrawn, app2 maint, db2 stopped, db3 stopped",
    "lb1 silent, lb2 stopped, app2 maint, app2 stopped, db2 stale, db3 stale",
    "lb1 stopped, lb2 stopped, app1 stopped, app2 stopped, app3 stopped",
    "lb1 down, lb2 down, db1 stopped, db2 stopped, db3 stopped",
    "lb1 withdrawn, lb2 withdrawn, db1 silent, db2 silent",
    "lb1 silent, lb2 silent, db1 down",
)


def test_every_check_that_can_refuse_a_plan_has_a_fix() -> None:
    """This reads the source, because no set of states fails every check. A runbook offers its own choices."""
    missing = []
    for path in Path(console.change.__file__).parent.rglob("*.py"):
        if path.parent.name == "runbook":
            continue
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.Call) and ast.unparse(node.func) == "Check":
                given = {keyword.arg: ast.unparse(keyword.value) for keyword in node.keywords}
                if "fix" not in given and "True" not in (given.get("ok"), given.get("is_warning_only")):
                    missing.append(f"{path.name}:{node.lineno}")
    assert not missing


def plan_all(session: Session) -> dict[Command, Plan]:
    """Each action for each of its targets, with the parameters of its first example."""
    plans = {}
    snapshot = session.snapshot
    for action in ACTIONS:
        parameters = load_case(action.name).examples[0].parameters
        for target in action.list_targets(snapshot) or ("",):
            with suppress(PlanError):
                plans[action.name, target] = session.plan_on_snapshot(snapshot, action.name, target, parameters)
    return plans


def leads_on(check: Check, plans: dict[Command, Plan], refused: tuple[Command, ...]) -> bool:
    """Its fix is work for a person, or names an action that is accepted, or whose own refusals lead on."""
    commands = COMMAND_PATTERN.findall(check.fix)
    if not commands:
        return bool(check.fix)
    return any(
        all(leads_on(further, plans, (*refused, command)) for further in plans[command].blocking_checks)
        for command in commands
        if command in plans and command not in refused
    )


def list_dead_ends(plans: dict[Command, Plan]) -> Iterator[str]:
    for command, plan in plans.items():
        for check in plan.blocking_checks:
            if not leads_on(check, plans, (command,)):
                yield f"{' '.join(command)}: {check.describe()}"


@pytest.mark.thorough
@pytest.mark.virtual_time
@pytest.mark.parametrize("state", STATES)
async def test_every_refusal_leads_on(tmp_path: Path, state: str) -> None:
    async with memory_session(tmp_path, failover=True) as (session, world):
        for name, fault in map(str.split, state.split(", ")):
            FAULTS[fault](world, name)
        await read_all(session)
        plan_all(session)  # this requests the inspections
        await asyncio.sleep(3)
        await read_all(session)
        plans = plan_all(session)
    assert any(plan.blocking_checks for plan in plans.values())
    dead_ends = list(list_dead_ends(plans))
    assert not dead_ends, "\n".join(dead_ends)
