"""The confirmation of a stage or of a marked row covers only the impact that was shown."""

import asyncio
from pathlib import Path

import pytest

from console.change.runbook.batch import make_batch_runbook
from console.change.runbook.dry_run import dry_run
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import CONTINUE_CHOICE, Answer, RunbookEvent, StageQuestion
from console.cli.commands.runbook_run import GivenAnswers, TerminalOperator
from console.cluster.snapshot import Admin
from tests.change.memory_session import memory_session
from tests.change.runbook.operator import Says, begun, followed
from tests.change.sharing.colleagues import CLUSTER, open_console, take_over
from tests.memory import WORLDS_BY_NAME, World

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

RESTART = """
title = "Restart app2"
purpose = "a test"

[[stages]]
name = "restart"
action = "restart"
on = "app2"
"""


class Person:
    """Confirms each plan as a front end does, and goes on after each problem; `victim` dies at the first plan."""

    def __init__(self, world: World, victim: str = "") -> None:
        self._world = world
        self._victim = victim
        self.asked: list[tuple[str, str, str | None]] = []
        """Target, grade and text to type of each plan."""
        self.problems: list[str] = []
        self.commands_before: list[int] = []
        """How many commands the cluster had got at each plan."""

    async def answer(self, question: StageQuestion) -> Answer:
        if question.plan is None:
            self.problems.append(question.message)
            assert len(self.problems) < 5, self.problems
            return Answer(choice=CONTINUE_CHOICE if question.regressions else "again")
        self.asked.append((question.plan.target, question.plan.impact.grade, question.text_to_type))
        self.commands_before.append(len(self._world.command_log))
        if self._victim and len(self.asked) == 1:
            self._world.kill(self._victim)
            await asyncio.sleep(20)
        confirmation = question.required_confirmation.confirm("a test", question.text_to_type or "")
        return Answer(choice=CONTINUE_CHOICE, confirmation=confirmation)


def stop_after_the_drain(run: RunbookRun, event: RunbookEvent) -> None:
    if event.action_event:
        run.stop("a test")


async def test_a_stage_is_asked_again_after_a_fault_while_its_question_was_open(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        person = Person(world, victim="app3")
        run, _ = await followed(await begun(session, person, RESTART))
        assert person.asked == [("app2", "safe", None), ("app2", "degraded", "app2")]
        assert (person.commands_before, run.progress.outcome) == ([0, 0], "done")


async def test_a_stage_is_refused_after_a_fault_right_before_its_start(tmp_path: Path) -> None:
    """The comparison between stages sees nothing: the fault comes after it."""
    async with memory_session(tmp_path) as (session, world):
        start = session.start

        def start_after_a_fault(*arguments: object) -> object:
            world.kill("app3")
            return start(*arguments)

        session.start = start_after_a_fault
        person = Person(world)
        await followed(await begun(session, person, RESTART))
        assert "this plan was safe" in person.problems[0]
        assert person.asked == [("app2", "safe", None), ("app2", "degraded", "app2")]
        assert person.commands_before == [0, 0]


async def test_a_marked_row_is_asked_with_its_present_impact_and_not_that_of_the_preview(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        runbook = make_batch_runbook(session.snapshot, "restart", ("app1", "app2"))
        values = runbook.resolve_values({})
        preview = dry_run(runbook, values, await session.refresh("app1", "app2"), session.plan_on_snapshot)
        assert [stage.plan.impact.grade for stage in preview] == ["safe", "safe"]
        person = Person(world, victim="app3")
        await followed(await RunbookRun.start(session, person, runbook, values, "a test"))
        assert person.asked == [("app1", "safe", None), ("app1", "degraded", "app1"), ("app2", "degraded", "app2")]
        assert person.commands_before[:2] == [0, 0]


@pytest.mark.parametrize("operator", ["ann", "bob"])
async def test_a_resumed_stage_is_asked_with_its_present_impact(tmp_path: Path, operator: str) -> None:
    async with open_console(tmp_path, "ann") as ann:
        runbook = make_batch_runbook(ann.snapshot, "restart", ("app2", "app1"))
        first = await RunbookRun.start(ann, Says(), runbook, runbook.resolve_values({}), "a test")
        await followed(first, stop_after_the_drain)
    world = WORLDS_BY_NAME[CLUSTER]
    assert world.get_admin_states("app2") == {Admin.DRAIN}
    world.kill("app3")
    async with open_console(tmp_path, operator) as session:
        id = first.progress.id if operator == "ann" else await take_over(session)
        person = Person(world)
        run, _ = await followed(await RunbookRun.resume(session, person, id))
        assert person.asked[0] == ("app2", "degraded", "app2")
        assert (run.progress.outcome, world.get_admin_states("app2")) == ("done", {Admin.READY})


async def test_the_name_of_the_cluster_in_a_script_covers_no_plan_that_becomes_worse(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):

        def kill_at_the_plan(_: RunbookRun, event: RunbookEvent) -> None:
            if event.kind == "plan":
                world.kill("app3")

        script = TerminalOperator("a test", GivenAnswers(confirms_plans=True))
        run, _ = await followed(await begun(session, script, RESTART), kill_at_the_plan)
        assert (run.progress.outcome, world.command_log) == ("stopped", [])
