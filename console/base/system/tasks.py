"""The owner of background tasks: none fails unnoticed, and none outlives its owner."""

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from contextlib import suppress
from functools import partial
from typing import Any, Self, overload

CANCEL_INTERVAL_S = 2.0
RESTART_DELAY_S = 1.0
FAILURE_NOTICE_S = 8.0
"""How long a failure is reported: longer than the pause between two snapshots of an idle console."""

LOG = logging.getLogger(__name__)
LOG.addHandler(logging.NullHandler())  # without a handler, Python prints the traceback
_FAILURES: dict[str, tuple[float, BaseException]] = {}
"""The latest failure of each task of this process, with its time by the monotonic clock."""


class TaskOwner:
    """Starts background tasks, and ends them in `close` or at the end of its block.

    The name of a task completes the sentence "This console failed at …", like `reading lb1`.
    """

    def __init__(self) -> None:
        self._tasks: set[asyncio.Task[Any]] = set()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def start[ResultT](self, name: str, work: Coroutine[Any, Any, ResultT]) -> asyncio.Task[ResultT]:
        """Run the work once in the background.

        An exception is reported as a failure, so `work` catches those that it expects.
        """
        task = asyncio.create_task(work, name=name)  # noqa: TID251
        self._tasks.add(task)
        task.add_done_callback(partial(self._collect, name))
        return task

    def start_shared[ResultT](self, work: Coroutine[Any, Any, ResultT]) -> asyncio.Task[ResultT]:
        """Start work whose result several callers await with `wait_for_shared`.

        Its exception goes only to the callers that still wait, and is not reported as a failure.
        """
        task = asyncio.create_task(work)  # noqa: TID251
        self._tasks.add(task)
        task.add_done_callback(partial(self._collect, ""))
        return task

    async def run_shielded[ResultT](
        self, work: Coroutine[Any, Any, ResultT], timeout_s: float | None = None
    ) -> ResultT:
        """Run the work and return its result. Raises its exception, or TimeoutError.

        The work continues if the caller is cancelled or stops waiting.
        """
        task = self.start_shared(work)
        await asyncio.wait([task], timeout=timeout_s)
        if not task.done():
            raise TimeoutError
        return task.result()

    def keep_running(self, name: str, function: Callable[[], Awaitable[object]]) -> asyncio.Task[None]:
        """Run the function until it returns.

        After an exception, report the failure, and call it again after a pause.
        """
        return self.start(name, _restart_after_failures(name, function))

    def repeat(self, name: str, function: Callable[[], Awaitable[object]], interval_s: float) -> asyncio.Task[None]:
        """Call the function again and again, each time after a pause of `interval_s`.

        Failures are handled as in `keep_running`.
        """

        async def call_forever() -> None:
            while True:
                await asyncio.sleep(interval_s)
                await function()

        return self.keep_running(name, call_forever)

    async def finish(self, timeout_s: float | None = None) -> None:
        """Wait until the tasks end by themselves.

        Cancel those that remain after the timeout, or if this call is cancelled.
        """
        async with self:
            with suppress(TimeoutError):
                async with asyncio.timeout(timeout_s):
                    while self._tasks:
                        await asyncio.wait(self._tasks)

    async def close(self) -> None:
        """Cancel all tasks, and wait until they have ended. New ones can be started afterwards."""
        while self._tasks:
            await cancel_and_wait(tasks := set(self._tasks))
            self._tasks -= tasks

    def _collect(self, name: str, task: asyncio.Task[Any]) -> None:
        self._tasks.discard(task)
        if not task.cancelled() and (error := task.exception()) and name:
            report_failure(name, error)


@overload
async def run_together[ResultT, SecondT](
    first: Awaitable[ResultT], second: Awaitable[SecondT], /
) -> tuple[ResultT, SecondT]: ...
@overload
async def run_together[ResultT, SecondT, ThirdT](
    first: Awaitable[ResultT], second: Awaitable[SecondT], third: Awaitable[ThirdT], /
) -> tuple[ResultT, SecondT, ThirdT]: ...
@overload
async def run_together[ResultT, SecondT, ThirdT, FourthT](
    first: Awaitable[ResultT], second: Awaitable[SecondT], third: Awaitable[ThirdT], fourth: Awaitable[FourthT], /
) -> tuple[ResultT, SecondT, ThirdT, FourthT]: ...
@overload
async def run_together[ResultT, SecondT, ThirdT, FourthT, FifthT](
    first: Awaitable[ResultT],
    second: Awaitable[SecondT],
    third: Awaitable[ThirdT],
    fourth: Awaitable[FourthT],
    fifth: Awaitable[FifthT],
    /,
) -> tuple[ResultT, SecondT, ThirdT, FourthT, FifthT]: ...
@overload
async def run_together[ResultT](*parts: Awaitable[ResultT]) -> tuple[ResultT, ...]: ...
async def run_together(*parts: Awaitable[Any]) -> tuple[Any, ...]:
    """Run the parts side by side, and return their results in order.

    The first exception cancels the rest, and is raised.

    Unlike with `asyncio.gather`, all have ended when this call ends, also if it is cancelled.
    """
    tasks = [asyncio.ensure_future(part) for part in parts]  # noqa: TID251
    if not tasks:
        return ()
    try:
        ended, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_EXCEPTION)
        return tuple(task.result() for task in tasks if task in ended)
    finally:
        await _end_despite_cancellation(tasks)


async def _end_despite_cancellation(tasks: list[asyncio.Task[Any]]) -> None:
    """Cancel the tasks and wait until they have ended, even if this call is cancelled too.

    Such a cancellation is passed on to the tasks, and raised when they have ended.
    """
    cancellation = None
    while running := [task for task in tasks if not task.done()]:
        try:
            await cancel_and_wait(running)
        except asyncio.CancelledError as error:
            cancellation = error
    for task in tasks:
        if not task.cancelled():
            task.exception()  # asyncio would print one that was never read
    if cancellation:
        raise cancellation


def report_failure(name: str, error: BaseException) -> None:
    """Log an unexpected error, unless it only repeats itself, and keep it for `list_recent_failures`."""
    if repr(list_recent_failures().get(name)) != repr(error):
        LOG.error("failed at %s", name, exc_info=error)
    _FAILURES[name] = time.monotonic(), error


def list_recent_failures() -> dict[str, BaseException]:
    """The errors of the last FAILURE_NOTICE_S, by the name of the task."""
    since_s = time.monotonic() - FAILURE_NOTICE_S
    return {name: error for name, (at_s, error) in _FAILURES.copy().items() if at_s > since_s}


class _PluginFailureHandler(logging.Handler):
    """Reports the failed tasks of plugins that do not use a TaskOwner.

    Such a plugin logs the exception, with the name of the task as the message.
    """

    def emit(self, record: logging.LogRecord) -> None:
        if record.exc_info and (error := record.exc_info[1]):
            report_failure(record.getMessage(), error)


logging.getLogger("watchkeeper.failed_tasks").addHandler(_PluginFailureHandler())


async def _restart_after_failures(name: str, function: Callable[[], Awaitable[object]]) -> None:
    while True:
        try:
            await function()
        except Exception as error:  # noqa: BLE001 - no mistake may end a loop for good
            report_failure(name, error)
        else:
            return
        await asyncio.sleep(RESTART_DELAY_S)


async def cancel_and_wait(tasks: Iterable[asyncio.Task[object]]) -> None:
    """Cancel the tasks until they have ended, and discard their results.

    Once is not enough: a library may lose a cancellation that meets a result.
    """
    pending = set(tasks)
    all_tasks = pending
    while pending:
        for task in pending:
            task.cancel()
        _, pending = await asyncio.wait(pending, timeout=CANCEL_INTERVAL_S)
    await asyncio.gather(*all_tasks, return_exceptions=True)  # noqa: TID251 - all have ended
