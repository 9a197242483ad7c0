"""A runbook run on a cluster in memory: completed, stopped, skipped, and resumed after its console was killed."""

import asyncio
from contextlib import aclosing
from pathlib import Path

import pytest

from console.change.engine.run import Confirmation
from console.change.runbook import Runbook
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import RunbookEvent, StageTask
from console.change.runbook.progress import get_runbook_run, list_runbook_runs
from console.change.values.events import EventKind
from console.change.values.plan import PlanError
from console.config.locations import BUNDLED_RUNBOOKS_DIR
from console.session import Session
from tests.change.memory_session import memory_session
from tests.change.runbook.examples import TEXT, VALUES
from tests.change.runbook.operator import Says, begun, followed, told

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]


async def gone(session: Session, operator: Says, id: str = "") -> tuple[RunbookRun, list[RunbookEvent]]:
    """The run, new or resumed, until it ends or stops."""
    run = await (RunbookRun.resume(session, operator, id) if id else begun(session, operator, TEXT, VALUES))
    return await followed(run)


async def test_every_stage_runs_for_each_target_in_turn(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        operator = Says()
        run, moments = await gone(session, operator)
        assert told(moments, "done") == [
            "1",
            *(f"2/{name}/{n}" for name in ("app1", "app2", "app3") for n in (1, 2, 3)),
        ]
        assert told(moments, "finished") == ["Out and in again: done"]
        assert "2/app2/2: Look at app2." in operator.asked
        assert [line for line in world.command_log if line.startswith("lb1: set server app/app2 weight")] == [
            "lb1: set server app/app2 weight 0",
            "lb1: set server app/app2 weight 100",
        ]
        assert run.progress.outcome == "done"


async def test_no_stops_the_run_and_it_can_be_resumed_there(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        first, moments = await gone(session, Says(lambda task: task.key != "2/app2/2"))
        [says] = told(moments, "stopped")
        assert says == (
            f"stopped by the operator at 'by hand (app2)'. To resume: `watchkeeper runbook resume {first.progress.id}`"
        )
        operator = Says()
        _, moments = await gone(session, operator, first.progress.id)
        assert told(moments, "done")[0] == "2/app2/2"
        assert told(moments, "finished")
        assert not [asked for asked in operator.asked if "app1" in asked], "completed stages are not confirmed again"


async def test_a_skipped_stage_has_its_reason_in_the_journal(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        run, moments = await gone(session, Says(lambda task: "it is away" if task.key == "2/app3/1" else True))
        assert told(moments, "skipped") == ["2/app3/1"], "a stage without a change needs no confirmation"
        assert run.progress.outcome == "incomplete"
        assert session.journal
        [again] = list_runbook_runs(session.journal.read_records())
        assert (again.stage_outcomes["2/app3/1"], again.outcome) == ("skipped", "incomplete")


async def test_a_changed_cluster_stops_the_run_with_the_difference(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):

        def two_die(task: StageTask) -> bool:
            if task.key == "2/app2/1":
                world.kill("app1")
                world.kill("app3")
            return True

        _, moments = await gone(session, Says(two_die))
        [says] = told(moments, "stopped")
        assert "out app2: the cluster has changed since the previous stage: " in says
        assert "app1" in says


async def test_another_console_resumes_after_the_first_was_killed(tmp_path: Path) -> None:
    async with memory_session(tmp_path, name="killed") as (session, _):
        run = await begun(session, Says(), TEXT, VALUES)
        async for moment in run.execute():
            if moment.kind == "done" and moment.task and moment.task.key == "2/app1/1":
                break  # closed without an outcome, as after a kill
    async with memory_session(tmp_path, name="killed") as (session, _):
        assert session.journal
        left = get_runbook_run(session.journal.read_records(), run.progress.id)
        assert (left.outcome, left.is_stage_completed("2/app1/1"), left.targets["2"]) == (
            "",
            True,
            ("app1", "app2", "app3"),
        )
        _, moments = await gone(session, Says(), run.progress.id)
        assert told(moments, "done")[0] == "2/app1/2"
        assert told(moments, "finished")


async def test_resuming_an_interrupted_change_does_not_repeat_the_previous_one(tmp_path: Path) -> None:
    async with memory_session(tmp_path, name="between") as (session, world):
        run = await begun(session, Says(), TEXT, VALUES)
        async for moment in run.execute():
            if (
                moment.action_event
                and moment.task
                and moment.task.key == "2/app1/3"
                and moment.action_event.kind == "doing"
            ):
                break  # app1 has its weight again, but the journal has no record of it
        assert session.run
        session.run.stop("a test")
        await session.run.wait()
    async with memory_session(tmp_path, name="between") as (session, world):
        world.command_log.clear()
        resumed, moments = await gone(session, Says(), run.progress.id)
        notices = [moment.message for moment in moments if moment.kind == "check" and not moment.task]
        assert notices == resumed.progress.result_notes
        assert [line for line in world.command_log if "app/app1 weight 0" in line] == []


async def test_a_stage_that_another_operator_rolled_back_runs_again(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        first, _ = await gone(session, Says(lambda task: task.key != "2/app1/3"))
        back = session.start(session.make_plan("set-weight", "app1"), Confirmation("another operator"))
        await back.wait()
        resumed, moments = await gone(session, Says(), first.progress.id)
        again, *notes = [moment.message for moment in moments if moment.kind == "check" and not moment.task]
        assert notes == resumed.progress.result_notes
        assert again.startswith("Set the weight of app1 to 0 (stage 2.1 for app1) is no longer in effect: ")
        assert told(moments, "done")[:3] == ["2/app1/1", "2/app1/2", "2/app1/3"], "the checks of that time are kept too"


async def test_a_change_whose_run_was_rolled_back_does_not_count_as_done(tmp_path: Path) -> None:
    """The proof of a restart also holds after its rollback, so the check on resume cannot notice it."""
    text = 'title = "Restart"\npurpose = "a test"\n[[stages]]\nname = "restart"\naction = "restart"\non = "app2"\n'

    def stop_after_first_step(run: RunbookRun, moment: RunbookEvent) -> None:
        if moment.action_event and moment.action_event.kind is EventKind.STEP_VERIFIED:
            run.stop("a test")

    async with memory_session(tmp_path) as (session, world):
        first, _ = await followed(await begun(session, Says(), text), stop_after_first_step)
        [stopped] = session.list_unfinished_runs()
        assert await session.undo(stopped.run_id, Confirmation("another terminal")).wait() == "done"
        assert not any("stop" in line for line in world.command_log)
        resumed, _ = await gone(session, Says(), first.progress.id)
        assert resumed.progress.outcome == "done"
        assert any("stop" in line for line in world.command_log)


async def test_a_stage_to_repeat_is_still_repeated_after_another_interruption(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        first, _ = await gone(session, Says(lambda task: task.key != "2/app1/3"))
        await session.start(session.make_plan("set-weight", "app1"), Confirmation("another operator")).wait()
        _, moments = await gone(session, Says(lambda task: task.key != "2/app1/1"), first.progress.id)
        assert told(moments, "stopped")
        world.command_log.clear()
        operator = Says(lambda task: task.key != "2/app1/3")
        _, moments = await gone(session, operator, first.progress.id)
        assert told(moments, "done") == ["2/app1/1", "2/app1/2"]
        assert operator.asked[:2] == ["2/app1/1", "2/app1/2: Look at app1."]
        assert world.get_weights("app1") == {0}


async def test_a_completed_change_is_checked_even_if_its_stage_had_not_ended(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = await begun(session, Says(), TEXT, VALUES)
        async for moment in run.execute():
            if moment.action_event and moment.action_event.kind == "done":
                break  # killed before the end of the stage was recorded
        await session.start(session.make_plan("set-weight", "app1"), Confirmation("another operator")).wait()
        await gone(session, Says(lambda task: task.key != "2/app1/2"), run.progress.id)
        assert world.get_weights("app1") == {0}


async def test_a_run_cannot_be_resumed_on_another_cluster(tmp_path: Path) -> None:
    async with memory_session(tmp_path, name="east") as (session, _):
        first, _ = await gone(session, Says(lambda task: task.key != "2/app1/3"))
    async with memory_session(tmp_path, name="west") as (session, _):
        with pytest.raises(PlanError, match="cannot be resumed on west"):
            await RunbookRun.resume(session, Says(), first.progress.id)


async def test_a_finished_run_cannot_be_resumed(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        run, _ = await gone(session, Says())
        with pytest.raises(PlanError, match="cannot be resumed"):
            await RunbookRun.resume(session, Says(), run.progress.id)


async def test_a_failed_check_stops_the_run_with_its_value_and_limit(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.kill("app2")
        _, moments = await gone(session, Says())
        [says] = told(moments, "stopped")
        assert says.startswith("all is well: application servers in service: 2 of 3; missing: app2 (expected: all")


CHECKED_AFTER_A_RESTART = """
title = "Restart and check"
purpose = "a test"

[[stages]]
name = "restart"
action = "restart"
on = "app1"

[[stages]]
name = "wait"
wait = "every app server serves"

[[stages]]
name = "all is well"
check = "every app server serves"
"""


@pytest.mark.parametrize(("fault_s", "stops"), [(3.0, False), (60.0, True)])
async def test_a_check_after_a_change_waits_only_for_a_brief_fault(tmp_path: Path, fault_s: float, stops: bool) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = await begun(session, Says(), CHECKED_AFTER_A_RESTART, {})
        kinds = []
        async for event in run.execute():
            kinds.append(event.kind)
            if event.kind == "stage" and event.task and event.task.title == "all is well":
                world.kill("app2")
                asyncio.get_running_loop().call_later(fault_s, world.revive, "app2")
        assert ("stopped" in kinds) is stops


@pytest.mark.parametrize("path", sorted(BUNDLED_RUNBOOKS_DIR.glob("*.toml")), ids=lambda path: path.stem)
def test_every_bundled_runbook_is_valid_and_has_limits(path: Path) -> None:
    table = Runbook.read(path).table
    assert table.use_when
    assert table.not_when
    assert table.will_not


async def test_no_runbook_starts_or_resumes_while_another_is_running_in_this_console(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        stopped, _ = await gone(session, Says(lambda task: False))
        running = await begun(session, Says(), TEXT, VALUES)
        async with aclosing(running.execute()) as events:
            await anext(events)
            for id in ("", stopped.progress.id, running.progress.id):
                with pytest.raises(PlanError, match="is running in this console"):
                    await gone(session, Says(), id)
        assert len(list_runbook_runs(session.journal.read_records())) == 2
        resumed, _ = await gone(session, Says(), stopped.progress.id)
        assert resumed.progress.outcome == "done"
