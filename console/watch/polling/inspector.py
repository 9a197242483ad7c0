"""Reads inspections of nodes, only while a plan or a proof asks for them."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable

from console.base.secrets import describe_plugin_failure, hide_secrets
from console.base.system.tasks import TaskOwner, run_together
from console.base.values.reason import Reason
from console.cluster.snapshot.questions import AccessQuestion, Inspection, Question
from console.ports.protocols import Refused
from console.watch.inspection.readers import InspectionReaders
from console.watch.polling.kept_inspections import KeptInspection
from console.watch.polling.source import READ_TIMEOUT_S

VERIFICATION_READ_INTERVAL_S = 0.5
"""The pause between two reads for a proof."""


class Inspector:
    """Reads inspections, and passes each to `publish` with the time at which its read began."""

    def __init__(
        self,
        get_readers: Callable[[], InspectionReaders],
        publish: Callable[[Inspection, float], Awaitable[object]],
        read_stamp: Callable[[Question], Awaitable[object]],
    ) -> None:
        """`read_stamp` returns a value that changes when the answer may have changed; None if there is none."""
        self._read_stamp = read_stamp
        self._kept: dict[Question, KeptInspection] = {}
        self._began_s: dict[Question, float] = {}
        """When the latest read of each question began. No answer from before that is kept."""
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
        self.forget_kept_answers()

    def forget_kept_answers(self) -> None:
        self._began_s.clear()

    async def close(self) -> None:
        """Accept no more requests, and end the reads that they have started."""
        self._loop = None
        await self._owner.close()

    def request(self, question: Question, interval_s: float | None = None) -> None:
        """Start a read, unless one is running or has ended within the interval, by default the maximum age.

        With a shorter interval than that age, no earlier answer is kept. Any thread may call this.
        """
        if loop := self._loop:
            loop.call_soon_threadsafe(
                self._start_if_due, question, question.max_age_s if interval_s is None else interval_s
            )

    def request_database_access(self, interval_s: float) -> None:
        self.request(AccessQuestion(), interval_s)

    async def read_all(self, questions: Iterable[Question | None]) -> None:
        """Read the answers to these questions side by side, each once."""
        await run_together(*map(self.read, set(filter(None, questions))))

    async def read[AnswerT](self, question: Question[AnswerT]) -> tuple[Inspection[AnswerT], float]:
        """Read the answer now, publish it, and return it with the time at which the read began.

        A failure is not raised, but becomes the `problem` of the inspection.
        """
        readers = self._get_readers()
        began_s = time.monotonic()
        self._began_s[question] = began_s
        try:
            async with asyncio.timeout(READ_TIMEOUT_S):
                inspection = await readers.read(question)
        except Refused as refusal:
            problem = Reason(hide_secrets(refusal.reason), refusal.reason.code)
            inspection = Inspection(request=question.request, problem=problem)
        except Exception as error:  # noqa: BLE001 - a plugin may raise anything
            inspection = Inspection(request=question.request, problem=describe_plugin_failure(error, READ_TIMEOUT_S))
        if readers is not self._get_readers():  # the cluster file has changed, and may name another host now
            return await self.read(question)
        self._ended_s[question] = time.monotonic()
        await self._publish(inspection, began_s)
        return inspection, began_s

    async def _read_if_changed(self, question: Question, *, may_keep: bool) -> None:
        looked_s = time.monotonic()
        kept = self._kept.get(question) if may_keep else None
        is_unchanged = kept is not None and kept.is_reusable and await self._read_stamp(question) == kept.stamp
        if kept and is_unchanged and kept.began_s == self._began_s.get(question):
            self._ended_s[question] = time.monotonic()
            await self._publish(kept.inspection, looked_s)
        else:
            stamp, (inspection, began_s) = await run_together(self._read_stamp(question), self.read(question))
            self._kept[question] = KeptInspection(inspection, stamp, began_s)

    def _start_if_due(self, question: Question, interval_s: float) -> None:
        is_running = question in self._tasks and not self._tasks[question].done()
        is_recent = time.monotonic() - self._ended_s.get(question, float("-inf")) < interval_s
        if self._loop and not is_running and not is_recent:
            reading = self._read_if_changed(question, may_keep=interval_s >= question.max_age_s)
            self._tasks[question] = self._owner.start(f"inspecting {question.node}", reading)
