"""A service in a restart loop, and a member that cannot start, can be repaired."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation, Run
from console.cluster.snapshot import ServiceState
from console.cluster.snapshot.inspection import OldDataState, Verification
from console.cluster.snapshot.questions import HostTestResults, Inspection, MachineQuestion
from console.session import Session
from tests.change.action_cases import start_confirmed
from tests.change.actions.maintenance.planning import make_plan, read_refusals
from tests.change.memory_session import memory_session
from tests.cluster.pictures import with_node
from tests.memory import World

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time(step_s=0.5)]


def crash(world: World, name: str, *, loops: bool = False) -> None:
    world.kill(name)
    world.stopped_nodes.add(name)
    if loops:
        world.restarting_nodes.add(name)


async def execute(session: Session, action: str, target: str, outcome: Outcome = Outcome.DONE) -> Run:
    run = start_confirmed(session, await make_plan(session, action, target))
    assert await run.wait() is outcome, run.events[-1].message
    return run


@pytest.mark.parametrize("target", ["app2", "db3"])
@pytest.mark.parametrize("action", ["stop", "restart", "start"])
async def test_a_restart_loop_is_ended(tmp_path: Path, action: str, target: str) -> None:
    async with memory_session(tmp_path) as (session, world):
        crash(world, target, loops=True)
        await execute(session, action, target)
        assert not world.restarting_nodes
        assert world.is_up(target) == (action != "stop")


async def test_a_plan_stays_valid_while_the_loop_goes_on(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.kill("db3")
        plan = await make_plan(session, "stop", "db3")
        crash(world, "db3", loops=True)
        assert await start_confirmed(session, plan).wait() is Outcome.DONE


async def test_a_broken_configuration_refuses_only_the_restart_of_a_loop(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        crash(world, "db3", loops=True)
        world.config_error_by_node["db3"] = "a typo"
        assert "a typo" in await read_refusals(session, "restart", "db3")
        await execute(session, "stop", "db3")


async def test_a_restart_that_ended_in_a_loop_is_resumed(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.unstartable_nodes.add("app2")
        run = await execute(session, "restart", "app2", Outcome.UNKNOWN)
        world.unstartable_nodes.clear()
        world.restarting_nodes.add("app2")
        assert await session.resume(run.id, Confirmation("a test", typed_text="app2")).wait() is Outcome.DONE
        assert world.is_up("app2")


async def test_a_failed_start_leads_to_a_resync_and_leaves_nothing_behind(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await execute(session, "stop", "db3")
        world.damaged_members.add("db3")
        failed = await execute(session, "start", "db3", Outcome.FAILED)
        assert "`resync db3`" in failed.events[-1].message
        await execute(session, "resync", "db3")
        assert world.is_up("db3")
        assert not (await session.refresh()).holds
        assert not session.journal.list_unfinished_runs()


async def test_a_member_in_a_loop_is_resynced_after_the_data_of_an_earlier_resync_is_deleted(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        crash(world, "db3", loops=True)
        files = world.files["db3"]
        files.data_directory = replace(files.data_directory, old_data_state=OldDataState.MOVED)
        assert "`delete-old-data db3`" in await read_refusals(session, "resync", "db3")
        await execute(session, "delete-old-data", "db3")
        await execute(session, "resync", "db3")
        assert world.command_log[1] == "db3: systemctl stop db3"


async def test_no_resync_is_named_or_accepted_unless_the_others_have_the_data(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        crash(world, "db3")
        world.damaged_members.add("db3")
        world.set_lag("db2", 60)
        assert "resync" not in (await execute(session, "start", "db3", Outcome.FAILED)).events[-1].message
        assert "current data: db1 (expected: at least 2" in await read_refusals(session, "resync", "db3")


@pytest.mark.parametrize("result", [Verification(True, "behind NAT", is_assumed=True), Verification(None, "no answer")])
async def test_the_machine_of_a_stopped_member_must_be_proved(tmp_path: Path, result: Verification) -> None:
    machine = Inspection(request=MachineQuestion("db3").request, answer=HostTestResults(verification=result), age_s=0)
    async with memory_session(tmp_path) as (session, world):
        crash(world, "db3")
        snapshot = await session.refresh_for_plan("resync", "db3")
        others = (inspection for inspection in snapshot.inspections if inspection.request != machine.request)
        plan = session.plan_on_snapshot(replace(snapshot, inspections=(machine, *others)), "resync", "db3", {})
    assert [check.name for check in plan.blocking_checks] == ["machine of db3"]


async def test_a_renamed_unit_leads_to_the_setting_in_the_cluster_file(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        snapshot = await session.refresh_for_plan("start", "app2")
        renamed = with_node(snapshot, "app2", service_state=ServiceState.UNKNOWN, service_state_reason="not found")
        [check] = session.plan_on_snapshot(renamed, "start", "app2", {}).blocking_checks
    assert "correct `service` of app2 in the cluster file" in check.fix
