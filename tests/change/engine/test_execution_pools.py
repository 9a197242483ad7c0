"""Servers that join, leave and change weight on two balancers: in all places, or undone in all."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Run
from console.change.operations.pools.persist_option import TEMPORARY
from console.change.values.events import EventKind
from console.cluster.snapshot import Admin
from console.ports.protocols import Refused
from console.session import Session
from tests.change.action_cases import Example, parametrize_examples, start_confirmed
from tests.change.engine.runs import DRAIN_ONLY, YES, finished, last
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

EVERYWHERE = {(balancer, backend) for balancer in ("lb1", "lb2") for backend in ("app", "web")}
EACH = parametrize_examples("app")


def picture(world: World) -> list[Any]:
    """All that the balancers were told, to compare before with after."""
    return [(b.admin_states, b.weights, b.addresses, b.health_checked_servers) for b in world.balancers.values()]


def copied(world: World) -> list[Any]:
    return [tuple(known.copy() for known in balancer) for balancer in picture(world)]


async def at(run: Run, does: str, then: Callable[[], None]) -> None:
    """Do something as soon as a step of these words begins, or its command is told."""
    async for event in run.follow():
        if event.kind is EventKind.STEP_STARTED and does in event.message:
            then()
            return
    raise AssertionError(f"{last(run)}, and never {does!r}")


async def change(session: Session, action: str, target: str, given: dict[str, Any]) -> Run:
    return session.start(session.make_plan(action, target, given), YES)


async def test_a_spare_server_joins_everywhere_by_rising_weights_and_is_counted(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        assert [spare.name for spare in session.snapshot.spare_servers] == ["app4"]
        run = await change(session, "add-server", "app4", {"hold": 1})
        assert await finished(run) is Outcome.DONE
        assert (world.get_pool_entries("app4"), world.get_admin_states("app4"), world.get_weights("app4")) == (
            EVERYWHERE,
            {Admin.READY},
            {100},
        )
        assert [command for command in world.command_log if command.startswith("lb1") and "app/" in command][:-1] == [
            "lb1: add server app/app4 app4:8080 check inter 500ms fall 2 rise 2 weight 10",
            "lb1: enable health app/app4",
            "lb1: set server app/app4 state drain",
            "lb1: set server app/app4 state ready",
            "lb1: set server app/app4 weight 50",
            "lb1: set server app/app4 weight 100",
        ]
        snapshot = await session.refresh()
        assert (snapshot.fault_tolerance.app_servers, snapshot.spare_servers) == (3, ())


async def test_a_server_leaves_everywhere_and_a_spare_one_is_a_spare_again(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        before = copied(world)
        assert await finished(await change(session, "add-server", "app4", {"hold": 1})) is Outcome.DONE
        await session.refresh()
        run = await change(session, "remove-server", "app4", {})
        assert await finished(run) is Outcome.DONE
        assert picture(world) == before
        assert [spare.name for spare in (await session.refresh()).spare_servers] == ["app4"]


async def test_a_weight_reaches_every_place(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        assert await finished(await change(session, "set-weight", "app2", {"weight": 30})) is Outcome.DONE
        assert (world.get_weights("app2"), world.get_weights("app1")) == ({30}, {100})


@EACH
async def test_when_the_second_balancer_refuses_everything_is_as_it_was(
    tmp_path: Path, action: str, example: Example
) -> None:
    async with memory_session(tmp_path) as (session, world):
        plan = await example.prepare(session, action)
        before = copied(world)
        world.refuse_changes("lb2")
        run = start_confirmed(session, plan)
        assert await finished(run) is Outcome.FAILED
        assert last(run) == "lb2: Permission denied. Rolled back; no changes remain"
        assert picture(world) == before


@EACH
async def test_a_lost_answer_to_what_happened_is_done(tmp_path: Path, action: str, example: Example) -> None:
    async with memory_session(tmp_path) as (session, world):
        plan = await example.prepare(session, action)
        world.drop_responses("lb2", applied=True)
        run = start_confirmed(session, plan)
        assert await finished(run) is Outcome.DONE
        assert EventKind.UNKNOWN in [event.kind for event in run.events]


@EACH
async def test_a_lost_answer_to_what_never_happened_is_undone_everywhere(
    tmp_path: Path, action: str, example: Example
) -> None:
    async with memory_session(tmp_path) as (session, world):
        plan = await example.prepare(session, action)
        before = copied(world)
        world.drop_responses("lb2", applied=False)
        run = start_confirmed(session, plan)
        assert await finished(run) is Outcome.FAILED
        assert last(run).endswith("Rolled back; no changes remain")
        assert picture(world) == before


LATE = pytest.mark.parametrize(
    ("action", "target", "given", "command"),
    [
        ("add-server", "app4", {"hold": 1}, "enable health web/app4"),
        ("add-server", "app4", {"hold": 1}, "set server app/app4 state drain"),
        ("add-server", "app4", {"hold": 1}, "set server web/app4 state ready"),
        ("add-server", "app4", {"hold": 1}, "set server app/app4 weight 50"),
        ("add-server", "app4", {"hold": 1}, "set server web/app4 weight 100"),
        ("remove-server", "app2", {}, "set server app/app2 state maint"),
        ("remove-server", "app2", {}, "del server web/app2"),
        ("set-weight", "app2", {"weight": 30}, "set server web/app2 weight 30"),
    ],
)


@LATE
async def test_a_second_balancer_that_refuses_in_mid_plan_takes_every_step_back(
    tmp_path: Path, action: str, target: str, given: dict[str, Any], command: str
) -> None:
    async with memory_session(tmp_path) as (session, world):
        before = copied(world)

        def refuse(told: str) -> None:
            if told == command:
                raise Refused("lb2: it is the wrong moment")

        world.balancers["lb2"].before_command_hook = refuse
        run = await change(session, action, target, given)
        assert await finished(run) is Outcome.FAILED
        assert last(run) == "lb2: it is the wrong moment. Rolled back; no changes remain"
        assert picture(world) == before


@LATE
async def test_a_second_balancer_that_dies_in_mid_plan_leaves_an_unknown_that_says_where(
    tmp_path: Path, action: str, target: str, given: dict[str, Any], command: str
) -> None:
    async with memory_session(tmp_path) as (session, world):
        before = copied(world)

        def die(told: str) -> None:
            if told == command:
                world.kill("lb2")

        world.balancers["lb2"].before_command_hook = die
        run = await change(session, action, target, given)
        assert await finished(run) is Outcome.UNKNOWN
        assert (
            "could not be rolled back: cannot send the command to lb2: connection refused; lb2 cannot be read"
            in last(run)
        )
        assert picture(world)[0] == before[0], "lb1 was rolled back"


async def test_a_server_that_its_balancers_do_not_find_up_gets_no_traffic_and_is_gone_again(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = await change(session, "add-server", "app4", {"hold": 1})
        await at(run, "health-check app4", lambda: world.kill("app4"))
        assert await finished(run) is Outcome.FAILED
        assert not [command for command in world.command_log if "app4 state ready" in command]
        assert world.get_pool_entries("app4") == set()


async def test_a_server_that_fails_requests_is_stopped_at_once_and_gone_again(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.fail_requests("app4")
        run = await change(session, "add-server", "app4", {"hold": 1})
        assert await finished(run) is Outcome.FAILED
        assert last(run) == "app4 has failed 28 of its 28 requests. Rolled back; no changes remain"
        assert world.get_pool_entries("app4") == set()


async def test_a_server_that_answers_much_slower_than_the_others_is_gone_again(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = await change(session, "add-server", "app4", {"hold": 1})
        await at(run, "make app4 ready", lambda: world.check_latency_ms.update(app4=100.0))
        assert await finished(run) is Outcome.FAILED
        assert "app4 answers in 100 ms; the limit from the other servers is 59 ms" in last(run)
        assert world.get_pool_entries("app4") == set()


async def test_a_stop_between_two_weights_leaves_the_server_where_it_is(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = await change(session, "add-server", "app4", {"hold": 1})
        await at(run, "make app4 ready at weight 10", lambda: run.stop("SIGHUP"))
        assert await finished(run) is Outcome.PARTIAL
        assert last(run).startswith(
            "stopped by SIGHUP after step 3 of 6. Completed steps remain; `watchkeeper journal resume "
        )
        assert (world.get_weights("app4"), world.get_admin_states("app4")) == ({10}, {Admin.READY})


async def test_a_server_whose_joining_was_stopped_goes_on_joining(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        stopped = await change(session, "add-server", "app4", {"hold": 1})
        await at(stopped, "add app4 in maintenance to every backend", lambda: stopped.stop("SIGHUP"))
        assert await finished(stopped) is Outcome.PARTIAL
        run = session.resume(stopped.id, YES)
        assert await finished(run) is Outcome.DONE, last(run)
        assert (world.get_weights("app4"), world.get_admin_states("app4")) == ({100}, {Admin.READY})
        assert session.list_unfinished_runs() == []


async def test_a_plan_to_join_that_a_reload_overtook_is_refused(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        plan = session.make_plan("add-server", "app4")
        world.reload("lb1")
        run = session.start(plan, YES)
        assert await finished(run) is Outcome.REFUSED
        assert "lb1 process was 100, is 101" in last(run)
        assert world.command_log == []


async def test_a_drain_that_a_reload_forgot_is_a_finding_until_it_is_set_again(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        assert await finished(await change(session, "drain", "app2", DRAIN_ONLY)) is Outcome.DONE
        world.reload("lb1")
        [lost] = [f for f in (await session.refresh()).findings if f.code == "drain-lost"]
        action, _, target = lost.fix_action.partition(" ")
        assert await finished(await change(session, action, target, {})) is Outcome.DONE
        assert not [f for f in (await session.refresh()).findings if f.code == "drain-lost"]
        assert world.get_admin_states("app2") == {Admin.MAINT}


async def test_a_drain_that_a_reload_forgot_is_let_be_by_making_it_ready(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        assert await finished(await change(session, "drain", "app2", DRAIN_ONLY)) is Outcome.DONE
        for balancer in ("lb1", "lb2"):
            world.reload(balancer)
        assert [f.fix_action for f in (await session.refresh()).findings if f.code == "drain-lost"] == ["drain app2"]
        plan = session.make_plan("ready", "app2")
        assert [f.code for f in session.snapshot.findings if f.code == "drain-lost"] == ["drain-lost"]
        assert [step.command for step in plan.steps] == [""]
        assert await finished(session.start(plan, YES)) is Outcome.DONE
        assert not [f for f in (await session.refresh()).findings if f.code == "drain-lost"]


async def test_a_server_that_one_balancer_lost_at_a_reload_joins_it_again(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        assert await finished(await change(session, "add-server", "app4", {"hold": 1, **TEMPORARY})) is Outcome.DONE
        world.reload("lb2")
        snapshot = await session.refresh()
        [lacks] = {f.fix_action for f in snapshot.findings if f.code == "pool-membership"}
        assert lacks == "add-server app4"
        assert await finished(await change(session, "add-server", "app4", {"hold": 1})) is Outcome.DONE
        assert world.get_pool_entries("app4") == EVERYWHERE
