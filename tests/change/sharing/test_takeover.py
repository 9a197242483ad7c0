"""Only one operator continues a run, and both journals say who."""

import asyncio
from pathlib import Path
from unittest.mock import patch

import pytest

from console.base.values.outcome import Outcome
from console.change.journal import JournalError, list_past_changes
from console.change.runbook.batch import make_batch_runbook
from console.change.runbook.execution import RunbookRun
from console.change.runbook.markdown_report import render_markdown
from console.change.runbook.operator import Answer, StageQuestion
from console.change.runbook.report_reader import read_report
from console.change.sharing.sharing import RunTakenOver
from console.change.takeover.transfer import TakeoverRefused
from console.cluster.snapshot import Admin
from tests.change.action_cases import start_confirmed
from tests.change.runbook.examples import DRAINS
from tests.change.runbook.operator import Says, begun, followed
from tests.change.sharing.colleagues import (
    CLUSTER,
    confirm,
    kill_run,
    open_console,
    prepare,
    remove_lb2,
    start_patch,
    stop_patch,
    take_over,
)
from tests.memory import world

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time(step_s=0.5)]


async def test_of_two_simultaneous_takeovers_exactly_one_succeeds(tmp_path: Path) -> None:
    await stop_patch(tmp_path)
    async with open_console(tmp_path, "bob") as bob, open_console(tmp_path, "eve") as eve:
        takeovers = await prepare(bob), await prepare(eve)
        results = await asyncio.gather(*(takeover.complete("a test") for takeover in takeovers), return_exceptions=True)
        assert results.count(None) == 1
        loser = eve if results[0] is None else bob
        assert "has continued it in the meantime" in str(results)
        assert list(loser.journal.read_records()) == []
        with pytest.raises(TakeoverRefused, match="is running it"):
            await prepare(loser)


async def test_both_journals_record_a_takeover_and_the_run_can_be_taken_back(tmp_path: Path) -> None:
    id = await stop_patch(tmp_path)
    async with open_console(tmp_path, "bob") as bob:
        await followed(await RunbookRun.resume(bob, Says(lambda task: task.key != "5/app1/5"), await take_over(bob)))
    async with open_console(tmp_path, "ann") as ann:
        await ann.sharing.sync()
        assert list(ann.journal.read_records())[-1].detail["says"].startswith("taken over by bob@")
        assert ann.list_interrupted_runs_and_runbooks() == ([], [])
        with pytest.raises(RunTakenOver, match="bob@"):
            await RunbookRun.resume(ann, Says(), id)
        operator = Says()
        run, _ = await followed(await RunbookRun.resume(ann, operator, await take_over(ann)))
        assert (run.progress.outcome, operator.asked) == ("done", ["5/app1/5"])
        report = render_markdown(read_report(list(ann.journal.read_records()), id))
    for text in (
        "stopped by: ann@",
        "taken over by: bob@",
        "stopped by: bob@",
        "answer: stop, by ann@",
        "answer: continue, by bob@",
    ):
        assert text in report
    assert [path.suffix for path in (tmp_path / "ann").glob("shared-*")] == [".position"]


async def test_a_waiting_console_keeps_its_run_and_a_suspended_one_loses_it(tmp_path: Path) -> None:
    class AbsentOperator(Says):
        async def answer(self, question: StageQuestion) -> Answer:
            if question.kind == "manual":
                await asyncio.sleep(70)
                async with open_console(tmp_path, "bob") as bob:
                    with pytest.raises(TakeoverRefused, match=r"ann@.* is running it"):
                        await prepare(bob)
                    async with ann.sharing.lock:
                        world(CLUSTER).lease_store.advance_time(61)
                        await take_over(bob)
            return await super().answer(question)

    async with open_console(tmp_path, "ann") as ann:
        _, events = await followed(await start_patch(ann, AbsentOperator()))
        assert "has taken over run" in events[-1].message
        assert list_past_changes(ann.journal.read_records())[-1].outcome == "taken over"
    assert world(CLUSTER).stopped_nodes == {"app1"}


async def test_the_former_owner_of_a_single_run_cannot_resume_it(tmp_path: Path) -> None:
    world(CLUSTER).set_sessions("app2", 3)
    async with open_console(tmp_path, "ann") as ann:
        run = start_confirmed(ann, ann.make_plan("maint", "app2"))
        await asyncio.sleep(5)
        run.stop("ann")
        assert await run.wait() is Outcome.PARTIAL
        async with ann.sharing.lock:
            async with open_console(tmp_path, "bob") as bob:
                await take_over(bob)
                await bob.sharing.sync()
            fence, resumed = world(CLUSTER).lease_store.state.fence, ann.resume(run.id, confirm(ann, run.id))
        assert await resumed.wait() is Outcome.REFUSED
        assert (world(CLUSTER).lease_store.state.fence, ann.list_unfinished_runs()) == (fence, [])
        assert await ann.undo(await take_over(ann), confirm(ann, run.id)).wait() is Outcome.DONE
    assert world(CLUSTER).get_admin_states("app2") == {Admin.READY}


async def test_a_takeover_that_fails_half_way_can_be_repeated(tmp_path: Path) -> None:
    id = await stop_patch(tmp_path)
    async with open_console(tmp_path, "bob") as bob:
        with (
            patch.object(bob.journal, "append_all", side_effect=JournalError("disk full")),
            pytest.raises(TakeoverRefused, match="disk full"),
        ):
            await take_over(bob)
        world(CLUSTER).lease_store.advance_time(61)
        assert await take_over(bob) == id


async def test_a_run_on_unknown_load_balancers_can_only_be_closed(tmp_path: Path) -> None:
    await kill_run(tmp_path, "maint", "app2")
    async with open_console(tmp_path, "bob", remove_lb2) as bob:
        takeover = await prepare(bob)
        with pytest.raises(TakeoverRefused, match="your cluster file lacks lb2"):
            takeover.require_rebuilt_plan()
        await takeover.complete("a test")
        await bob.close_run(takeover.review.work.id, "a test")
        assert [work.main_change.outcome for work in bob.team.list_runs()] == ["closed"]


async def test_the_runbook_must_be_installed(tmp_path: Path) -> None:
    async with open_console(tmp_path, "ann") as ann:
        await followed(await begun(ann, Says(lambda task: task.key == "1"), DRAINS))
    async with open_console(tmp_path, "bob") as bob:
        with pytest.raises(TakeoverRefused, match=r"no runbook with the same content as turns\.toml"):
            await prepare(bob, tmp_path)
        (tmp_path / "runbooks").mkdir()
        (tmp_path / "runbooks" / "copy.toml").write_text(DRAINS)
        assert (await prepare(bob, tmp_path)).review.progress.current_stage == "2"


async def test_the_rollback_of_an_action_on_several_targets_is_taken_over(tmp_path: Path) -> None:
    async with open_console(tmp_path, "ann") as ann:
        runbook = make_batch_runbook(ann.snapshot, "set-weight", ["app1", "app2", "app3"])
        operator = Says(lambda task: task.key not in ("3", "back/1/app1"))
        run, _ = await followed(
            await RunbookRun.start(ann, operator, runbook, runbook.resolve_values({"weight": 50}), "a test")
        )
        run = await RunbookRun.resume(ann, operator, run.progress.id)
        run.roll_back("ann")
        await followed(run)
    assert [world(CLUSTER).get_weights(name) for name in ("app1", "app2")] == [{50}, {100}]
    async with open_console(tmp_path, "bob") as bob:
        await followed(await RunbookRun.resume(bob, Says(), await take_over(bob)))
    assert [world(CLUSTER).get_weights(name) for name in ("app1", "app2")] == [{100}, {100}]


async def test_a_runbook_is_not_continued_without_one_of_its_load_balancers(tmp_path: Path) -> None:
    await stop_patch(tmp_path)
    async with open_console(tmp_path, "bob", remove_lb2) as bob:
        with pytest.raises(TakeoverRefused, match="your cluster file lacks lb2"):
            await prepare(bob)
