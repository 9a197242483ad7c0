"""What is recorded and shared when an operation is sent, and how its answer is classified."""

import asyncio
from pathlib import Path
from unittest.mock import Mock

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.values.events import EventKind
from console.cluster.snapshot import Admin
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import Refused, Unclear
from console.session import Session
from tests.change.engine.altered_plans import (
    ALWAYS,
    STOP,
    UNSUPPORTED,
    alter_plan,
    make_step,
    make_wait,
    start_plan,
    start_steps,
)
from tests.change.engine.runs import YES, finish, finished, reach, read_details
from tests.change.sharing.colleagues import open_console, take_over
from tests.memory import WORLDS_BY_NAME, World
from tests.memory.lease import MemoryLease

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


async def hang(*_: object, **__: object) -> None:
    await asyncio.Event().wait()


@pytest.mark.parametrize(
    ("error", "answer", "kind"),
    [
        (None, "ok", EventKind.STEP_VERIFIED),
        (Refused("denied"), "denied", EventKind.FAILED),
        (Unclear("lost"), "lost", EventKind.UNKNOWN),
        (ValueError("bug"), "internal error: ValueError: bug", EventKind.UNKNOWN),
    ],
)
async def test_the_answer_to_an_operation(
    session: Session, world: World, error: Exception | None, answer: str, kind: EventKind
) -> None:
    world.balancers["lb1"].before_command_hook = Mock(side_effect=error)
    run = start_steps(session, make_step(proof=ALWAYS, undo=None))
    await finished(run)
    assert (read_details(session, "step.result"), run.events[1].kind) == ([{"answer": answer}], kind)


async def test_an_operation_without_an_answer_is_judged_by_its_proof(session: Session, world: World) -> None:
    world.service_start_stop_delay_s = 99
    run = start_steps(session, make_wait(op=STOP, proof=ALWAYS))
    await finish(run)
    assert run.events[1].message == "no answer within 30 s. Result unknown, checking the cluster"


async def test_an_operation_without_a_command_is_refused_and_not_sent(session: Session, world: World) -> None:
    run = start_steps(session, make_step(op=UNSUPPORTED, proof=ALWAYS, undo=None))
    assert (await finish(run, Outcome.FAILED)).endswith("No changes were made")
    assert (world.command_log, read_details(session, "step.intent")) == ([], [])


async def test_an_intent_is_shared_before_it_is_sent_also_after_sharing_has_failed(
    session: Session, world: World
) -> None:
    world.lease_store.refusal_reason = "denied"
    await finish(start_plan(session, alter_plan(session), Confirmation("a test", session.cluster, without_lease=True)))
    assert session.sharing.problem
    world.lease_store.refusal_reason = ""
    shared = []
    world.balancers["lb1"].before_command_hook = lambda _: shared.extend(work.id for work in session.team.list_runs())
    run = start_steps(session, make_step())
    await finish(run)
    assert run.id in shared


async def test_a_run_without_the_lease_waits_only_once_for_a_set_that_does_not_answer(
    session: Session, world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    world.lease_store.refusal_reason = "denied"
    monkeypatch.setattr(session.lease_store, "list_documents", hang)
    plan = alter_plan(session, make_step(), make_step(50, 20), effect=Effect.OTHER)
    run = start_plan(session, plan, Confirmation("a test", session.cluster, without_lease=True))
    verified = await reach(run, 1, EventKind.STEP_VERIFIED)
    assert ((await reach(run, 2)).at - verified.at).total_seconds() < 1


async def test_a_step_without_a_command_does_not_wait_for_sharing(
    session: Session, world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    world.balancers["lb1"].before_command_hook = lambda _: monkeypatch.setattr(MemoryLease, "write_document", hang)
    run = start_steps(session, make_step(), make_wait(proof=ALWAYS), effect=Effect.OTHER)
    verified = await reach(run, 1, EventKind.STEP_VERIFIED)
    assert ((await reach(run, 2)).at - verified.at).total_seconds() < 1


async def test_nothing_is_sent_after_a_colleague_has_taken_the_run_over(tmp_path: Path) -> None:
    async with open_console(tmp_path, "ann") as ann:
        world = WORLDS_BY_NAME[ann.cluster]
        world.set_sessions("app2", 1)
        run = ann.start(ann.make_plan("maint", "app2"), YES)
        await reach(run, 2)
        async with open_console(tmp_path, "bob") as bob:
            world.lease_store.advance_time(61)
            await take_over(bob)
        world.set_sessions("app2", 0)
        message = await finish(run, Outcome.PARTIAL)
        assert message.startswith("stopped by the takeover by bob")
        assert "journal resume" not in message
        assert world.get_admin_states("app2") == {Admin.DRAIN}
