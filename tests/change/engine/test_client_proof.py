"""A run is done only if its purpose holds for clients after its last step."""

import asyncio
import re
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from itertools import count
from pathlib import Path
from unittest.mock import patch

import pytest

from console.api import Admin, ProbeFailure, ProbeReply, describe_timeout
from console.base.system.tasks import TaskOwner
from console.base.values.outcome import Outcome
from console.change.engine.run_ender import suggest_way_out
from console.presentation.card import present_card
from console.session import Session
from tests.change.engine.runs import (
    before_each_record,
    finish,
    finished,
    last,
    reach,
    read_plan,
    recover_as_person,
    start_as_person,
    stop_after_step,
)
from tests.change.memory_session import memory_session, open_cluster_file
from tests.change.repair.site import Site
from tests.change.sharing.colleagues import collect_kills, open_console, take_over
from tests.memory import MemoryProbe, MemoryService
from tests.memory.election import VIRTUAL_ADDRESS

pytestmark = pytest.mark.virtual_time(step_s=0.25)

SUCCESS = ProbeReply(status=200, latency_ms=1.0)
ERROR = ProbeReply(failure=ProbeFailure.ERROR, reason="HTTP 500", status=500)
TIMEOUT = ProbeReply(failure=ProbeFailure.UNREACHED, reason=describe_timeout(3))
SITE = Site("shop")


@asynccontextmanager
async def open_quiet_site(folder: Path) -> AsyncIterator[Session]:
    async with open_cluster_file(folder, SITE.file_text) as session:
        await session.refresh()
        await asyncio.sleep(5)
        yield session


def fail_probe_if(monkeypatch: pytest.MonkeyPatch, condition: Callable[[], bool], reply: ProbeReply = ERROR) -> None:
    async def look(_: MemoryProbe) -> ProbeReply:
        return reply if condition() else SUCCESS

    monkeypatch.setattr(MemoryProbe, "look", look)


def break_certificate_at_reload(monkeypatch: pytest.MonkeyPatch) -> None:
    reload = MemoryService.reload

    async def reload_and_break(service: MemoryService) -> None:
        await reload(service)
        SITE.break_certificate(service.name)

    monkeypatch.setattr(MemoryService, "reload", reload_and_break)


def is_app2_out() -> bool:
    return Admin.READY not in SITE.world.get_admin_states("app2")


@pytest.mark.parametrize("has_clients", [False, pytest.param(True, marks=pytest.mark.thorough)])
async def test_a_reload_that_fails_clients_moves_the_address_to_the_standby(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, has_clients: bool
) -> None:
    with monkeypatch.context() as first_reload:
        break_certificate_at_reload(first_reload)
        async with (SITE.open_console if has_clients else open_quiet_site)(tmp_path) as session:
            run = await start_as_person(session, "reload", "lb1")
            assert run.plan.steps[0].undo_note.startswith(f"if clients fail, move {VIRTUAL_ADDRESS} to lb2")
            message = await finish(run, Outcome.FAILED)
            assert "TLS: unable to get local issuer certificate" in message
            assert "There too" not in message
            assert SITE.world.vrrp_election.elect_master_hosts() == ["lb2"]
            await asyncio.sleep(30)
            assert present_card(session.snapshot).texts["Now"].lower().startswith("correct")
            assert session.snapshot.find_hold("lb1").fault == "test request"
    await SITE.work_on("lb1")
    async with open_quiet_site(tmp_path) as session:
        for action in re.findall(r"`(\w+) lb1`", message):
            await finish(await start_as_person(session, action, "lb1"))
        assert (SITE.world.vrrp_election.elect_master_hosts(), session.snapshot.holds) == (["lb1"], ())


@pytest.mark.thorough
async def test_the_address_stays_if_the_standby_fails_too(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    break_certificate_at_reload(monkeypatch)
    async with open_quiet_site(tmp_path) as session:
        run = await start_as_person(session, "reload", "lb1")
        await reach(run, 1)
        SITE.break_certificate("lb2")
        await finish(run, Outcome.PARTIAL)
        assert run.plan.detour
        assert SITE.world.vrrp_election.elect_master_hosts() == ["lb1"]


@pytest.mark.thorough
async def test_a_refused_reload_moves_no_address(tmp_path: Path) -> None:
    async with open_quiet_site(tmp_path) as session:
        run = await start_as_person(session, "reload", "lb1")

        async def break_file(kind: str) -> None:
            if kind == "step.intent":
                SITE.world.balancers["lb1"].config_error = "syntax error"

        with before_each_record(session, break_file):
            assert "No changes were made" in await finish(run, Outcome.FAILED)
        assert SITE.world.vrrp_election.elect_master_hosts() == ["lb1"]


@pytest.mark.thorough
async def test_a_reload_without_a_tested_standby_names_a_step_that_ends_its_harm(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A firewall keeps the console from the own addresses of the load balancers."""
    break_certificate_at_reload(monkeypatch)
    SITE.world.vrrp_election.replies |= {(name, name): TIMEOUT for name in ("lb1", "lb2")}
    async with open_quiet_site(tmp_path) as session:
        run = await start_as_person(session, "reload", "lb1")
        message = await finish(run, Outcome.PARTIAL)
        assert run.plan.detour is None
        assert "TLS: unable to get local issuer certificate" in message
        assert "Run `move-address lb1`" in message
        assert run.stopped_by_guard
        assert "clients fail" in await finish(await recover_as_person(session, "resume", run.id), Outcome.PARTIAL)
        await finish(await start_as_person(session, "move-address", "lb1"))
        assert SITE.world.vrrp_election.elect_master_hosts() == ["lb2"]


@pytest.mark.thorough
async def test_a_reloaded_standby_must_pass_its_test(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    break_certificate_at_reload(monkeypatch)
    async with open_quiet_site(tmp_path) as session:
        message = await finish(await start_as_person(session, "reload", "lb2"), Outcome.PARTIAL)
        assert "clients would fail on lb2" in message
        assert "run `reload lb2`" in message


@pytest.mark.thorough
@pytest.mark.parametrize("action", ["drain", "maint", "stop"])
async def test_a_change_that_stops_the_service_is_rolled_back(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, action: str
) -> None:
    fail_probe_if(monkeypatch, is_app2_out)
    async with open_quiet_site(tmp_path) as session:
        assert "Rolled back" in await finish(await start_as_person(session, action, "app2"), Outcome.FAILED)
        assert not is_app2_out()
        assert not SITE.world.stopped_nodes


@pytest.mark.thorough
@pytest.mark.parametrize("period", [1, 2, 25], ids=["all-failed-before", "half-failed-before", "stray"])
async def test_earlier_and_stray_errors_do_not_fail_a_run(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, period: int
) -> None:
    numbers = count(1)
    fail_probe_if(monkeypatch, lambda: next(numbers) % period == 0)
    async with open_quiet_site(tmp_path) as session:
        for _ in range(5):
            run = await start_as_person(session, "reload", "lb1")
            await finish(run)
            assert not run.stopped_by_guard
            assert ("HTTP 500" in run.client_impact.summary) is (period < 25)


@pytest.mark.thorough
async def test_a_probe_that_is_cut_off_while_clients_are_served_is_not_measured(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    fail_probe_if(monkeypatch, is_app2_out, TIMEOUT)
    async with SITE.open_console(tmp_path) as session:
        run = await start_as_person(session, "drain", "app2")
        await finish(run)
        assert "not measured" in run.client_impact.summary


async def test_without_probe_and_traffic_the_result_is_not_measured(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        run = await start_as_person(session, "drain", "app2")
        assert await finish(run) == "Drain app2: done"
        assert not run.stopped_by_guard
        assert "not measured" in run.client_impact.summary


@pytest.mark.thorough
@pytest.mark.parametrize("outcome", [Outcome.DONE, Outcome.PARTIAL])
async def test_without_a_probe_steady_traffic_must_outlast_a_reload(tmp_path: Path, outcome: Outcome) -> None:
    async with memory_session(tmp_path, failover=True) as (session, world), TaskOwner() as tasks:

        async def send_requests() -> None:
            if outcome is Outcome.DONE or not world.command_log:
                world.add_requests("app1", 10, 0)

        tasks.repeat("sending requests", send_requests, 0.5)
        await asyncio.sleep(10)
        message = await finish(await start_as_person(session, "reload", "lb1"), outcome)
        assert ("no request arrives any more" in message) is (outcome is Outcome.PARTIAL)


@pytest.mark.thorough
async def test_maintenance_that_misses_the_holder_is_not_done(tmp_path: Path) -> None:
    async with open_quiet_site(tmp_path) as session:
        SITE.world.silent_hosts.add("lb1")
        await asyncio.sleep(20)
        run = await start_as_person(session, "maint", "app2")
        assert "app2 may still get clients through lb1" in await finish(run, Outcome.PARTIAL)
        assert run.stopped_by_guard
        assert "app2" in SITE.world.lease_store.holds

        SITE.world.silent_hosts.clear()
        await asyncio.sleep(20)
        await finish(await start_as_person(session, "maint", "app2"))
        assert is_app2_out()
        assert not session.list_unfinished_runs()


@pytest.mark.thorough
async def test_maintenance_is_done_without_a_load_balancer_that_has_no_clients(tmp_path: Path) -> None:
    async with open_quiet_site(tmp_path) as session:
        SITE.cut_power("lb1")
        await asyncio.sleep(20)
        assert await finish(await start_as_person(session, "maint", "app2"))


@pytest.mark.thorough
async def test_a_port_that_a_reload_has_closed_fails_it_although_old_connections_work(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    refusal = ProbeReply(failure=ProbeFailure.UNREACHED, reason="connection refused")
    fail_probe_if(monkeypatch, lambda: bool(SITE.world.command_log), refusal)
    async with SITE.open_console(tmp_path) as session:
        message = await finish(await start_as_person(session, "reload", "lb1"), Outcome.FAILED)
        assert message.startswith("after the reload, clients fail (site: connection refused)")


@pytest.mark.thorough
async def test_a_probe_plugin_that_raises_does_not_fail_a_run(tmp_path: Path) -> None:
    async with open_quiet_site(tmp_path) as session:
        with patch.object(session.poller, "send_counted_request", side_effect=KeyError("a bug")):
            run = await start_as_person(session, "drain", "app2")
            await finish(run)
        assert "not measured" in run.client_impact.summary


@pytest.mark.thorough
async def test_a_rollback_after_which_clients_fail_says_so(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    fail_probe_if(monkeypatch, lambda: "lb1: set server app/app2 state ready" in SITE.world.command_log)
    async with open_quiet_site(tmp_path) as session:
        stopped = await stop_after_step(session, 1, "maint", "app2")
        run = await recover_as_person(session, "undo", stopped)
        assert "no changes remain, but clients fail (site: HTTP 500)" in await finish(run)
        assert run.stopped_by_guard


async def test_the_way_out_never_takes_a_returned_server_out_again(session: Session) -> None:
    before = session.snapshot
    drain = await read_plan(session, "drain", "app2")
    assert suggest_way_out(drain, before, before) == "`ready app2` reverses the change"
    await finish(await start_as_person(session, "drain", "app2"))
    ready = await read_plan(session, "ready", "app2")
    assert suggest_way_out(ready, session.snapshot, before).startswith("`watchkeeper check`")


@pytest.mark.thorough
@pytest.mark.parametrize("after_s", [15.0, 15.5, 16.0, 16.5, 17.0, 17.5])
async def test_the_counters_decide_if_no_probe_can_measure(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, after_s: float
) -> None:
    """A firewall keeps only the console from the site's address. The moment of the last reading must not matter."""

    async def send_requests() -> None:
        if not SITE.world.command_log:
            SITE.world.add_requests("app1", 10, 0)

    fail_probe_if(monkeypatch, lambda: True, TIMEOUT)
    async with open_cluster_file(tmp_path, SITE.file_text) as session, TaskOwner() as tasks:
        tasks.repeat("sending requests", send_requests, 0.5)
        await asyncio.sleep(after_s)
        run = await start_as_person(session, "reload", "lb1")
        assert await finished(run) is not Outcome.DONE
        assert "no request arrives any more" in last(run)


@pytest.mark.thorough
@pytest.mark.parametrize("has_visitor", [False, True], ids=["control", "one-visitor"])
@pytest.mark.parametrize(("action", "target"), [("stop", "lb2"), ("reload", "lb2"), ("reload", "lb1")])
async def test_one_page_load_is_no_steady_traffic(tmp_path: Path, action: str, target: str, has_visitor: bool) -> None:
    """On a quiet site without a probe, a visitor sends 15 requests while the command starts."""
    async with memory_session(tmp_path, failover=True) as (session, world):
        await asyncio.sleep(1)
        world.balancers["lb1"].requests["app", "app1"] += 15 * has_visitor
        await asyncio.sleep(1)
        run = await start_as_person(session, action, target)
        await finish(run)
        assert not run.stopped_by_guard


@pytest.mark.thorough
async def test_a_broken_reload_without_a_primary_is_not_declared_innocent(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    break_certificate_at_reload(monkeypatch)
    SITE.world.vrrp_election.replies["lb2", "lb2"] = TIMEOUT
    async with open_quiet_site(tmp_path) as session:
        SITE.stop("db1", "db2")
        await asyncio.sleep(30)
        run = await start_as_person(session, "reload", "lb1")
        await finished(run)
        assert "cannot be the cause" not in last(run)


@pytest.mark.thorough
async def test_a_reload_that_was_killed_in_its_detour_is_not_done(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def open_as(user: str) -> AbstractAsyncContextManager[Session]:
        return open_console(tmp_path, user, lambda text: SITE.file_text, failover=True)

    break_certificate_at_reload(monkeypatch)
    async with open_as("ann") as ann:
        await asyncio.sleep(5)
        with collect_kills(ann) as kills:
            await finish(await start_as_person(ann, "reload", "lb1"), Outcome.FAILED)
    shop = next(kill for kill in kills if "lb1" in kill.state.vrrp_election.stopped_hosts).restore()
    async with open_as("bob") as bob:
        await asyncio.sleep(5)
        run = await recover_as_person(bob, "resume", await take_over(bob))
        outcome = await finished(run)
        await asyncio.sleep(30)
        card = present_card(await bob.refresh()).texts
    assert outcome is not Outcome.DONE, last(run)
    assert "lb1" in shop.lease_store.holds
    assert card["Now"].lower().startswith("correct")


@pytest.mark.thorough
async def test_a_change_is_not_continued_if_writes_had_stopped_before_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    fail_probe_if(monkeypatch, is_app2_out)
    async with open_quiet_site(tmp_path) as session:
        SITE.stop("db1", "db2")
        await asyncio.sleep(30)
        SITE.world.set_sessions("app2", 1)  # otherwise the run can reach its end before the next probe
        run = await start_as_person(session, "maint", "app2")
        assert "`watchkeeper journal undo" in await finish(run, Outcome.PARTIAL)
