"""Runs the console as if it had a core of its own: its clock shows the CPU time that it has used, and skips idle time.

So other programs on the machine change neither the CPU time nor the waiting times that are measured.

    python -m tests.bench.own_core RESULT SECONDS PROFILE ARGUMENTS…

writes what `Figures` holds to the file RESULT after so many seconds, and a cProfile to PROFILE, unless that is `-`.
"""

import asyncio
import cProfile
import json
import os
import selectors
import statistics
import sys
import time
import traceback
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import asdict, dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

WARM_UP_S = 8.0
"""Simulated seconds before anything is measured."""
KEY_EVERY_S = 1.3
THREADS_S = 0.001
"""How long to wait at once for other threads."""
WRITES = 3
"""Writes to the terminal that may be pending when idle time is skipped."""


@dataclass(frozen=True)
class Figures:
    """What was measured."""

    cpu_percent: float
    """Of one core."""
    key_ms: float
    """Median time from a key until the screen has answered it."""
    key_p95_ms: float
    busy_p95_ms: float
    """For how long the console was busy with other work before it took a key; the times above do not include that."""
    oldest_s: float
    """The age of the oldest row of an application server at any second."""


class Clock:
    """The seconds that the program would have run on a core of its own."""

    now_s = 0.0
    _skipped_s = 1000.0

    def advance(self, skipped_s: float = 0.0) -> None:
        """Add the CPU time since the last call, and idle time; called at each turn of the event loop."""
        self._skipped_s += skipped_s
        self.now_s = self._skipped_s + time.process_time()

    def monotonic(self) -> float:
        """In place of `time.monotonic`."""
        return self.now_s

    def now(self, _: object = None) -> datetime:
        """The same as a time of day."""
        return datetime(2026, 1, 1, tzinfo=UTC) + timedelta(seconds=self.monotonic())


CLOCK = Clock()


class Loop(asyncio.SelectorEventLoop):
    """Counts the calls that other threads are working on."""

    working = 0

    def run_in_executor(self, *arguments: Any) -> Any:
        """Run a function in another thread."""
        self.working += 1
        future = super().run_in_executor(*arguments)
        future.add_done_callback(self._finished)
        return future

    def _finished(self, _: object) -> None:
        self.working -= 1


class Selector(selectors.EpollSelector):
    """Skips the time for which the event loop would wait, unless another thread is working."""

    loop: Loop

    def select(self, timeout: float | None = None) -> Any:
        """The files that are ready."""
        CLOCK.advance()
        if timeout is None or timeout <= 0:
            return super().select(timeout)
        busy = self.loop.working or _writing()
        ready = super().select(min(timeout, THREADS_S) if busy else 0)
        if not ready and not busy:
            CLOCK.advance(timeout)
        return ready


def _writing() -> bool:
    """Whether the terminal is behind; the console would skip frames."""
    from textual._context import active_app

    writer = getattr(getattr(active_app.get(None), "_driver", None), "_writer_thread", None)
    return writer is not None and writer._queue.qsize() > WRITES


async def measured(app: Any, seconds: float, profile: cProfile.Profile | None) -> Figures:
    """Press keys for so many seconds, and measure."""
    from textual import events

    from console.tui.widgets.table import Table

    moved, move = asyncio.Event(), Table.action_move

    def action_move(table: Table, rows: int) -> None:
        move(table, rows)
        moved.set()

    Table.action_move = action_move  # type: ignore[method-assign]
    await asyncio.sleep(WARM_UP_S)
    keys_s, waits_s, oldest_s = [], [], 0.0
    began_s, used_s = CLOCK.monotonic(), time.process_time()
    if profile:
        profile.enable()
    while CLOCK.monotonic() < began_s + seconds:
        due_s = CLOCK.monotonic() + KEY_EVERY_S
        await asyncio.sleep(KEY_EVERY_S)
        pressed_s = CLOCK.monotonic()
        waits_s.append(pressed_s - due_s)
        moved.clear()
        app._driver.send_message(events.Key("down" if len(keys_s) % 2 else "up", None))
        await moved.wait()
        drawn = asyncio.Event()
        app.screen.call_after_refresh(drawn.set)
        await drawn.wait()
        keys_s.append(CLOCK.monotonic() - pressed_s)
        oldest_s = max(oldest_s, *(server.age_s or 0.0 for server in app.feed.snapshot.app_servers))
    if profile:
        profile.disable()
    return Figures(
        cpu_percent=100 * (time.process_time() - used_s) / (CLOCK.monotonic() - began_s),
        key_ms=1000 * statistics.median(keys_s),
        key_p95_ms=1000 * find_p95(keys_s),
        busy_p95_ms=1000 * find_p95(waits_s),
        oldest_s=oldest_s,
    )


def find_p95(values: Sequence[float]) -> float:
    return sorted(values)[int(0.95 * len(values))]


def run(measure: Callable[[Any], Awaitable[object]], result: Path, arguments: Sequence[str]) -> None:
    """Like `run_console`, with this clock."""
    time.monotonic = CLOCK.monotonic  # before textual and the console take it from there

    def loop() -> Loop:
        selector = Selector()
        selector.loop = Loop(selector)
        return selector.loop

    asyncio.new_event_loop = asyncio.events.new_event_loop = loop
    from console.watch.polling import polling as watch

    watch.datetime = CLOCK  # type: ignore[attr-defined]
    run_console(measure, result, arguments)


def run_console(measure: Callable[[Any], Awaitable[object]], result: Path, arguments: Sequence[str]) -> None:
    """Run the console, write what `measure` returns to a file, and end. If it fails, no file is written."""
    from console.cli import main as console
    from console.tui.app import Console

    ready = Console.on_ready

    def on_ready(app: Console) -> None:
        async def write() -> None:
            try:
                result.write_text(json.dumps(await measure(app)))  # noqa: ASYNC240 - the program ends here
            except Exception:  # noqa: BLE001 - otherwise the console would stay open for ever
                os.write(2, traceback.format_exc().encode())
            os._exit(0)

        ready(app)
        app.measuring = asyncio.ensure_future(write())  # type: ignore[attr-defined]

    Console.on_ready = on_ready  # type: ignore[method-assign]
    sys.argv = ["watchkeeper", *arguments]
    console()


def main(result: str, seconds: str, profile: str, arguments: Sequence[str]) -> None:
    """Measure for so many seconds."""

    async def measure(app: Any) -> object:
        profiler = None if profile == "-" else cProfile.Profile(time.process_time)
        figures = await measured(app, float(seconds), profiler)
        if profiler:
            profiler.dump_stats(profile)
        return asdict(figures)

    run(measure, Path(result), arguments)


if __name__ == "__main__":
    main(*sys.argv[1:4], sys.argv[4:])
