"""A server is out of service when requests have stopped arriving, and ready when it can get them."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from console.base.values.outcome import Outcome
from console.change.operations.pools.session_wait import STICKY_GRACE_S
from console.cluster.remaining_traffic import describe_hold, is_out_of_service
from console.cluster.snapshot import Admin, SavedState, Snapshot
from console.cluster.snapshot.bypass import RECENT_REQUEST_S, Bypass
from console.session import Session
from tests.change.actions.pools.test_ready import make_plan
from tests.change.engine.runs import add_hold, finish, measure_duration_s, read_plan, start_as_person
from tests.change.memory_session import memory_session
from tests.change.planning import limits
from tests.cluster.pictures import calm, with_pools
from tests.memory import World

pytestmark = pytest.mark.virtual_time

RULE = Bypass(route="`rule` in app", ends_with_maint=True)
FORCED = Bypass(route="`force` in app", fix="remove `force`")
OUTSIDE = Bypass(route="the unmanaged backend admin", fix="manage it", is_used=True)
REDISPATCHED = Bypass(route="`force` in app", fix="remove `force`", is_redispatched=True)


@asynccontextmanager
async def open_site(
    folder: Path, bypass: Bypass | None, states: tuple[Admin, ...], backend: str = "app"
) -> AsyncIterator[tuple[Session, World]]:
    """In these states, app2 gets short requests in one backend of lb1."""
    async with memory_session(folder) as (session, world):
        balancer = world.balancers["lb1"]
        balancer.pool_member_overrides[backend, "app2"] = {"bypasses": (bypass,) if bypass else ()}
        world.set_sessions("app2", 0)

        async def send() -> None:
            while True:
                if balancer.admin_states[backend, "app2"] in states:
                    balancer.requests[backend, "app2"] += 1
                await asyncio.sleep(0.2)

        clients = asyncio.create_task(send())
        try:
            yield session, world
        finally:
            clients.cancel()
            await asyncio.wait([clients])


def find_messages(snapshot: Snapshot) -> dict[str, str]:
    return {finding.code: finding.message for finding in snapshot.findings if finding.subject == "app2"}


async def test_a_drain_that_a_rule_goes_around_is_not_done_until_the_maintenance(tmp_path: Path) -> None:
    async with open_site(tmp_path, RULE, (Admin.READY, Admin.DRAIN)) as (session, world):
        result = await finish(await start_as_person(session, "drain", "app2", sticky="keep"), Outcome.PARTIAL)
        assert result.endswith("still gets requests through `rule` in app on lb1. To stop them, run `maint app2`")
        assert world.get_admin_states("app2") == {Admin.DRAIN}
        messages = find_messages(await session.refresh())
        assert "`rule`" in messages["server-still-used"]
        assert messages["server-drained"].startswith("app2 is draining on")
        await finish(await start_as_person(session, "drain", "app2"))
        messages = find_messages(await session.refresh())
        assert list(messages) == ["server-drained"]
        assert messages["server-drained"].startswith("app2 is out of service")


@pytest.mark.parametrize(
    ("bypass", "states", "text"),
    [(FORCED, tuple(Admin), "remove `force`"), (OUTSIDE, (), "manage it"), (None, tuple(Admin), "unknown reason")],
)
async def test_a_maintenance_with_requests_is_not_done(
    tmp_path: Path, bypass: Bypass | None, states: tuple[Admin, ...], text: str
) -> None:
    async with open_site(tmp_path, bypass, states) as (session, _):
        assert text in await finish(await start_as_person(session, "maint", "app2"), Outcome.PARTIAL)


async def test_an_unused_rule_is_only_a_possibility_and_costs_no_time(tmp_path: Path) -> None:
    durations_s = []
    for name, bypass in (("plain", None), ("forced", FORCED)):
        async with open_site(tmp_path / name, bypass, (Admin.READY,)) as (session, _):
            run = await start_as_person(session, "maint", "app2")
            await finish(run)
            assert ("can still get requests through `force`" in run.remaining_clients_note) is bool(bypass)
            assert list(find_messages(await session.refresh())) == ["server-drained"]
            durations_s.append(measure_duration_s(run))
    assert durations_s[1] == pytest.approx(durations_s[0], rel=0.2)


@pytest.mark.parametrize(
    ("states", "note"),
    [
        ((), "Sticky clients can still reach app2."),
        (tuple(Admin), "Sticky clients can still reach app2, and did so in"),
    ],
)
async def test_sticky_clients_are_a_fact_only_if_they_were_counted(
    tmp_path: Path, states: tuple[Admin, ...], note: str
) -> None:
    async with open_site(tmp_path, None, states, "web") as (session, _):
        run = await start_as_person(session, "drain", "app2", sticky="keep")
        await finish(run)
        assert run.remaining_clients_note.startswith(note)


@pytest.mark.parametrize(("bypass", "outcome"), [(FORCED, Outcome.FAILED), (REDISPATCHED, Outcome.DONE)])
async def test_a_server_is_not_stopped_under_requests_that_would_fail(
    tmp_path: Path, bypass: Bypass, outcome: Outcome
) -> None:
    async with open_site(tmp_path, bypass, tuple(Admin)) as (session, world):
        run = await start_as_person(session, "stop", "app2", **{"deadline": 5, "at-deadline": "undo"})
        assert ("`force`" in await finish(run, outcome)) is (outcome is Outcome.FAILED)
        assert world.is_up("app2") is (outcome is Outcome.FAILED)


async def test_only_more_than_the_open_requests_are_new_ones_and_they_are_forgotten(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.set_sessions("app2", 3)
        world.balancers["lb1"].admin_states["app", "app2"] = Admin.MAINT
        await session.refresh()
        world.add_requests("app2", 9)  # they may be from before the change
        await session.refresh()
        world.set_sessions("app2", 0)
        for requests, pause_s, is_reported in ((3, 1, False), (1, 1, True), (0, RECENT_REQUEST_S + 1, False)):
            world.add_requests("app2", requests)
            await asyncio.sleep(pause_s)
            assert ("server-still-used" in find_messages(await session.refresh())) is is_reported


async def test_a_hold_does_not_call_a_ready_server_out_of_service(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        assert describe_hold(session.snapshot, add_hold(world)).startswith("app2 should be out of service, but is")


@pytest.mark.parametrize(
    ("changes", "is_out"),
    [
        ({}, True),
        ({"sessions": None}, True),
        ({"bypasses": (RULE,)}, True),
        ({"sessions": 1}, False),
        ({"sessions": None, "long_connections": "WebSockets"}, False),
        ({"bypasses": (FORCED,)}, False),
        ({"admin": Admin.DRAIN, "sticky": True}, False),
    ],
)
def test_when_a_server_is_out_of_service(changes: dict[str, Any], is_out: bool) -> None:
    snapshot = with_pools(calm(), "app2", **{"admin": Admin.MAINT, "sessions": 0, **changes})
    assert is_out_of_service(snapshot.find_app_server("app2")) is is_out


@pytest.mark.parametrize(
    ("action", "changes", "text"),
    [
        ("drain", {"side_effects": ("a hash moves all",)}, "In app on lb1 and app on lb2, a hash moves all."),
        ("drain", {"long_connections": "WebSockets", "sessions": 2}, "It has 4 sessions there; `--at-deadline"),
        ("ready", {"weight": 0}, "because its weight is 0. Run `set-weight app2`."),
        ("ready", {"backup": True}, "it gets no requests while a regular server works"),
        ("ready", {"admin": Admin.MAINT, "slow_start_s": 90.0}, "Slow start in app on lb1 and app on lb2"),
        ("ready", {"admin": Admin.MAINT, "side_effects": ("a hash moves all",)}, "a hash moves all"),
    ],
)
def test_the_plan_names_what_does_not_follow_the_state(action: str, changes: dict[str, Any], text: str) -> None:
    assert text in " ".join(make_plan(with_pools(calm(), "app2", backend="app", **changes), action).notes)
    assert text not in " ".join(make_plan(calm(), action).notes)


@pytest.mark.parametrize(
    ("changes", "state"),
    [({}, Admin.DRAIN), ({"sticky": True}, Admin.MAINT), ({"bypasses": (RULE,)}, Admin.MAINT)],
)
def test_a_drain_ends_in_maintenance_where_clients_would_stay(changes: dict[str, Any], state: Admin) -> None:
    saved = SavedState(path="/state", admin=Admin.READY)
    snapshot = with_pools(calm(), "app2", **{"sticky": False, "saved": saved, **changes})
    plan = limits.make_plan(snapshot, "drain app2")
    assert (plan.hold.admin_state, plan.notes, plan.text_to_type) == (state, (), None)
    assert limits.make_plan(snapshot, "drain app2 sticky=keep").hold.admin_state is Admin.DRAIN


@pytest.mark.parametrize(
    ("action", "bypass", "is_safe"),
    [
        ("drain", FORCED, False),
        ("maint", REDISPATCHED, False),
        ("restart", FORCED, False),
        ("restart", REDISPATCHED, True),
        ("maint", RULE, True),
    ],
)
async def test_a_route_that_no_step_can_close_is_not_safe(
    tmp_path: Path, action: str, bypass: Bypass, is_safe: bool
) -> None:
    async with open_site(tmp_path, bypass, ()) as (session, _):
        plan = await read_plan(session, action, "app2")
    assert (plan.text_to_type is None) is is_safe
    assert any("remove `force`" in note for note in plan.notes) is not is_safe


async def test_a_drain_does_not_wait_for_sticky_clients_that_keep_sending(tmp_path: Path) -> None:
    async with open_site(tmp_path, None, (Admin.READY, Admin.DRAIN), "web") as (session, world):
        overrides = world.balancers["lb1"].pool_member_overrides
        overrides["web", "app2"] = {"sessions": 3}
        world.balancers["lb2"].before_command_hook = lambda command: command.endswith("maint") and overrides.clear()
        run = await start_as_person(session, "drain", "app2")
        await finish(run)
        assert STICKY_GRACE_S < measure_duration_s(run) < run.plan.parameters["deadline"] / 2
        assert run.remaining_clients_note == ""


@pytest.mark.parametrize(("rule", "waits_first"), [("", False), ("cut off", True)])
def test_a_maintenance_that_ends_sessions_waits_for_them_despite_a_bypass(rule: str, waits_first: bool) -> None:
    plan = make_plan(with_pools(calm(), "app2", bypasses=(RULE,), maint_ending_rule=rule), "maint")
    assert plan.steps[1].proof.waits_for_sessions is waits_first
    assert any("`cut off` in app on lb1" in note for note in plan.notes) is waits_first


@pytest.mark.parametrize(
    ("backends", "outcome"), [(("app",), Outcome.DONE), (("app", "web"), Outcome.PARTIAL)], ids=["one", "all"]
)
async def test_ready_is_done_only_if_the_server_can_get_requests(
    tmp_path: Path, backends: tuple[str, ...], outcome: Outcome
) -> None:
    async with memory_session(tmp_path) as (session, world):
        await finish(await start_as_person(session, "drain", "app2"))
        for balancer in world.balancers.values():
            balancer.pool_member_overrides |= {(backend, "app2"): {"weight": 0} for backend in backends}
        result = await finish(await start_as_person(session, "ready", "app2"), outcome)
        assert ("Run `set-weight app2`" in result) is (outcome is Outcome.PARTIAL)
        assert world.get_admin_states("app2") == {Admin.READY}
