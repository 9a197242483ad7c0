"""A run executes one confirmed plan. The session owns it; front ends can follow it at any time."""

import asyncio
import secrets
import time
from collections.abc import AsyncGenerator, Awaitable, Callable
from datetime import UTC, datetime

from msgspec.structs import replace

from console.base.secrets import describe_error
from console.base.system.tasks import TaskOwner, report_failure
from console.base.values.immutable import Immutable
from console.base.values.outcome import Outcome
from console.change.engine.request_watch import RequestWatch
from console.change.values.client_impact import ClientImpact
from console.change.values.events import Event, EventKind
from console.change.values.plan import Plan
from console.cluster.availability.returned_server import ReturnedServer

FINAL_EVENT_KINDS = {
    Outcome.REFUSED: EventKind.REFUSED,
    Outcome.DONE: EventKind.DONE,
    Outcome.FAILED: EventKind.FAILED,
    Outcome.PARTIAL: EventKind.FAILED,
    Outcome.UNKNOWN: EventKind.UNKNOWN,
}
MAX_EVENTS_WITH_PROGRESS = 200
"""The number of events from which progress replaces the progress before it: a wait can last for days."""


class Confirmation(Immutable):
    """The operator's confirmation of a plan."""

    reason: str = ""
    typed_text: str | None = None
    """The name that the operator has typed; None if the plan requires none."""
    plan_hash: str | None = None
    """Hash of the confirmed plan; None: any."""
    without_lease: bool = False
    """Whether to run even if the lease cannot be acquired; the cluster's name must be typed then."""
    skip_cooldown: bool = False
    """Whether to run although the replica set has just been changed."""
    is_drill: bool = False
    """Whether to measure the effect of the change on clients."""
    has_deadline: bool = False
    """Whether `--deadline` was given, perhaps with its default value."""
    is_repair: bool = False
    """Whether a runbook runs the plan to end a fault of its servers, so that failing requests do not stop it."""
    is_in_runbook: bool = False
    """Whether the plan is one change of a runbook, whose other changes its rollback does not touch."""


class RunRefused(Exception):
    """The run must not start, and has sent nothing; the message gives the reason."""


RunExecutor = Callable[["Run"], Awaitable[tuple[Outcome, str]]]
"""Executes the plan of a run; returns the outcome and its message."""


class Run:
    """One running or finished plan with its events."""

    def __init__(
        self,
        plan: Plan,
        execute: RunExecutor,
        id: str | None = None,
        confirmation: Confirmation | None = None,
        shown: Plan | None = None,
    ) -> None:
        self.id = id or secrets.token_hex(4)
        """The id, which stays the same when the run is resumed."""
        self.plan = plan
        """The plan as it runs, with the impact at that time."""
        self.confirmed_plan = shown or plan
        """The plan as the operator has read it; a rollback has a plan of its own."""
        self.was_plan_shown = shown is not None
        self.confirmation = confirmation or Confirmation()
        self.events: list[Event] = []
        self.outcome: Outcome | None = None
        self.ended_s: float | None = None
        """When the run has ended, by the monotonic clock."""
        self.is_in_background = False
        """Whether it waits for a copy of data, or for the lock after that, so that other changes can run."""
        self.stopped_by: str | None = None
        self.stopped_after_step: int | None = None
        """The number of steps done, if it has ended between two steps on request; otherwise None."""
        self.stopped_by_guard = False
        """Whether it has stopped by itself because service got worse, or has only returned its server first."""
        self.has_failed_client_proof = False
        """Whether it is resumed with all its steps proved, because clients were not served after them."""
        self.has_service_exited = False
        """Whether a service that it has started has ended by itself."""
        self.was_plan_outdated = False
        """Whether it was refused only because the cluster has changed since its plan was made."""
        self.command_output = ""
        """The masked end of the output of its command, so far."""
        self.client_proof_note = ""
        """Why it is not proved that clients are served after it."""
        self.ended_sessions: list[str] = []
        """Clauses on the sessions that its operations have ended."""
        self.syncing_step = 0
        """The step that has met an initial sync which the plan has not begun; 0 unless the run leaves one running."""
        self.choice: str | None = None
        """The operator's answer to the newest question."""
        self.client_impact: ClientImpact | None = None
        """What clients got; set when its steps have ended, if that could be measured."""
        self.since_effect: RequestWatch | None = None
        """The requests since clients can notice its latest operation."""
        self.returned_server: ReturnedServer | None = None
        """The server to which it has given clients again."""
        self.find_write_gap_s: Callable[[float], float | None] = lambda _: None
        """The longest time between two test writes, if one has succeeded since this second (monotonic)."""
        self.drill_summary = ""
        """What was measured, if it is a completed drill."""
        self.remaining_clients_note = ""
        """A note for a run that is done, if the traffic of its server may not follow the new state."""
        self._next_event = asyncio.Event()
        # A task of its own: it does not end with the screen or the command that started it.
        self._task = TaskOwner().start(f"running {plan.title}", self._run(execute))

    @property
    def step(self) -> int:
        """Number of the newest started step; 0 before the first."""
        return max((event.step or 0 for event in self.events), default=0)

    async def follow(self) -> AsyncGenerator[Event]:
        """Yield every event from the first one until the run has ended; replaced progress may be missing."""
        index = 0
        newest = None
        while True:
            if index and self.events[index - 1] is not newest:
                index -= 1
            if index < len(self.events):
                newest = self.events[index]
                index += 1
                yield newest
                continue
            if self.outcome is not None:
                return
            self._next_event.clear()
            await self._next_event.wait()

    async def wait(self) -> Outcome:
        """Wait for the end; cancelling this call does not cancel the run."""
        await asyncio.shield(self._task)
        return self.outcome or Outcome.UNKNOWN

    async def wait_shielded(self, reason: str) -> None:
        """Wait for the end, also if this call is cancelled: the run then stops after its current step."""
        cancelled = None
        while self.outcome is None:
            try:
                await self.wait()
            except asyncio.CancelledError as error:
                self.stop(reason)
                cancelled = error
        if cancelled:
            raise cancelled

    def answer(self, choice: str) -> None:
        """Answer the newest question."""
        self.choice = choice

    def stop(self, reason: str) -> None:
        """Stop after the current step, or at once if that step only waits."""
        self.stopped_by = self.stopped_by or reason

    async def emit(self, kind: EventKind, step: int | None, text: str, choices: tuple[str, ...] = ()) -> None:
        """Add an event. Followers read it in their own tasks, so none of them can delay or end the run."""
        message, question = (f"{text}: {', '.join(choices)}?", text) if choices else (text, "")
        at = datetime.now(UTC)
        event = Event(at=at, run_id=self.id, kind=kind, step=step, message=message, choices=choices, question=question)
        event = replace(event, output=self.command_output)
        if self.outcome:
            event = replace(event, client_impact=self.client_impact, note=self.remaining_clients_note)
        self.events.append(event)
        self._next_event.set()

    async def emit_progress(self, step: int, message: str, *, is_minor: bool) -> None:
        """Add the present state of a wait, in place of an earlier one that is not worth keeping."""
        last = self.events[-1] if self.events else None
        if last and last.is_progress and (last.is_minor or len(self.events) > MAX_EVENTS_WITH_PROGRESS):
            self.events.pop()
        await self.emit(EventKind.STEP_STARTED, step, message)
        self.events[-1] = replace(self.events[-1], is_progress=True, is_minor=is_minor)

    async def _run(self, execute: RunExecutor) -> None:
        outcome = Outcome.UNKNOWN
        message = "the run was interrupted"
        try:
            outcome, message = await execute(self)
        except Exception as error:  # noqa: BLE001 - the operator must see that a bug ended the run
            report_failure(f"running {self.plan.title}", error)
            message = f"stopped by an internal error: {describe_error(error)}"
        finally:
            self.outcome = outcome
            self._next_event.set()  # followers must end even if there is no memory for the last event
            self.ended_s = time.monotonic()
            await self.emit(FINAL_EVENT_KINDS[outcome], None, message)
