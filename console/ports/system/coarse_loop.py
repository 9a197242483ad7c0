"""An event loop for a process that mostly waits."""

import asyncio
from collections.abc import Callable
from contextvars import Context
from typing import TypeVarTuple

Arguments = TypeVarTuple("Arguments")
GRID_S = 0.25


class CoarseEventLoop(asyncio.SelectorEventLoop):
    """Fires longer timers together, up to GRID_S late: waking up takes more CPU time than most of their work."""

    def call_at(
        self, when: float, callback: Callable[[*Arguments], object], *args: *Arguments, context: Context | None = None
    ) -> asyncio.TimerHandle:
        if when - self.time() > GRID_S:
            when += -when % GRID_S
        return super().call_at(when, callback, *args, context=context)
