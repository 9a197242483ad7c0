"""Ends background tasks reliably."""

import asyncio
from collections.abc import Collection, Iterable

CANCEL_INTERVAL_S = 2.0


async def cancel_and_wait(tasks: Iterable[asyncio.Task[object]]) -> None:
    """Cancel the tasks until they have ended, and discard their results.

    Once is not enough: on Python 3.11, `asyncio.wait_for` in a library loses a cancellation that meets a result.
    """
    pending = all_tasks = set(tasks)
    while pending:
        for task in pending:
            task.cancel()
        _, pending = await asyncio.wait(pending, timeout=CANCEL_INTERVAL_S)
    await asyncio.gather(*all_tasks, return_exceptions=True)


def cancel_in_background(tasks: Collection[asyncio.Task[object]]) -> asyncio.Task[None]:
    """Cancel the tasks at once; the returned task repeats that until they have ended, also if it is cancelled."""

    async def repeat() -> None:
        try:
            await asyncio.sleep(CANCEL_INTERVAL_S)
        finally:
            await cancel_and_wait(tasks)

    for task in tasks:
        task.cancel()
    return asyncio.create_task(repeat())
