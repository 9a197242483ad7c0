"""Changes while the console cannot read lb1, which may still serve clients."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.planning.plan_storage import decode_plan, encode_plan
from console.change.runbook.batch import make_batch_runbook
from console.change.runbook.execution import RunbookRun
from console.cluster.snapshot import Admin
from console.cluster.views import BalancerView
from console.presentation.plans import present_result
from console.session import Session
from tests.change.action_cases import complete, read_all, start_confirmed
from tests.change.engine.runs import finish, reach, start_as_person
from tests.change.engine.test_service_guard import send_traffic
from tests.change.memory_session import memory_session
from tests.change.refusals import refusal
from tests.change.runbook.operator import Says, followed
from tests.memory import MemoryBalancer, World

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]

WEAK_CONFIRMATIONS = (Confirmation("a test"), Confirmation("a test", "app2"))
STOP_COMMAND = "app2: systemctl stop app2"


@asynccontextmanager
async def open_without_lb1(tmp_path: Path, *, holder: str = "") -> AsyncIterator[tuple[Session, World]]:
    """Without a `holder`, the cluster has no virtual address."""
    async with memory_session(tmp_path, failover=bool(holder)) as (session, world):
        world.pause("lb1")
        if holder == "lb2":
            world.vrrp_election.stopped_hosts.add("lb1")
        await read_all(session)
        yield session, world


async def run_action(session: Session, action: str, target: str = "app2") -> None:
    await complete(session, await session.wait_for_plan(action, target, {}))


@pytest.mark.parametrize(
    ("action", "target", "parameters"),
    [
        ("drain", "app2", {}),
        ("maint", "app2", {"persist": "yes"}),
        ("ready", "app2", {}),
        ("stop", "app2", {}),
        ("restart", "app2", {}),
        ("resize", "app2", {"cpus": 4}),
        ("set-weight", "app2", {"weight": 50}),
        ("remove-server", "app2", {}),
        ("add-server", "app4", {"hold": 1, "weight": 1}),
    ],
)
async def test_only_the_name_of_the_cluster_leaves_it_out(
    tmp_path: Path, action: str, target: str, parameters: dict[str, str | int]
) -> None:
    async with open_without_lb1(tmp_path, holder="lb2") as (session, world):
        plan = await session.wait_for_plan(action, target, parameters)
        assert decode_plan(encode_plan(plan)).text_to_type == session.cluster
        assert "It is unknown whether clients still use lb1" in " ".join(plan.notes[:2])
        assert "lb1" in present_result(plan).value
        for confirmation in WEAK_CONFIRMATIONS:
            run = session.start(plan, confirmation)
            await finish(run, Outcome.REFUSED)
            assert f"`--confirm {session.cluster}`" in run.events[-1].message
        assert not world.command_log
        await complete(session, plan)
        assert not [command for command in world.command_log if command.startswith("lb1")]


@pytest.mark.parametrize(
    ("before", "action", "state"),
    [("drain", "ready", Admin.READY), ("stop", "start", Admin.READY), ("ready", "maint", Admin.MAINT)],
)
async def test_a_new_console_leaves_it_out_and_the_advice_after_its_return_completes_the_change(
    tmp_path: Path, before: str, action: str, state: Admin
) -> None:
    async with memory_session(tmp_path) as (first, world):
        await run_action(first, before)
    world.pause("lb1")
    async with memory_session(tmp_path, name=first.cluster) as (session, _):
        await run_action(session, action)
    world.revive("lb1")
    async with memory_session(tmp_path, name=first.cluster) as (session, _):
        finding = next(finding for finding in session.snapshot.findings if finding.code == "pool-split")
        await run_action(session, *finding.fix_action.split())
        assert world.get_admin_states("app2") == {state}


@pytest.mark.parametrize("holder", ["", "lb1"])
@pytest.mark.parametrize("before", ["ready", "maint", "remove-server"])
async def test_a_server_that_may_have_its_clients_is_not_stopped(tmp_path: Path, before: str, holder: str) -> None:
    async with open_without_lb1(tmp_path, holder=holder) as (session, _):
        await finish(await start_as_person(session, before, "app2"), Outcome.PARTIAL if holder else Outcome.DONE)
        for action, parameters in (("stop", {}), ("restart", {}), ("resize", {"cpus": 4})):
            assert "lb1 may still serve clients" in refusal(session.make_plan(action, "app2", parameters))


async def test_the_refusal_names_the_move_after_which_the_stop_works(tmp_path: Path) -> None:
    async with open_without_lb1(tmp_path, holder="lb1") as (session, world):
        assert "`move-address lb1`" in refusal(session.make_plan("stop", "app2"))
        await run_action(session, "move-address", "lb1")
        await run_action(session, "stop")
        assert STOP_COMMAND in world.command_log


async def test_a_server_that_may_refuse_only_the_console_is_not_stopped(tmp_path: Path) -> None:
    """In maintenance, no load balancer tests it."""
    async with open_without_lb1(tmp_path) as (session, world):
        await run_action(session, "maint")
        world.kill("app2")
        await read_all(session)
        assert "lb1 may still serve clients" in refusal(session.make_plan("stop", "app2"))


async def test_a_server_that_is_down_is_restarted_but_not_a_silent_one(tmp_path: Path) -> None:
    async with open_without_lb1(tmp_path) as (session, world):
        world.pause("app2")
        await read_all(session)
        assert "lb1 may still serve clients" in refusal(session.make_plan("restart", "app2"))
        world.kill("app2")
        await read_all(session)
        await run_action(session, "restart")
        assert STOP_COMMAND in world.command_log


@pytest.mark.virtual_time(step_s=0.5)
async def test_a_server_that_answers_only_errors_is_restarted_also_after_a_long_drain(tmp_path: Path) -> None:
    def fails(name: str) -> bool:
        return name == "app2" and STOP_COMMAND not in world.command_log

    async with open_without_lb1(tmp_path) as (session, world), send_traffic(session, world, fails):
        world.set_sessions("app2", 1)
        await asyncio.sleep(15)
        run = start_confirmed(session, await session.wait_for_plan("restart", "app2", {}))
        await reach(run, 2)
        await asyncio.sleep(45)
        world.set_sessions("app2", 0)
        await finish(run, Outcome.DONE)


@pytest.mark.parametrize("event", ["has returned", "may still serve clients"])
async def test_nothing_is_stopped_if_it_returns_or_takes_the_address_during_the_run(tmp_path: Path, event: str) -> None:
    async with open_without_lb1(tmp_path, holder="lb2") as (session, world):
        world.set_sessions("app2", 3)
        run = start_confirmed(session, session.make_plan("restart", "app2"))
        await reach(run, 2)
        await asyncio.sleep(10)
        if event == "has returned":
            world.revive("lb1")
        else:
            world.vrrp_election.stopped_hosts = {"lb2"}
        await read_all(session)
        world.set_sessions("app2", 0)
        await finish(run, Outcome.FAILED)
        assert f"lb1 {event}" in run.events[-1].message
        assert STOP_COMMAND not in world.command_log
        assert world.get_admin_states("app2") == {Admin.READY}


async def test_worse_service_still_ends_the_run(tmp_path: Path) -> None:
    async def send_requests() -> None:
        while True:
            is_drained = world.get_admin_states("app2") != {Admin.READY}
            for name in ("app1", "app3"):
                world.add_requests(name, 10, 10 if is_drained else 0)
            await asyncio.sleep(0.05)

    async with open_without_lb1(tmp_path, holder="lb2") as (session, world), asyncio.TaskGroup() as tasks:
        clients = tasks.create_task(send_requests())
        await asyncio.sleep(10)
        run = start_confirmed(session, await session.wait_for_plan("restart", "app2", {}))
        await run.wait()
        clients.cancel()
    assert "service got worse" in run.events[-1].message
    assert STOP_COMMAND not in world.command_log


@pytest.mark.parametrize("was_left_out", [False, True])
@pytest.mark.parametrize(("verb", "state"), [("resume", Admin.MAINT), ("undo", Admin.READY)])
async def test_an_interrupted_run_continues_without_it(
    tmp_path: Path, verb: str, state: Admin, was_left_out: bool
) -> None:
    async with memory_session(tmp_path, failover=True) as (first, world):
        world.vrrp_election.stopped_hosts.add("lb1")
        if was_left_out:
            world.pause("lb1")
        await read_all(first)
        run = start_confirmed(first, first.make_plan("stop", "app2"))
        world.balancers["lb2"].before_command_hook = lambda _: run.stop("SIGHUP")
        await finish(run, Outcome.PARTIAL)
    world.pause("lb1")
    async with memory_session(tmp_path, name=first.cluster, failover=True) as (session, _):
        recover = getattr(session, verb)
        for confirmation in WEAK_CONFIRMATIONS:
            await finish(recover(run.id, confirmation), Outcome.REFUSED)
        shown = await session.read_recovery_plan(run.id, roll_back=verb == "undo")
        required = session.find_required_confirmation(shown, run.id)
        assert required.text_to_type == session.cluster
        await finish(recover(run.id, required.confirm("a test", session.cluster), shown), Outcome.DONE)
        assert world.balancers["lb2"].admin_states["app", "app2"] is state


async def test_a_resume_stops_no_server_that_may_have_its_clients(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = start_confirmed(session, session.make_plan("stop", "app2"))
        world.balancers["lb2"].before_command_hook = lambda _: run.stop("SIGHUP")
        await finish(run, Outcome.PARTIAL)
        world.pause("lb1")
        assert "lb1 may still serve clients" in refusal(await session.read_recovery_plan(run.id, roll_back=False))


@pytest.mark.parametrize("is_resume", [False, True])
async def test_a_new_console_waits_for_a_first_read_that_fails_late(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_resume: bool
) -> None:
    async def look_slowly(balancer: MemoryBalancer) -> BalancerView:
        await asyncio.sleep(60 if balancer.name == "lb1" else 0)
        return await look(balancer)

    async with memory_session(tmp_path) as (first, world):
        run = start_confirmed(first, first.make_plan("maint", "app2"))
        world.balancers["lb2"].before_command_hook = lambda _: run.stop("SIGHUP")
        await finish(run, Outcome.PARTIAL)
    look = MemoryBalancer.look
    monkeypatch.setattr(MemoryBalancer, "look", look_slowly)
    async with memory_session(tmp_path, name=first.cluster) as (session, _):
        if is_resume:
            plan = await session.read_recovery_plan(run.id, roll_back=False)
        else:
            plan = await session.wait_for_plan("ready", "app2", {})
    assert (plan.unreachable_balancers, plan.blocking_checks) == (("lb1",), ())


async def test_a_runbook_leaves_it_out_in_each_stage(tmp_path: Path) -> None:
    async with open_without_lb1(tmp_path, holder="lb2") as (session, world):
        runbook = make_batch_runbook(session.snapshot, "restart", ("app1", "app2"))
        run = await RunbookRun.start(session, Says(), runbook, runbook.resolve_values({}), "a test")
        _, events = await followed(run)
        assert [event.plan.text_to_type for event in events if event.plan] == [session.cluster] * 2
        assert STOP_COMMAND in world.command_log
        assert world.get_admin_states("app2") == {Admin.READY}
