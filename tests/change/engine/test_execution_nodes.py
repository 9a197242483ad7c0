"""A node that is turned: out of its work, proved by what is read inside it; and where it stays when it fails."""

import asyncio
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from console.base.values.outcome import Outcome
from console.change.actions.sizes import resize
from console.change.engine.run import Confirmation, Run
from console.change.engine.sender import OPERATION_TIMEOUT_S
from console.change.values.events import EventKind
from console.cluster.snapshot import Admin, Health, Size
from console.cluster.views import HealthView
from console.session import Session
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

GIB = 2**30


async def carried_out(session: Session, action: str, target: str, **given: str | int | float) -> tuple[Outcome, Run]:
    plan = session.make_plan(action, target, given)
    run = session.start(plan, Confirmation("a test", typed_text=plan.text_to_type))
    return await asyncio.wait_for(run.wait(), 300), run


def turned(world: World) -> list[str]:
    return [command for command in world.command_log if "systemctl" in command or "resize" in command]


async def test_a_server_is_resized_while_it_is_out_of_every_pool_and_is_back_afterwards(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        outcome, _ = await carried_out(session, "resize", "app2", cpus=4.0)
        assert outcome is Outcome.DONE
        assert world.sizes["app2"].cpus == 4.0
        assert world.get_admin_states("app2") == {Admin.READY}
        stopped = world.command_log.index("app2: systemctl stop app2")
        assert all("state ready" not in command for command in world.command_log[:stopped])
        assert turned(world) == [
            "app2: systemctl stop app2",
            "app2: resize cpus=4.0",
            "app2: systemctl start app2",
        ]


async def test_the_primary_hands_over_and_comes_back_as_a_secondary_of_the_new_size(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        outcome, run = await carried_out(session, "resize", "db1", memory=8 * GIB)
        assert outcome is Outcome.DONE, run.events[-1].message
        assert world.primary != "db1"
        assert world.sizes["db1"] == Size(
            cpus=2.0, memory_bytes=8 * GIB, cache_bytes=resize.compute_default_cache_bytes(8 * GIB)
        )


async def test_a_size_that_was_promised_and_not_taken_is_found_and_everything_is_undone(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.nodes_ignoring_resize.add("app2")
        outcome, run = await carried_out(session, "resize", "app2", cpus=4.0)
        assert outcome is Outcome.FAILED
        assert "app2 has 2 cpus, 4 GiB of memory, 8 workers, not yet 4 cpus" in run.events[-1].message
        assert world.get_admin_states("app2") == {Admin.READY}
        assert "app2" not in world.stopped_nodes


async def test_who_is_needed_by_then_is_not_stopped(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.election_duration_s = 0.2
        handed_over = world.subscribe()
        running = asyncio.create_task(carried_out(session, "restart", "db1"))
        await asyncio.wait_for(handed_over.wait(), 10)
        world.kill("db3")
        outcome, run = await running
        assert outcome is Outcome.UNKNOWN  # the step-down stays
        assert turned(world) == []  # a stop that was not sent needs no rollback
        assert "step 2 was not started: down or behind, but needed without db1: db3" in run.events[-1].message


async def test_a_slow_stop_has_the_time_of_its_step(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.service_start_stop_delay_s = OPERATION_TIMEOUT_S + 1
        outcome, run = await carried_out(session, "restart", "db2")
        assert outcome is Outcome.DONE, run.events[-1].message
        assert EventKind.UNKNOWN not in [event.kind for event in run.events]


async def test_a_server_that_does_not_start_again_stays_out_of_the_pools_and_that_is_said(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.unstartable_nodes.add("app2")
        outcome, run = await carried_out(session, "restart", "app2")
        assert outcome is Outcome.UNKNOWN
        assert world.get_admin_states("app2") == {Admin.MAINT}
        assert "app2: job failed, see its log" in run.events[-1].message
        assert "step 5 could not be rolled back" in run.events[-1].message


async def test_a_wait_says_what_it_expects_and_a_server_that_was_down_is_not_awaited_twice(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        broken = HealthView(server="app2", health=Health.DOWN, reason="HTTP 502")
        health = session.plugins.get_health_check("app2")
        look = health.look

        async def fail_on_app2(server: str, *address: Any) -> HealthView:
            return broken if server == "app2" else await look(server, *address)

        with patch.object(health, "look", fail_on_app2):
            await session.refresh("app2")
            outcome, run = await carried_out(session, "restart", "app2")
        messages = [event.message for event in run.events]
        unmet = "app2 is down: HTTP 502 (expected: app2 passes its health check)"
        assert f"waiting: {unmet}" in messages
        assert "app2 was down before the run, so it is not waited for" in messages
        assert (outcome, messages[-1]) == (
            Outcome.FAILED,
            f"timed out after 90 s: {unmet}. Rolled back; no changes remain",
        )
        assert (world.stopped_nodes, world.get_admin_states("app2")) == (set(), {Admin.READY})


async def test_a_stopped_server_stays_out_until_it_is_started(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        outcome, run = await carried_out(session, "stop", "app2")
        assert outcome is Outcome.DONE, run.events[-1].message
        assert (world.stopped_nodes, world.get_admin_states("app2")) == ({"app2"}, {Admin.MAINT})
        assert [hold.target for hold in (await session.refresh()).holds] == ["app2"], "other consoles show it"
        assert not session.make_plan("stop", "app2").steps, "no change needed"
        outcome, run = await carried_out(session, "start", "app2")
        assert outcome is Outcome.DONE, run.events[-1].message
        assert (world.stopped_nodes, world.get_admin_states("app2")) == (set(), {Admin.READY})
        assert not (await session.refresh()).holds


async def test_a_server_that_another_operator_keeps_in_maintenance_stays_there(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        for action in ("maint", "stop", "start"):
            outcome, run = await carried_out(session, action, "app2")
            assert outcome is Outcome.DONE, run.events[-1].message
            await session.refresh("app2")
        assert (world.stopped_nodes, world.get_admin_states("app2")) == (set(), {Admin.MAINT})
        assert [(hold.target, hold.stopped) for hold in session.snapshot.holds] == [("app2", False)]


async def test_a_server_whose_service_was_started_by_hand_only_needs_traffic_again(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await carried_out(session, "stop", "app2")
        world.stopped_nodes.clear()
        await session.refresh("app2")
        unhealthy = session.make_plan("start", "app2")
        assert [check.name for check in unhealthy.blocking_checks] == ["health of app2"]
        world.revive("app2")
        await session.refresh("app2")
        assert [step.description for step in session.make_plan("start", "app2").steps] == [
            "make app2 ready on every load balancer",
            "enable app2 in the configuration",
        ]


async def test_the_primary_steps_down_before_it_is_stopped_and_returns_as_a_secondary(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        outcome, run = await carried_out(session, "stop", "db1")
        assert outcome is Outcome.DONE, run.events[-1].message
        assert (world.stopped_nodes, world.primary != "db1") == ({"db1"}, True)
        outcome, run = await carried_out(session, "start", "db1")
        assert outcome is Outcome.DONE, run.events[-1].message
        assert turned(world) == ["db1: systemctl stop db1", "db1: systemctl start db1"]
        await session.refresh("db1")
        assert not session.make_plan("start", "db1").steps, "no change needed"


async def test_a_service_that_does_not_start_is_as_before(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await session.plugins.get_service("app2").turn("stop")
        await session.refresh("app2")
        world.unstartable_nodes.add("app2")
        outcome, run = await carried_out(session, "start", "app2")
        assert outcome is Outcome.FAILED
        assert "app2: job failed, see its log. Rolled back" in run.events[-1].message
        assert "app2" in world.stopped_nodes


async def test_a_set_without_a_majority_gets_its_members_back_without_the_lease(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        for member in ("db1", "db2"):
            await session.plugins.get_service(member).turn("stop")
        await session.refresh("db1", "db2")
        plan = session.make_plan("start", "db1")
        run = session.start(plan, Confirmation("a test", typed_text=session.cluster, without_lease=True))
        assert await asyncio.wait_for(run.wait(), 300) is Outcome.DONE, run.events[-1].message
