"""Decides when a new snapshot is made for the screens and the recorder."""

import asyncio
import math
import time
from collections.abc import (
    AsyncGenerator,
    Callable,
)

from console.base.system.key_priority import KEY_PRIORITY
from console.cluster.snapshot import Snapshot
from console.watch.polling.attention import ActivityTracker
from console.watch.polling.schedule import ReadSchedule

PUBLISH_INTERVAL_S = 0.05
"""Changes within this time are published together."""
PUBLISH_PAUSE_S_PER_CPU_S = 100
MAX_PUBLISH_PAUSE_S = 1.0
"""After a snapshot, the pause lasts this many times as long as the work for it, at most MAX_PUBLISH_PAUSE_S."""
PUBLISH_BURST_S = 2.0
"""A series of changes may use up the pauses of this much time: a lost Primary must not wait behind a small change."""
METRICS_INTERVAL_S = 1.0
IDLE_METRICS_INTERVAL_S = 5.0
"""How often the changes of numbers such as sessions and lag are published, and those that come with age."""
STEP_OFFSET_S = 0.2
"""Numbers are published this long after a step of the clock, so that each step of the charts gets a snapshot."""


class SnapshotPublisher:
    """The stream of snapshots. The schedule gets each of them too, because snapshots of its own would cost more."""

    def __init__(
        self,
        make_snapshot: Callable[[], Snapshot],
        state_changed: asyncio.Event,
        schedule: ReadSchedule,
        activity: ActivityTracker,
    ) -> None:
        self._make_snapshot = make_snapshot
        self._state_changed = state_changed
        self._schedule = schedule
        self._activity = activity

    @property
    def metrics_interval_s(self) -> float:
        return IDLE_METRICS_INTERVAL_S if self._activity.is_idle else METRICS_INTERVAL_S

    async def follow(self) -> AsyncGenerator[Snapshot]:
        """Yield the present snapshot, then one for each change of state, and one in each `metrics_interval_s`.

        In a large cluster there is always a change, and a snapshot takes longer, so the pause after it is longer, too.
        """
        self._state_changed.clear()
        last = self._make_snapshot()
        self._schedule.begin(last)
        yield last
        paused_until_s = time.monotonic() + PUBLISH_INTERVAL_S
        pauses_end_s = -math.inf
        metrics_due_s = math.inf
        while True:
            metrics_due_s = min(metrics_due_s, self._compute_next_step_s())
            was_woken = await self._wait_for_change(paused_until_s, metrics_due_s)
            await KEY_PRIORITY.give_way()
            start_cpu_s = time.thread_time()
            newest = self._make_snapshot()
            self._schedule.adapt(last, newest)
            if was_woken and not is_different(last, newest):
                continue
            last = newest
            metrics_due_s = math.inf
            yield newest
            if was_woken:
                pause_s = min(MAX_PUBLISH_PAUSE_S, PUBLISH_PAUSE_S_PER_CPU_S * (time.thread_time() - start_cpu_s))
                pauses_end_s = max(pauses_end_s, time.monotonic() - PUBLISH_BURST_S) + pause_s
                paused_until_s = max(pauses_end_s, time.monotonic() + PUBLISH_INTERVAL_S)

    def _compute_next_step_s(self) -> float:
        """Return the monotonic time at which numbers are published next."""
        interval_s = self.metrics_interval_s
        return time.monotonic() + interval_s - time.time() % interval_s + STEP_OFFSET_S

    async def _wait_for_change(self, earliest_s: float, latest_s: float) -> bool:
        """Wait for a change of state, and return whether one came. The wait ends between these two monotonic times."""
        try:
            async with asyncio.timeout(latest_s - time.monotonic()):
                await self._state_changed.wait()
                await asyncio.sleep(earliest_s - time.monotonic())
        except TimeoutError:
            return False
        finally:
            self._state_changed.clear()
        return True


def is_different(before: Snapshot, after: Snapshot) -> bool:
    """Whether more has changed than ages and rates."""
    return before != after or before.replica_set.history is not after.replica_set.history
