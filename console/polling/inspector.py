"""Reads inspections of nodes, only while a plan or a proof asks for them."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable

from console.cluster.snapshot.inspection import Inspection
from console.cluster.snapshot.questions import AccessQuestion, Question
from console.inspection.readers import InspectionReaders
from console.polling.source import READ_TIMEOUT_S
from console.ports.protocols import Refused
from console.ports.secrets import describe_error, hide_secrets
from console.system.tasks import TaskOwner, run_together
from console.values.reason import describe_timeout

VERIFICATION_READ_INTERVAL_S = 0.5
"""The pause between two reads for a proof."""


class Inspector:
    """Reads inspections, and passes each to `publish` with the time at which its read began."""

    def __init__(
        self,
        get_readers: Callable[[], InspectionReaders],
        publish: Callable[[Inspection, float], Awaitable[object]],
    ) -> None:
        self._get_readers = get_readers
        self._publish = publish
        self._loop: asyncio.AbstractEventLoop | None = None
        self._owner = TaskOwner()
        self._tasks: dict[Question, asyncio.Task[None]] = {}
        self._ended_s: dict[Question, float] = {}

    def open(self) -> None:
        """Accept requests, as if nothing had been read before."""
        self._loop = asyncio.get_running_loop()
        self._ended_s.clear()

    async def close(self) -> None:
        """Accept no more requests, and end the reads that they have started."""
        self._loop = None
        await self._owner.close()

    def request(self, question: Question, interval_s: float | None = None) -> None:
        """Start a read, unless one is running or has ended within the interval, by default the maximum age.

        Any thread may call this.
        """
        if loop := self._loop:
            loop.call_soon_threadsafe(
                self._start_if_due, question, question.max_age_s if interval_s is None else interval_s
            )

    def request_database_access(self, interval_s: float) -> None:
        self.request(AccessQuestion(), interval_s)

    async def read_all(self, questions: Iterable[Question | None]) -> None:
        """Read them side by side, each once."""
        await run_together(*map(self.read, set(filter(None, questions))))

    async def read(self, question: Question) -> None:
        """Read now; a failure is published as the problem of the inspection."""
        readers = self._get_readers()
        began_s = time.monotonic()
        try:
            async with asyncio.timeout(READ_TIMEOUT_S):
                inspection = await readers.read(question)
        except Refused as refusal:
            inspection = Inspection(request=question.request, problem=hide_secrets(str(refusal)))
        except TimeoutError:
            inspection = Inspection(request=question.request, problem=describe_timeout(READ_TIMEOUT_S))
        except Exception as error:  # noqa: BLE001 - a plugin may raise anything
            inspection = Inspection(request=question.request, problem=f"its plugin failed: {describe_error(error)}")
        if readers is not self._get_readers():  # the cluster file has changed, and may name another host now
            await self.read(question)
            return
        self._ended_s[question] = time.monotonic()
        await self._publish(inspection, began_s)

    def _start_if_due(self, question: Question, interval_s: float) -> None:
        is_running = question in self._tasks and not self._tasks[question].done()
        is_recent = time.monotonic() - self._ended_s.get(question, float("-inf")) < interval_s
        if self._loop and not is_running and not is_recent:
            self._tasks[question] = self._owner.start(f"inspecting {question.node}", self.read(question))
