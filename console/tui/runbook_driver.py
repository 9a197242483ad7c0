"""Runs a runbook independently of the screens, and passes the operator's answers to it."""

import asyncio
import time
from collections import deque
from contextlib import aclosing, suppress
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Literal

from textual.dom import DOMNode
from textual.signal import Signal

from console.cluster.text import clean
from console.ports.secrets import describe_error
from console.ports.system.error import OperatorError

if TYPE_CHECKING:
    from collections.abc import Mapping

    from console.change.model.action import Value
    from console.change.model.plan import Plan
    from console.change.runbook import Runbook
    from console.change.runbook.execution import RunbookRun
    from console.change.runbook.operator import Answer, Asks, Moment, Task
    from console.session import Session

KEPT = 500
FINAL_RECORD_S = 2.0
"""How long the console waits for the last journal record of a runbook when the user quits."""


class RunbookDriver:
    """The runbook of this console: its events, its open question, and the answers."""

    def __init__(self, owner: DOMNode) -> None:
        self.changed: Signal[RunbookDriver] = Signal(owner, "guide")
        self.moments: deque[tuple[datetime, Moment]] = deque(maxlen=KEPT)
        """Newest first."""
        self.run: RunbookRun | None = None
        self.asks: Asks | None = None
        """The open question; the runbook waits for the answer."""
        self.task: Task | None = None
        """The last stage that was started."""
        self.plan: Plan | None = None
        """The plan of that stage."""
        self.ending: Literal["", "stop", "unwind"] = ""
        """Set when the operator has requested to stop or roll back; it answers all further questions."""
        self.problem = ""
        """Why the runbook cannot continue, for example because the journal cannot be written."""
        self._owner = owner
        self._over = asyncio.Event()
        self._over.set()
        self._answer: asyncio.Future[Answer] | None = None
        self._began_s: dict[str, float] = {}
        self._took_s: dict[str, float] = {}

    @property
    def going(self) -> bool:
        """Whether a runbook is running, paused or waiting for an answer."""
        return not self._over.is_set()

    @property
    def run_asks(self) -> bool:
        """Whether the running change of this stage asks a question."""
        event = self.moments[0][1].event if self.moments else None
        return event is not None and bool(event.choices)

    @property
    def title(self) -> str:
        """The title of the runbook; empty if none was started."""
        return self.run.progress.runbook.table.title if self.run is not None else ""

    def over(self, task: "Task") -> bool:
        """Whether a stage has finished, or another one has started since."""
        here = self.task is not None and task.key == self.task.key
        return not here or (self.run is not None and self.run.progress.passed(task.key))

    def spent_s(self, key: str) -> float | None:
        """Duration of a stage so far, in seconds; None if it was not started in this console."""
        if key in self._took_s:
            return self._took_s[key]
        return time.monotonic() - self._began_s[key] if key in self._began_s else None

    async def begin(self, session: "Session", runbook: "Runbook", values: "Mapping[str, Value]", reason: str) -> None:
        """Start a runbook. Raises JournalError or PlanError."""
        from console.change.runbook.execution import RunbookRun

        self.drive(await RunbookRun.begin(session, self, runbook, values, reason))

    async def resume(self, session: "Session", id: str) -> None:
        """Resume an interrupted run. Raises JournalError or PlanError."""
        from console.change.runbook.execution import RunbookRun

        self.drive(await RunbookRun.resume(session, self, id))

    def drive(self, run: "RunbookRun") -> None:
        """Run a runbook to its end in the background."""
        self.run, self.asks, self.task, self.plan, self.problem = run, None, None, None, ""
        self.ending = ""
        for kept in (self.moments, self._began_s, self._took_s):
            kept.clear()
        self._over.clear()
        self._owner.run_worker(self._drive(run), name="runbook")

    async def answer(self, asks: "Asks") -> "Answer":
        """Wait for the operator's answer to a question of the runbook."""
        from console.change.runbook.operator import Answer

        if self.ending in asks.ways:
            return Answer(way=self.ending)
        self.asks, self._answer = asks, asyncio.get_running_loop().create_future()
        self.changed.publish(self)
        try:
            return await self._answer
        finally:
            self.asks = self._answer = None

    def reply(self, asks: "Asks | None", answer: "Answer") -> None:
        """Answer a question; an answer to an earlier question is ignored."""
        if asks is not None and asks is self.asks and self._answer is not None and not self._answer.done():
            self._answer.set_result(answer)

    def end(self, way: "Literal['stop', 'unwind']", why: str) -> None:
        """Stop after the running change, and with `unwind` also roll back the previous changes."""
        from console.change.runbook.operator import Answer

        if self.run is None:
            return
        self.ending = way
        (self.run.stop if way == "stop" else self.run.unwind)(why)
        self.reply(self.asks, Answer(way=way))
        self.changed.publish(self)

    async def ended(self) -> None:
        """Wait until the end of the runbook is recorded, at most FINAL_RECORD_S."""
        with suppress(TimeoutError):
            async with asyncio.timeout(FINAL_RECORD_S):
                await self._over.wait()

    async def _drive(self, run: "RunbookRun") -> None:
        try:
            async with aclosing(run.go()) as moments:
                async for moment in moments:
                    self._note(moment)
        except OperatorError as error:
            self.problem = str(error)
        except Exception as crash:  # noqa: BLE001 - the operator must see a crash
            self.problem = clean(f"internal error: {describe_error(crash)}", limit=400)
        finally:
            self._over.set()
        self.changed.publish(self)

    def _note(self, moment: "Moment") -> None:
        self.moments.appendleft((datetime.now(UTC), moment))
        if moment.task is not None:
            self._reach(moment.task, anew=moment.kind == "stage")
            if moment.kind in ("done", "skipped", "left out"):
                self._took_s[moment.task.key] = self.spent_s(moment.task.key) or 0.0
        if moment.kind == "plan":
            self.plan = moment.plan
        self.changed.publish(self)

    def _reach(self, task: "Task", anew: bool) -> None:
        if anew or self.task is None or task.key != self.task.key:
            self.task, self.plan = task, None
            self._began_s.setdefault(task.key, time.monotonic())
            self._took_s.pop(task.key, None)
