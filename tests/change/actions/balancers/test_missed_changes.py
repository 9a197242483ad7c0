"""A load balancer that was down during a change has it from its start, or the start is not safe."""

from pathlib import Path

import pytest

from console.cluster.snapshot import Admin
from console.session import Session
from tests.change.action_cases import complete
from tests.change.actions.balancers.pair import make_plan, run_action
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


async def stop_by_hand(session: Session, *names: str) -> None:
    for name in names:
        await session.plugins.get_service(name).turn("stop")
    await session.refresh()


def describe(world: World, name: str) -> tuple[object, ...]:
    balancer = world.balancers[name]
    return dict(balancer.admin_states), dict(balancer.weights), dict(balancer.config_lines)


@pytest.mark.parametrize("failover", [False, True])
async def test_it_gets_every_missed_change_and_keeps_it_through_a_reload(tmp_path: Path, failover: bool) -> None:
    async with memory_session(tmp_path / "first", failover=failover) as (session, world):
        await run_action(session, "maint", "app1")
        await stop_by_hand(session, "lb1")
        await run_action(session, "ready", "app1")
        await run_action(session, "add-server", "app4", hold=1)
        await run_action(session, "remove-server", "app3")
        await run_action(session, "set-weight", "app1", weight=7)
        await run_action(session, "drain", "app2")
    async with memory_session(tmp_path / "second", name=session.cluster, failover=failover) as (session, world):
        plan = await make_plan(session, "start", "lb1")
        assert plan.text_to_type is None, plan.impact.summary
        await complete(session, plan)
        assert describe(world, "lb1") == describe(world, "lb2")
        world.reload("lb1")
        assert describe(world, "lb1") == describe(world, "lb2")


@pytest.mark.parametrize("has_peer", [True, False])
async def test_a_held_server_is_disabled_before_the_service_starts(tmp_path: Path, has_peer: bool) -> None:
    async with memory_session(tmp_path) as (session, world):
        await stop_by_hand(session, "lb1")
        await run_action(session, "maint", "app2")
        if not has_peer:
            await stop_by_hand(session, "lb2")
        world.command_log.clear()
        await run_action(session, "start", "lb1")
        write, start, *_ = world.command_log
        assert (write.startswith("lb1: write app/app2"), "systemctl start" in start) == (True, True)
        assert world.balancers["lb1"].admin_states["web", "app2"] is Admin.MAINT


@pytest.mark.parametrize(("refusal", "persist"), [("read-only", "yes"), ("", "no")])
async def test_a_start_that_lets_clients_reach_a_held_server_is_not_safe(
    tmp_path: Path, refusal: str, persist: str
) -> None:
    async with memory_session(tmp_path) as (session, world):
        await stop_by_hand(session, "lb1")
        await run_action(session, "maint", "app2")
        world.balancers["lb1"].config_read_only_reason = refusal
        plan = await make_plan(session, "start", "lb1", persist=persist)
        assert plan.text_to_type == "lb1"
        assert "for a moment, they can reach app2" in plan.impact.summary
        await complete(session, plan)
        assert world.get_admin_states("app2") == {Admin.MAINT}
