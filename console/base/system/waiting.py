"""The one way to wait for a condition, and for a result that several callers share."""

import asyncio
import inspect
import time
from collections.abc import Awaitable, Callable
from typing import Any, overload

POLL_INTERVAL_S = 0.1


@overload
async def wait_until[ResultT](
    evaluate: Callable[[], Awaitable[ResultT]],
    timeout_s: float,
    *,
    holds: Callable[[ResultT], object] = ...,
    stable_for_s: float = ...,
    stop: Callable[[ResultT], object] | None = ...,
    interval_s: float = ...,
) -> ResultT: ...
@overload
async def wait_until[ResultT](
    evaluate: Callable[[], ResultT],
    timeout_s: float,
    *,
    holds: Callable[[ResultT], object] = ...,
    stable_for_s: float = ...,
    stop: Callable[[ResultT], object] | None = ...,
    interval_s: float = ...,
) -> ResultT: ...
async def wait_until[ResultT](
    evaluate: Callable[[], Any],
    timeout_s: float,
    *,
    holds: Callable[[ResultT], object] = bool,
    stable_for_s: float = 0.0,
    stop: Callable[[ResultT], object] | None = None,
    interval_s: float = POLL_INTERVAL_S,
) -> ResultT:
    """Evaluate, at least once, until the result `holds` for `stable_for_s` without a break; return the last result.

    The wait also ends with a result for which `stop` is true, and with one that does not hold after `timeout_s`, which
    may be `math.inf`. An evaluation is never cancelled, and its exceptions are passed on.
    """
    deadline_s = time.monotonic() + timeout_s
    stable_at_s: float | None = None
    while True:
        answer = evaluate()
        result: ResultT = await answer if inspect.isawaitable(answer) else answer
        now_s = time.monotonic()
        if not holds(result):
            stable_at_s = None
        elif stable_at_s is None:
            stable_at_s = now_s + stable_for_s
        left_s = (deadline_s if stable_at_s is None else stable_at_s) - now_s
        if left_s <= 0 or (stop and stop(result)):
            return result
        await asyncio.sleep(min(interval_s, left_s))


async def wait_for_shared[ResultT](future: asyncio.Future[ResultT]) -> ResultT:
    """Return the result of a future that several callers share. Cancelling this call does not cancel the future.

    The owner of the future must retrieve an exception that comes later. With `asyncio.shield`, Python would print such
    an exception with its traceback.
    """
    if not future.done():
        await asyncio.wait([future])
    return future.result()
