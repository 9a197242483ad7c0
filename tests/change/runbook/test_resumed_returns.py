"""A resumed run leaves the servers alone that it has finished, whatever an operator has done with them."""

from pathlib import Path

import pytest

from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import CONTINUE_CHOICE, Answer, StageQuestion
from tests.change.engine.runs import finish, start_as_person
from tests.change.memory_session import memory_session
from tests.change.runbook.operator import Says, begun, followed
from tests.change.runbook.test_trial import IN, OUT, list_states, make_runbook

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time(step_s=0.25)]

STOP = '{ name = "stop", action = "stop", on = "{target}" }'
ASK = '{ name = "ask", question = "Continue?" }'
START = '{ name = "start", action = "start", on = "{target}" }'


@pytest.mark.parametrize(("action", "key"), [("start", "1/app1/2"), ("maint", "1/app2/2")])
async def test_a_finished_server_is_not_changed_again(tmp_path: Path, action: str, key: str) -> None:
    """`start` comes before the stage that would start app1, which then needs no change. `maint` comes after it."""

    class Operator(Says):
        async def answer(self, question: StageQuestion) -> Answer:
            if question.task.key == key and question.kind == "question":
                await finish(await start_as_person(session, action, "app1"))
            return await super().answer(question)

    async with memory_session(tmp_path) as (session, world):
        first = Operator(lambda task: task.key != "1/app2/2", lambda _: Answer(choice=CONTINUE_CHOICE))
        run, _ = await followed(await begun(session, first, make_runbook(STOP, ASK, START)))
        second = Says(solved=lambda _: Answer(choice=CONTINUE_CHOICE))
        run, moments = await followed(await RunbookRun.resume(session, second, run.progress.id))
    assert [moment.message for moment in moments if "no longer in effect" in moment.message] == []
    assert [key for key in second.asked if "app1" in key] == []
    assert list_states(world) == [OUT if action == "maint" else IN, IN, IN]
