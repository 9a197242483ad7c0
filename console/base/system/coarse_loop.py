"""An event loop for a process that mostly waits."""

import asyncio
from collections.abc import Callable
from contextvars import Context

TIMER_RESOLUTION_S = 0.25


class CoarseEventLoop(asyncio.SelectorEventLoop):
    """An event loop that fires its longer timers together, up to TIMER_RESOLUTION_S late.

    Waking up costs more than the work of most timers.
    """

    def call_at[*CallbackArgs](
        self,
        when: float,
        callback: Callable[[*CallbackArgs], object],
        *args: *CallbackArgs,
        context: Context | None = None,
    ) -> asyncio.TimerHandle:
        if when - self.time() > TIMER_RESOLUTION_S:
            when += -when % TIMER_RESOLUTION_S
        return super().call_at(when, callback, *args, context=context)
