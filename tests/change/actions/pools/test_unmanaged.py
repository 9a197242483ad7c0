"""A site behind a load balancer that is not managed: verdict, plans and runbooks, with and without flags."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import adapt_to_site, load_runbook
from console.change.runbook.operator import StageTask
from console.change.values.action import DOWNTIME_PARAMETER
from console.change.values.plan import PlanError
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.readiness.report import assess_readiness
from console.cluster.snapshot import Admin, Severity
from console.cluster.verdict.verdict import Condition, assess_cluster
from console.presentation.status_json import status_to_json
from console.session import Session
from tests.change.action_cases import complete, read_all
from tests.change.refusals import refusal
from tests.change.runbook.operator import Says, followed
from tests.change.sharing.colleagues import NO_CONFIG
from tests.change.unmanaged_site import open_unmanaged_site
from tests.memory import World
from tests.memory.world import APP_SERVER_NAMES

pytestmark = pytest.mark.virtual_time
Site = tuple[Session, World]
WITH_FLAGS = pytest.mark.parametrize("site", [True], indirect=True)
WITHOUT_FLAGS = pytest.mark.parametrize("site", [False], indirect=True)


@pytest.fixture(params=[False, True], ids=["plain", "flags"])
async def site(request: pytest.FixtureRequest, tmp_path: Path) -> AsyncIterator[Site]:
    async with open_unmanaged_site(tmp_path, has_flags=request.param) as opened:
        yield opened


async def run_runbook(session: Session, name: str, operator: Says) -> RunbookRun:
    runbook = adapt_to_site(load_runbook(name, NO_CONFIG), session.snapshot)
    run, _ = await followed(await RunbookRun.start(session, operator, runbook, runbook.resolve_values({}), "a test"))
    return run


async def test_a_healthy_site_is_healthy_and_says_what_is_unknown(site: Site) -> None:
    snapshot = site[0].snapshot
    assert assess_cluster(snapshot).condition is Condition.HEALTHY
    assert not [finding for finding in snapshot.findings if finding.severity is not Severity.INFO]
    assert snapshot.fault_tolerance.description == "2 application servers, 1 member"
    [balancer] = status_to_json(snapshot)["balancers"]
    assert (balancer["managed"], balancer["health"]) == (False, "unknown")
    readiness = assess_readiness(snapshot)
    assert "external" not in repr(readiness.rows)
    assert "not managed" in repr(readiness.common_tests)


async def test_a_dead_server_is_reported_and_not_counted(site: Site) -> None:
    session, world = site
    world.kill("app2")
    snapshot = await read_all(session)
    assert assess_cluster(snapshot).condition is Condition.DEGRADED
    assert ("server-down", "app2") in [finding.key for finding in snapshot.findings]
    assert snapshot.fault_tolerance.app_servers == 1


async def test_a_lost_primary_is_reported(site: Site) -> None:
    session, world = site
    world.kill("db1")
    world.kill("db2")
    assert assess_cluster(await read_all(session)).condition is Condition.NO_PRIMARY


@pytest.mark.parametrize(
    ("action", "target"), [("set-weight", "app1"), ("remove-server", "app1"), ("add-server", "app4")]
)
async def test_what_belongs_to_the_owner_is_refused_with_one_reason(site: Site, action: str, target: str) -> None:
    plan = site[0].make_plan(action, target)
    assert len(plan.blocking_checks) == 1
    assert "ask the owner of the load balancer to" in refusal(plan)


async def test_the_load_balancer_itself_is_no_target(site: Site) -> None:
    with pytest.raises(PlanError, match="not managed"):
        site[0].make_plan("reload", "external")


@WITHOUT_FLAGS
@pytest.mark.parametrize("action", ["drain", "maint", "ready"])
async def test_a_state_needs_flags(site: Site, action: str) -> None:
    assert "set up flags" in refusal(site[0].make_plan(action, "app1"))


@WITHOUT_FLAGS
async def test_a_stop_says_that_nothing_takes_the_server_out(site: Site) -> None:
    session, _ = site
    plan = session.make_plan("stop", "app2")
    assert (plan.impact.grade, plan.text_to_type) == (SafetyGrade.DEGRADED, "app2")
    assert "nothing takes app2 out of the load balancer first" in plan.impact.summary
    stopped = await complete(session, plan)
    assert [finding.code for finding in stopped.findings if finding.subject == "app2"] == ["node-stopped"]
    started = await complete(session, session.make_plan("start", "app2"))
    assert (assess_cluster(started).condition, started.holds) == (Condition.HEALTHY, ())


@pytest.mark.thorough
@pytest.mark.parametrize("name", ["rolling-restart", "rolling-patch"])
async def test_the_rolling_runbooks_work(site: Site, name: str) -> None:
    session, world = site
    operator = Says()
    run = await run_runbook(session, name, operator)
    assert not operator.problems
    assert set(run.progress.changed_at_by_target) >= {*APP_SERVER_NAMES, "db1", "db2", "db3"}
    assert not world.stopped_nodes


async def test_the_operator_closes_the_site_for_a_downtime(site: Site) -> None:
    session, world = site

    def work(task: StageTask) -> bool:
        if action := {"close the site": world.kill, "open the site": world.revive}.get(task.stage.name):
            list(map(action, APP_SERVER_NAMES))
        return True

    operator = Says(work)
    run = await run_runbook(session, "update-with-downtime", operator)
    assert not operator.problems
    assert any("maintenance page" in question for question in operator.asked)
    assert not run.progress.action_run_ids


async def test_a_downtime_does_not_begin_while_the_site_is_open(site: Site) -> None:
    operator = Says()
    await run_runbook(site[0], "update-with-downtime", operator)
    assert "does not seem to be closed" in operator.problems[0].message


@WITH_FLAGS
async def test_the_last_server_is_never_flagged(site: Site) -> None:
    session, _ = site
    session.plugins.balancers["external"].states.update(app1=Admin.MAINT, app2=Admin.MAINT)
    await read_all(session)
    assert "other servers in service" in refusal(session.make_plan("maint", "app3"))
    assert "send to all servers" in refusal(session.make_plan("maint", "app3", {DOWNTIME_PARAMETER: "yes"}))


@WITH_FLAGS
async def test_an_unread_flag_refuses_only_its_own_server(site: Site) -> None:
    session, _ = site
    session.plugins.balancers["external"].entry_overrides["app2"] = {"known": False, "flag_problem": "no route"}
    snapshot = await read_all(session)
    assert assess_cluster(snapshot).message == "The flag of app2 cannot be read: no route."
    assert "flag-unknown" in [finding.code for finding in snapshot.findings]
    assert "restore the connection to app2" in refusal(session.make_plan("restart", "app2"))
    plan = session.make_plan("drain", "app1")
    assert (plan.blocking_checks, plan.impact.after.servers_up) == ((), 1)
    assert plan.impact.grade is SafetyGrade.DEGRADED
    assert snapshot.fault_tolerance.app_servers == 1


@WITH_FLAGS
async def test_only_a_stop_can_end_sessions(site: Site) -> None:
    session, _ = site
    forced = {"at-deadline": "end-sessions"}
    assert "only a stop ends them" in refusal(session.make_plan("drain", "app1", forced))
    assert session.make_plan("restart", "app1", forced).text_to_type == "app1"
    plan = session.make_plan("restart", "app1")
    assert plan.text_to_type is None
    assert not [step for step in plan.steps if "end-sessions" in step.timeout_choices]


@WITH_FLAGS
@pytest.mark.parametrize("action", ["drain", "restart"])
@pytest.mark.parametrize(
    ("buffered", "grade", "risk"),
    [
        (("app1",), SafetyGrade.SAFE, ""),
        (("app3",), SafetyGrade.DEGRADED, "it is unknown whether app3 gets clients"),
        (("app2", "app3"), SafetyGrade.UNSAFE, "it is unknown whether app2 and app3 get clients"),
    ],
)
async def test_a_server_that_may_get_no_clients_makes_no_plan_safe(
    site: Site, action: str, buffered: tuple[str, ...], grade: SafetyGrade, risk: str
) -> None:
    session = site[0]
    overrides = {name: {"unseen_clients_reason": "its log is buffered"} for name in buffered}
    session.plugins.balancers["external"].entry_overrides.update(overrides)
    snapshot = await read_all(session)
    assert assess_cluster(snapshot).condition is Condition.HEALTHY
    assert snapshot.fault_tolerance.app_servers == 2 - len(buffered)
    plan = await session.wait_for_plan(action, "app1", {})
    assert (plan.impact.grade, all(check.ok for check in plan.checks)) == (grade, True)
    assert risk in plan.impact.summary
    assert any("its log is buffered" in note and "flush=5s" in note for note in plan.notes) == bool(risk)
