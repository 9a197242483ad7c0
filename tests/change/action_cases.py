"""Finds the `CASE` of each action in `tests/change/cases`, for the prediction, storage, rollback and kill tests."""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from importlib import import_module
from importlib.util import find_spec

import pytest

from console.base.values.immutable import list_compared_fields
from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation, Run
from console.change.planning.registry import ACTIONS
from console.change.values.action import ParameterValue
from console.change.values.plan import Plan
from console.cluster.snapshot import Snapshot
from console.session import Session
from tests.faults.killed_actions import Case
from tests.memory import World, world

SIDE_EFFECTS = {
    "check",
    "sync_source",
    "election_at",
    "config_version",
    "seen_by",
    "term",
    "believes_primary",
    "newly_added",
}
"""Fields that the servers change by themselves after an operation."""


@dataclass(frozen=True)
class Example:
    """One use of an action on the cluster in memory."""

    target: str
    parameters: Mapping[str, ParameterValue] = field(default_factory=dict)
    reverse: str | None = None
    """The command that reverses it."""
    after: str = ""
    """An action that runs on the target first."""
    stopped: tuple[str, ...] = ()
    """Nodes whose services are stopped first."""
    arrange: Callable[[World], None] = lambda world: None
    """Changes the cluster first."""
    failover: bool = False
    """The cluster needs a virtual address."""

    async def prepare(self, session: Session, action: str) -> Plan:
        """Bring the cluster into the state before the action; return its plan."""
        self.arrange(world(session.cluster))
        for node in self.stopped:
            await session.plugins.get_service(node).turn("stop")
        while (await read_all(session)).replica_set.primary is None and len(self.stopped) == 1:  # noqa: ASYNC110
            await asyncio.sleep(0.05)  # the election
        if self.after:
            await session.refresh_for_plan(self.after, self.target)
            await complete(session, session.make_plan(self.after, self.target))
        await session.refresh_for_plan(action, self.target, self.parameters)
        plan = session.make_plan(action, self.target, self.parameters)
        assert plan.steps, "an example must change something"
        return plan


@dataclass(frozen=True)
class ActionCase:
    """What the tests of all actions need to know about one."""

    examples: tuple[Example, ...]
    kills: tuple[Case, ...]
    """How `make test-long SUITE=kill` runs it on the lab."""
    why_not_killed: str = ""


def load_case(action: str) -> ActionCase | None:
    """The case in `tests/change/cases/ACTION.py`."""
    module = f"tests.change.cases.{action.replace('-', '_')}"
    return import_module(module).CASE if find_spec(module) else None


def list_kills() -> list[Case]:
    """The kill cases of all actions."""
    return [kill for action in ACTIONS if (case := load_case(action.name)) for kill in case.kills]


def parametrize_examples(tier: str = "", *, without: str = "", first_is_basic: bool = False) -> pytest.MarkDecorator:
    """Run a test with `action` and `example` for all actions, or for those of one tier, except the action `without`.

    With `first_is_basic`, all but the first example of each action get the marker `thorough`.
    """
    examples = [
        pytest.param(
            action.name,
            example,
            id=" ".join((action.name, example.target, *example.parameters)),
            marks=[pytest.mark.thorough] if first_is_basic and index else [],
        )
        for action in ACTIONS
        if tier in ("", action.tier) and action.name != without and (case := load_case(action.name))
        for index, example in enumerate(case.examples)
    ]
    return pytest.mark.parametrize(("action", "example"), examples)


async def read_all(session: Session) -> Snapshot:
    """A new snapshot with all services and sizes."""
    return await session.refresh(*(node.name for node in session.file.table.nodes))


def start_confirmed(session: Session, plan: Plan) -> Run:
    """Start a plan with whatever confirmation it needs."""
    without_lease = session.snapshot.replica_set.primary is None
    typed = session.cluster if without_lease else plan.text_to_type
    return session.start(
        plan, Confirmation("a test", typed_text=typed, skip_cooldown=True, without_lease=without_lease)
    )


async def complete(session: Session, plan: Plan) -> Snapshot:
    """Run a plan, which must succeed; return the snapshot afterwards."""
    run = start_confirmed(session, plan)
    assert await run.wait() is Outcome.DONE, run.events[-1].message
    return await read_all(session)


def list_differences(expected: Snapshot, found: Snapshot) -> dict[str, tuple[object, object]]:
    """The fields that differ in the pool entries, members and nodes that both snapshots have."""
    first, second = _index_fields(expected), _index_fields(found)
    return {key: (value, second[key]) for key, value in first.items() if second.get(key, value) != value}


def _index_fields(snapshot: Snapshot) -> dict[str, object]:
    parts = {
        **{f"{e.balancer} {e.backend}/{e.server}": e for server in snapshot.app_servers for e in server.entries},
        **{f"member {member.name}": member for member in snapshot.replica_set.members},
        **{f"node {node.name}": node for node in snapshot.nodes},
    }
    return {
        f"{label}: {name}": getattr(part, name)
        for label, part in parts.items()
        for name in list_compared_fields(type(part))
        if name not in SIDE_EFFECTS
    }
