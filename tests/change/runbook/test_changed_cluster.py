"""A runbook run on a cluster that changes meanwhile, and runs that are paused, rolled back or need an approval."""

import asyncio
from collections.abc import Callable
from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.journal.record import format_user_at_host
from console.change.runbook import approval as approving
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import CONTINUE_CHOICE, Answer, RunbookEvent, StageQuestion, StageTask
from console.change.runbook.progress import get_runbook_run
from console.change.values.plan import PlanError
from console.cluster.snapshot import Admin
from console.session import Session
from tests.change.memory_session import memory_session
from tests.change.runbook.examples import DRAINS, TEXT, VALUES
from tests.change.runbook.operator import Says, assert_only_manual_work_remains, begun, followed, told
from tests.memory import World

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]

ENDS_WITH_MAINT = DRAINS.replace('action = "ready"', 'action = "maint"')
APPROVED = """
title = "Weighed by two"
purpose = "a test"

[[stages]]
name = "weigh"
action = "set-weight"
on = "app2"
with = { weight = 40 }
approval = true
"""


def dies_at(world: World, key: str, *names: str) -> Callable[[StageTask], bool]:
    """Confirm everything, and kill these nodes when the stage asks."""

    def answer(task: StageTask) -> bool:
        if task.key == key:
            for name in names:
                world.kill(name)
        return True

    return answer


def dies_after(world: World, key: str, name: str) -> Callable[[RunbookRun, RunbookEvent], None]:
    """Kill this node when the stage is done."""

    def at(run: RunbookRun, moment: RunbookEvent) -> None:
        if moment.kind == "done" and moment.task and moment.task.key == key:
            world.kill(name)

    return at


def unwinds(kind: str, key: str) -> Callable[[RunbookRun, RunbookEvent], None]:
    """Request a rollback at this moment of this stage."""

    def at(run: RunbookRun, moment: RunbookEvent) -> None:
        if moment.kind == kind and moment.task and moment.task.key == key:
            run.roll_back("ann")

    return at


async def test_a_server_is_put_back_although_another_died_and_the_next_change_is_held_back(tmp_path: Path) -> None:
    text = f'{DRAINS}\n[[stages]]\nname = "next"\naction = "drain"\non = "app2"\n'
    async with memory_session(tmp_path) as (session, world):
        operator = Says()
        _, moments = await followed(await begun(session, operator, text), dies_after(world, "2", "app3"))
        assert world.get_admin_states("app1") == world.get_admin_states("app2") == {Admin.READY}
        assert told(moments, "changed") == ["4"]
        [question] = operator.problems
        assert question.task.key == "5"
        assert question.regressions[0].startswith("app3 was serving")


async def test_a_run_stops_before_the_next_stage_if_a_server_died(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        operator = Says()
        run, moments = await followed(await begun(session, operator, ENDS_WITH_MAINT), dies_after(world, "2", "app3"))
        [asks] = operator.problems
        assert asks.task.key == "4", "a manual stage does not check for changes"
        [difference] = asks.regressions
        assert difference.startswith("app3 was serving and is now not serving (")
        assert asks.choices == (CONTINUE_CHOICE, "again", "skip", "stop", "unwind")
        [says] = told(moments, "stopped")
        assert says == "in: the cluster has changed since the previous stage: " + (
            f"{difference}. To resume: `watchkeeper runbook resume {run.progress.id}`"
        )


async def test_a_drain_by_another_operator_is_reported_and_the_runs_own_drains_are_not(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):

        def drained_elsewhere(task: StageTask) -> bool:
            if task.key == "3":
                for balancer in world.balancers.values():
                    balancer.admin_states |= {p: Admin.DRAIN for p in balancer.admin_states if p[1] == "app3"}
            return True

        operator = Says(drained_elsewhere)
        await followed(await begun(session, operator, ENDS_WITH_MAINT))
        assert operator.problems[0].regressions == ("app3 was serving and is now drained",)


async def test_a_run_continues_after_the_operator_accepts_the_difference(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        operator = Says(solved=lambda asks: Answer(choice=CONTINUE_CHOICE))
        run, _ = await followed(await begun(session, operator, ENDS_WITH_MAINT), dies_after(world, "2", "app3"))
        assert (run.progress.outcome, len(operator.problems)) == ("done", 1)


async def test_a_stage_skipped_for_a_difference_is_not_asked_about_again(tmp_path: Path) -> None:
    text = f'{ENDS_WITH_MAINT}\n[[stages]]\nname = "and out"\naction = "set-weight"\non = "app2"\n'
    async with memory_session(tmp_path) as (session, world):
        operator = Says(solved=lambda asks: Answer(choice="skip", reason="app3 is scrap"))
        run, moments = await followed(await begun(session, operator, text), dies_after(world, "2", "app3"))
        assert (told(moments, "skipped"), run.progress.outcome) == (["4"], "incomplete")
        assert session.journal
        assert (
            get_runbook_run(session.journal.read_records(), run.progress.id).last_cluster_state["servers"]["app3"]
            != "serves"
        )


async def test_a_difference_that_disappears_is_not_reported(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):

        def revived(run: RunbookRun, moment: RunbookEvent) -> None:
            if moment.kind == "stage" and moment.task and moment.task.key == "3":
                asyncio.get_running_loop().call_later(1.0, world.revive, "app3")

        operator = Says(dies_at(world, "3", "app3"))
        run, _ = await followed(await begun(session, operator, ENDS_WITH_MAINT), revived)
        assert (run.progress.outcome, operator.problems) == ("done", [])


async def test_a_resumed_run_reports_the_difference_too(tmp_path: Path) -> None:
    async with memory_session(tmp_path, name="resumed") as (session, world):
        first, _ = await followed(await begun(session, Says(lambda task: task.key != "3"), ENDS_WITH_MAINT))
        assert first.progress.outcome == "stopped"
        world.kill("app3")
    async with memory_session(tmp_path, name="resumed") as (session, _):
        operator = Says()
        await followed(await RunbookRun.resume(session, operator, first.progress.id))
        assert operator.problems[0].regressions[0].startswith("app3 was serving")


YES = Confirmation("a test", skip_cooldown=True)
REPLACED = """
title = "One for another"
purpose = "a test"

[[stages]]
name = "out"
action = "remove-member"
on = "db3"

[[stages]]
name = "in"
action = "add-secondary"
on = "db4"

[[stages]]
name = "by hand"
manual = "Look."
"""


async def test_changes_of_completed_stages_are_no_difference_after_a_resume(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.sync_duration_s = 0.1
        first, _ = await followed(await begun(session, Says(lambda task: task.key != "3"), REPLACED))
        assert set(world.members) == {"db1", "db2", "db4"}
        run, moments = await followed(await RunbookRun.resume(session, Says(), first.progress.id))
        assert [moment.message for moment in moments if moment.kind == "check"] == []
        assert (told(moments, "done"), run.progress.outcome) == (["3"], "done"), told(moments, "stopped")


async def test_a_completed_step_down_is_not_repeated_if_the_primary_moves_later(tmp_path: Path) -> None:
    text = REPLACED.replace('action = "remove-member"\non = "db3"', 'action = "step-down"\non = "primary"')
    async with memory_session(tmp_path) as (session, world):
        world.sync_duration_s = 0.1
        first, moments = await followed(await begun(session, Says(lambda task: task.key != "3"), text))
        assert told(moments, "done") == ["1", "2"], told(moments, "stopped")
        back = session.start(session.make_plan("step-down", world.primary or ""), YES)
        assert await back.wait() is Outcome.DONE, back.events[-1].message
        run, moments = await followed(await RunbookRun.resume(session, Says(), first.progress.id))
        assert (told(moments, "done"), run.progress.outcome) == (["3"], "done"), told(moments, "stopped")


async def test_a_stage_with_a_problem_can_be_retried(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.kill("app2")

        def revived(asks: StageQuestion) -> Answer:
            world.revive("app2")
            return Answer(choice="again")

        operator = Says(solved=revived)
        run, _moments = await followed(await begun(session, operator, TEXT, VALUES))
        assert operator.problems
        assert set(operator.problems[0].choices) == {"again", "skip", "stop", "unwind"}, (
            "there is no difference to accept"
        )
        assert run.progress.outcome == "done"


async def test_a_failed_check_can_be_skipped_with_a_reason(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.kill("app2")
        operator = Says(solved=lambda asks: Answer(choice="skip", reason="app2 is scrap"))
        _run, moments = await followed(await begun(session, operator, TEXT, VALUES))
        assert told(moments, "skipped")[0] == "1"
        assert session.journal
        reasons = [r.detail["says"] for r in session.journal.read_records() if r.detail.get("outcome") == "skipped"]
        assert reasons[0] == "app2 is scrap"


async def test_a_pause_lets_the_current_stage_finish(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):

        def paused(run: RunbookRun, moment: RunbookEvent) -> None:
            if moment.kind == "plan" and moment.task and moment.task.key == "1":
                run.pause()
            if moment.kind == "paused":
                assert run.paused
                run.unpause()

        run, moments = await followed(await begun(session, Says(), DRAINS), paused)
        kinds = [(m.kind, m.task.key) for m in moments if m.task and m.kind in ("done", "paused", "continued")]
        assert kinds[:4] == [("done", "1"), ("paused", "2"), ("continued", "2"), ("done", "2")]
        assert run.progress.outcome == "done"


async def test_a_rollback_restores_the_cluster_newest_change_first(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        run, moments = await followed(await begun(session, Says(), DRAINS), unwinds("done", "3"))
        assert_only_manual_work_remains(run.progress)
        assert told(moments, "done")[-2:] == ["back/2/app2", "back/1/app1"], "newest change first"
        assert (world.get_admin_states("app1"), world.get_weights("app2")) == ({Admin.READY}, {100})


async def test_a_rollback_does_not_drain_a_server_that_was_drained_and_returned(tmp_path: Path) -> None:
    text = f'{DRAINS}\n[[stages]]\nname = "no"\nmanual = "Look."\n'
    async with memory_session(tmp_path) as (session, _world):
        _, moments = await followed(await begun(session, Says(), text), unwinds("done", "4"))
        began = next(index for index, moment in enumerate(moments) if moment.kind == "unwinding")
        plans = [moment.message for moment in moments[began:] if moment.kind == "plan"]
        assert plans == ["Set the weight of app2 to 100"], "app1 is already ready"


async def test_a_rollback_first_rolls_back_the_change_in_progress(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.set_sessions("app1", 3)  # the drain waits for them

        def unwound(run: RunbookRun, moment: RunbookEvent) -> None:
            if moment.action_event and "session" in moment.action_event.message and not run.progress.is_rolling_back:
                run.roll_back("ann")

        run, _ = await followed(await begun(session, Says(), DRAINS), unwound)
        assert run.progress.outcome == "unwound"
        assert world.get_admin_states("app1") == {Admin.READY}
        assert session.list_unfinished_runs() == []


async def test_a_failed_rollback_stage_can_be_skipped(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):

        def broken(run: RunbookRun, moment: RunbookEvent) -> None:
            unwinds("done", "3")(run, moment)
            if moment.kind == "unwinding":
                world.kill("app1")

        def solved(asks: StageQuestion) -> Answer:
            return Answer(choice=CONTINUE_CHOICE if asks.regressions else "skip", reason="app1 is scrap")

        operator = Says(solved=solved)
        run, moments = await followed(await begun(session, operator, DRAINS), broken)
        assert [asks.choices for asks in operator.problems][-1] == ("again", "skip", "stop"), (
            "a rollback cannot be rolled back"
        )
        assert told(moments, "skipped") == ["back/1/app1"]
        assert run.progress.outcome == "incomplete"
        assert run.progress.state_by_machine["app1"].startswith("changed: `drain app1` is not rolled back")


async def test_another_console_can_continue_a_rollback(tmp_path: Path) -> None:
    async with memory_session(tmp_path, name="unwound") as (session, world):
        no = Says(lambda task: task.key != "back/1/app1")
        first, _ = await followed(await begun(session, no, DRAINS), unwinds("done", "3"))
        assert (first.progress.outcome, world.get_weights("app2")) == ("stopped", {100})
    async with memory_session(tmp_path, name="unwound") as (session, world):
        run, moments = await followed(await RunbookRun.resume(session, Says(), first.progress.id))
        assert told(moments, "done") == ["back/1/app1"]
        assert_only_manual_work_remains(run.progress)
        assert world.get_admin_states("app1") == {Admin.READY}
        with pytest.raises(PlanError, match="cannot be resumed"):
            await RunbookRun.resume(session, Says(), first.progress.id)


class Second:
    """Another operator, who answers an approval request from a second console."""

    def __init__(self, session: Session, monkeypatch: pytest.MonkeyPatch, by: str, *, agrees: bool) -> None:
        self._session = session
        self._patched = monkeypatch
        self._by = by
        self._agrees = agrees
        self.refused = ""

    async def follow(self, run: RunbookRun) -> list[RunbookEvent]:
        """The moments of the run while the second operator answers; stops the run if the answer is refused."""
        async with asyncio.TaskGroup() as both:
            both.create_task(self._answer(run))
            followed_ = both.create_task(followed(run))
        return followed_.result()[1]

    async def _answer(self, run: RunbookRun) -> None:
        async for snapshot in self._session.follow():
            if snapshot.approvals:
                break
        self._patched.setattr(approving, "format_user_at_host", lambda: self._by)
        try:
            await approving.answer_approval(self._session, run.progress.id, approve=self._agrees)
        except PlanError as problem:
            self.refused = str(problem)
            run.stop("a test")


async def test_a_stage_with_approval_waits_for_another_operator(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = await begun(session, Says(), APPROVED)
        moments = await Second(session, monkeypatch, "bob@two", agrees=True).follow(run)
        says = [moment.message for moment in moments if moment.kind == "approval"]
        assert says[1] == "approved by bob@two"
        assert world.get_weights("app2") == {40}
        assert world.lease_store.approvals == {}, "the request is deleted"
        assert session.journal
        kinds = [
            record.kind for record in session.journal.read_records() if "app" in record.kind or "asked" in record.kind
        ]
        assert kinds == ["runbook.asked", "approval.given", "runbook.approved"]


async def test_a_refused_approval_stops_the_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = await begun(session, Says(), APPROVED)
        moments = await Second(session, monkeypatch, "bob@two", agrees=False).follow(run)
        [says] = told(moments, "stopped")
        assert says.startswith("weigh: refused by bob@two. ")
        assert world.get_weights("app2") == {100}


async def test_operators_cannot_approve_their_own_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = await begun(session, Says(), APPROVED)
        second = Second(session, monkeypatch, f"{format_user_at_host().partition('@')[0]}@elsewhere", agrees=True)
        moments = await second.follow(run)
        assert "another user must approve" in second.refused
        [says] = told(moments, "stopped")
        assert says.startswith("stopped by a test before 'weigh'")
        assert world.get_weights("app2") == {100}
