"""How many requests a step sends to the store of the lease, and what a run does if the joined request fails."""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.lease import HeldLease
from console.change.journal import find_run
from console.change.sharing import sharing
from console.change.values.plan import Step
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import Unclear
from console.presentation.history import _present_steps
from console.session import Session
from tests.change.engine.altered_plans import ALWAYS, get_weight, make_step, make_wait, start_steps
from tests.change.engine.runs import before_each_record, finish
from tests.change.memory_session import memory_session
from tests.memory import World
from tests.memory.lease import LeaseStore, MemoryLease

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


@pytest.fixture
def requests(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The writes that reach the store. A call that the store makes itself is no request."""
    names: list[str] = []
    open_calls: list[str] = []

    def count(name: str) -> Callable[..., Awaitable[Any]]:
        method = getattr(MemoryLease, name)

        async def call(*arguments: Any, **options: Any) -> Any:
            if not open_calls:
                names.append(name)
            open_calls.append(name)
            try:
                return await method(*arguments, **options)
            finally:
                open_calls.pop()

        return call

    for name in ("renew", "write_document", "renew_with_document"):
        monkeypatch.setattr(MemoryLease, name, count(name))
    monkeypatch.setattr(sharing, "SYNC_INTERVAL_S", 3600)
    monkeypatch.setattr("console.change.engine.lease.STATUS_INTERVAL_S", 3600)
    return names


async def list_requests_of_steps(session: Session, requests: list[str], *steps: Step) -> list[str]:
    """Those between the first record of the run and the answer to its last operation."""
    await session.sharing.sync()
    seen: list[str] = []

    async def note(kind: str) -> None:
        if kind == "plan.confirmed":
            requests.clear()
        elif kind == "step.result":
            seen[:] = requests

    with before_each_record(session, note):
        await finish(start_steps(session, *steps, effect=Effect.OTHER))
    return seen


async def test_an_operation_takes_one_request_and_a_wait_takes_none(requests: list[str], tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        steps = make_step(), make_wait(proof=ALWAYS), make_step(50, 20), make_wait(proof=ALWAYS)
        assert await list_requests_of_steps(session, requests, *steps) == ["renew_with_document"] * 2


async def test_an_election_is_stored_by_the_same_request(requests: list[str], tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        step = session.make_plan("step-down", "db1").steps[0]
        assert await list_requests_of_steps(session, requests, step) == ["renew_with_document"]
        assert world.lease_store.state.set_change


async def test_a_store_without_the_joined_request_gets_two(
    requests: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    methods = {name: value for name, value in vars(MemoryLease).items() if callable(value)}
    del methods["renew_with_document"]
    monkeypatch.setattr("tests.memory.replica_set.MemoryLease", type("ReleasedLease", (), methods))
    async with memory_session(tmp_path) as (session, _):
        assert await list_requests_of_steps(session, requests, make_step()) == ["write_document", "renew"]


async def test_after_a_lost_answer_the_lease_is_checked_separately(
    requests: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def lose_answer(*_: object, **__: object) -> bool:
        raise Unclear("lost")

    monkeypatch.setattr(MemoryLease, "renew_with_document", lose_answer)
    async with memory_session(tmp_path) as (session, _):
        assert await list_requests_of_steps(session, requests, make_step()) == ["renew"]


async def test_a_step_that_was_not_sent_does_not_count_as_started(session: Session, world: World) -> None:
    async def lose_lease(kind: str) -> None:
        if kind == "step.intent" and world.command_log:
            world.lease_store.grant_to("bob")

    with before_each_record(session, lose_lease):
        run = start_steps(session, make_step(), make_step(50, 20))
        assert "lease held by bob" in await finish(run, Outcome.PARTIAL)
    state = find_run(session.journal.read_run(run.id), run.id)
    assert (get_weight(world), state.highest_started_step, state.has_operation_result) == (50, 1, True)
    assert [row.status.label for row in _present_steps(state)] == ["done", "not sent"]
    assert session.team.find_run(run.id).progress_text.startswith("step 1 of 2")


async def test_a_run_that_has_sent_nothing_is_not_unfinished(session: Session, world: World) -> None:
    async def lose_lease(kind: str) -> None:
        if kind == "step.intent":
            world.lease_store.grant_to("bob")

    with before_each_record(session, lose_lease):
        assert "No changes were made" in await finish(start_steps(session, make_step()), Outcome.PARTIAL)
    assert (world.command_log, session.list_unfinished_runs()) == ([], [])


async def test_a_known_loss_stops_a_step_that_only_waits(session: Session, world: World) -> None:
    async def lose_lease(kind: str) -> None:
        if kind == "step.verified":
            world.lease_store.grant_to("bob")
            await asyncio.sleep(20)  # until the next renewal

    with before_each_record(session, lose_lease):
        message = await finish(start_steps(session, make_step(), make_wait(proof=ALWAYS)), Outcome.PARTIAL)
    assert "lease held by bob" in message
    assert "after step 1 of 2" in message


async def test_a_text_that_a_check_has_published_is_not_published_again() -> None:
    store = LeaseStore()
    texts = ["old"]
    port = MemoryLease(store, lambda: True)
    lease = await HeldLease.acquire(port, owner="ann", run="a", reason="", status=lambda: texts[-1], ttl_s=60)
    await asyncio.sleep(0.1)
    texts.append("new")
    await lease.read_loss_reason()
    expires_at = store.expires_at
    await asyncio.sleep(5)
    assert (store.state.holder.says, store.expires_at) == ("new", expires_at)
    await lease.release()
