"""A run stops when service gets worse."""

import asyncio
import itertools
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import click
import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.engine.client_meter import WRITE_RECOVERY_DELAY_S
from console.change.engine.run import Run
from console.change.operations.balancers.operations import StartOrStopFailoverService
from console.change.operations.members.operations import StepDown
from console.change.values.events import EventKind
from console.change.values.operation import Operation
from console.change.values.plan import Step
from console.cli.commands.change import follow_run
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.snapshot import Admin, AnswerCounters, Health, ServiceState, SuccessState
from console.session import Session
from tests.change.engine.altered_plans import (
    ALWAYS,
    WEIGHT_7,
    get_weight,
    make_step,
    make_wait,
    set_weight,
    start_steps,
)
from tests.change.engine.runs import NAMED, finish, measure_duration_s, reach, start_as_person
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = [pytest.mark.virtual_time, pytest.mark.thorough]

Fault = Callable[[World], None]


@asynccontextmanager
async def send_traffic(
    session: Session, world: World, fails: Callable[[str], bool], count: int = 10, interval_s: float = 0.05
) -> AsyncIterator[None]:
    async def send() -> None:
        while True:
            for name in ("app1", "app2", "app3"):
                if world.get_admin_states(name) == {Admin.READY}:
                    world.add_requests(name, count, count * fails(name))
            await asyncio.sleep(interval_s)

    task = asyncio.create_task(send())
    try:
        async for snapshot in session.follow():
            if snapshot.availability.requests.result is not SuccessState.NOT_MEASURED and snapshot.load.requests_per_s:
                break
        yield
    finally:
        task.cancel()


@pytest.mark.parametrize("sessions", [0, 3])
async def test_errors_after_the_drain_stop_a_restart_which_can_be_rolled_back(tmp_path: Path, sessions: int) -> None:
    def fails(name: str) -> bool:
        """From the wait on. Errors that are seen while a step is judged roll the run back instead."""
        is_waiting = session.run is not None and session.run.step >= 2
        return name == "app1" and is_waiting and world.get_admin_states("app2") != {Admin.READY}

    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, fails):
        world.set_sessions("app2", sessions)
        run = session.start(session.make_plan("restart", "app2"), NAMED)
        await finish(run, Outcome.PARTIAL)
        with click.Context(click.Command("run")):
            assert await follow_run(run, as_json=True) == 5
        assert run.events[-1].message.startswith("service got worse after step ")
        assert f"journal undo {run.id}" in run.events[-1].message
        node = (await session.refresh("app2")).find_node("app2")
        assert node
        assert node.service_state is ServiceState.RUNNING
        assert await session.undo(run.id, NAMED).wait() is Outcome.DONE
        assert world.get_admin_states("app2") == {Admin.READY}


async def test_errors_from_before_the_run_do_not_stop_it(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, lambda name: name == "app2"):
        assert session.snapshot.availability.requests.is_failing
        assert await session.start(session.make_plan("maint", "app2"), NAMED).wait() is Outcome.DONE


@pytest.mark.parametrize(
    ("counter", "harm"), [("refusals", "app2 refuses requests"), ("retries", "app2 fails requests, which are retried")]
)
async def test_a_server_that_alone_refuses_or_is_retried_is_taken_out_again(
    tmp_path: Path, counter: str, harm: str
) -> None:
    def count(name: str) -> bool:
        for balancer in world.balancers.values():
            for entry, requests in balancer.requests.items():
                answers = AnswerCounters(**{counter: requests * (entry[1] == "app2")})
                balancer.pool_member_overrides[entry] = {"answers": answers}
        return False

    async with memory_session(tmp_path) as (session, world):
        await finish(session.start(session.make_plan("maint", "app2"), NAMED))
        async with send_traffic(session, world, count):
            run = session.start(session.make_plan("ready", "app2"), NAMED)
            assert harm in await finish(run, Outcome.FAILED)
            assert world.get_admin_states("app2") == {Admin.MAINT}


async def test_errors_during_an_announced_election_do_not_count(tmp_path: Path) -> None:
    failures = iter([True] * 30)
    async with (
        memory_session(tmp_path) as (session, world),
        send_traffic(session, world, lambda _: world.primary != "db1" and next(failures, False)),
    ):
        assert await session.start(session.make_plan("step-down", "db1"), NAMED).wait() is Outcome.DONE
        assert next(failures, None) is None


async def test_errors_that_follow_a_slow_election_and_last_stop_the_run(tmp_path: Path) -> None:
    successes = iter([True] * 30)
    async with (
        memory_session(tmp_path) as (session, world),
        send_traffic(session, world, lambda _: world.primary == "db2" and not next(successes, False)),
    ):
        world.election_duration_s = 3.0
        assert await session.start(session.make_plan("step-down", "db1"), NAMED).wait() is Outcome.PARTIAL


async def test_the_rollback_of_a_start_waits_for_requests_in_flight(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        assert await session.start(session.make_plan("stop", "app2"), NAMED).wait() is Outcome.DONE
        await session.refresh("app2")
        world.set_sessions("app2", 3)
        async with send_traffic(session, world, lambda name: name == "app2"):
            run = session.start(session.make_plan("start", "app2"), NAMED)
            async for event in run.follow():
                if "has no sessions" in event.message:
                    break
        await asyncio.sleep(0.5)
        assert run.events[-1] is event
        assert run.outcome is None
        world.set_sessions("app2", 0)
        assert "no changes remain" in await finish(run, Outcome.FAILED)


async def test_errors_stop_a_run_that_waits_for_an_answer(tmp_path: Path) -> None:
    is_asking = False
    async with (
        memory_session(tmp_path) as (session, world),
        send_traffic(session, world, lambda name: is_asking and name == "app1"),
    ):
        world.set_sessions("app2", 3)
        run = session.start(session.make_plan("restart", "app2", {"deadline": 1}), NAMED)
        async with asyncio.timeout(20):
            async for event in run.follow():
                is_asking |= bool(event.choices)
        assert (run.outcome, run.stopped_by_guard) == (Outcome.PARTIAL, True)
        assert world.get_admin_states("app2") == {Admin.DRAIN}


@pytest.mark.parametrize("action", ["drain", "restart"])
async def test_a_run_after_whose_drain_all_requests_fail_is_rolled_back(tmp_path: Path, action: str) -> None:
    def fails(_: str) -> bool:
        return world.get_admin_states("app2") != {Admin.READY}

    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, fails):
        assert "Rolled back" in await finish(await start_as_person(session, action, "app2"), Outcome.FAILED)
        assert world.get_admin_states("app2") == {Admin.READY}


def fail_requests(world: World) -> None:
    for server in ("app1", "app2", "app3"):
        world.kill(server)


def fail_some_requests(world: World) -> None:
    for balancer in world.balancers.values():
        balancer.admin_states |= {key: Admin.MAINT for key in balancer.admin_states if key[0] == "web"}


def fail_writes(world: World) -> None:
    world.majority_commit_wait_s = 60


def delay_writes(world: World) -> None:
    """This is a first sign of a fault, which more readings must confirm."""
    world.majority_commit_wait_s = 1


def restore_writes(world: World) -> None:
    world.majority_commit_wait_s = 0


def start_with_fault(session: Session, world: World, fault: Fault, *later: Step, **changes: Any) -> Run:
    """Start a run whose first step causes the fault, and lasts until it is seen."""
    world.balancers["lb1"].before_command_hook = lambda _: fault(world)
    return start_steps(session, make_step(stable_for_s=1.0), *later, **changes)


@pytest.mark.parametrize(
    ("command", "before", "fault", "later", "harm"),
    [
        ("drain app2", None, fail_requests, (), "requests fail"),
        ("drain app2", None, fail_some_requests, (), "some requests fail"),
        ("drain app2", fail_some_requests, fail_requests, (), "requests fail"),
        ("drain app2", fail_requests, fail_requests, (), ""),
        ("drain app2", None, fail_writes, (make_wait(proof=ALWAYS),), ""),
        ("drain app2", None, fail_writes, (make_step(),), "writes fail"),
        ("stop db2", None, fail_writes, (), "writes fail"),
        ("start db2", fail_some_requests, fail_requests, (), ""),
        ("start db2", None, fail_writes, (), "writes fail"),
    ],
)
async def test_what_counts_as_harm(
    session: Session, world: World, command: str, before: Fault | None, fault: Fault, later: tuple[Step, ...], harm: str
) -> None:
    if before:
        before(world)
    run = start_with_fault(session, world, fault, *later, command=command)
    assert f": {harm}" in await finish(run, Outcome.PARTIAL if harm else Outcome.DONE)


@pytest.mark.parametrize(
    ("command", "is_irreversible", "outcome"),
    [("drain app2", False, Outcome.DONE), ("drain app2", True, Outcome.PARTIAL), ("stop db2", True, Outcome.DONE)],
)
async def test_an_unsafe_plan_confirms_an_outage_unless_it_only_deletes(
    session: Session, world: World, command: str, is_irreversible: bool, outcome: Outcome
) -> None:
    impact = replace(
        session.make_plan("drain", "app2").impact, grade=SafetyGrade.UNSAFE, is_irreversible=is_irreversible
    )
    await finish(start_with_fault(session, world, fail_requests, command=command, impact=impact), outcome)


@pytest.mark.parametrize(("then", "outcome"), [(fail_requests, Outcome.PARTIAL), (delay_writes, Outcome.DONE)])
async def test_first_signs_of_a_fault_are_watched_for_some_seconds(
    session: Session, world: World, then: Fault, outcome: Outcome
) -> None:
    run = start_with_fault(session, world, delay_writes)
    await asyncio.sleep(3)
    then(world)
    await finish(run, outcome)
    assert measure_duration_s(run) < 7


async def test_a_confirmed_outage_does_not_wait_for_its_first_signs(session: Session, world: World) -> None:
    impact = replace(session.make_plan("drain", "app2").impact, grade=SafetyGrade.UNSAFE)
    run = start_with_fault(session, world, delay_writes, make_step(), impact=impact)
    verified = await reach(run, 1, EventKind.STEP_VERIFIED)
    assert ((await reach(run, 2)).at - verified.at).total_seconds() < 1
    await finish(run, Outcome.DONE)


async def test_a_wait_begins_at_once_because_it_is_watched_too(session: Session, world: World) -> None:
    run = start_with_fault(session, world, delay_writes, make_wait(timeout_s=20.0))
    verified = await reach(run, 1, EventKind.STEP_VERIFIED)
    assert ((await reach(run, 2)).at - verified.at).total_seconds() < 1
    fail_requests(world)
    assert "service got worse after step 1 of 2" in await finish(run, Outcome.PARTIAL)
    assert run.stopped_by_guard


async def test_a_stop_ends_the_wait_for_a_recovery(session: Session, world: World) -> None:
    run = start_with_fault(session, world, fail_writes, make_step(), command="stop db2")
    await asyncio.sleep(3)
    run.stop("a test")
    assert "stopped by a test" in await finish(run, Outcome.PARTIAL)
    assert measure_duration_s(run) <= 3 + WRITE_RECOVERY_DELAY_S


async def test_a_stop_by_the_operator_is_not_ascribed_to_the_guard(session: Session, world: World) -> None:
    run = start_with_fault(session, world, fail_requests)
    await reach(run, 1)
    run.stop("a test")
    assert "service got worse after step 1" in await finish(run, Outcome.PARTIAL)
    assert not run.stopped_by_guard


@pytest.mark.parametrize("is_harmful", [True, False])
async def test_a_stopped_run_names_no_rollback_that_would_be_refused(
    session: Session, world: World, is_harmful: bool
) -> None:
    run = start_steps(session, replace(make_step(stable_for_s=1.0), undo=None), make_wait(timeout_s=20.0))
    await reach(run, 1)
    if is_harmful:
        fail_requests(world)
    else:
        run.stop("a test")
    message = await finish(run, Outcome.PARTIAL)
    assert f"journal resume {run.id}" in message
    assert "undo" not in message


async def test_any_other_step_is_watched_although_a_later_one_reverses_it(session: Session, world: World) -> None:
    run = start_with_fault(session, world, fail_requests, make_step(50, 100))
    assert "service got worse after step 1" in await finish(run, Outcome.PARTIAL)


@pytest.mark.parametrize("is_first", [True, False])
@pytest.mark.parametrize("op", [StepDown("db1:27017", 60, 10, 1), StartOrStopFailoverService("lb1", "stop")])
async def test_only_the_step_that_moves_the_primary_or_the_address_may_interrupt_service_for_a_while(
    tmp_path: Path, op: Operation, is_first: bool
) -> None:
    async with memory_session(tmp_path, failover=True) as (session, world):
        steps = [make_wait(op=op, proof=ALWAYS, stable_for_s=1.0), make_step(stable_for_s=1.0)]
        run = start_steps(session, *(steps if is_first else reversed(steps)))
        await reach(run, 1)
        fail_requests(world)
        assert "service got worse after step 1" in await finish(run, Outcome.PARTIAL)
        assert measure_duration_s(run) == pytest.approx(36 if is_first else 1, abs=2)


@pytest.mark.parametrize(
    ("choice", "outcome", "commands"), [("end-sessions", Outcome.FAILED, 1), ("extend", Outcome.PARTIAL, 0)]
)
async def test_errors_are_expected_only_after_sessions_were_ended(
    session: Session, world: World, choice: str, outcome: Outcome, commands: int
) -> None:
    wait = make_wait(timeout_s=4.0, timeout_choices=(choice,), end_sessions_operation=make_step().op)
    run = start_steps(session, wait, parameters={"at-deadline": choice})
    await asyncio.sleep(5.5)
    fail_requests(world)
    await finish(run, outcome)
    assert len(world.command_log) == commands


@pytest.mark.parametrize(
    ("history", "is_harm"),
    [
        ("wwwwf", False),  # the interruption begins late
        ("fwfff", False),  # the counters show the same interruption late
        ("fwwwf", True),  # a new failure after the recovery
        ("fdwwwf", True),
        ("fwdwf", False),
        ("dwwwf", False),
        ("fwfwf", False),
    ],
)
async def test_an_announced_interruption_ends_with_a_stable_recovery(
    session: Session, world: World, history: str, is_harm: bool
) -> None:
    """For three seconds each, writes work, fail or are delayed. Any change of a member announces an interruption."""
    run = start_steps(session, make_step(), make_wait(timeout_s=60.0), command="stop db2")
    await reach(run, 2)
    for letter in history:
        assert run.outcome is None
        {"w": restore_writes, "f": fail_writes, "d": delay_writes}[letter](world)
        await asyncio.sleep(3)
    assert run.stopped_by_guard is is_harm


@pytest.mark.parametrize(
    ("before", "later", "outcome"), [(0, 8, Outcome.PARTIAL), (1, 8, Outcome.PARTIAL), (1, 1, Outcome.DONE)]
)
async def test_errors_that_multiply_stop_a_run(
    session: Session, world: World, before: int, later: int, outcome: Outcome
) -> None:
    """Of ten requests, so many fail before and after the first step."""
    numbers = itertools.cycle(range(10))
    async with send_traffic(session, world, lambda _: next(numbers) < (before if get_weight(world) == 100 else later)):
        await asyncio.sleep(10)
        set_weight(world, 7, after_s=45)
        run = start_steps(session, make_step(), make_wait(timeout_s=60.0), command="add-secondary db4")
        message = await finish(run, outcome)
        assert ("some requests fail" in message) is (outcome is Outcome.PARTIAL)


@pytest.mark.parametrize(
    ("command", "is_target_down"),
    [("stop app2", False), ("stop app2", True), ("restart app2", False), ("stop db1", False)],
)
async def test_a_stop_that_hits_another_node_is_rolled_back_at_once(
    session: Session, world: World, command: str, is_target_down: bool
) -> None:
    """Its proof holds if the target was down anyway. The step-down of db1 has just announced an interruption."""
    action, target = command.split()
    world.can_verify_services = False
    world.node_by_service[target] = "app1"
    if is_target_down:
        world.kill(target)
    failure_times_s = []

    def fails(name: str) -> bool:
        if is_hit := name == "app1" and world.health.get(name) is Health.DOWN:
            failure_times_s.append(asyncio.get_running_loop().time())
        return is_hit

    async with send_traffic(session, world, fails):
        run = await start_as_person(session, action, target)
        assert "service got worse" in await finish(run, Outcome.UNKNOWN if target == "db1" else Outcome.FAILED)
    assert failure_times_s[-1] - failure_times_s[0] < 5


async def test_the_wait_for_a_precondition_ends_when_clients_fail(session: Session, world: World) -> None:
    run = start_steps(session, make_step(), make_step(50, 20, precondition=WEIGHT_7))
    await asyncio.sleep(3)
    fail_requests(world)
    assert "step 2 was not started" in await finish(run, Outcome.FAILED)
    assert measure_duration_s(run) < 7


async def test_errors_that_are_counted_right_after_an_operation_do_not_fail_it(session: Session, world: World) -> None:
    """They are older than the operation, so its rollback would not end them."""
    run = start_steps(session, make_step(proof=WEIGHT_7), make_step(7, 20))
    await reach(run, 1)
    fail_requests(world)
    await session.refresh()
    set_weight(world, 7, after_s=0.8)
    assert "service got worse after step 1" in await finish(run, Outcome.PARTIAL)
