"""Runs a runbook on the command line: answers its questions and prints its progress."""

import sys
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

import click

from console.change.engine.run import Confirmation
from console.change.model.plan import Plan
from console.change.runbook import Runbook
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import BUNDLED
from console.change.runbook.operator import CONTINUE, Answer, Asks, Moment, Operator, Way
from console.cli.commands.change import numbered, stopped_by_signals
from console.cli.commands.status import asked
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import Mistake
from console.cli.output.plan_text import print_event, print_plan
from console.cli.output.tables import print_facts
from console.cluster.text import clean
from console.ports.config.clusterfile import ClusterFile
from console.presentation.plan_json import event_document, plan_document
from console.presentation.plans import present_check
from console.session import Session

ENDS = {"done": 0, "unwound": 0, "stopped": 3}
WAYS: dict[str, tuple[Way, str]] = {
    "continue": (CONTINUE, "accept the current state of the cluster"),
    "retry": ("again", "check again, and repeat the stage"),
    "skip": ("skip", "leave out this stage; a reason is required"),
    "stop": ("stop", "the runbook can be resumed later"),
    "roll back": ("unwind", "stop, and reverse the completed stages, newest first"),
}
"""What the operator can type when a stage has a problem: the answer, and what it does."""


class Terminal:
    """Answers the questions of a runbook from the options, or else asks on the terminal."""

    def __init__(self, reason: str, *, plans: bool, questions: bool = False, as_it_is: bool = False) -> None:
        self._reason = reason
        self._plans = plans
        """Confirm every plan."""
        self._questions = questions
        """Answer every question with yes, and treat manual steps as done: for a rehearsal."""
        self._as_it_is = as_it_is

    async def answer(self, asks: Asks) -> Answer:
        """The answer from the options, or from the terminal."""
        if asks.kind == "plan" and asks.plan:
            return await self._planned(asks.plan, asks.words)
        if asks.kind == "problem":
            return await self._solved(asks)
        for fact in asks.facts:
            echo(f"  {clean(fact, limit=1000)}", err=True)
        *steps, last = asks.says.splitlines() or [""]
        if asks.kind == "manual":
            steps, last = [*steps, last], "Have you done this?"
        for step in steps:
            echo(clean(step, limit=1000), err=True)
        question = partial(click.confirm, clean(last, limit=1000), default=False, err=True)
        yes = self._questions or await asked(question)
        return Answer(way=CONTINUE if yes else "stop")

    async def _planned(self, plan: Plan, words: str | None) -> Answer:
        confirmation = Confirmation(self._reason, words=words, again=True, interactive=not self._plans)
        if self._plans:
            return Answer(way=CONTINUE, confirmation=confirmation)
        print_plan(plan)
        wanted = words or "yes"
        while (said := await _typed(f"Type {wanted} to confirm, `skip` or `stop`")) not in (wanted, "skip", "stop"):
            pass
        if said == "skip":
            return Answer(way="skip", reason=await _typed("reason for skipping this stage"))
        return Answer(way=CONTINUE, confirmation=confirmation) if said == wanted else Answer(way="stop")

    async def _solved(self, asks: Asks) -> Answer:
        if self._as_it_is and CONTINUE in asks.ways:
            self._as_it_is = False  # it applies to the present state only, not to later problems
            return Answer(way=CONTINUE)
        if self._plans or not sys.stdin.isatty():
            return Answer(way="stop")
        choices = {word: does for word, (way, does) in WAYS.items() if way in asks.ways}
        way, _ = WAYS[await asked(partial(numbered, "choose", choices, "stop"))]
        return Answer(way=way, reason=await _typed("reason for skipping this stage") if way == "skip" else "")


async def _typed(asks: str) -> str:
    return str(await asked(partial(click.prompt, asks, err=True)))


def choose_unattended(runbook: Runbook) -> Runbook:
    """Without a terminal, the bundled rolling-patch has the stages of rolling-restart: existing scripts rely on it."""
    if sys.stdin.isatty() or runbook.path != BUNDLED / "rolling-patch.toml":
        return runbook
    echo(
        f"Without a terminal, {runbook.name} restarts the nodes in turn and does not wait for patches. "
        "To patch each node while it is stopped, run it in a terminal.",
        err=True,
    )
    restart = Runbook.read(BUNDLED / "rolling-restart.toml")
    return Runbook(runbook.name, restart.table, restart.path, restart.text)


def check_answers(found: Runbook, file: ClusterFile, confirm: str | None) -> None:
    """Raises Mistake if the runbook will ask something that cannot be answered, or `confirm` is wrong."""
    if not sys.stdin.isatty():
        if any(stage.asks for stage in found.table.stages):
            raise Mistake(f"{found.name} asks questions: run it in a terminal")
        if confirm is None:
            raise Mistake(f"No terminal to confirm the plans of {found.name}; give --confirm {file.table.name}")
    if confirm is not None and confirm != file.table.name:
        raise Mistake(f"--confirm {confirm}: expected the cluster's name, {file.table.name}")


async def gone_through(
    session: Session, operator: Operator, begun: Callable[[Session, Operator], Awaitable[RunbookRun]], as_json: bool
) -> RunbookRun:
    """Run it until it ends or stops, and print its progress."""
    await session.look()
    gone = await begun(session, operator)
    with stopped_by_signals(gone.stop):
        async for moment in gone.go():
            _tell(moment, gone, as_json)
    return gone


def _tell(moment: Moment, gone: RunbookRun, as_json: bool) -> None:
    if as_json:
        where = {"runbook_run": gone.progress.id, "kind": moment.kind, "says": moment.says}
        where["stage"] = moment.task.key if moment.task else ""
        more: dict[str, Any] = {}
        if moment.event:
            more["event"] = event_document(moment.event)
        if moment.plan:
            more["plan"] = plan_document(moment.plan)
        echo_json({**where, **more})
    elif moment.event:
        print_event(moment.event)
    elif check := moment.check:
        print_facts([present_check(check)], "  ")
    elif moment.kind == "stage" and moment.task:
        echo(f"{moment.task.key}  {clean(moment.task.title)}")
        for line in moment.says.splitlines():  # it may have several paragraphs
            echo(f"  {clean(line, limit=1000)}".rstrip())
    elif moment.kind != "plan":
        echo(f"  {moment.kind}: {clean(moment.says, limit=1000)}")
