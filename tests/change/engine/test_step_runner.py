"""Deadlines, proofs and questions of single steps."""

import asyncio
import time

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.engine.run import Run
from console.change.operations.members.operations import StepDown
from console.change.operations.nodes.operations import StartOrStopService
from console.change.operations.pools.proofs import HasWeight
from console.change.values.events import EventKind
from console.change.values.operation import Wait
from console.change.values.proof import ProofResult
from console.cluster.snapshot import Snapshot
from console.session import Session
from tests.change.engine.altered_plans import (
    ALWAYS,
    START,
    STOP,
    WEIGHT_7,
    get_weight,
    make_step,
    make_wait,
    set_weight,
    start_steps,
    stop_after,
)
from tests.change.engine.runs import YES, finish, finished, measure_duration_s, reach, read_details
from tests.memory import World

pytestmark = [pytest.mark.virtual_time, pytest.mark.thorough]


def has_log(run: Run) -> bool:
    return any("log of app" in event.message for event in run.events)


async def test_events_and_records_of_a_failed_step_and_its_rollback(session: Session, world: World) -> None:
    run = start_steps(session, make_step(), make_step(50, 20, proof=WEIGHT_7))
    message = await finish(run, Outcome.FAILED)
    assert message.startswith("timed out after 2 s: lb1: app/app2 has weight 20, not yet 7 (expected: ")
    events = ", ".join(f"{event.kind} {event.step}" for event in run.events[:-1])
    assert events == "doing 1, proved 1, doing 2, failed 2, undoing 2, undone 2, undoing 1, undone 1"
    records = [record for record in session.journal.read_records() if record.step]
    kinds = ["step.intent", "step.result", "step.verified"] * 2 + ["step.undo", "step.result", "step.undone"] * 2
    assert [record.kind for record in records] == kinds
    assert [record.outcome for record in records if record.outcome] == ["success", "failure"]
    assert get_weight(world) == 100


async def test_one_observation_suffices_unless_the_step_asks_for_more(session: Session) -> None:
    run = start_steps(session, make_wait(proof=ALWAYS))
    await finish(run)
    assert measure_duration_s(run) < 0.05


async def test_a_proof_must_hold_without_interruption(session: Session, world: World) -> None:
    set_weight(world, 1, after_s=1)
    set_weight(world, 50, after_s=2)
    run = start_steps(session, make_step(stable_for_s=2.0, timeout_s=9.0))
    await finish(run)
    assert 3.9 < measure_duration_s(run) < 5


async def test_a_precondition_is_waited_for(session: Session, world: World) -> None:
    run = start_steps(session, make_step(precondition=WEIGHT_7))
    await asyncio.sleep(1)
    assert world.command_log == []
    set_weight(world, 7)
    await finish(run)


async def test_a_step_whose_precondition_fails_is_neither_sent_nor_rolled_back(session: Session, world: World) -> None:
    run = start_steps(session, make_step(), make_step(50, 20, precondition=WEIGHT_7))
    assert "step 2 was not started" in await finish(run, Outcome.FAILED)
    assert [command.split()[-1] for command in world.command_log] == ["50", "100"]


@pytest.mark.parametrize(("after_s", "outcome"), [(0.3, Outcome.DONE), (1.5, Outcome.FAILED)])
async def test_a_refused_election_counts_only_if_new_data_proves_it_soon(
    session: Session, world: World, monkeypatch: pytest.MonkeyPatch, after_s: float, outcome: Outcome
) -> None:
    evaluate = HasWeight.evaluate
    start_s = time.monotonic()
    too_old = set()

    def record_age(proof: HasWeight, snapshot: Snapshot, since_s: float) -> ProofResult:
        too_old.add(since_s > time.monotonic() - start_s)
        return evaluate(proof, snapshot, since_s)

    monkeypatch.setattr(HasWeight, "evaluate", record_age)
    set_weight(world, 7, after_s)
    await finish(start_steps(session, make_wait(op=StepDown("db3:27017", 60, 10, 0))), outcome)
    assert too_old == {False}


async def test_any_other_refused_operation_fails_although_its_proof_holds(session: Session, world: World) -> None:
    world.refuse_changes("lb1")
    run = start_steps(session, make_step(proof=ALWAYS, undo=None))
    assert await finish(run, Outcome.FAILED) == "lb1: Permission denied. No changes were made"


async def test_a_step_that_certainly_had_no_effect_needs_no_rollback(session: Session, world: World) -> None:
    world.drop_member_responses(applied=False)
    [step, _] = session.make_plan("step-down", "db1").steps
    run = start_steps(session, replace(step, timeout_s=2.0), command="step-down db1")
    assert (await finish(run, Outcome.FAILED)).endswith("The Primary was not moved")


async def test_the_last_step_that_cannot_be_rolled_back_is_reported(session: Session) -> None:
    run = start_steps(session, make_step(undo=None), make_step(50, 20, undo=None), make_wait())
    assert "step 2 cannot be rolled back" in await finish(run, Outcome.UNKNOWN)


@pytest.mark.parametrize(("choice", "questions"), [("wait", 1), ("extend", 2), ("end-sessions", 2), ("invalid", 1)])
async def test_the_answer_at_a_deadline(session: Session, world: World, choice: str, questions: int) -> None:
    set_weight(world, 7, after_s=2.5)
    run = start_steps(session, make_wait(timeout_choices=("wait", "extend", "end-sessions")))
    async for event in run.follow():
        if event.choices:
            assert event.message == f"{event.question}: wait, extend, end-sessions?"
            run.answer(choice)
    assert run.outcome is Outcome.DONE
    assert sum(bool(event.question) for event in run.events) == questions
    progress = [event.message for event in run.events if event.kind is EventKind.STEP_STARTED and not event.choices]
    assert progress == ["wait", "lb1: app/app2 has weight 100, not yet 7"]


async def test_progress_is_not_reported_without_data(session: Session, world: World) -> None:
    world.pause("lb1")
    run = start_steps(session, make_wait(timeout_s=9.0, timeout_choices=("undo",)))
    set_weight(world, 7)
    await asyncio.sleep(1)
    world.revive("lb1")
    await finish(run)
    assert [event.message for event in run.events if event.kind is EventKind.STEP_STARTED] == ["wait"]


@pytest.mark.parametrize("stable_for_s", [0.0, 2.5])
async def test_a_stop_ends_a_question_but_not_the_proof_of_a_change(session: Session, stable_for_s: float) -> None:
    run = start_steps(session, make_step(stable_for_s=stable_for_s), make_wait(timeout_choices=("wait",)))
    await asyncio.sleep(2)
    run.stop("a test")
    run.stop("a later reason")
    assert "stopped by a test after step 1 of 2" in await finish(run, Outcome.PARTIAL)
    assert read_details(session, "session.lost") == [{"steps_done": 1}]
    assert not run.stopped_by_guard


async def test_a_wait_that_times_out_without_the_lease_is_not_rolled_back(session: Session, world: World) -> None:
    run = start_steps(session, make_step(), make_wait())
    await reach(run, 2)
    world.lease_store.grant_to("bob")
    assert (await finish(run, Outcome.PARTIAL)).startswith("stopped by the loss of the lease")
    assert get_weight(world) == 50


async def test_sessions_that_are_not_counted_get_a_grace_period(session: Session, world: World) -> None:
    for balancer in world.balancers.values():
        balancer.supports_only_maint = True
    await session.refresh()
    run = start_steps(session, *session.make_plan("maint", "app2", {"deadline": 4}).steps)
    await finish(run)
    assert measure_duration_s(run) >= 3
    assert "grace period of 2 s is over" in run.events[-2].message


@pytest.mark.parametrize("rolls_back", [False, True])
async def test_a_service_that_exits_fails_at_once_and_shows_its_log(
    session: Session, world: World, rolls_back: bool
) -> None:
    if rolls_back:
        stop = make_wait(op=STOP, proof=ALWAYS, undo=START, undo_proof=WEIGHT_7, timeout_s=20.0)
        run = session.undo(await stop_after(session, stop), YES)
    else:
        run = start_steps(session, make_wait(op=START, undo=Wait(), timeout_choices=("wait",)))
    await asyncio.sleep(2)
    assert not has_log(run)
    world.stopped_nodes.add("app2")
    message = await finish(run, Outcome.UNKNOWN if rolls_back else Outcome.FAILED)
    assert "exited during its start" in message
    assert "timed out" not in message
    assert measure_duration_s(run) < 5
    assert has_log(run)


@pytest.mark.parametrize("rolls_back", [False, True])
@pytest.mark.parametrize(
    ("op", "is_shown"),
    [(START, True), (StartOrStopService("app1", "start"), False), (StartOrStopService("app4", "stop"), False)],
    ids=["refused start", "start", "refused stop"],
)
async def test_the_log_is_shown_after_a_refused_start(
    session: Session, world: World, op: StartOrStopService, is_shown: bool, rolls_back: bool
) -> None:
    world.unstartable_nodes.add("app2")
    if rolls_back:
        run = session.undo(await stop_after(session, make_step(undo=op, undo_proof=None)), YES)
    else:
        run = start_steps(session, make_wait(op=op, proof=ALWAYS))
    await finished(run)
    assert has_log(run) is is_shown


async def test_a_service_that_the_run_stops_has_not_failed(session: Session, world: World) -> None:
    await session.make_plan("drain", "app2").steps[0].op.apply(session.plugins)
    set_weight(world, 7, after_s=5)
    await finish(start_steps(session, make_wait(op=START, proof=ALWAYS), make_wait(op=STOP, timeout_s=9.0)))


async def test_a_service_that_exits_does_not_fail_a_proof_that_holds(session: Session, world: World) -> None:
    run = start_steps(session, make_wait(op=START, proof=ALWAYS, stable_for_s=5.0))
    await asyncio.sleep(1)
    world.stopped_nodes.add("app2")
    await finish(run)
