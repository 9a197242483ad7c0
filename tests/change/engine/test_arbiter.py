"""Two members and an arbiter: without one of the members there is a Primary, but no majority can store the lease."""

from copy import replace
from typing import Any
from unittest.mock import patch

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import load_runbook
from console.cli.commands.runbook_run import GivenAnswers, TerminalOperator
from console.session import Session
from tests.change.engine.runs import finish, read_kinds, read_plan, start_as_person
from tests.change.refusals import warned
from tests.change.runbook.operator import Says, followed
from tests.change.sharing.colleagues import NO_CONFIG
from tests.memory import World

pytestmark = pytest.mark.virtual_time(step_s=0.5)


@pytest.fixture(autouse=True)
async def with_arbiter(session: Session, world: World) -> None:
    first, second, third = world.config
    world.configure((first, second, replace(third, arbiter=True, priority=0.0)))
    await session.refresh()


@pytest.mark.parametrize("fault", ["kill", "make_stale"])
async def test_the_lost_member_is_removed_without_a_request_for_the_lease(
    session: Session, world: World, fault: str
) -> None:
    getattr(world, fault)("db2")
    plan = await read_plan(session, "remove-member", "db2")
    assert session.find_required_confirmation(plan).cli_options == ("--without-lease",)
    with patch.object(session.lease_store, "acquire") as acquire:
        refused = session.start(plan, Confirmation("a test", session.cluster))
        assert "give --without-lease" in await finish(refused, Outcome.REFUSED)
        await finish(await start_as_person(session, "remove-member", "db2"))
    acquire.assert_not_called()
    await finish(await start_as_person(session, "add-secondary", "db4"))
    assert [(line.address, line.votes) for line in world.config] == [(f"db{n}:27017", 1) for n in (1, 3, 4)]


async def test_the_addition_names_the_removal(session: Session, world: World) -> None:
    world.kill("db2")
    checks = (await read_plan(session, "add-secondary", "db4")).blocking_checks
    assert "`remove-member db2`" in checks[0].fix


@pytest.mark.parametrize(
    ("action", "target", "parameters"), [("set-priority", "db1", {"priority": 2}), ("remove-member", "db3", {})]
)
async def test_what_does_not_restore_the_majority_is_refused_by_its_plan(
    session: Session, world: World, action: str, target: str, parameters: dict[str, Any]
) -> None:
    world.kill("db2")
    plan = await read_plan(session, action, target, **parameters)
    assert plan.blocking_checks or "without db2" in session.find_required_confirmation(plan).refusal


async def test_a_removal_that_repairs_nothing_still_needs_the_lease(session: Session, world: World) -> None:
    world.write_concern = "majority"
    world.lease_store.refusal_reason = "no permission"
    plan = await read_plan(session, "remove-member", "db3")
    run = session.start(plan, Confirmation("a test", session.cluster, without_lease=True))
    assert "Without it you can only" in await finish(run, Outcome.REFUSED)


async def test_the_runbook_replaces_the_member(session: Session, world: World) -> None:
    world.kill("db2")
    runbook = load_runbook("replace-member", NO_CONFIG)
    values = runbook.resolve_values({"failed": "db2", "prepared": "db4"})
    operator = Says()
    ended, _ = await followed(await RunbookRun.start(session, operator, runbook, values, "a test"))
    assert ended.progress.result.is_completed, operator.problems
    assert world.members == ("db1", "db3", "db4")
    assert read_kinds(session).count("lease.degraded") == 1


@pytest.mark.parametrize("target", ["db1", "db2"])
async def test_a_member_with_data_is_restarted_with_a_typed_name(session: Session, world: World, target: str) -> None:
    world.write_concern = 1
    plan = await read_plan(session, "restart", target)
    assert (plan.blocking_checks, plan.text_to_type) == ((), session.cluster)
    assert f'writes with w: "majority" wait until {target} is back' in warned(plan)
    await finish(await start_as_person(session, "restart", target))


async def test_a_member_that_was_stopped_starts_under_the_lease_with_its_priority(
    session: Session, world: World
) -> None:
    world.write_concern = 1
    world.configure((replace(world.config[0], priority=2.0), *world.config[1:]))
    await finish(await start_as_person(session, "stop", "db1"))
    assert (await read_plan(session, "restart", "db2")).blocking_checks
    await finish(await start_as_person(session, "start", "db1"))
    assert (world.primary, world.config[0].priority) == ("db1", 2.0)
    assert "lease.degraded" not in read_kinds(session)


async def test_no_member_is_stopped_if_all_writes_would_wait(session: Session, world: World) -> None:
    world.write_concern = "majority"
    [check] = (await read_plan(session, "restart", "db2")).blocking_checks
    assert "defaultWriteConcern: {w: 1}" in check.fix


async def test_a_script_confirms_the_rolling_restart_with_the_name_of_the_cluster(
    session: Session, world: World
) -> None:
    world.write_concern = 1
    runbook = load_runbook("rolling-restart", NO_CONFIG)
    script = TerminalOperator("a test", GivenAnswers(confirms_plans=True))
    run = await RunbookRun.start(session, script, runbook, runbook.resolve_values({"only": "db2"}), "a test")
    ended, events = await followed(run)
    assert ended.progress.result.is_completed, events[-1].message
