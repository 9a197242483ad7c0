"""Rollbacks: their proofs and deadlines, what prevents them, and what they report."""

import asyncio
import re

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.operations.nodes.operations import StartOrStopService
from console.change.values.operation import Operation
from console.cluster.snapshot.activity import Effect
from console.session import Session
from tests.change.engine.altered_plans import (
    ALWAYS,
    START,
    STOP,
    UNSUPPORTED,
    WEIGHT_7,
    get_weight,
    make_step,
    make_wait,
    set_weight,
    start_steps,
    stop_after,
)
from tests.change.engine.runs import YES, finish, finished, last, measure_duration_s, reach, read_kinds
from tests.memory import World

pytestmark = [pytest.mark.virtual_time, pytest.mark.thorough]


@pytest.mark.parametrize("fault", ["refusal", "lost answer", "error"])
async def test_a_rollback_without_a_proof_needs_an_accepted_operation(
    session: Session, world: World, fault: str
) -> None:
    stopped = await stop_after(session, make_step(undo_proof=None))
    if fault == "refusal":
        world.refuse_changes("lb1")
    elif fault == "lost answer":
        world.drop_responses("lb1", applied=True)
    else:
        world.balancers["lb1"].before_command_hook = int
    run = session.undo(stopped, YES)
    assert await finished(run) is Outcome.UNKNOWN
    assert last(run).startswith("step 1 could not be rolled back")


@pytest.mark.parametrize(("stops", "weight"), [(False, 100), (True, 20)])
async def test_a_refused_rollback_ends_soon_and_may_stop_the_earlier_ones(
    session: Session, world: World, stops: bool, weight: int
) -> None:
    refused = make_step(50, 20, undo=UNSUPPORTED, undo_failure_stops_rollback=stops, timeout_s=9.0)
    run = session.undo(await stop_after(session, make_step(), refused), YES)
    assert "step 2 could not be rolled back: there is no load balancer" in await finish(run, Outcome.UNKNOWN)
    assert 1 <= measure_duration_s(run) < 3
    assert get_weight(world) == weight


@pytest.mark.parametrize(("after_s", "outcome"), [(1.4, Outcome.DONE), (3, Outcome.UNKNOWN)])
async def test_a_rollback_is_waited_for_until_its_deadline(
    session: Session, world: World, after_s: float, outcome: Outcome
) -> None:
    run = session.undo(await stop_after(session, make_step(undo_proof=WEIGHT_7)), YES)
    set_weight(world, 7, after_s)
    message = await finish(run, outcome)
    assert ("could not be rolled back: lb1: app/app2 has weight 100" in message) is (outcome is Outcome.UNKNOWN)


async def test_a_refused_rollback_is_waited_for_while_there_is_no_data(session: Session, world: World) -> None:
    stopped = await stop_after(session, make_step(undo=UNSUPPORTED))
    world.pause("lb1")
    world.pause("lb2")  # or the rollback would leave lb1 out
    run = session.undo(stopped, YES)
    await finish(run, Outcome.UNKNOWN)
    assert measure_duration_s(run) > 1.9


@pytest.mark.parametrize(("undo", "ending"), [(UNSUPPORTED, "no changes remain"), (None, "nothing to roll back")])
async def test_a_step_that_is_no_longer_in_effect_needs_no_working_rollback(
    session: Session, world: World, undo: Operation | None, ending: str
) -> None:
    stopped = await stop_after(session, make_step(undo=undo))
    set_weight(world, 100)
    run = session.undo(stopped, YES)
    assert (await finish(run)).endswith(ending)
    assert measure_duration_s(run) < 1
    assert "lb9" not in run.events[-2].message


async def test_a_rollback_continues_after_failures_and_reports_every_step(session: Session) -> None:
    refused = make_step(undo=UNSUPPORTED, undo_proof=None)
    stopped = await stop_after(session, refused, refused, make_step(50, 20, undo_failure_stops_rollback=True))
    assert re.fullmatch(
        r"step 2 could not be rolled back: .*; step 1 could not be rolled back: .*\. "
        r"Rolled back: step 3 \(change\)\. Check the cluster before any other change",
        await finish(session.undo(stopped, YES), Outcome.UNKNOWN),
    )
    assert read_kinds(session).count("step.undone") == 3


async def test_a_service_that_exits_does_not_fail_the_rollback_of_another_step(session: Session, world: World) -> None:
    steps = make_step(undo_proof=WEIGHT_7, timeout_s=9.0), make_step(undo=START, undo_proof=None)
    run = session.undo(await stop_after(session, *steps), YES)
    set_weight(world, 7, after_s=5)
    await asyncio.sleep(1)
    world.stopped_nodes.add("app2")
    await finish(run)


@pytest.mark.parametrize(("undo", "sessions", "wait_s"), [(STOP, 3, 3), (STOP, 0, 0), (START, 3, 0)])
async def test_a_rollback_waits_for_requests_before_a_stop_but_not_for_ever(
    session: Session, world: World, undo: StartOrStopService, sessions: int, wait_s: float
) -> None:
    drain, wait, *_ = session.make_plan("drain", "app2", {"deadline": 3}).steps
    await drain.op.apply(session.plugins)
    stopped = await stop_after(session, wait, make_wait(proof=ALWAYS, undo=undo, timeout_s=9.0))
    world.set_sessions("app2", sessions)
    run = session.undo(stopped, YES)
    await finish(run)
    assert measure_duration_s(run) == pytest.approx(wait_s, abs=1)


@pytest.mark.parametrize(("target", "is_drained", "wait_s"), [("app2", True, 3), ("app2", False, 0), ("db2", True, 0)])
async def test_a_plan_without_a_wait_is_rolled_back_after_the_sessions_of_its_drained_target(
    session: Session, world: World, target: str, is_drained: bool, wait_s: float
) -> None:
    if is_drained:
        await session.make_plan("drain", "app2").steps[0].op.apply(session.plugins)
    else:
        world.kill("app2")  # a server that gets requests is not stopped
    world.set_sessions("app2", 2)
    stopped = await stop_after(session, make_step(undo=STOP, undo_proof=None, timeout_s=3.0), target=target)
    run = session.undo(stopped, YES)
    await finish(run)
    assert measure_duration_s(run) == pytest.approx(wait_s, abs=1)


@pytest.mark.parametrize("effect", [Effect.STOP, Effect.OTHER])
async def test_the_step_that_blocks_a_rollback_is_named(session: Session, effect: Effect) -> None:
    steps = make_wait(proof=ALWAYS), make_step(), make_step(server="app1", undo=None)
    run = session.undo(await stop_after(session, *steps, effect=effect), YES)
    assert (await finish(run, Outcome.REFUSED)).startswith("rollback: step 3 is applied and cannot be rolled back")


async def test_a_step_down_that_only_prepared_a_stop_remains_after_the_rollback(session: Session, world: World) -> None:
    run = session.start(session.make_plan("stop", "db1"), Confirmation("a test", "db1"))
    await reach(run, 1)
    run.stop("a test")
    await finish(run, Outcome.PARTIAL)
    assert (await finish(session.undo(run.id, YES))).endswith("rolled back; the Primary was not moved back")
    assert (world.primary, world.stopped_nodes) == ("db2", set())


async def test_a_reconfiguration_before_a_stop_does_not_remain_after_the_rollback(session: Session) -> None:
    steps = session.make_plan("set-priority", "db2", {"priority": 0}).steps
    stopped = await stop_after(session, *steps, command="stop db2")
    assert (await finish(session.undo(stopped, YES))).endswith("rolled back; no changes remain")


async def test_a_reconfiguration_is_rolled_back_although_the_valid_lease_cannot_be_renewed(
    session: Session, world: World
) -> None:
    before = world.config
    run = start_steps(session, *session.make_plan("set-priority", "db2", {"priority": 0}).steps, make_wait())
    await reach(run, 2)
    world.lease_store.refusal_reason = "no majority"
    await finish(run, Outcome.FAILED)
    assert world.config == before


async def test_the_rollback_after_a_failure_is_not_judged_like_a_requested_one(session: Session, world: World) -> None:
    start = make_step(op=START, proof=ALWAYS, undo=STOP, undo_proof=ALWAYS)
    await finish(start_steps(session, start, make_step(proof=WEIGHT_7)), Outcome.FAILED)
    assert world.stopped_nodes == {"app2"}


async def test_a_start_that_has_exited_leaves_nothing_to_roll_back(session: Session, world: World) -> None:
    run = start_steps(session, make_wait(op=START, timeout_s=30.0))
    await reach(run, 1)
    await asyncio.sleep(2)
    world.stopped_nodes.add("app2")
    assert re.search("exited during its start.*No changes were made", await finish(run, Outcome.FAILED))
