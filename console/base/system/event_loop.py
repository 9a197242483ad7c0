"""Runs an event loop and ends it, so that no task that is left over keeps the program from ending.

`asyncio.run` cancels such tasks once, and then waits without a time limit. But a library may lose a cancellation, or
turn it into an error after which the task continues.

The work must have closed its session by then. The full-screen console closes it later, and so cannot use this module.
"""

import asyncio
import gc
from collections.abc import Callable, Coroutine
from typing import Any

from console.base.system.tasks import LOG

CANCEL_ROUND_COUNT = 5
CANCEL_ROUND_S = 1.0
LONG_COMMAND_S = 15.0
LONG_COMMAND_GC_THRESHOLD = 10_000


def run_in_new_loop[ResultT](
    work: Coroutine[Any, Any, ResultT], loop_factory: Callable[[], asyncio.AbstractEventLoop] | None = None
) -> ResultT:
    """Run the work like `asyncio.run`, but wait only a limited time for the tasks that it leaves behind.

    The work itself has no time limit, also after Ctrl-C: it may be waiting for a change to end.
    """
    has_stuck_tasks = False

    async def run_and_clean_up() -> ResultT:
        nonlocal has_stuck_tasks
        schedule_frequent_collection(asyncio.get_running_loop())
        try:
            return await work
        finally:
            has_stuck_tasks = not await end_other_tasks()

    runner = asyncio.Runner(loop_factory=loop_factory)
    try:
        return runner.run(run_and_clean_up())
    finally:
        if has_stuck_tasks:
            runner.get_loop().close()
        else:
            runner.close()


def schedule_frequent_collection(loop: asyncio.AbstractEventLoop) -> None:
    """Collect garbage more often once the command has run for LONG_COMMAND_S.

    Short commands rarely collect garbage, to be fast. In a long wait, their memory would grow for many minutes.
    """
    if gc.get_threshold()[0] > LONG_COMMAND_GC_THRESHOLD:
        loop.call_later(LONG_COMMAND_S, gc.set_threshold, LONG_COMMAND_GC_THRESHOLD)


async def end_other_tasks() -> bool:
    """Cancel all other tasks, also those that they start to clean up; return whether they have ended in time."""
    for _ in range(CANCEL_ROUND_COUNT):
        if tasks := _list_other_tasks():
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks, timeout=CANCEL_ROUND_S)
    if not _list_other_tasks():
        return True
    for task in _list_other_tasks():
        LOG.error("a task did not end with the program: %r", task)
    # A task that outlives its loop would print a traceback at exit.
    asyncio.get_running_loop().set_exception_handler(lambda _loop, _context: None)
    return False


def _list_other_tasks() -> list[asyncio.Task[Any]]:
    return [task for task in asyncio.all_tasks() if task is not asyncio.current_task()]
