"""What a drain and a return with a flag accept as proof, and what their results say."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.change.planning.plan_storage import decode_plan, encode_plan
from console.cluster.snapshot import Admin
from console.ports.flags import RequestsInFlight
from console.session import Session
from tests.change.action_cases import read_all, start_confirmed
from tests.change.unmanaged_site import ScriptedFlags, open_unmanaged_site

pytestmark = [pytest.mark.virtual_time, pytest.mark.thorough]


@pytest.fixture
async def session(tmp_path: Path) -> AsyncIterator[Session]:
    async with open_unmanaged_site(tmp_path, has_flags=True) as (opened, _):
        yield opened


@pytest.fixture
def flags(session: Session) -> ScriptedFlags:
    return session.plugins.balancers["external"]


async def run_action(session: Session, action: str) -> tuple[Outcome, str]:
    await read_all(session)
    run = start_confirmed(
        session, session.make_plan(action, "app2", {} if action == "ready" else {"at-deadline": "undo"})
    )
    return await run.wait(), run.events[-1].message


async def test_a_measured_drain_and_return_have_no_caveat(session: Session) -> None:
    assert await run_action(session, "drain") == (Outcome.DONE, "Drain app2: done")
    assert await run_action(session, "ready") == (Outcome.DONE, "Make app2 ready: done")


@pytest.mark.parametrize(
    ("logged", "cause"),
    [
        ({"request_count": 9, "quiet_s": 0.0}, "keeps sending on an old connection"),
        ({"failed_check_count": 0}, "has no active check, or checks another URL"),
        ({"failed_check_count": 0, "passed_check_count": 3}, "a virtual host that ignores the flag"),
    ],
)
async def test_a_server_that_may_get_requests_is_not_stopped(
    session: Session, flags: ScriptedFlags, logged: dict[str, object], cause: str
) -> None:
    flags.log_overrides["app2"] = logged
    outcome, message = await run_action(session, "stop")
    assert (outcome, flags.states["app2"]) == (Outcome.FAILED, Admin.READY)
    assert cause in message
    assert session.snapshot.find_app_server("app2").health == "up"


@pytest.mark.parametrize(
    ("status", "cause"), [(200, "ignores the flag"), (500, "ignores the flag"), (None, "cannot be requested")]
)
async def test_the_checked_url_must_fail_because_of_the_flag(
    session: Session, flags: ScriptedFlags, status: int | None, cause: str
) -> None:
    flags.flagged_status = status
    outcome, message = await run_action(session, "drain")
    assert outcome is Outcome.FAILED
    assert cause in message


async def test_requests_in_flight_are_waited_for(session: Session, flags: ScriptedFlags) -> None:
    flags.in_flight = RequestsInFlight(count=2)
    assert "app2 has 2 requests in flight" in (await run_action(session, "drain"))[1]


async def test_a_flag_that_is_already_set_is_proved_again(session: Session, flags: ScriptedFlags) -> None:
    flags.states["app2"] = Admin.DRAIN
    flags.log_overrides["app2"] = {"request_count": 9, "quiet_s": 0.0}
    assert (await run_action(session, "drain"))[0] is Outcome.FAILED


async def test_silence_on_a_quiet_site_is_not_measured(session: Session, flags: ScriptedFlags) -> None:
    flags.log_overrides = {name: {"request_count": 0} for name in flags.states}
    outcome, message = await run_action(session, "drain")
    assert outcome is Outcome.DONE
    assert "Waited 30 s; not measured on app2: new requests (too few clients and probes" in message
    assert "the return of app2 was not measured (no request has reached it" in (await run_action(session, "ready"))[1]


async def test_the_requests_of_another_site_prove_no_return(session: Session, flags: ScriptedFlags) -> None:
    await run_action(session, "drain")
    flags.log_overrides["app2"] = {"sharing_problem": "its log is shared"}
    assert "the return of app2 was not measured (its log is shared)" in (await run_action(session, "ready"))[1]


@pytest.mark.parametrize(
    ("idle_count", "doubt"), [(0, "chooses a server for each request"), (2, "may still use its 2 open connections")]
)
async def test_silence_is_no_proof_if_one_connection_reaches_only_one_server(
    session: Session, flags: ScriptedFlags, idle_count: int, doubt: str
) -> None:
    flags.log_overrides["app3"] = {"series_count": 0}
    flags.in_flight = RequestsInFlight(count=0, idle_connection_count=idle_count)
    outcome, message = await run_action(session, "drain")
    assert outcome is Outcome.DONE
    assert "Waited 30 s; not measured on app2: new requests" in message
    assert doubt in message


async def test_idle_connections_do_not_matter_if_each_request_is_balanced(
    session: Session, flags: ScriptedFlags
) -> None:
    flags.in_flight = RequestsInFlight(count=0, idle_connection_count=2)
    assert await run_action(session, "drain") == (Outcome.DONE, "Drain app2: done")


@pytest.mark.parametrize(("has_http2", "outcome"), [(True, Outcome.FAILED), (False, Outcome.DONE)])
async def test_a_reading_worker_has_requests_only_with_http2(
    session: Session, flags: ScriptedFlags, has_http2: bool, outcome: Outcome
) -> None:
    flags.log_overrides["app2"] = {"has_http2": has_http2}
    flags.in_flight = RequestsInFlight(count=0, undecided_count=1)
    assert (await run_action(session, "drain"))[0] is outcome


async def test_the_default_deadline_covers_the_wait_of_the_cluster_file(session: Session, flags: ScriptedFlags) -> None:
    flags.wait_s = 90
    flags.log_overrides["app2"] = {"problem": "no such file"}
    outcome, message = await run_action(session, "drain")
    assert outcome is Outcome.DONE
    assert "Waited 90 s" in message
    assert session.make_plan("maint", "app1", {"deadline": 20}).steps[-1].timeout_s == 20


async def test_a_log_that_stops_working_is_not_replaced_by_a_wait(session: Session, flags: ScriptedFlags) -> None:
    flags.log_overrides["app2"] = {"request_count": 9, "quiet_s": 0.0}
    asyncio.get_running_loop().call_later(20, flags.log_overrides.update, {"app2": {"problem": "no such file"}})
    outcome, message = await run_action(session, "drain")
    assert outcome is Outcome.FAILED
    assert "can no longer be read: no such file" in message


@pytest.mark.parametrize(("before", "action"), [(Admin.READY, "drain"), (Admin.DRAIN, "ready")])
async def test_a_flag_that_cannot_be_changed_stays_as_it_is_shown(
    session: Session, flags: ScriptedFlags, before: Admin, action: str
) -> None:
    flags.states["app2"] = before
    flags.refusal = "app2: Read-only file system"
    outcome, message = await run_action(session, action)
    assert outcome is Outcome.FAILED
    assert "Read-only file system" in message
    assert (await read_all(session)).find_app_server("app2").admin_states == {before}


async def test_the_proofs_can_be_stored(session: Session) -> None:
    plan = session.make_plan("restart", "app2")
    assert decode_plan(encode_plan(plan)).steps == plan.steps
