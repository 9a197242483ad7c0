"""The checks of a new run on fresh data, and of its confirmation."""

import asyncio
from pathlib import Path
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.snapshot import Admin
from console.session import Session
from tests.change.action_cases import start_confirmed
from tests.change.engine.altered_plans import alter_plan, make_step, make_wait, start_plan, start_steps
from tests.change.engine.runs import (
    NAMED,
    YES,
    add_hold,
    confirm_as_person,
    finish,
    interrupt,
    reach,
    read_details,
    read_kinds,
    start_as_person,
)
from tests.change.memory_session import memory_session
from tests.memory import World
from tests.memory.world import MemoryPort

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


async def test_a_refused_run_records_only_its_refusal(session: Session, world: World) -> None:
    world.lease_store.grant_to("bob")
    message = await finish(session.start(session.make_plan("drain", "app2"), YES), Outcome.REFUSED)
    assert (read_kinds(session), read_details(session, "refused")) == (["refused"], [{"says": message}])


async def test_an_unknown_result_blocks_its_target_only_in_its_own_cluster(session: Session, tmp_path: Path) -> None:
    await finish(start_steps(session, make_step(undo=None), make_wait()), Outcome.UNKNOWN)
    assert "journal resume" in await finish(start_steps(session), Outcome.REFUSED)
    async with memory_session(tmp_path) as (other, _):
        await finish(start_steps(other))


@pytest.mark.parametrize(
    ("shown", "current", "outcome"),
    [
        ("", "bob", Outcome.REFUSED),
        ("eve", "bob", Outcome.REFUSED),
        ("bob", "bob", Outcome.DONE),
        ("bob", "", Outcome.DONE),
    ],
)
async def test_the_confirmed_plan_must_have_named_whose_hold_it_ends(
    session: Session, shown: str, current: str, outcome: Outcome
) -> None:
    plan = alter_plan(session, overridden_hold_owner=shown)
    fresh = replace(plan, overridden_hold_owner=current)
    message = await finish(start_plan(session, plan, NAMED, fresh), outcome)
    assert ("now ends the stop or hold of app2 by bob" in message) is (outcome is Outcome.REFUSED)


@pytest.mark.parametrize(
    ("action", "hold_owner", "without_lease", "types_cluster", "outcome"),
    [
        ("start", "", True, True, Outcome.DONE),
        ("start", "", True, False, Outcome.REFUSED),
        ("start", "", False, True, Outcome.DONE),
        ("start", "bob", True, True, Outcome.DONE),
        ("drain", "", True, True, Outcome.DONE),
    ],
)
async def test_the_options_for_a_repair_without_the_lease_stay_valid_when_the_lease_is_back(
    session: Session, action: str, hold_owner: str, without_lease: bool, types_cluster: bool, outcome: Outcome
) -> None:
    plan = alter_plan(session, command=f"{action} app2", overridden_hold_owner=hold_owner)
    plan = replace(plan, impact=replace(plan.impact, grade=SafetyGrade.DEGRADED))
    confirmation = Confirmation("a test", session.cluster if types_cluster else "another", without_lease=without_lease)
    message = await finish(start_plan(session, plan, confirmation), outcome)
    assert ("Type app2" in message) is (outcome is Outcome.REFUSED)


async def test_the_service_of_the_target_is_read_again(session: Session, world: World) -> None:
    plan = session.make_plan("restart", "app2")
    await asyncio.sleep(0.1)
    world.stopped_nodes.add("app2")
    await finish(session.start(plan, NAMED), Outcome.REFUSED)
    assert world.command_log == []


async def test_the_inspection_of_the_action_is_read_again(session: Session, world: World) -> None:
    await session.refresh_for_plan("rotate-certificates", "db1")
    plan = session.make_plan("rotate-certificates", "db1")
    await asyncio.sleep(0.1)
    files = world.files["db1"]
    files.certificate = replace(files.certificate, on_disk=replace(files.certificate.on_disk, fingerprint="3c" * 32))
    assert "the cluster has changed" in await finish(start_confirmed(session, plan), Outcome.REFUSED)


async def test_the_holds_are_read_again(session: Session, world: World) -> None:
    await session.make_plan("drain", "app2").steps[0].op.apply(session.plugins)
    await session.refresh()
    plan = session.make_plan("ready", "app2")
    add_hold(world)
    run = session.start(plan, YES)
    assert "now ends the stop or hold of app2 by bob" in await finish(run, Outcome.REFUSED)


@pytest.mark.parametrize("has_lease", [True, False])
async def test_the_state_before_a_run_is_kept_only_if_colleagues_can_take_it_over(
    tmp_path: Path, has_lease: bool
) -> None:
    async with memory_session(tmp_path, more="" if has_lease else "\n[safety]\nlease = false\n") as (session, world):
        stopped = await interrupt(session, world)
        assert bool(session.sharing.outbox.read_plan_input(stopped)) is has_lease


async def test_an_outdated_plan_names_the_last_change(session: Session) -> None:
    plan = session.make_plan("set-weight", "app2", {"weight": 5})
    await finish(session.start(session.make_plan("set-weight", "app2", {"weight": 9}), Confirmation("tuning")))
    assert "reason: tuning" in await finish(session.start(plan, NAMED), Outcome.REFUSED)
    assert read_details(session, "plan.confirmed")[0]["fence"] == 1


async def test_without_a_lease_a_run_can_be_closed_and_an_outdated_plan_is_refused(tmp_path: Path) -> None:
    async with memory_session(tmp_path, more="\n[safety]\nlease = false\n") as (session, world):
        plan = session.make_plan("drain", "app2")
        await session.close_run(await interrupt(session, world), "checked")
        assert session.list_unfinished_runs() == []
        assert (await finish(session.start(plan, NAMED), Outcome.REFUSED)).startswith("the cluster has changed")


async def test_a_stopped_run_does_not_block_its_target(session: Session, world: World) -> None:
    await interrupt(session, world)
    await finish(session.start(session.make_plan("ready", "app2"), NAMED))
    assert world.get_admin_states("app2") == {Admin.READY}


async def test_a_plan_runs_if_its_own_hash_was_confirmed(session: Session) -> None:
    plan = session.make_plan("ready", "app2")
    assert await session.start(plan, replace(NAMED, plan_hash=plan.hash)).wait() is Outcome.DONE


@pytest.mark.parametrize("is_script", [False, True])
async def test_a_confirmation_covers_only_the_databases_that_were_named(
    session: Session, world: World, is_script: bool
) -> None:
    world.spares["db4"] = replace(world.spares["db4"], databases=(("scratch", 2**20),))
    await session.refresh_for_plan("add-secondary", "db4")
    plan = session.make_plan("add-secondary", "db4")
    given = Confirmation("a test", session.cluster) if is_script else confirm_as_person(session, plan)
    world.spares["db4"] = replace(world.spares["db4"], databases=(("scratch", 2**20), ("billing", 2**35)))
    assert "now also deletes billing" in await finish(session.start(plan, given), Outcome.REFUSED)
    world.spares["db4"] = replace(world.spares["db4"], databases=(("scratch", 2**21),))
    await finish(session.start(plan, given))


@pytest.mark.parametrize("hangs_again", [False, True])
async def test_a_test_that_times_out_before_the_stop_is_repeated_and_then_reported(
    session: Session, world: World, hangs_again: bool
) -> None:
    verify = MemoryPort.verify_configuration

    async def verify_or_hang(port: MemoryPort, node: str) -> object:
        if hangs_again or asyncio.get_running_loop().time() < hangs_until_s:
            await asyncio.Event().wait()
        return await verify(port, node)

    run = await start_as_person(session, "restart", "app2")
    await reach(run, 4)
    world.config_error_by_node["app2"] = "syntax error"
    hangs_until_s = asyncio.get_running_loop().time() + 10
    with patch.object(MemoryPort, "verify_configuration", verify_or_hang):
        message = await finish(run, Outcome.DONE if hangs_again else Outcome.FAILED)
    if hangs_again:
        [record] = read_details(session, "step.warning")
        assert record["says"].startswith("configuration of app2: not checked")
        assert f"warning: {record['says']}" in [event.message for event in run.events]
    else:
        assert "configuration of app2: syntax error" in message
