"""Whether this machine is too busy for the console to keep its deadlines, or has suspended it."""

import time
from collections import deque
from contextlib import suppress
from pathlib import Path

from console.cluster.snapshot import ConsoleState

RECENT_TICKS = 3
MOST_S = 0.3
"""A process that waits longer than this for a CPU, within RECENT_TICKS, misses deadlines."""
SCHEDSTAT = Path("/proc/self/schedstat")
"""Linux: nanoseconds on a CPU, nanoseconds spent waiting for one, and a count."""
TICK_S = 1.0
SUSPENDED_S = 3.0
STARVED_SHARE, STARVED_TIMES = 0.5, 10
"""It is starved if it waits for a CPU for this share of a tick, and this many times as long as it runs."""
STARVED_FOR_S, REREAD_S = 10.0, 3.0
"""How long each state lasts: until the reads that it disturbed have been repeated."""


class Pulse:
    """Finds out why ticks are late."""

    def __init__(self) -> None:
        self._last = _read_clocks()
        self._starved_until_s = self._suspended_until_s = self._gap_s = 0.0
        self._waits: deque[float] = deque(maxlen=RECENT_TICKS)

    def misses_deadlines(self) -> bool:
        """Whether it has recently waited too long for a CPU; the start, before the first call, does not count."""
        waited_s = _waited_s()
        if not self._waits:
            self._waits.append(waited_s)
        return waited_s - self._waits[0] > MOST_S

    def tick(self) -> ConsoleState:
        """The present state; call it at least every TICK_S."""
        now_s = time.clock_gettime(time.CLOCK_BOOTTIME)
        if now_s - self._last[0] >= TICK_S:
            before, self._last = self._last, _read_clocks()
            passed_s, waited_s, worked_s = (now - then for now, then in zip(self._last, before, strict=True))
            if self._waits:
                self._waits.append(self._last[1])
            if waited_s > max(STARVED_SHARE * passed_s, STARVED_TIMES * worked_s):
                self._starved_until_s = now_s + STARVED_FOR_S
            if passed_s - TICK_S - waited_s - worked_s >= SUSPENDED_S:
                self._gap_s, self._suspended_until_s = passed_s, now_s + REREAD_S
        suspended_s = self._gap_s if now_s < self._suspended_until_s else 0.0
        return ConsoleState(starved=now_s < self._starved_until_s, suspended_s=suspended_s)


def _read_clocks() -> tuple[float, float, float]:
    """Seconds of a clock that also runs while the machine sleeps, of waiting for a CPU, and of using one."""
    return time.clock_gettime(time.CLOCK_BOOTTIME), _waited_s(), time.process_time()


def _waited_s() -> float:
    with suppress(OSError, ValueError, IndexError):
        return int(SCHEDSTAT.read_text("ascii").split()[1]) / 1e9
    return 0.0
