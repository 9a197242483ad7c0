"""Follows errors that are too far apart for the window of a few seconds, such as those of one page on a quiet site.

1. They are a fault once there are MIN_FAILURES within a minute, or once the short window has happened to show them.
2. The fault lasts through their usual pauses. It ends when they have stayed away far longer.
3. If most requests fail, the short window shows that at all times, and decides alone.
4. A command that runs once keeps reading for as long as errors come fast enough for rule 1.
5. Errors that reach MIN_FAILURES in one or two bursts are not scattered. A scanner sends such bursts.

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
"""The most errors that are judged. Older ones are dropped, so that a fault that gets worse shows soon."""
MIN_FAILURES = 10
"""The errors that a fault needs. One person who tries again and again causes fewer."""
MIN_FAILING_INTERVALS = 3
MIN_SHARE = 0.05
MAX_SHARE = 0.5
MAX_LASTING_FAILURES_PER_S = 3
"""The rate below which the errors of a fault will pause again, even if they have not done so lately."""
MIN_QUIET_S = 9.0
PAUSE_FACTOR = 3
MAX_MISSING_FAILURES = 10
"""The number of expected errors whose absence ends a fault.

Errors that come at random reach this limit, or those above, in less than one pause of a thousand.
"""
MAX_SAMPLE_S = 35.0
"""The longest that a command reads. Monitoring systems often give a check a minute."""


class ScatteredErrorDetector:
    """The intervals of one backend since the first of its recent errors."""

    def __init__(self) -> None:
        self.is_fault = False
        self._had_symptom = False
        self._intervals: deque[Traffic] = deque()

    @property
    def period_s(self) -> float:
        return sum(interval.window_s for interval in self._intervals)

    def add(self, interval: Traffic, *, has_symptom: bool) -> None:
        """Add an interval, and decide whether the errors are a fault.

        `has_symptom` says that the short window has too many errors.
        """
        if not (interval.failed or self._intervals):
            return
        self._intervals.append(interval)
        self._drop_old_intervals()
        intervals = list(self._intervals)
        if _are_bursts(intervals):
            self.forget()
            return
        failing = [index for index, part in enumerate(intervals) if part.failed]
        if len(failing) < MIN_FAILING_INTERVALS:
            self.is_fault = False
            self._had_symptom = False
            return
        series = intervals[: failing[-1] + 1]
        total = join_periods(series)
        self._had_symptom |= has_symptom
        is_known = self.is_fault or self._had_symptom
        are_many = total.failed >= MIN_FAILURES
        is_dense = total.failure_ratio >= MAX_SHARE
        is_certain = is_known or are_many
        if (is_dense and are_many) or (is_certain and _has_ended(series, intervals[len(series) :])):
            self.forget()
            return
        max_per_s = MAX_LASTING_FAILURES_PER_S if self.is_fault else 1
        has_pauses = len(failing) < len(series) or total.failed < max_per_s * total.window_s
        min_share = MIN_SHARE / 2 if is_known else MIN_SHARE
        self.is_fault = is_certain and has_pauses and not is_dense and total.failure_ratio >= min_share

    def forget(self) -> None:
        """Forget all errors, so that the next one is a single one again."""
        self.is_fault = False
        self._had_symptom = False
        self._intervals.clear()

    def _drop_old_intervals(self) -> None:
        while self._intervals:
            oldest = self._intervals[0]
            later_failures = sum(interval.failed for interval in self._intervals) - oldest.failed
            if oldest.failed and later_failures < MAX_JUDGED_FAILURES and self.period_s <= MAX_PERIOD_S:
                return
            self._intervals.popleft()


def choose_sample_s(totals: Traffic) -> float:
    """Return how long a command should read in all, by what clients have got since its first reading."""
    if totals.failure_ratio < MIN_SHARE / 2:
        return 0.0
    return min(MAX_SAMPLE_S, totals.failed * MAX_PERIOD_S / MIN_FAILURES)


def _are_bursts(intervals: Sequence[Traffic]) -> bool:
    """Whether the errors have come in one or two bursts (rule 5).

    Two intervals in a row count as one, because a reading can fall into the middle of a burst.
    """
    lengths = (len(list(parts)) for has_failed, parts in groupby(intervals, lambda part: part.failed > 0) if has_failed)
    occasions = sum(1 if length <= 2 else length for length in lengths)
    return occasions < MIN_FAILING_INTERVALS and sum(part.failed for part in intervals) >= MIN_FAILURES


def _has_ended(series: Sequence[Traffic], since: Sequence[Traffic]) -> bool:
    """Whether the errors have ended, by the time and by the number of successes since the last one (rule 2)."""
    quiet = join_periods(since)
    pauses = (parts for has_failed, parts in groupby(series, lambda part: part.failed > 0) if not has_failed)
    longest_s = max((sum(part.window_s for part in parts) for parts in pauses), default=0.0) + series[-1].window_s
    missing_failures = quiet.served * join_periods(series).failure_ratio
    return quiet.window_s >= max(MIN_QUIET_S, PAUSE_FACTOR * longest_s) or missing_failures >= MAX_MISSING_FAILURES
