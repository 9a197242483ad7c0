"""Answers to a plan or question other than yes and no: plan again, and roll back the whole run."""

from pathlib import Path

import pytest

from console.change.runbook.operator import Answer, StageQuestion
from tests.change.memory_session import memory_session
from tests.change.runbook.examples import TEXT, VALUES
from tests.change.runbook.operator import Says, begun, followed, told

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]


class Answers(Says):
    """Confirms everything, except for the first question of the given stages."""

    def __init__(self, first: dict[str, Answer]) -> None:
        super().__init__()
        self._first = first
        self.plans: list[str] = []

    async def answer(self, question: StageQuestion) -> Answer:
        if question.plan is not None:
            self.plans.append(question.plan.hash)
        found = self._first.pop(question.task.key, None)
        assert found is None or found.choice in question.choices
        return found or await super().answer(question)


async def test_a_plan_can_be_made_again_from_a_new_snapshot(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):

        class Changes(Answers):
            async def answer(self, question: StageQuestion) -> Answer:
                if question.task.key == "2/app1/1" and not self.plans:
                    for balancer in world.balancers.values():
                        balancer.weights |= {place: 7 for place in balancer.weights if place[1] == "app1"}
                return await super().answer(question)

        operator = Changes({"2/app1/1": Answer(choice="again")})
        _, moments = await followed(await begun(session, operator, TEXT, VALUES))
        assert told(moments, "plan")[:2] == ["2/app1/1", "2/app1/1"]
        assert operator.plans[0] != operator.plans[1]
        assert told(moments, "finished")


async def test_no_confirmation_is_needed_if_the_new_plan_has_nothing_to_do(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):

        class Does(Answers):
            async def answer(self, question: StageQuestion) -> Answer:
                if question.task.key == "2/app1/1":
                    for balancer in world.balancers.values():
                        balancer.weights |= {place: 0 for place in balancer.weights if place[1] == "app1"}
                        for place in (("app", "app1"), ("web", "app1")):
                            balancer.config_lines[place] = balancer.config_lines[place].replace(
                                "weight 100", "weight 0"
                            )
                return await super().answer(question)

        operator = Does({"2/app1/1": Answer(choice="again")})
        _, moments = await followed(await begun(session, operator, TEXT, VALUES))
        assert told(moments, "plan").count("2/app1/1") == 1
        assert "2/app1/1" in told(moments, "done")


async def test_a_question_can_be_answered_with_a_rollback_of_the_run(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        operator = Answers({"2/app1/2": Answer(choice="unwind")})
        run, moments = await followed(await begun(session, operator, TEXT, VALUES))
        assert told(moments, "unwinding")
        assert run.progress.outcome == "unwound"
        assert {world.balancers["lb1"].weights[place] for place in world.balancers["lb1"].weights} == {100}


async def test_a_plan_can_be_answered_with_a_rollback_of_the_run(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        operator = Answers({"2/app1/3": Answer(choice="unwind")})
        run, _ = await followed(await begun(session, operator, TEXT, VALUES))
        assert run.progress.outcome == "incomplete"
        assert run.progress.state_by_machine == {"app1": "unknown: 'by hand' has no rollback"}
