"""Whether this machine is too busy for the console to keep its deadlines, or has suspended it."""

import math
import time
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from console.base.secrets import describe_error
from console.base.system.tasks import list_recent_failures
from console.base.values.text import clean
from console.cluster.snapshot import ConsoleState

CPU_WAIT_SAMPLE_COUNT = 3
MAX_CPU_WAIT_S = 0.3
"""A process that waits longer than this for a CPU, within CPU_WAIT_SAMPLE_COUNT, misses deadlines."""
SCHEDSTAT_PATH = Path("/proc/self/schedstat")
"""Linux: nanoseconds on a CPU, nanoseconds spent waiting for one, and a count."""
SCHEDSTAT_BYTES = 64
TICK_INTERVAL_S = 1.0
MIN_SUSPENSION_S = 3.0
STARVATION_CPU_WAIT_FRACTION = 0.5
STARVED_WAIT_TO_RUN_RATIO = 10
"""The console is starved if it waits for a CPU for this share of a tick, and this many times as long as it runs."""
STARVED_NOTICE_DURATION_S = 10.0
SUSPENDED_NOTICE_DURATION_S = 3.0
"""How long the console counts as starved or suspended: until the reads that this disturbed have been repeated."""
LIMITED_NOTICE_DURATION_S = 60.0
"""How long it counts as starved after short stops. This is longer, because only a few of them are noticed."""
MAX_LOST_TIME_FRACTION = 1 / 3
"""A timeout says nothing about a server if this console could not run for more of the time, such as 1 s of 3 s."""
LOST_TIME_SAMPLE_COUNT = 30


class StallDetector:
    """Detects that this console was suspended or lacked CPU time, from the delays of its regular ticks."""

    def __init__(self) -> None:
        self._last = _read_clocks()
        self._starved_until_s = 0.0
        self._limited_until_s = 0.0
        self._suspended_until_s = 0.0
        self._gap_s = 0.0
        self._paused_until_s = 0.0
        """Until when a pause explains timeouts. A timeout that a plugin pushes does not say when its request began."""
        self._waits: deque[float] = deque(maxlen=CPU_WAIT_SAMPLE_COUNT)
        self._ticked_s = math.inf
        self._late_s = 0.0
        """The total delay of all ticks."""
        self._lost_times: deque[tuple[float, float, float]] = deque(maxlen=LOST_TIME_SAMPLE_COUNT)
        """Samples of the monotonic clock, each with the total wait for a CPU and the total delay until then."""
        self._computations: deque[tuple[float, float]] = deque(maxlen=LOST_TIME_SAMPLE_COUNT)
        """For each timed computation, the seconds for which it was stopped, and those for which it used a CPU."""

    @contextmanager
    def time_computation(self) -> Iterator[None]:
        """Time a block that has no input or output, to detect short stops of this process.

        Linux does not count such stops, as by `cpulimit`, as waits for a CPU.
        """
        before = _read_clocks()
        yield
        after = _read_clocks()
        elapsed_s, waited_s, worked_s = (now - then for now, then in zip(after, before, strict=True))
        stopped_s = elapsed_s - waited_s - worked_s
        self._computations.append((min(stopped_s, MAX_CPU_WAIT_S / 2), worked_s))  # one stop is a suspension
        all_stopped_s, all_worked_s = map(sum, zip(*self._computations, strict=True))
        if stopped_s > worked_s and all_stopped_s > max(MAX_CPU_WAIT_S, all_worked_s):
            self._limited_until_s = after[0] + LIMITED_NOTICE_DURATION_S

    def start_counting_waits(self) -> None:
        """Begin to count the waits for a CPU. Those before the first call belong to the start, and do not count."""
        if not self._waits:
            self._waits.append(_read_cpu_wait_s())
            self._lost_times.append((time.monotonic(), self._waits[0], self._late_s))

    def is_overloaded(self) -> bool:
        """Whether this console has recently waited too long for a CPU."""
        return bool(self._waits) and _read_cpu_wait_s() - self._waits[0] > MAX_CPU_WAIT_S

    def explains_timeout(self, start_s: float) -> bool:
        """Whether this console did not run on time during a request that began then; if so, it counts as starved."""
        state = self.tick()
        if state.suspended_s:
            return True
        if self._ticked_s < self._paused_until_s:
            self._starved_until_s = self._ticked_s + STARVED_NOTICE_DURATION_S
            return True
        if earlier := [sample for sample in self._lost_times if sample[0] <= start_s] or list(self._lost_times)[:1]:
            at_s, waited_s, late_s = earlier[-1]
            lost_s = max(_read_cpu_wait_s() - waited_s, self._late_s - late_s)
            if lost_s > max(MAX_CPU_WAIT_S, MAX_LOST_TIME_FRACTION * (time.monotonic() - at_s)):
                self._starved_until_s = time.clock_gettime(time.CLOCK_BOOTTIME) + STARVED_NOTICE_DURATION_S
                return True
        return state.is_cpu_starved

    def tick(self) -> ConsoleState:
        """The present state, with the failed tasks; call it at least every TICK_INTERVAL_S."""
        now_s = time.clock_gettime(time.CLOCK_BOOTTIME)
        late_s = max(0.0, now_s - self._ticked_s - TICK_INTERVAL_S)
        if late_s > 2 * MAX_CPU_WAIT_S:
            self._paused_until_s = now_s + SUSPENDED_NOTICE_DURATION_S
        self._late_s += late_s
        self._ticked_s = now_s
        if now_s - self._last[0] >= TICK_INTERVAL_S:
            before = self._last
            self._last = _read_clocks()
            elapsed_s, waited_s, worked_s = (now - then for now, then in zip(self._last, before, strict=True))
            if self._waits:
                self._waits.append(self._last[1])
                self._lost_times.append((time.monotonic(), self._last[1], self._late_s))
            if waited_s > max(STARVATION_CPU_WAIT_FRACTION * elapsed_s, STARVED_WAIT_TO_RUN_RATIO * worked_s):
                self._starved_until_s = now_s + STARVED_NOTICE_DURATION_S
            if elapsed_s - TICK_INTERVAL_S - waited_s - worked_s >= MIN_SUSPENSION_S:
                self._gap_s = elapsed_s
                self._suspended_until_s = now_s + SUSPENDED_NOTICE_DURATION_S
        suspended_s = self._gap_s if now_s < self._suspended_until_s else 0.0
        failures = tuple(clean(f"{name}: {describe_error(error)}") for name, error in list_recent_failures().items())
        is_starved = now_s < max(self._starved_until_s, self._limited_until_s)
        return ConsoleState(is_cpu_starved=is_starved, suspended_s=suspended_s, failures=failures)


def _read_clocks() -> tuple[float, float, float]:
    """Seconds of a clock that also runs while the machine sleeps, of waiting for a CPU, and of using one."""
    return time.clock_gettime(time.CLOCK_BOOTTIME), _read_cpu_wait_s(), time.process_time()


def _read_cpu_wait_s() -> float:
    with suppress(OSError, ValueError, IndexError), SCHEDSTAT_PATH.open("rb", buffering=0) as file:
        return int(file.read(SCHEDSTAT_BYTES).split()[1]) / 1e9
    return 0.0
