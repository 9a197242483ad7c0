"""Shutdown of the console: a running change reaches a verified state first, and the terminal is restored."""

import asyncio
import os
import select
import signal
import termios
import threading
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from rich.text import Text
from textual.app import App

from console.tui.terminal.app import disconnect, restore_terminal

if TYPE_CHECKING:
    from console.change.engine.run import Run

GRACE_S = 5.0
"""How long a run may take to end, in addition to the timeout of its longest step."""
WATCHDOG_S = 3.0
"""How long a shutdown may take, in addition to the time for the run, before the process is ended."""

Going = Callable[[], "Run | None"]
"""Returns the running change, if any."""
End = Callable[[str], Awaitable[str]]
"""Ends the running change and runbook; takes the reason, and returns what the change leaves."""


async def end_run(run: "Run", why: str) -> None:
    """Stop a run after its current step is verified or rolled back, within the timeout of its longest step."""
    run.stop(why)
    with suppress(TimeoutError):
        async with asyncio.timeout(_patience_s(run)):
            await run.finished()


def _patience_s(run: "Run") -> float:
    return max((step.patience_s for step in run.plan.steps), default=0.0) + GRACE_S


class ShutdownHandler:
    """Handles SIGTERM, SIGHUP and a closed terminal in a thread, which also works when the event loop is blocked."""

    def __init__(self, app: App[int], going: Going, end: End) -> None:
        self._app = app
        self._going = going
        self._end_all = end
        self._read_end, self._write_end = os.pipe()
        self._ending: asyncio.Task[None] | None = None

    def watch(self) -> None:
        """Start; call it in the running event loop, while the terminal still has its original settings."""
        for number in (signal.SIGTERM, signal.SIGHUP):
            # Not the loop's own handlers: they do not run while the loop is blocked.
            signal.signal(number, lambda number, _: os.write(self._write_end, bytes([number])))
        sees = (asyncio.get_running_loop(), termios.tcgetattr(0))
        threading.Thread(target=self._watch_signals, args=sees, name="shutdown", daemon=True).start()

    def _watch_signals(self, loop: asyncio.AbstractEventLoop, before: list[Any]) -> None:
        """Wait for a signal, ask the event loop to shut down, and end the process if that takes too long."""
        poll = select.poll()
        poll.register(self._read_end, select.POLLIN)
        poll.register(0, 0)  # a closed terminal is reported without being requested
        leaving, ends_s = 0, 0.0
        while not leaving or time.monotonic() < ends_s:
            for source, _ in poll.poll(max(0.0, ends_s - time.monotonic()) * 1000 if leaving else None):
                number = os.read(self._read_end, 1)[0] if source == self._read_end else signal.SIGHUP
                if number == signal.SIGHUP:
                    disconnect()
                if not leaving:
                    leaving, ends_s = number, time.monotonic() + self._allowed_s()
                    with suppress(RuntimeError):  # the loop has already ended
                        loop.call_soon_threadsafe(self._begin, leaving)
        if leaving == signal.SIGTERM:
            restore_terminal(before)
        os._exit(128 + leaving)

    def _allowed_s(self) -> float:
        run = self._going()
        return WATCHDOG_S + (_patience_s(run) if run else 0.0)

    def _begin(self, number: int) -> None:
        self._ending = asyncio.get_running_loop().create_task(self._end(number))

    async def _end(self, number: int) -> None:
        remains = await self._end_all(signal.Signals(number).name)
        if number == signal.SIGHUP:
            os._exit(128 + number)
        self._app.exit(128 + number, 128 + number, Text(remains))
