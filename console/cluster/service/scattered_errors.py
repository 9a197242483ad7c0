"""Follows errors that are too far apart for the window of a few seconds, such as those of one page on a quiet site.

1. They are a fault once there are MIN_FAILURES within a minute, or once the short window has happened to show them.
2. The fault lasts through their usual pauses. It ends when they have stayed away far longer.
3. If most requests fail, the short window shows that at all times, and decides alone.

Example: every login fails, which is one request in ten, and one every 2.5 s. Most windows of 5 s have two errors, which
every service has now and then. After 25 s there are ten, and the fault lasts until none has come for 9 s.
"""

from collections import deque
from collections.abc import Sequence
from itertools import groupby

from console.cluster.snapshot import Traffic
from console.cluster.snapshot.outcomes import join_periods

MAX_PERIOD_S = 60.0
MAX_JUDGED_FAILURES = 20
"""Older ones are dropped, so that a fault that gets worse shows soon."""
MIN_FAILURES = 10
"""One person who tries again and again causes fewer."""
MIN_FAILING_INTERVALS = 3
MIN_SHARE = 0.05
MAX_SHARE = 0.5
PAUSE_FACTOR = 3
MAX_MISSING_FAILURES = 10
"""Errors that come at random reach each of these two limits in less than one pause of a thousand."""


class ScatteredErrorDetector:
    """The intervals of one backend since the first of its recent errors."""

    def __init__(self) -> None:
        self.is_fault = False
        self._intervals: deque[Traffic] = deque()

    @property
    def period_s(self) -> float:
        return sum(interval.window_s for interval in self._intervals)

    def add(self, interval: Traffic, *, has_symptom: bool) -> None:
        """`has_symptom`: the short window has too many errors."""
        if not (interval.failed or self._intervals):
            return
        self._intervals.append(interval)
        self._drop_old_intervals()
        intervals = list(self._intervals)
        failing = [index for index, part in enumerate(intervals) if part.failed]
        if len(failing) < MIN_FAILING_INTERVALS:
            self.is_fault = False
            if sum(part.failed for part in intervals) >= MIN_FAILURES:  # a burst
                self.forget()
            return
        series = intervals[: failing[-1] + 1]
        total = join_periods(series)
        is_certain = self.is_fault or has_symptom or total.failed >= MIN_FAILURES
        if total.failure_ratio >= MAX_SHARE or (is_certain and _has_ended(series, intervals[len(series) :])):
            self.forget()
            return
        has_pauses = len(failing) < len(series) or total.failed < total.window_s
        min_share = MIN_SHARE / 2 if self.is_fault else MIN_SHARE
        self.is_fault = is_certain and has_pauses and total.failure_ratio >= min_share

    def forget(self) -> None:
        """The next error is a single one again."""
        self.is_fault = False
        self._intervals.clear()

    def _drop_old_intervals(self) -> None:
        while self._intervals:
            oldest = self._intervals[0]
            later_failures = sum(interval.failed for interval in self._intervals) - oldest.failed
            if oldest.failed and later_failures < MAX_JUDGED_FAILURES and self.period_s <= MAX_PERIOD_S:
                return
            self._intervals.popleft()


def _has_ended(series: Sequence[Traffic], since: Sequence[Traffic]) -> bool:
    """Rule 2, by the time and by the number of successes since the last error."""
    quiet = join_periods(since)
    pauses = (parts for has_failed, parts in groupby(series, lambda part: part.failed > 0) if not has_failed)
    longest_s = max((sum(part.window_s for part in parts) for parts in pauses), default=0.0) + series[-1].window_s
    missing_failures = quiet.served * join_periods(series).failure_ratio
    return quiet.window_s >= PAUSE_FACTOR * longest_s or missing_failures >= MAX_MISSING_FAILURES
