"""Follows runs, and reads what they have recorded."""

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from typing import Any
from unittest.mock import patch

from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation, Run
from console.change.journal import JournalError
from console.change.values.events import Event, EventKind
from console.change.values.plan import Plan
from console.cluster.snapshot import Admin, Hold
from console.session import Session
from tests.memory import World

YES = Confirmation("a test")
NAMED = Confirmation("a test", "app2")
RUN_LIMIT_S = 300.0
DRAIN_ONLY = {"sticky": "keep", "persist": "no"}
"""With these options, a drain has only two steps: it sets the state drain, and waits."""


async def finished(run: Run) -> Outcome:
    return await asyncio.wait_for(run.wait(), RUN_LIMIT_S)


def last(run: Run) -> str:
    return run.events[-1].message


async def finish(run: Run, outcome: Outcome = Outcome.DONE) -> str:
    """The last message of a run, which must have this outcome."""
    assert await finished(run) is outcome, last(run)
    assert "internal error" not in last(run)
    return last(run)


async def reach(run: Run, step: int, kind: EventKind = EventKind.STEP_STARTED) -> Event:
    """Wait for the first event of this kind in this step."""
    async for event in run.follow():
        if (event.kind, event.step) == (kind, step):
            return event
    raise AssertionError(f"the run ended before step {step}: {last(run)}")


def measure_duration_s(run: Run) -> float:
    """The time from its first event to its last, to a hundredth of a second.

    Events have the time of day, which in virtual time drifts by microseconds from the clock that the engine waits on.
    """
    return round((run.events[-1].at - run.events[0].at).total_seconds(), 2)


async def interrupt(session: Session, world: World, action: str = "maint") -> str:
    """The id of a run on app2 that was stopped after its drain."""
    run = session.start(session.make_plan(action, "app2"), NAMED)
    world.balancers["lb2"].before_command_hook = lambda _: run.stop("a test")
    await finish(run, Outcome.PARTIAL)
    return run.id


def confirm_as_person(session: Session, plan: Plan, run_id: str = "") -> Confirmation:
    """With exactly the text that is asked for."""
    required = session.find_required_confirmation(plan, run_id)
    return required.confirm("a test", required.text_to_type or "")


async def start_as_person(session: Session, action: str, target: str, **parameters: Any) -> Run:
    await session.refresh_for_plan(action, target)
    plan = await session.wait_for_plan(action, target, parameters)
    return session.start(plan, confirm_as_person(session, plan))


async def stop_after_step(session: Session, step: int, action: str, target: str, **parameters: Any) -> str:
    """The id of a run that was stopped after this step."""
    run = await start_as_person(session, action, target, **parameters)
    await reach(run, step)
    run.stop("Ctrl-C")
    await finish(run, Outcome.PARTIAL)
    return run.id


async def recover_as_person(session: Session, verb: str, run_id: str) -> Run:
    """`verb` is `resume` or `undo`."""
    plan = await session.read_recovery_plan(run_id, roll_back=verb == "undo")
    return getattr(session, verb)(run_id, confirm_as_person(session, plan, run_id), plan)


def read_kinds(session: Session) -> list[str]:
    return [record.kind for record in session.journal.read_records()]


def read_details(session: Session, kind: str) -> list[dict[str, Any]]:
    return [record.detail for record in session.journal.read_records() if record.kind == kind]


@contextmanager
def before_each_record(session: Session, hook: Callable[[str], Awaitable[None]]) -> Iterator[None]:
    """Call the hook with the kind of each record before it is written."""
    append = session.journal.append

    async def call_and_append(kind: str, **fields: Any) -> object:
        await hook(kind)
        return await append(kind, **fields)

    with patch.object(session.journal, "append", call_and_append):
        yield


@contextmanager
def fill_disk(session: Session, fails: Callable[[str], bool]) -> Iterator[None]:
    """Records of the kinds for which `fails` is true cannot be written."""

    async def fail(kind: str) -> None:
        if fails(kind):
            raise JournalError("the disk is full")

    with before_each_record(session, fail):
        yield


def add_hold(world: World, **changes: Any) -> Hold:
    """Store bob's hold of app2."""
    hold = Hold(target="app2", admin=Admin.DRAIN, owner="bob", reason="kernel", since=datetime.now(UTC), until=None)
    world.lease_store.holds["app2"] = replace(hold, **changes)
    return world.lease_store.holds["app2"]


async def read_plan(session: Session, action: str, target: str, **parameters: Any) -> Plan:
    await session.refresh_for_plan(action, target)
    return await session.wait_for_plan(action, target, parameters)
