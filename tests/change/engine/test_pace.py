"""A run reads side by side and ends its waits on readings, but decides on no older data for that."""

import asyncio
import time
from itertools import pairwise
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import pytest

from console.base.system.waiting import POLL_INTERVAL_S
from console.base.values.outcome import Outcome
from console.change.engine.run import Run
from console.change.engine.service_guard import ERROR_REPORTING_DELAY_S
from console.change.values.events import EventKind
from console.cluster.snapshot import Admin
from console.cluster.snapshot.questions import StopQuestion
from console.ports.protocols import Refused
from console.session import Session
from console.watch.polling.polling import REFRESH_TIMEOUT_S
from tests.change.engine.runs import NAMED, reach, start_as_person
from tests.change.engine.test_service_guard import send_traffic
from tests.change.memory_session import memory_session
from tests.memory.world import STICKY_BY_BACKEND

pytestmark = pytest.mark.virtual_time

STOP_TEST = StopQuestion("app2")


def delay_calls(owner: object, method: str, delay_s: float) -> list[float]:
    """Return the list that gets the start of each call."""
    original = getattr(owner, method)
    starts: list[float] = []

    async def call(*arguments: Any, **options: Any) -> Any:
        starts.append(time.monotonic())
        await asyncio.sleep(delay_s)
        return await original(*arguments, **options)

    vars(owner)[method] = call
    return starts


async def test_a_quick_inspection_adds_no_read_and_no_time(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        reads = delay_calls(session.poller, "read_sources", 0.5)
        inspections = delay_calls(session.poller.inspector, "read", 0.3)
        snapshot = await session.poller.inspect_and_refresh(STOP_TEST, STOP_TEST, None)
        assert (len(reads), len(inspections)) == (1, 1)
        assert time.monotonic() - inspections[0] == pytest.approx(0.5, abs=0.05)
        assert snapshot.get_inspection(STOP_TEST).answer


async def test_the_states_are_read_again_after_a_slow_inspection(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        reads = delay_calls(session.poller, "read_sources", 0.1)
        inspections = delay_calls(session.poller.inspector, "read", 3.0)
        await session.poller.inspect_and_refresh(STOP_TEST)
        assert reads[-1] >= inspections[-1] + 3.0


async def test_an_inspection_that_began_with_outdated_states_is_repeated(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        reads = delay_calls(session.poller, "read_sources", 0.5)
        inspections = delay_calls(session.poller.inspector, "read", 0.1)
        await session.plugins.services["app2"].turn("stop")
        await session.poller.inspect_and_refresh(STOP_TEST)
        assert reads[0] + 0.5 <= inspections[-1] < reads[-1]


async def test_a_plan_does_not_wait_for_the_search_for_old_data(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        searches = delay_calls(session.plugins.replica_set, "list_old_data", REFRESH_TIMEOUT_S / 2)
        await session.refresh_for_plan("drain", "app2")
        assert not searches
        await session.refresh()
        assert searches


async def test_a_plan_reads_the_states_once_and_then_asks_the_hosts(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        reads = delay_calls(session.poller, "read_sources", 0.1)
        snapshot = await session.refresh_for_plan("stop", "app2")
        assert len(reads) == 1
        assert snapshot.get_inspection(STOP_TEST).answer


async def test_the_proof_of_a_stop_is_read_at_once(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        await session.refresh_for_plan("stop", "app2")
        run = session.start(session.make_plan("stop", "app2"), NAMED)
        assert await run.wait() is Outcome.DONE
        sent, proved = (event.at for event in run.events if event.step == len(run.plan.steps))
        assert (proved - sent).total_seconds() < 2 * POLL_INTERVAL_S


async def measure_longest_wait_s(session: Session, action: str) -> float:
    """The longest time between two events of a run."""
    run = await start_as_person(session, action, "app2")
    assert await run.wait() is Outcome.DONE
    return max((later.at - earlier.at).total_seconds() for earlier, later in pairwise(run.events))


async def test_enough_successes_end_the_watch_of_a_step(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, lambda _: False):
        assert await measure_longest_wait_s(session, "drain") < ERROR_REPORTING_DELAY_S
        assert await measure_longest_wait_s(session, "ready") < ERROR_REPORTING_DELAY_S


def find_event_time_s(run: Run, step: int, kind: EventKind) -> float:
    return next(event.at.timestamp() for event in run.events if (event.step, event.kind) == (step, kind))


async def test_one_wait_proves_a_drain_and_the_maintenance_after_it(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, lambda _: False, 1, 2.0):
        run = await start_as_person(session, "restart", "app2")
        assert await run.wait() is Outcome.DONE
        drain_s, _, maint_s, _, stop_s = (find_event_time_s(run, step, EventKind.STEP_STARTED) for step in range(1, 6))
        assert maint_s - drain_s < ERROR_REPORTING_DELAY_S / 2
        assert stop_s - maint_s > ERROR_REPORTING_DELAY_S - POLL_INTERVAL_S


async def test_maintenance_needs_no_second_wait_if_no_client_can_reach_the_drained_server(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(STICKY_BY_BACKEND, "web", False)
    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, lambda _: False):
        run = await start_as_person(session, "restart", "app2")
        assert await run.wait() is Outcome.DONE
        assert run.plan.steps[3].op.stopped_service
        proved_s = find_event_time_s(run, 3, EventKind.STEP_VERIFIED)
        assert find_event_time_s(run, 4, EventKind.STEP_STARTED) - proved_s < POLL_INTERVAL_S


async def test_few_requests_do_not_end_the_watch_of_a_step(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, lambda _: False, 1, 2.0):
        run = await start_as_person(session, "drain", "app2")
        assert await run.wait() is Outcome.DONE
        held_at = next(record.at for record in session.journal.read_records() if record.kind == "hold.begun")
        watched_s = held_at.timestamp() - find_event_time_s(run, 3, EventKind.STEP_STARTED)
        assert watched_s > ERROR_REPORTING_DELAY_S - 2 * POLL_INTERVAL_S


@pytest.mark.parametrize(("count", "interval_s"), [(10, 0.05), (1, 0.5)], ids=["busy", "quiet"])
async def test_a_server_is_not_stopped_if_its_peers_fail_without_it(
    tmp_path: Path, count: int, interval_s: float
) -> None:
    def fails(name: str) -> bool:
        return name != "app2" and world.get_admin_states("app2") != {Admin.READY}

    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, fails, count, interval_s):
        stops = delay_calls(session.plugins.services["app2"], "turn", 0.0)
        run = await start_as_person(session, "restart", "app2")
        assert await run.wait() is not Outcome.DONE
        assert not stops


@pytest.mark.parametrize(("count", "interval_s"), [(10, 0.05), (1, 0.5)], ids=["busy", "quiet"])
async def test_a_server_that_returns_broken_is_taken_out_again(tmp_path: Path, count: int, interval_s: float) -> None:
    async with memory_session(tmp_path) as (session, world):
        assert await (await start_as_person(session, "maint", "app2")).wait() is Outcome.DONE
        async with send_traffic(session, world, lambda name: name == "app2", count, interval_s):
            assert await (await start_as_person(session, "ready", "app2")).wait() is not Outcome.DONE
        assert world.get_admin_states("app2") == {Admin.MAINT}


async def test_one_error_keeps_the_full_watch_and_is_counted(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, lambda _: False):
        run = session.start(session.make_plan("drain", "app2"), NAMED)
        await reach(run, 1, EventKind.STEP_VERIFIED)
        drained_s = time.monotonic()
        await reach(run, 2, EventKind.STEP_VERIFIED)
        world.add_requests("app1", 1, 1)
        assert await run.wait() is Outcome.DONE
        assert time.monotonic() - drained_s >= ERROR_REPORTING_DELAY_S - POLL_INTERVAL_S
        assert run.client_impact
        assert run.client_impact.requests
        assert run.client_impact.requests.failed == len(world.get_pool_entries("app1"))


async def test_load_balancers_are_changed_side_by_side_and_their_backends_in_order(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        first, second = (delay_calls(plugin, "set_admin", 0.5) for plugin in session.plugins.balancers.values())
        assert await session.start(session.make_plan("drain", "app2"), NAMED).wait() is Outcome.DONE
        assert first == pytest.approx(second, abs=0.05)
        assert first[1] - first[0] == pytest.approx(0.5, abs=0.05)


async def test_a_refusal_waits_for_the_command_to_another_load_balancer_and_stops_the_rest(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        operation = session.make_plan("drain", "app2").steps[0].op
        starts = delay_calls(session.plugins.balancers["lb1"], "set_admin", 2.0)
        vars(session.plugins.balancers["lb2"])["set_admin"] = AsyncMock(side_effect=Refused("Permission denied"))
        with pytest.raises(Refused, match="Permission denied"):
            await operation.apply(session.plugins)
        assert starts == pytest.approx([time.monotonic() - 2.0], abs=0.05)
