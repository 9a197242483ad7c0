"""Decides whether an error is new at some time, from the times at which it was logged.

An error is new if it has begun, multiplied, or returned after an unusual pause. A steady error is none of these, and
neither is one that a job writes in a burst every five minutes.
"""

from bisect import bisect_left
from collections.abc import Sequence
from datetime import datetime, timedelta
from itertools import pairwise
from operator import itemgetter

Occurrences = Sequence[tuple[datetime, int]]
"""Times in ascending order, each with the number of entries."""

MIN_GROWTH_FACTOR = 5
MIN_REPEATS = 3
"""The entries that an error needs to count as repeated. Fewer can be chance."""
MIN_RATE_PERIOD = timedelta(seconds=5)
MIN_PAUSE = timedelta(seconds=30)
RECURRENCE_PERIOD = timedelta(minutes=1)
"""The time within which an error must be repeated to recur.

Without it, any rare error would recur during a long fault.
"""


def is_new(occurrences: Occurrences, onset: datetime, now: datetime) -> bool:
    before, since = split_at(occurrences, onset)
    if not before or not since:
        return bool(since)
    return count(since) >= MIN_REPEATS and (_has_multiplied(before, since, onset, now) or _has_returned(before, since))


def find_latest_beginning(occurrences: Occurrences) -> datetime:
    """Return when an error has begun, or last returned after a pause that is far longer than all pauses since."""
    longest_pause = timedelta()
    later_count = 0
    for (later, number), (earlier, _) in pairwise(reversed(occurrences)):
        later_count += number
        pause = later - earlier
        is_unusual = pause >= max(MIN_PAUSE, MIN_GROWTH_FACTOR * longest_pause)
        if is_unusual and later_count >= MIN_REPEATS and longest_pause:
            return later
        longest_pause = max(longest_pause, pause)
    return occurrences[0][0]


def recurs_until(occurrences: Occurrences, at: datetime) -> bool:
    """Whether an error is logged again and again, and by this time has not been missing for far longer than before."""
    if _count_busiest_period(occurrences, RECURRENCE_PERIOD) < MIN_REPEATS:
        return False
    if not any(earlier < later < earlier + MIN_PAUSE for (earlier, _), (later, _) in pairwise(occurrences)):
        return False  # single bursts, such as the warnings of each start
    silence = at - occurrences[-1][0]
    return silence <= MIN_REPEATS * max(MIN_RATE_PERIOD, _find_longest_pause(occurrences))


def split_at(occurrences: Occurrences, at: datetime) -> tuple[Occurrences, Occurrences]:
    """Return the occurrences before this time, and the others."""
    index = bisect_left(occurrences, at, key=itemgetter(0))
    return occurrences[:index], occurrences[index:]


def count(occurrences: Occurrences) -> int:
    return sum(number for _, number in occurrences)


def _has_multiplied(before: Occurrences, since: Occurrences, onset: datetime, now: datetime) -> bool:
    """Whether an error is far more frequent since the onset than before.

    It is compared with the busiest earlier period of the same length, because traffic varies, and jobs recur.
    """
    length = max(MIN_RATE_PERIOD, now - onset)
    known_length = max(MIN_RATE_PERIOD, onset - before[0][0])
    earlier = _count_busiest_period(before, length) * max(1.0, length / known_length)
    return count(since) >= MIN_GROWTH_FACTOR * earlier


def _count_busiest_period(occurrences: Occurrences, length: timedelta) -> int:
    most = 0
    total = 0
    first = 0
    for at, number in occurrences:
        total += number
        while at - occurrences[first][0] >= length:
            total -= occurrences[first][1]
            first += 1
        most = max(most, total)
    return most


def _has_returned(before: Occurrences, since: Occurrences) -> bool:
    """Whether an error has come back after an unusual pause.

    The same fault may have happened a few times already. What has come and gone more often is steady.
    """
    usual_pause = max(MIN_PAUSE, MIN_GROWTH_FACTOR * _find_longest_pause(since[: 2 * MIN_REPEATS]))
    earlier_returns = sum(later - earlier >= usual_pause for (earlier, _), (later, _) in pairwise(before))
    is_lasting = len(since) >= MIN_REPEATS
    return is_lasting and since[0][0] - before[-1][0] >= usual_pause and earlier_returns < MIN_REPEATS


def _find_longest_pause(occurrences: Occurrences) -> timedelta:
    return max((later - earlier for (earlier, _), (later, _) in pairwise(occurrences)), default=timedelta())
