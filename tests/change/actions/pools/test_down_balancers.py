"""Pool changes while one load balancer is down, and what is reported when it returns."""

import asyncio
from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation, Run
from console.change.operations.pools.persist_option import TEMPORARY
from console.change.planning.plan_storage import decode_plan, encode_plan
from console.change.planning.registry import find_action
from console.cluster.snapshot import Admin, Health
from console.session import Session
from tests.change.memory_session import memory_session
from tests.cluster.pictures import calm, with_balancer
from tests.memory import World

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]

UNTYPED, TYPED = Confirmation("a test"), Confirmation("a test", typed_text="app2")


async def finish(run: Run, expected: Outcome = Outcome.DONE) -> str:
    assert await asyncio.wait_for(run.wait(), 60) is expected, run.events[-1].message
    return run.events[-1].message


def start_again(world: World) -> None:
    world.reload("lb2")
    world.revive("lb2")


async def read_codes(session: Session) -> set[str]:
    return {finding.code for finding in (await session.refresh("app2")).findings}


@pytest.mark.parametrize(
    ("action", "target", "parameters", "code"),
    [
        ("drain", "app2", {}, "pool-split"),
        ("maint", "app2", {"persist": "yes"}, "pool-split"),
        ("stop", "app2", {}, "pool-split"),
        ("set-weight", "app2", {"weight": 50}, "weights-differ"),
        ("remove-server", "app2", {}, "pool-membership"),
        ("add-server", "app4", {"hold": 1, "weight": 1}, "pool-membership"),
    ],
)
async def test_a_change_needs_a_typed_confirmation_and_the_difference_is_reported(
    tmp_path: Path, action: str, target: str, parameters: dict[str, str | int], code: str
) -> None:
    async with memory_session(tmp_path / "first") as (session, world):
        world.kill("lb2")
        await session.refresh(target)
        plan = session.make_plan(action, target, parameters)
        assert decode_plan(encode_plan(plan)) == plan
        assert "lb2 is down and will not be changed" in plan.impact.summary
        assert plan.text_to_type == (None if action == "add-server" else target)
        await finish(session.start(plan, Confirmation("a test", typed_text=target)))
        assert not [command for command in world.command_log if command.startswith("lb2")]
        start_again(world)
        assert code in await read_codes(session)
    async with memory_session(tmp_path / "later", name=session.cluster) as (later, _):
        assert code in await read_codes(later)


@pytest.mark.parametrize("action", ["drain", "restart"])
@pytest.mark.parametrize(("other", "age_s"), [(Health.DOWN, 0.1), (Health.UNKNOWN, 0.1), (Health.UP, 6.0)])
def test_it_needs_recent_proof_and_another_load_balancer(action: str, other: Health, age_s: float) -> None:
    snapshot = with_balancer(with_balancer(calm(), "lb1", health=other), "lb2", health=Health.DOWN, age_s=age_s)
    found = find_action(action)
    assert "health of lb2" in [
        check.name for check in found.make_plan(snapshot, "app2", found.parse_parameters({})).blocking_checks
    ]


async def test_a_server_that_was_started_meanwhile_has_lost_no_drain(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await finish(session.start(session.make_plan("stop", "app2", TEMPORARY), TYPED))
        world.kill("lb2")
        await session.refresh("app2")
        await finish(session.start(session.make_plan("start", "app2"), TYPED))
        start_again(world)
        assert world.get_admin_states("app2") == {Admin.READY}
        assert not {"drain-lost", "pool-split"} & await read_codes(session)


async def test_a_lost_drain_ends_when_another_console_makes_the_server_ready(tmp_path: Path) -> None:
    async with memory_session(tmp_path / "first") as (session, world):
        await finish(session.start(session.make_plan("maint", "app2", TEMPORARY), TYPED))
        world.reload("lb2")
        assert "drain-lost" in await read_codes(session)
        async with memory_session(tmp_path / "other", name=session.cluster) as (other, _):
            await finish(other.start(other.make_plan("ready", "app2"), TYPED))
        assert "drain-lost" not in await read_codes(session)


async def test_nothing_is_stopped_after_it_has_returned(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.kill("lb2")
        await session.refresh("app2")
        world.balancers["lb1"].before_command_hook = lambda _: world.revive("lb2")
        run = session.start(session.make_plan("restart", "app2"), TYPED)
        assert "lb2 is no longer down" in await finish(run, Outcome.FAILED)
        assert "app2: systemctl stop app2" not in world.command_log
        assert world.get_admin_states("app2") == {Admin.READY}


@pytest.mark.parametrize("alone_drains", [False, True])
@pytest.mark.parametrize(("verb", "admin"), [("resume", Admin.MAINT), ("undo", Admin.READY)])
async def test_an_interrupted_run_continues_without_it(
    tmp_path: Path, verb: str, admin: Admin, alone_drains: bool
) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.balancers["lb1"].supports_only_maint = alone_drains
        await session.refresh("app2")
        run = session.start(session.make_plan("stop", "app2", {"deadline": 2, "at-deadline": "wait"}), TYPED)
        world.balancers["lb2"].before_command_hook = lambda _: run.stop("SIGHUP")
        await finish(run, Outcome.PARTIAL)
        world.kill("lb2")
        await session.refresh("app2")
        commands = "\n".join(step.command for step in session.load_interrupted_plan(run.id).steps)
        assert "lb1: " in commands
        assert "lb2: " not in commands
        if verb == "resume":  # the rollback takes nothing away
            assert "Type app2" in await finish(session.resume(run.id, UNTYPED), Outcome.REFUSED)
        await finish(getattr(session, verb)(run.id, TYPED))
        assert world.balancers["lb1"].admin_states["app", "app2"] is admin


@pytest.mark.parametrize("action", ["restart", "stop", "resize"])
async def test_a_server_is_not_stopped_if_no_load_balancer_can_be_read(tmp_path: Path, action: str) -> None:
    async with memory_session(tmp_path) as (first, world):
        world.pause("lb1")
        world.pause("lb2")
    async with memory_session(tmp_path, name=first.cluster) as (session, _):
        plan = session.make_plan(action, "app2", {"cpus": 4} if action == "resize" else {})
        assert [check.name for check in plan.blocking_checks] == [f"app2 in the backends of lb{n}" for n in (1, 2)]
        assert plan.impact.summary == "unknown: no load balancer can be read"
