"""Runs a runbook independently of the screens, and passes the operator's answers to it."""

import asyncio
import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import aclosing, suppress
from datetime import UTC, datetime
from typing import Literal

from textual.dom import DOMNode
from textual.signal import Signal

from console.base.secrets import describe_error
from console.base.system.error import OperatorError
from console.base.values.text import clean
from console.change.runbook import Runbook
from console.change.runbook.client_tally import ClientTally
from console.change.runbook.dry_run import DryRunStage
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import Answer, RunbookEvent, StageQuestion, StageTask
from console.change.values.action import ParameterValue
from console.change.values.client_impact import read_service
from console.change.values.plan import Plan
from console.cluster.snapshot import Snapshot
from console.presentation.runbook_outlook import RunbookOutlook
from console.session import Session

MAX_EVENTS = 500
FINAL_JOURNAL_WRITE_TIMEOUT_S = 2.0
"""How long the console waits for the last journal record of a runbook when the user quits."""


class RunbookDriver:
    """The runbook of this console: its events, its open question, and the answers."""

    def __init__(self, owner: DOMNode, get_snapshot: Callable[[], Snapshot]) -> None:
        self.change_signal: Signal[RunbookDriver] = Signal(owner, "runbook")
        self.events: deque[tuple[datetime, RunbookEvent]] = deque(maxlen=MAX_EVENTS)
        """The events of the run with their times, the newest first."""
        self.run: RunbookRun | None = None
        self.outlook: RunbookOutlook | None = None
        self.question: StageQuestion | None = None
        """The open question; the runbook waits for the answer."""
        self.task: StageTask | None = None
        """The last stage that was started."""
        self.plan: Plan | None = None
        """The plan of that stage."""
        self.change_run_id = ""
        """The run of that plan; empty until it has begun."""
        self.is_resumed = False
        """Whether the run began earlier, so that its duration is known only in part."""
        self.requested_end: Literal["", "stop", "unwind"] = ""
        """The end that the operator has requested, if any: to stop or to roll back.

        It answers all further questions.
        """
        self.problem = ""
        """Why the runbook cannot continue, for example because the journal cannot be written."""
        self._owner = owner
        self._get_snapshot = get_snapshot
        self._clients: ClientTally | None = None
        self._began_s = 0.0
        self._ended_s = 0.0
        self._finished = asyncio.Event()
        self._finished.set()
        self._answer: asyncio.Future[Answer] | None = None
        self._started_s: dict[str, float] = {}
        self._durations_s: dict[str, float] = {}

    @property
    def is_active(self) -> bool:
        """Whether a runbook is running, paused or waiting for an answer."""
        return not self._finished.is_set()

    @property
    def is_change_awaiting_answer(self) -> bool:
        """Whether the running change of this stage asks a question."""
        event = self.events[0][1].action_event if self.events else None
        return event is not None and bool(event.choices)

    @property
    def command_output(self) -> str:
        """The end of the output of the current stage's command."""
        if self.task and self.task.stage.download:
            return next((event.output for _, event in self.events if event.output), "")
        events = (event.action_event for _, event in self.events if event.action_event)
        return next((event.output for event in events if self.plan and event.run_id == self.change_run_id), "")

    @property
    def title(self) -> str:
        """The title of the runbook; empty if none was started."""
        return self.run.progress.runbook.table.title if self.run is not None else ""

    @property
    def has_paused(self) -> bool:
        """Whether the run has reached the pause that the operator asked for."""
        return self.run is not None and self.run.paused and bool(self.events) and self.events[0][1].kind == "paused"

    @property
    def elapsed_s(self) -> float:
        """The duration of the run in this console."""
        return (time.monotonic() if self.is_active else self._ended_s) - self._began_s

    @property
    def position(self) -> str | None:
        """Such as `Machine 2 of 7: stop app2`; None before the first stage."""
        return self.outlook.describe_position(self.task) if self.outlook and self.task else None

    @property
    def time_left(self) -> str | None:
        """Such as `about 12 min left`; None while that is unknown."""
        return self.outlook.describe_time_left(time.monotonic()) if self.outlook else None

    @property
    def client_summary(self) -> str:
        """What clients have got since the start of the run; empty if there is nothing to report."""
        if self._clients is None:
            return ""
        if self.is_active:
            return self._clients.summarize_until(read_service(self._get_snapshot()))
        return self._clients.summary

    def get_duration_s(self, key: str) -> float | None:
        """Duration of a stage so far, in seconds; None if it was not started in this console."""
        if key in self._durations_s:
            return self._durations_s[key]
        return time.monotonic() - self._started_s[key] if key in self._started_s else None

    async def start(
        self,
        session: Session,
        runbook: Runbook,
        values: Mapping[str, ParameterValue],
        reason: str,
        dry_run: Sequence[DryRunStage] = (),
    ) -> None:
        """Start a runbook, with the dry run that was confirmed. Raises JournalError, PlanError or RunbookError."""
        run = await RunbookRun.start(session, self, runbook, values, reason)
        run.confirm(dry_run)
        self.run_in_background(run)

    async def resume(
        self, session: Session, id: str, dry_run: Sequence[DryRunStage] = (), *, roll_back: bool = False
    ) -> None:
        """Resume or roll back an interrupted run. Raises JournalError or PlanError."""
        run = await RunbookRun.resume(session, self, id)
        run.confirm(dry_run)
        if roll_back:
            run.roll_back("the operator")
        self.run_in_background(run)

    def run_in_background(self, run: RunbookRun) -> None:
        self.run = run
        self.outlook = RunbookOutlook(run.progress, self._get_snapshot())
        self.question = None
        self.task = None
        self.plan = None
        self.problem = ""
        self.requested_end = ""
        for collection in (self.events, self._started_s, self._durations_s):
            collection.clear()
        self.is_resumed = bool(run.progress.reached_stages)
        self._clients = run.begin_tally()
        self._began_s = time.monotonic()
        self._finished.clear()
        self._owner.run_worker(self._run_to_end(run), name="runbook")

    async def answer(self, question: StageQuestion) -> Answer:
        """Wait for the operator's answer to a question of the runbook."""
        if self.requested_end in question.choices:
            return Answer(choice=self.requested_end)
        self._enter_stage(question.task, restart=False)
        self.question = question
        self._answer = asyncio.get_running_loop().create_future()
        self.change_signal.publish(self)
        try:
            return await self._answer
        finally:
            self.question = None
            self._answer = None

    def submit_answer(self, question: StageQuestion | None, answer: Answer) -> None:
        """Answer a question; an answer to an earlier question is ignored."""
        if question is not None and question is self.question and self._answer is not None and not self._answer.done():
            self._answer.set_result(answer)

    def request_end(self, choice: Literal["stop", "unwind"], reason: str) -> None:
        """Stop after the running change, and with `unwind` also roll back the previous changes."""
        if self.run is None:
            return
        self.requested_end = choice
        (self.run.stop if choice == "stop" else self.run.roll_back)(reason)
        self.submit_answer(self.question, Answer(choice=choice))
        self.change_signal.publish(self)

    async def wait_for_end(self) -> None:
        """Wait until the end of the runbook is recorded, at most FINAL_JOURNAL_WRITE_TIMEOUT_S."""
        with suppress(TimeoutError):
            async with asyncio.timeout(FINAL_JOURNAL_WRITE_TIMEOUT_S):
                await self._finished.wait()

    async def _run_to_end(self, run: RunbookRun) -> None:
        try:
            async with aclosing(run.execute()) as events:
                async for event in events:
                    self.show_notice(event)
        except OperatorError as error:
            self.problem = str(error)
        except Exception as crash:  # noqa: BLE001 - the operator must see a crash
            self.problem = clean(f"internal error: {describe_error(crash)}", limit=400)
        finally:
            self._ended_s = time.monotonic()
            self._finished.set()
        self.change_signal.publish(self)

    def show_notice(self, event: RunbookEvent) -> None:
        """Update everything that the screens show of the runbook with its next event, and notify them."""
        self._add_to_event_list(event)
        if self.outlook:
            self.outlook.add_event(event, time.monotonic())
        self._follow_stage(event)
        self._follow_change(event)
        if self._clients:
            self._clients.add_event(event, self._get_snapshot)
        self.change_signal.publish(self)

    def _add_to_event_list(self, event: RunbookEvent) -> None:
        """Put the event first in `events`. A newer state of the same wait or output replaces the previous one."""
        if self.events:
            _, previous = self.events[0]
            if _is_replaced(previous, event):
                self.events.popleft()
        self.events.appendleft((datetime.now(UTC), event))

    def _follow_stage(self, event: RunbookEvent) -> None:
        """Make the event's stage the current one, and keep its duration when it ends."""
        is_left_out = event.is_omitted or event.kind == "left out"
        if event.task is None or is_left_out:
            return
        self._enter_stage(event.task, restart=event.kind == "stage")
        if event.kind in ("done", "skipped"):
            self._durations_s[event.task.key] = self.get_duration_s(event.task.key) or 0.0

    def _follow_change(self, event: RunbookEvent) -> None:
        """Keep the plan of the current stage, and the ID of its run as soon as that has begun."""
        if event.kind == "plan":
            self.plan = event.plan
            self.change_run_id = ""
        if event.action_event is not None:
            self.change_run_id = event.action_event.run_id

    def _enter_stage(self, task: StageTask, restart: bool) -> None:
        if restart or self.task is None or task.key != self.task.key:
            self.task = task
            self.plan = None
            self._started_s.setdefault(task.key, time.monotonic())
            self._durations_s.pop(task.key, None)


def _is_replaced(previous: RunbookEvent, event: RunbookEvent) -> bool:
    """Whether the event takes the place of the previous one, as the new state of the same wait or output."""
    before = previous.action_event
    if before and before.is_progress:
        return before.is_minor or bool(event.action_event and event.action_event.is_progress)
    return bool(event.output and previous.output)
