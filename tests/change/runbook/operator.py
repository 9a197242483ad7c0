"""A scripted operator for runbook tests, and helpers that follow a run."""

from collections.abc import Callable, Mapping
from pathlib import Path

from console.change.engine.run import Confirmation
from console.change.model.action import Value
from console.change.runbook import Runbook
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import CONTINUE, Answer, Asks, Moment, Task
from console.session import Session


class Says:
    """Confirms every plan; a test decides about tasks. Stops at a problem unless the test gives an answer."""

    def __init__(
        self,
        at: Callable[[Task], str | bool] = lambda task: True,
        solved: Callable[[Asks], Answer] = lambda asks: Answer(way="stop"),
    ) -> None:
        self._at = at
        self._solved = solved
        self.asked: list[str] = []
        self.problems: list[Asks] = []

    async def answer(self, asks: Asks) -> Answer:
        if asks.kind == "problem":
            self.problems.append(asks)
            return self._solved(asks)
        self.asked.append(asks.task.key if asks.kind == "plan" else f"{asks.task.key}: {asks.says}")
        said = self._at(asks.task)
        if isinstance(said, str):
            return Answer(way="skip", reason=said)
        words = asks.plan.confirm_words if asks.plan else None
        confirmation = Confirmation("a test", words=words, again=True)
        return Answer(way=CONTINUE, confirmation=confirmation) if said else Answer(way="stop")


async def begun(session: Session, operator: Says, text: str, values: Mapping[str, Value] | None = None) -> RunbookRun:
    """A new run that has not started yet."""
    runbook = Runbook.decode("turns", text, Path("turns.toml"))
    return await RunbookRun.begin(session, operator, runbook, values or {}, "a test")


async def followed(
    run: RunbookRun, at: Callable[[RunbookRun, Moment], None] = lambda run, moment: None
) -> tuple[RunbookRun, list[Moment]]:
    """The run and its moments until it ended or stopped; calls `at` for each moment."""
    moments = []
    async for moment in run.go():
        moments.append(moment)
        at(run, moment)
    return run, moments


def told(moments: list[Moment], kind: str) -> list[str]:
    """The stage keys, or the texts, of the moments of one kind."""
    return [moment.task.key if moment.task else moment.says for moment in moments if moment.kind == kind]
