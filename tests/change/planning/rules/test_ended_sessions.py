"""Plans and results name the sessions that a change ends, and those that stay where they are."""

from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from console.change.operations.pools.ended_sessions import list_ended_sessions
from console.change.planning.registry import find_action
from console.change.planning.rules.ended_sessions import warn_of_ended_sessions
from console.change.values.plan import Plan
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.snapshot import Admin, Snapshot
from tests.change.engine.runs import finish, start_as_person
from tests.change.engine.test_service_guard import send_traffic
from tests.change.memory_session import memory_session
from tests.change.planning.rules.drafts import apply_rule
from tests.cluster.pictures import calm, with_balancer, with_pools
from tests.memory import World

pytestmark = pytest.mark.virtual_time


def make_plan(snapshot: Snapshot, action: str, target: str = "app2", **parameters: Any) -> Plan:
    found = find_action(action)
    return apply_rule(
        warn_of_ended_sessions, snapshot, found.make_plan(snapshot, target, found.parse_parameters(parameters))
    )


def list_warnings(plan: Plan, text: str) -> list[str]:
    return [check.actual for check in plan.checks if check.result == "warning" and text in check.actual]


def with_reload_limit(*, reloads_for_changes: bool, **changes: Any) -> Snapshot:
    snapshot = calm()
    for server in snapshot.app_servers:
        snapshot = with_pools(snapshot, server.name, "lb1", **changes)
    facts = snapshot.find_balancer("lb1").facts
    facts = replace(facts, reload_limit="limit 5s", reloads_for_changes=reloads_for_changes)
    return with_balancer(snapshot, "lb1", facts=facts)


def override(world: World, server: str, **changes: Any) -> None:
    world.balancers["lb1"].pool_member_overrides["app", server] = changes


@pytest.mark.parametrize(
    ("action", "parameters"),
    [("drain", {}), ("maint", {}), ("restart", {}), ("remove-server", {}), ("set-weight", {"weight": 7})],
)
def test_every_change_that_reloads_warns_once(action: str, parameters: dict[str, int]) -> None:
    snapshot = with_reload_limit(reloads_for_changes=True, long_connections="WebSockets", sessions=None)
    plan = make_plan(snapshot, action, **parameters)
    assert list_warnings(plan, "limit") == ["`limit 5s` ends the WebSockets of all servers after the reload of lb1"]
    assert "until they close" not in " ".join(plan.notes)
    assert list_ended_sessions(snapshot, plan.steps[0].op) == list_warnings(plan, "limit")


def test_without_reloads_for_changes_only_a_reload_ends_connections() -> None:
    snapshot = with_reload_limit(reloads_for_changes=False, long_connections="TCP connections", sessions=2)
    drain = make_plan(snapshot, "drain")
    assert not list_warnings(drain, "limit")
    assert "until they close" in " ".join(drain.notes)
    reload = make_plan(snapshot, "reload", "lb1")
    assert list_warnings(reload, "ends the TCP connections of all servers")
    assert reload.impact.summary != "no connection is closed"


def test_without_long_connections_the_limit_is_only_a_note() -> None:
    snapshot = with_reload_limit(reloads_for_changes=True)
    plan = make_plan(snapshot, "maint")
    assert not list_warnings(plan, "limit")
    assert sum("`limit 5s` ends any request" in note for note in plan.notes) == 1
    assert list_ended_sessions(snapshot, plan.steps[0].op) == []


@pytest.mark.parametrize(
    ("action", "admin", "sessions", "warnings", "notes"),
    [
        ("ready", Admin.MAINT, 3, 1, 0),
        ("ready", Admin.MAINT, 0, 0, 1),
        ("ready", Admin.DRAIN, 3, 0, 0),
        ("drain", Admin.MAINT, 3, 0, 0),
        ("drain", Admin.READY, 3, 0, 0),
        ("restart", Admin.READY, 3, 1, 0),
    ],
)
def test_the_end_of_maintenance_ends_the_sessions_of_backups(
    action: str, admin: Admin, sessions: int, warnings: int, notes: int
) -> None:
    snapshot = with_pools(calm(), "app3", backup=True, sessions=sessions)
    plan = make_plan(with_pools(snapshot, "app2", "lb1", "app", admin=admin, backup_ending_rule="rule"), action)
    assert len(list_warnings(plan, "`rule` on lb1 ends about 3 sessions of app3")) == warnings
    assert sum("`rule`" in note for note in plan.notes) == notes
    assert (Risk(RiskKind.CLIENT_HARM, "it ends open sessions") in plan.risks) is bool(warnings)


async def test_a_result_names_the_ended_sessions_of_a_backup(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, lambda _: False):
        override(world, "app3", backup=True, sessions=4)
        override(world, "app2", backup_ending_rule="rule")
        world.balancers["lb1"].admin_states["app", "app2"] = Admin.MAINT
        run = await start_as_person(session, "ready", "app2")
        await finish(run)
        assert list_warnings(run.plan, "`rule`")
        assert run.client_impact.summary.startswith("`rule` on lb1 ends about 4 sessions of app3")
        assert "got an answer" in run.client_impact.summary
        assert "none of" not in run.client_impact.summary


@pytest.mark.parametrize("sessions", [0, 2])
async def test_a_result_names_the_sessions_that_were_ended_at_the_deadline(tmp_path: Path, sessions: int) -> None:
    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, lambda _: False):
        world.set_sessions("app2", sessions)
        run = await start_as_person(session, "drain", "app2", **{"deadline": 5, "at-deadline": "end-sessions"})
        await finish(run)
        assert ("`end-sessions` has ended about" in run.client_impact.summary) is bool(sessions)
        assert ("none of" in run.client_impact.summary) is not bool(sessions)


async def test_runs_that_are_shorter_than_the_interval_of_the_totals_count_their_requests(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, lambda _: False):
        world.set_sessions("app2", 0)
        for action in ("drain", "ready") * 3:  # the readings have a random phase
            run = await start_as_person(session, action, "app2")
            await finish(run)
            assert run.client_impact.summary.startswith("none of"), action


@pytest.mark.parametrize("action", ["ready", "restart", "add-server"])
@pytest.mark.parametrize(("kind", "own_sessions"), [("TCP connections", 0), ("TCP connections", 3), ("", 0)])
async def test_long_connections_stay_on_the_other_servers(
    tmp_path: Path, action: str, kind: str, own_sessions: int
) -> None:
    target = "app4" if action == "add-server" else "app2"
    async with memory_session(tmp_path) as (session, world):
        world.set_sessions("app2", 0)
        if action == "ready":
            world.balancers["lb1"].admin_states["app", "app2"] = Admin.MAINT
        for name in ("app1", "app3"):
            override(world, name, long_connections=kind, sessions=3)
        run = await start_as_person(session, action, target)
        async for _ in run.follow():
            if run.step == len(run.plan.steps):
                override(world, target, sessions=own_sessions)
        await finish(run)
        staying = "Open TCP connections in app on lb1 stay on the other servers"
        assert (f"{staying}: {target} gets only new ones." in run.plan.notes) is bool(kind)
        result = f"{staying}: {target} has 0 sessions, the others 6."
        assert run.remaining_clients_note.startswith(result) is bool(kind and not own_sessions)
        assert "no traffic" not in run.client_proof_note
