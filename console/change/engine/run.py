"""A run executes one confirmed plan. The session owns it; front ends can follow it at any time."""

import asyncio
import secrets
import time
from collections.abc import AsyncGenerator, Awaitable, Callable
from datetime import UTC, datetime

from console.change.model.events import Event, EventKind, Outcome
from console.change.model.plan import Plan
from console.cluster.base.immutable import Immutable
from console.ports.secrets import describe_error

LAST_KIND = {
    Outcome.REFUSED: EventKind.REFUSED,
    Outcome.DONE: EventKind.DONE,
    Outcome.FAILED: EventKind.FAILED,
    Outcome.PARTIAL: EventKind.FAILED,
    Outcome.UNKNOWN: EventKind.UNKNOWN,
}
"""Kind of the last event, by outcome."""


class Confirmation(Immutable):
    """The operator's confirmation of a plan."""

    reason: str = ""
    words: str | None = None
    """The typed name, if the plan requires one."""
    plan_hash: str | None = None
    """Hash of the confirmed plan; None: any."""
    without_lease: bool = False
    """Run even if the lease cannot be acquired; the cluster's name must be typed then."""
    again: bool = False
    """Run although the replica set has just been changed."""
    interactive: bool = False
    """Given by a person, who must have seen the unfinished change before its lease is taken over."""


class RunRefused(Exception):
    """The run must not start, and has sent nothing; the message gives the reason."""


Execute = Callable[["Run"], Awaitable[tuple[Outcome, str]]]
"""Executes the plan of a run; returns the outcome and its message."""


class Run:
    """One running or finished plan with its events."""

    def __init__(
        self, plan: Plan, execute: Execute, id: str | None = None, confirmation: Confirmation | None = None
    ) -> None:
        self.id = id or secrets.token_hex(4)
        """Stays the same when the run is resumed."""
        self.plan = plan
        self.confirmation = confirmation or Confirmation()
        self.events: list[Event] = []
        self.outcome: Outcome | None = None
        self.ended_s: float | None = None
        """By the monotonic clock."""
        self.stopped_by: str | None = None
        self.stopped_for_harm = False
        """It has stopped by itself, because service got worse."""
        self.choice: str | None = None
        """The operator's answer to the newest question."""
        self._next_event = asyncio.Event()
        # A task of its own: it does not end with the screen or the command that started it.
        self._task = asyncio.get_running_loop().create_task(self._run(execute))

    @property
    def step(self) -> int:
        """Number of the newest started step; 0 before the first."""
        return max((event.step or 0 for event in self.events), default=0)

    async def follow(self) -> AsyncGenerator[Event]:
        """Yield every event from the first one until the run has ended."""
        seen = 0
        while True:
            while seen < len(self.events):
                yield self.events[seen]
                seen += 1
            if self.outcome is not None:
                return
            await self._next_event.wait()

    async def finished(self) -> Outcome:
        """Wait for the end; cancelling this call does not cancel the run."""
        await asyncio.shield(self._task)
        return self.outcome or Outcome.UNKNOWN

    async def finish(self, why: str) -> None:
        """Wait for the end, also if this call is cancelled: the run then stops after its current step."""
        cancelled = None
        while self.outcome is None:
            try:
                await self.finished()
            except asyncio.CancelledError as error:
                self.stop(why)
                cancelled = error
        if cancelled:
            raise cancelled

    def decide(self, choice: str) -> None:
        """Answer the newest question."""
        self.choice = choice

    def stop(self, why: str) -> None:
        """Stop after the current step, or at once if that step only waits."""
        self.stopped_by = self.stopped_by or why

    async def tell(self, kind: EventKind, step: int | None, says: str, choices: tuple[str, ...] = ()) -> None:
        """Add an event. Followers read it in their own tasks, so none of them can delay or end the run."""
        message, question = (f"{says}: {', '.join(choices)}?", says) if choices else (says, "")
        at = datetime.now(UTC)
        event = Event(at=at, run=self.id, kind=kind, step=step, says=message, choices=choices, question=question)
        self.events.append(event)
        self._next_event.set()
        self._next_event = asyncio.Event()

    async def _run(self, execute: Execute) -> None:
        outcome, message = Outcome.UNKNOWN, "the run was interrupted"
        try:
            outcome, message = await execute(self)
        except Exception as error:  # noqa: BLE001 - the operator must see that a bug ended the run
            message = f"stopped by an internal error: {describe_error(error)}"
        finally:
            self.outcome, self.ended_s = outcome, time.monotonic()
            await self.tell(LAST_KIND[outcome], None, message)
