"""Holds and shared runs that could not be read are unknown, and never empty."""

import asyncio
import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from console.api import Admin, Health, Hold, LeaseView, Reason, ReasonCode, Refused
from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.planning.data_wait import MAX_WAIT_S, FreshDataWaiter
from console.change.planning.registry import ACTIONS
from console.change.planning.rules.team import HOLDS_CHECK_NAME, RUNS_CHECK_NAME
from console.change.values.plan import Plan
from console.session import Session
from tests.change.action_cases import load_case, start_confirmed
from tests.change.memory_session import memory_session
from tests.change.sharing.colleagues import open_console
from tests.memory import World
from tests.memory.lease import MemoryLease

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]

ALICE = "alice@bastion"
HOLD = Hold(target="app2", admin=Admin.DRAIN, owner=ALICE, reason="keep-out", since=datetime.now(UTC), until=None)
DENIED = Reason("user 'bob' may not read the holds", ReasonCode.MISSING_ROLE, fix="grant it")


async def deny(_: MemoryLease) -> LeaseView:
    return LeaseView(health=Health.UNKNOWN, reason=DENIED)


async def fail(*_: object) -> None:
    raise KeyError("owner")


async def hang(*_: object) -> None:
    await asyncio.Event().wait()


@contextmanager
def answer_late(method: str, end_s: float, start_s: float = 0.0) -> Iterator[None]:
    """The reads of this method that begin between these seconds from now are answered at the end."""
    read = getattr(MemoryLease, method)
    now_s = time.monotonic()

    async def read_late(*arguments: object) -> object:
        if time.monotonic() >= now_s + start_s:
            await asyncio.sleep(now_s + end_s - time.monotonic())
        return await read(*arguments)

    with patch.object(MemoryLease, method, read_late):
        yield


async def drain_as_alice(session: Session, world: World) -> None:
    assert await start_confirmed(session, session.make_plan("drain", "app2")).wait() is Outcome.DONE
    world.lease_store.holds["app2"] = HOLD


async def wait_for_plan(session: Session, action: str, target: str = "app2") -> Plan:
    waiter = FreshDataWaiter(session.plan_on_snapshot)
    make_plan = partial(session.compute_plans, partial(session.make_plan, action, target))
    return await waiter.wait_for_plan(make_plan, lambda: session.snapshot)


def list_unread(plan: Plan) -> dict[str, str]:
    return {check.name: check.actual for check in plan.unread_checks}


@pytest.mark.parametrize(
    ("look", "reason", "waits"),
    [(deny, DENIED.problem, False), (fail, "its plugin failed: KeyError", False), (hang, "not read yet", True)],
)
async def test_a_plan_says_that_the_holds_are_unknown_and_asks_for_the_name(
    tmp_path: Path, look: object, reason: str, waits: bool
) -> None:
    async with memory_session(tmp_path / "alice") as (alice, world):
        await drain_as_alice(alice, world)
    with patch.object(MemoryLease, "look", look):
        async with memory_session(tmp_path / "bob", name=alice.cluster) as (bob, _):
            start_s = time.monotonic()
            plan = await wait_for_plan(bob, "ready")
            assert (time.monotonic() - start_s >= MAX_WAIT_S) is waits
            assert list_unread(plan)[HOLDS_CHECK_NAME].startswith(f"unknown: {reason}")
            assert plan.text_to_type == "app2"
            assert await bob.start(plan, Confirmation("test")).wait() is Outcome.REFUSED
    assert world.lease_store.holds == {"app2": HOLD}


@pytest.mark.parametrize("action", [action.name for action in ACTIONS])
async def test_every_action_asks_for_a_name_while_the_holds_are_unknown(tmp_path: Path, action: str) -> None:
    example = load_case(action).examples[0]
    async with memory_session(tmp_path, read_only=not example.after, failover=example.failover) as (session, _):
        known = await example.prepare(session, action)
        assert known.unread_checks == () or session.snapshot.replica_set.primary is None
        unread = replace(session.snapshot, holds_problem=DENIED)
        plan = session.plan_on_snapshot(unread, action, example.target, example.parameters)
    assert HOLDS_CHECK_NAME in list_unread(plan)
    assert not plan.is_confirmed_by(None)


async def test_a_plan_waits_for_slow_holds_and_then_names_the_colleague(tmp_path: Path) -> None:
    async with memory_session(tmp_path / "alice") as (alice, world):
        await drain_as_alice(alice, world)
    with answer_late("look", 14):
        async with memory_session(tmp_path / "bob", name=alice.cluster) as (bob, _):
            assert HOLDS_CHECK_NAME in list_unread(bob.make_plan("ready", "app2"))
            plan = await wait_for_plan(bob, "ready")
    assert (plan.overridden_hold_owner, plan.unread_checks) == (ALICE, ())


async def test_holds_that_are_too_old_are_unknown_until_they_are_read_again(tmp_path: Path) -> None:
    with answer_late("look", 28, start_s=8):
        async with memory_session(tmp_path) as (session, _):
            await asyncio.sleep(20)
            assert list_unread(session.make_plan("drain", "app2"))[HOLDS_CHECK_NAME].startswith("unknown: last seen")
            assert (await wait_for_plan(session, "drain")).text_to_type is None


@pytest.mark.parametrize(("is_readable", "subject"), [(True, ALICE), (False, HOLDS_CHECK_NAME)])
async def test_a_hold_that_the_confirmed_plan_did_not_show_never_ends_silently(
    tmp_path: Path, is_readable: bool, subject: str
) -> None:
    async with memory_session(tmp_path / "alice") as (alice, world):
        await drain_as_alice(alice, world)
    with patch.object(MemoryLease, "look", MemoryLease.look if is_readable else deny):
        async with memory_session(tmp_path / "bob", name=alice.cluster) as (bob, _):
            plan = bob.plan_on_snapshot(replace(bob.snapshot, holds=(), holds_problem=""), "ready", "app2", {})
            assert plan.text_to_type is None
            run = bob.start(plan, Confirmation("test"))
            assert await run.wait() is Outcome.REFUSED
    assert subject in run.events[0].message
    assert "app2" in world.lease_store.holds


@pytest.mark.parametrize("action", ["drain", "stop"])
async def test_a_hold_that_cannot_be_read_is_not_replaced(tmp_path: Path, action: str) -> None:
    async with memory_session(tmp_path / "alice") as (alice, world):
        await drain_as_alice(alice, world)
    with patch.object(MemoryLease, "look", deny):
        async with memory_session(tmp_path / "bob", name=alice.cluster) as (bob, _):
            run = start_confirmed(bob, bob.make_plan(action, "app2"))
            assert await run.wait() is Outcome.DONE
    assert "the holds could not be read, so other consoles will not show this change" in run.events[-1].message
    assert world.lease_store.holds == {"app2": HOLD}


async def test_a_stop_that_was_planned_without_the_holds_keeps_the_hold_of_a_colleague(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await drain_as_alice(session, world)
        unread = replace(await session.refresh("app2"), holds=(), holds_problem="no answer")
        plan = session.plan_on_snapshot(unread, "stop", "app2", {})
        assert await session.start(plan, Confirmation("disk", "app2", plan.hash)).wait() is Outcome.DONE
    hold = world.lease_store.holds["app2"]
    assert (hold.owner, hold.stopped, hold.stop and hold.stop.reason) == (ALICE, False, "disk")


async def refuse(*_: object) -> None:
    raise Refused(DENIED)


@pytest.mark.parametrize(("read", "reason"), [(refuse, DENIED.problem), (fail, "'owner'"), (hang, "no answer within")])
async def test_shared_runs_that_cannot_be_read_are_unknown(tmp_path: Path, read: object, reason: str) -> None:
    async with memory_session(tmp_path, read_only=True) as (session, _):
        with patch.object(MemoryLease, "list_documents", read):
            await session.team.refresh()
            plan = await wait_for_plan(session, "drain")
    assert list_unread(plan)[RUNS_CHECK_NAME].startswith(f"unknown: {reason}")
    assert plan.text_to_type == "app2"


async def test_a_plan_waits_for_slow_shared_runs(tmp_path: Path) -> None:
    with answer_late("list_documents", 9):
        async with memory_session(tmp_path, read_only=True) as (session, _):
            assert RUNS_CHECK_NAME in list_unread(session.make_plan("drain", "app2"))
            assert (await wait_for_plan(session, "drain")).text_to_type is None


async def test_without_a_lease_no_name_is_needed_and_ready_warns(tmp_path: Path) -> None:
    with patch.object(MemoryLease, "look", deny):
        async with memory_session(tmp_path, more="\n[safety]\nlease = false\n") as (session, _):
            for action in ("drain", "ready"):
                plan = await wait_for_plan(session, action)
                assert await session.start(plan, Confirmation("test")).wait() is Outcome.DONE
                assert (HOLDS_CHECK_NAME in [check.name for check in plan.checks]) is (action == "ready")


async def test_without_a_replica_set_no_name_is_needed_and_ready_warns(tmp_path: Path) -> None:
    def remove_replica_set(text: str) -> str:
        tables = text.split("\n\n")
        return "\n\n".join(table for table in tables if "[replica_set]" not in table and '["member"]' not in table)

    async with open_console(tmp_path, "bob", remove_replica_set) as session:
        for action in ("drain", "ready"):
            plan = await wait_for_plan(session, action)
            assert await session.start(plan, Confirmation("test")).wait() is Outcome.DONE
    assert [check.name for check in plan.checks if not check.ok] == [HOLDS_CHECK_NAME]
