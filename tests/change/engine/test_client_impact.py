"""Every change ends with what clients got."""

import asyncio
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from console.api import ConnectedClient, Refused
from console.base.values.outcome import Outcome
from console.change.engine.client_meter import ELECTION_ERROR_DELAY_S
from console.change.engine.run import Confirmation, Run
from console.change.values.client_impact import ClientImpact, PrimaryChange
from console.change.values.events import EventKind
from console.cli.output.plan_text import print_event
from console.cluster.snapshot import Traffic
from console.presentation.plan_json import event_to_json
from console.session import Session
from tests.change.action_cases import start_confirmed
from tests.change.actions.balancers.pair import make_plan, run_action
from tests.change.engine.altered_plans import make_step, start_steps
from tests.change.engine.runs import NAMED, finish, measure_duration_s, reach, read_details
from tests.change.engine.test_service_guard import send_traffic
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = pytest.mark.virtual_time

SERVER_CLIENTS = [ConnectedClient(host=name, is_logged_in=True) for name in ("app1", "app2", "app3")]


def make_election(gap_s: float | None) -> PrimaryChange:
    return PrimaryChange(old_primary="db1", new_primary="db2", term=5, time_without_primary_s=gap_s)


def count_entries(world: World) -> int:
    """`World.add_requests` counts a request once for each of them."""
    return len(world.get_pool_entries("app1"))


def step_down(session: Session) -> Run:
    return session.start(session.make_plan("step-down", ""), NAMED)


@pytest.mark.parametrize(
    ("values", "text"),
    [
        ({"requests": Traffic()}, ""),
        ({"requests": Traffic(succeeded=1)}, "the only request did not fail"),
        ({"requests": Traffic(succeeded=38, failed=3)}, "3 of 41 requests failed"),
        (
            {"requests": Traffic(succeeded=9, delayed=4, longest_wait_s=1.2, waiting=2)},
            "9 requests got an answer, 4 waited up to 1.2 s, 2 still waiting",
        ),
        ({"election": make_election(0.2)}, "writes paused for at least 200 ms"),
        ({"election": make_election(0.2), "write_gap_s": 0.5}, "writes paused for 500 ms"),
        ({"election": make_election(None)}, "the pause of writes was not measured"),
        ({"write_gap_s": 0.05}, ""),
        ({"time_without_primary_s": 10.0, "write_gap_s": 10.4}, "writes paused for 10 s"),
        ({"probes": Traffic(succeeded=5)}, ""),
        (
            {"requests": Traffic(succeeded=11), "probes": Traffic(succeeded=2, failed=9)},
            "9 of 11 test requests to the site failed; in the counters: none of 11 requests failed",
        ),
        ({"missing_data_notes": ("lb1 has no counters",)}, "requests not counted: lb1 has no counters"),
    ],
)
def test_only_what_was_measured_is_described(values: dict[str, Any], text: str) -> None:
    assert ClientImpact(**values).describe() == (text and f"Clients: {text}")


async def test_a_few_late_errors_of_a_step_down_are_in_its_result_and_in_the_next_plan(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, lambda _: False):
        world.election_duration_s = 1.0
        vars(session.plugins.replica_set)["get_step_down_advice"] = lambda: "Set this."
        shown = session.make_plan("step-down", "")
        run = step_down(session)
        proof = await reach(run, 2, EventKind.STEP_VERIFIED)
        await asyncio.sleep(1.3)
        world.add_requests("app1", 1, 1)
        assert await finish(run) == "Step down db1: done"
        end = run.events[-1]
        assert (end.at - proof.at).total_seconds() < 3.3
        clients = event_to_json(end)["clients"]
        assert clients["failed"] == count_entries(world)
        assert clients["write_pause_s"] == pytest.approx(1, abs=0.2)
        counts = f"{clients['failed']} of {clients['requests']}"
        assert clients["says"].startswith(f"Clients: {counts} requests failed; writes paused for at least ")
        assert read_details(session, "plan.finished") == [{"says": end.message, "clients": clients["says"]}]
        assert "Requests may wait or fail: connection strings unknown" in " ".join(shown.notes)
        assert "Set this." not in shown.notes
        for plan in (session.make_plan("step-down", ""), session.make_plan("restart", world.primary or "")):
            assert f"Failed requests in the last step-down with traffic here: {counts}." in plan.notes
            assert "Requests can fail meanwhile, as in the last step-down." in plan.notes
            assert "Set this." in plan.notes
    print_event(end)
    lines = capsys.readouterr().out.splitlines()
    assert f"Clients: {counts}" in lines[0]
    assert lines[-1].endswith("done     Step down db1: done")


@pytest.mark.parametrize(
    ("clients", "has_writes", "ends_early"),
    [
        (SERVER_CLIENTS, True, True),
        ([replace(client, host="192.0.2.1", application=client.host) for client in SERVER_CLIENTS], True, True),
        (SERVER_CLIENTS, False, False),
        (SERVER_CLIENTS[:2], True, False),
        ([*SERVER_CLIENTS[:2], replace(SERVER_CLIENTS[2], is_logged_in=False)], True, False),
    ],
    ids=["by address", "by application", "no write", "a server is missing", "a server only watches"],
)
async def test_the_wait_after_an_election_ends_when_every_server_has_found_the_new_primary(
    session: Session, world: World, clients: list[ConnectedClient], has_writes: bool, ends_early: bool
) -> None:
    world.connected_clients["db2"] += clients
    world.written_collections = {"shop.orders"} if has_writes else set()
    async with send_traffic(session, world, lambda _: False):
        run = step_down(session)
        proof = await reach(run, 1, EventKind.STEP_VERIFIED)
        await finish(run)
    assert ((run.events[-1].at - proof.at).total_seconds() < ELECTION_ERROR_DELAY_S) is ends_early
    assert "none of" in run.client_impact.describe()


async def test_an_error_right_after_an_election_is_counted_although_its_wait_ends_early(
    session: Session, world: World
) -> None:
    world.connected_clients["db2"] += SERVER_CLIENTS
    world.written_collections = {"shop.orders"}
    async with send_traffic(session, world, lambda _: False):
        run = step_down(session)
        await reach(run, 1)
        world.add_requests("app1", 1, 1)
        await finish(run)
    assert event_to_json(run.events[-1])["clients"]["failed"] == count_entries(world)


@pytest.mark.parametrize("does_return", [True, False])
async def test_a_failed_step_that_changed_nothing_reports_the_pause_of_writes(
    session: Session, world: World, does_return: bool
) -> None:
    async def wait_for_successor(*_: object, **__: object) -> None:
        world.primary = None
        await asyncio.sleep(10)
        world.primary = "db1" if does_return else None
        raise Refused("no secondary has caught up")

    vars(session.plugins.replica_set)["step_down"] = wait_for_successor
    run = step_down(session)
    await finish(run, Outcome.FAILED)
    clients = event_to_json(run.events[-1])["clients"]
    assert clients["write_pause_s"] == pytest.approx(10.5, abs=1.5)
    assert "writes paused for at least" in clients["says"]
    assert ("writes fail now (there is no Primary)" in clients["says"]) is not does_return


async def test_a_run_that_an_internal_error_ends_reports_what_clients_got(session: Session, world: World) -> None:
    async def fail_later(*_: object) -> None:
        world.add_requests("app1", 10, 1)
        await asyncio.sleep(2)
        raise KeyError("a bug")

    with patch("console.change.engine.step_runner.StepRunner._conclude", fail_later):
        run = session.start(session.make_plan("drain", "app2"), NAMED)
        assert await run.wait() is Outcome.UNKNOWN
    assert event_to_json(run.events[-1])["clients"]["failed"] == count_entries(world)


async def test_the_advice_of_the_application_is_always_given_and_does_not_change_the_plan(session: Session) -> None:
    shown = session.make_plan("step-down", "")
    vars(session.plugins.health)["get_step_down_advice"] = lambda: "Set that."
    assert "Set that." in session.make_plan("step-down", "").notes
    await finish(session.start(shown, Confirmation("a test", plan_hash=shown.hash)))


async def test_a_run_without_traffic_does_not_wait(session: Session) -> None:
    run = step_down(session)
    proof = await reach(run, 1, EventKind.STEP_VERIFIED)
    await finish(run)
    assert (run.events[-1].at - proof.at).total_seconds() < 0.5


async def test_the_counts_survive_a_reload(session: Session, world: World) -> None:
    run = start_steps(session, make_step(50, 100, stable_for_s=6.0))
    for change in (
        lambda: world.add_requests("app1", 1000, 1),
        lambda: world.reload("lb1"),
        lambda: world.add_requests("app1", 1000, 1),
    ):
        await asyncio.sleep(1.5)
        change()
    await finish(run)
    entries = count_entries(world)
    clients = event_to_json(run.events[-1])["clients"]
    assert clients["failed"] == 2 * entries
    assert clients["requests"] == pytest.approx(2000 * entries, rel=0.1)  # a new process in memory starts above 0
    assert measure_duration_s(run) < 8


@pytest.mark.parametrize("function", ["read_service", "compare_readings"])
async def test_an_error_in_measuring_does_not_change_the_outcome(session: Session, function: str) -> None:
    with patch(f"console.change.engine.client_meter.{function}", side_effect=KeyError("a bug")):
        run = session.start(session.make_plan("drain", "app2"), NAMED)
        assert await run.wait() is Outcome.DONE
    assert run.events[-1].full_message == "Drain app2: done"


@pytest.mark.thorough
async def test_an_outage_that_no_counter_shows_is_in_the_result(tmp_path: Path) -> None:
    async with memory_session(tmp_path, failover=True) as (session, world):
        await run_action(session, "stop", "lb1")
        world.kill("lb2")
        await session.refresh()
        run = start_confirmed(session, await make_plan(session, "start", "lb1"))
        assert await run.wait() is Outcome.DONE
        assert run.client_impact.describe().startswith("Clients: not served for a time (no running load balancer has")


@pytest.mark.parametrize("delay_s", [0.0, 0.3, 0.6])
async def test_a_run_that_the_operator_stops_counts_the_failures_of_its_last_moment(
    session: Session, world: World, delay_s: float
) -> None:
    async with send_traffic(session, world, lambda _: False):
        world.set_sessions("app2", 3)
        run = session.start(session.make_plan("drain", "app2"), NAMED)
        await reach(run, 2)
        await asyncio.sleep(2 + delay_s)
        world.add_requests("app1", 1, 1)
        run.stop("the operator")
        await run.wait()
    assert event_to_json(run.events[-1])["clients"]["failed"] == count_entries(world)
