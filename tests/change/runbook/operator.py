"""A scripted operator for runbook tests, and helpers that follow a run."""

from collections.abc import Callable, Mapping
from pathlib import Path

from console.change.engine.run import Confirmation
from console.change.runbook import Runbook
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import CONTINUE_CHOICE, Answer, RunbookEvent, StageQuestion, StageTask, find_task
from console.change.runbook.progress import RunbookProgress
from console.change.values.action import ParameterValue
from console.session import Session


class Says:
    """Confirms every plan; a test decides about tasks. Stops at a problem unless the test gives an answer."""

    def __init__(
        self,
        at: Callable[[StageTask], str | bool] = lambda task: True,
        solved: Callable[[StageQuestion], Answer] = lambda asks: Answer(choice="stop"),
    ) -> None:
        self._at = at
        self._solved = solved
        self.asked: list[str] = []
        self.problems: list[StageQuestion] = []

    async def answer(self, question: StageQuestion) -> Answer:
        if question.kind == "problem":
            self.problems.append(question)
            return self._solved(question)
        self.asked.append(question.task.key if question.kind == "plan" else f"{question.task.key}: {question.message}")
        said = self._at(question.task)
        if isinstance(said, str):
            return Answer(choice="skip", reason=said)
        words = question.plan.text_to_type if question.plan else question.name_to_type
        confirmation = Confirmation("a test", typed_text=words, skip_cooldown=True)
        if question.lease_warning:
            confirmation = question.required_confirmation.confirm("a test", question.plan.cluster)
        return Answer(choice=CONTINUE_CHOICE, confirmation=confirmation) if said else Answer(choice="stop")


async def begun(
    session: Session, operator: Says, text: str, values: Mapping[str, ParameterValue] | None = None
) -> RunbookRun:
    """A new run that has not started yet."""
    runbook = Runbook.decode("turns", text, Path("turns.toml"))
    return await RunbookRun.start(session, operator, runbook, values or {}, "a test")


async def followed(
    run: RunbookRun, at: Callable[[RunbookRun, RunbookEvent], None] = lambda run, moment: None
) -> tuple[RunbookRun, list[RunbookEvent]]:
    """The run and its moments until it ended or stopped; calls `at` for each moment."""
    moments = []
    async for moment in run.execute():
        moments.append(moment)
        at(run, moment)
    return run, moments


def told(moments: list[RunbookEvent], kind: str) -> list[str]:
    """The stage keys, or the texts, of the moments of one kind."""
    return [moment.task.key if moment.task else moment.message for moment in moments if moment.kind == kind]


def assert_only_manual_work_remains(progress: RunbookProgress) -> None:
    """A rollback has restored all that the console can: it is complete unless the operator has done a manual task."""
    done = (find_task(progress, key) for key, outcome in progress.stage_outcomes.items() if outcome == "done")
    leftovers = {f"unknown: '{task.stage.name}' has no rollback" for task in done if task and task.stage.manual}
    states = set(progress.state_by_machine.values()) - {"as before"}
    assert (progress.outcome, states) == ("incomplete" if leftovers else "unwound", leftovers)
