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
from typing import Any

from rich.text import Text
from textual.app import App

from console.base.system.tasks import TaskOwner
from console.tui.terminal.app import disconnect_terminal, restore_terminal
lazy from console.change.engine.run import Run

GRACE_PERIOD_S = 5.0
"""How long a run may take to end, in addition to the timeout of its longest step."""
WATCHDOG_TIMEOUT_S = 3.0
"""How long a shutdown may take, in addition to the time for the run, before the process is ended."""

RunsGetter = Callable[[], "list[Run]"]
"""Returns the running changes."""
StopCallback = Callable[[str], Awaitable[str]]
"""Ends the running change and runbook; takes the reason, and returns what the change leaves."""


async def stop_run(run: Run, reason: str) -> None:
    """Stop a run after its current step is verified or rolled back, within the timeout of its longest step."""
    run.stop(reason)
    with suppress(TimeoutError):
        async with asyncio.timeout(_get_stop_timeout_s(run)):
            await run.wait()


def _get_stop_timeout_s(run: Run) -> float:
    return max((step.timeout_s for step in run.plan.steps), default=0.0) + GRACE_PERIOD_S


class ShutdownHandler:
    """Handles SIGTERM, SIGHUP and a closed terminal in a thread, which also works when the event loop is blocked."""

    def __init__(self, app: App[int], get_runs: RunsGetter, stop_runs: StopCallback) -> None:
        self._app = app
        self._get_runs = get_runs
        self._stop_runs = stop_runs
        self._read_end, self._write_end = os.pipe()
        self._tasks = TaskOwner()

    def install(self) -> None:
        """Start to handle signals.

        Call this in the running event loop, while the terminal has its original settings.
        """
        for signum in (signal.SIGTERM, signal.SIGHUP):
            # Not the loop's own handlers: they do not run while the loop is blocked.
            signal.signal(signum, lambda signum, _: os.write(self._write_end, bytes([signum])))
        args = (asyncio.get_running_loop(), termios.tcgetattr(0))
        threading.Thread(target=self._watch_signals, args=args, name="shutdown", daemon=True).start()

    def _watch_signals(self, loop: asyncio.AbstractEventLoop, tty_settings: list[Any]) -> None:
        """Wait for a signal, ask the event loop to shut down, and end the process if that takes too long."""
        poll = select.poll()
        poll.register(self._read_end, select.POLLIN)
        poll.register(0, 0)  # a closed terminal is reported without being requested
        received = 0
        deadline_s = 0.0
        while not received or time.monotonic() < deadline_s:
            for source, _ in poll.poll(max(0.0, deadline_s - time.monotonic()) * 1000 if received else None):
                signum = os.read(self._read_end, 1)[0] if source == self._read_end else signal.SIGHUP
                if signum == signal.SIGHUP:
                    disconnect_terminal()
                if not received:
                    received = signum
                    deadline_s = time.monotonic() + self._get_timeout_s()
                    with suppress(RuntimeError):  # the loop has already ended
                        loop.call_soon_threadsafe(self._start_shutdown, received)
        if received == signal.SIGTERM:
            restore_terminal(tty_settings)
        os._exit(128 + received)

    def _get_timeout_s(self) -> float:
        return WATCHDOG_TIMEOUT_S + max(map(_get_stop_timeout_s, self._get_runs()), default=0.0)

    def _start_shutdown(self, signum: int) -> None:
        self._tasks.start("shutting down", self._shut_down(signum))

    async def _shut_down(self, signum: int) -> None:
        summary = await self._stop_runs(signal.Signals(signum).name)
        if signum == signal.SIGHUP:
            os._exit(128 + signum)
        self._app.exit(128 + signum, 128 + signum, Text(summary))
