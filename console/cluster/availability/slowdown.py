"""Whether most answers of a backend have become far slower than in its own past.

Load balancers report only mean times, which a few exports or long polls raise as well. So a slowdown begins only if

1. most answers came from servers and intervals with a high mean, in several intervals;
2. they take ten times as long as usual;
3. they have taken the place of quick answers, whereas exports only add to them; and
4. accordingly more requests are open, whereas long polls and exports were already open while most answers were quick.

A new console has no past. It compares with the load balancer's own average, which includes the usual long polls.

These rules need many answers, and an answer is counted only at its end. So a slowdown is dated apart from them.
"""

from collections import deque
from collections.abc import Sequence
from statistics import fmean, median
from typing import NamedTuple

from console.cluster.availability.comparison import MIN_SYMPTOM_COUNT, OUTLIER_FACTOR, has_lost_successes
from console.cluster.availability.failure_periods import MIN_RECOVERY_S
from console.cluster.availability.meter import DELAY_FACTOR, MAX_WINDOW_S, MIN_HARMFUL_WAIT_S, MIN_REQUESTS_PER_WINDOW
from console.cluster.snapshot import Route, Traffic
from console.cluster.snapshot.traffic import Slowdown

MIN_SLOW_MS = 600.0
"""The mean time from which answers are slow.

Answers of about a second vary, and share their mean with some quick ones.
"""
MIN_WINDOW_S = 8.0
MIN_WINDOW_ANSWERS = 2 * MIN_REQUESTS_PER_WINDOW
MIN_SLOW_INTERVALS = 4
"""The slow intervals that a slowdown needs.

Requests that an election or a pause of the machine has held up end together.
"""
START_SHARE = 0.5
END_SHARE = 0.2
"""The share of slow answers for clients below which a slowdown ends.

The gap to START_SHARE keeps the finding steady.
"""
MAX_EXPORT_SHARE = 1 / 3
"""The largest share of slow answers with which an interval of the past still counts as a quick one."""
HARMLESS_WAIT_S = 2.0
AVERAGE_FACTOR = 6
"""How many times slower than the load balancer's average the answers must be.

It is less than DELAY_FACTOR, because that average already includes a part of the slowdown.
"""
PAST_INTERVAL_COUNT = 300
USUAL_LOAD_PERIOD_S = 60.0
QUICK_INTERVAL_COUNT = 5
TIME_WITHOUT_PAST_S = 20.0
MIN_BUSY_ANSWERS_PER_S = 3.0
MIN_SLOW_INTERVALS_WITHOUT_PAST = 2


class _Interval(NamedTuple):
    length_s: float
    answers: int
    slow_answers: float
    total_ms: float
    open_requests: int


class _WaitPeriod:
    """The latest time in which clients waited for seconds, from the first request to the last answer.

    If the answers of the tenth second took 4 s, their clients have waited since 5.5 s. A pause ends the period only if
    other answers came meanwhile, because a quiet site has pauses anyway.
    """

    def __init__(self) -> None:
        self.ages_s: tuple[float, float] | None = None
        """The ages of its beginning and its end, at the end of the latest interval."""
        self._answers_since = 0

    def add(self, interval: _Interval, *, is_harmful: bool) -> None:
        """Add an interval, which begins or extends the period if its clients have waited.

        While the slowdown is harmful, any slow mean counts, because the last long waits share theirs with quick
        answers.
        """
        if self.ages_s:
            self.ages_s = self.ages_s[0] + interval.length_s, self.ages_s[1] + interval.length_s
        limit_ms = 0.0 if is_harmful else 1000 * HARMLESS_WAIT_S
        if not _is_slow([interval], END_SHARE) or _compute_slow_ms([interval]) < limit_ms:
            self._answers_since += interval.answers
            return
        answer_age_s = interval.length_s / 2
        request_age_s = answer_age_s + interval.total_ms / interval.answers / 1000
        if self.ages_s and not self._has_ended(pause_s=self.ages_s[1] - request_age_s):
            request_age_s = max(request_age_s, self.ages_s[0])
        self.ages_s = request_age_s, answer_age_s
        self._answers_since = 0

    def _has_ended(self, pause_s: float) -> bool:
        return pause_s > (MIN_RECOVERY_S if self._answers_since >= MIN_SYMPTOM_COUNT else MAX_WINDOW_S)


class SlowdownDetector:
    """Finds a slowdown of one backend. The time of a slowdown does not become part of its past."""

    def __init__(self) -> None:
        self.slowdown: Slowdown | None = None
        self._intervals: deque[_Interval] = deque(maxlen=PAST_INTERVAL_COUNT)
        self._past: list[_Interval] = []
        """The intervals before the present slowdown; empty without one."""
        self._usual_ms = 0.0
        self._observed_s = 0.0
        self._waits = _WaitPeriod()

    def add(
        self, backend: Traffic, servers: Sequence[Sequence[Traffic]], open_requests: int, client_share: float
    ) -> None:
        """Judge one more interval.

        `servers`: the last intervals of each. `client_share`: the part of the answers that was not for probes.
        """
        slow_answers = backend.timed * _compute_slow_share(servers)
        interval = _Interval(backend.window_s, backend.timed, slow_answers, backend.total_response_ms, open_requests)
        self._intervals.append(interval)
        self._observed_s += interval.length_s
        self._waits.add(interval, is_harmful=bool(self.slowdown and self.slowdown.is_harmful))
        if not (self.slowdown or slow_answers):
            return
        window = _select_newest(self._intervals, MIN_WINDOW_S, MIN_WINDOW_ANSWERS, MIN_SLOW_INTERVALS)
        if self.slowdown is None:
            past = list(self._intervals)[: -len(window)]
            if _is_slow(window, START_SHARE * client_share) and _has_slowed_down(window, past):
                self._past = past
                self._usual_ms = _compute_usual_ms(past)
                self.slowdown = self._measure(window, client_share)
        elif _is_slow(window, END_SHARE * client_share):
            self.slowdown = self._measure(window, client_share)
        else:
            self.slowdown = None
            self._intervals = deque([*self._past, *window], maxlen=PAST_INTERVAL_COUNT)
            self._past = []

    def is_in_doubt(self, backend: Route) -> bool:
        """Whether requests take seconds while there is no past to compare them with."""
        return self._observed_s <= TIME_WITHOUT_PAST_S and _may_be_slow(backend)

    def compare_with_average(self, backend: Route, average_ms: float) -> None:
        """Find a slowdown that is older than this console. `average_ms`: that of the backend at the first reading.

        Several requests must be open from the beginning, and still after slow answers, unlike those of one page.
        """
        intervals = self._intervals
        if self.slowdown or not self.is_in_doubt(backend):
            return
        is_lasting = min(intervals[0].open_requests, _count_unanswered(backend)) >= MIN_SYMPTOM_COUNT
        is_repeated = sum(part.slow_answers > 0 for part in intervals) >= MIN_SLOW_INTERVALS_WITHOUT_PAST
        if is_lasting and is_repeated and _is_slow(intervals, END_SHARE):
            response_ms = _compute_slow_ms(intervals)
            mean_ms = sum(part.total_ms for part in intervals) / sum(part.answers for part in intervals)
            if mean_ms >= max(1000 * HARMLESS_WAIT_S, AVERAGE_FACTOR * average_ms):
                self._usual_ms = average_ms
                self.slowdown = Slowdown(response_ms=response_ms, usual_ms=average_ms)

    def _measure(self, window: Sequence[_Interval], client_share: float) -> Slowdown:
        """Return the slowdown that this window shows.

        Its harm ends with the first quick answers, so that an interruption is not reported as longer than it was.
        """
        response_ms = _compute_slow_ms(window)
        was_harmful = self.slowdown and self.slowdown.is_harmful
        share, limit_s = (END_SHARE, HARMLESS_WAIT_S) if was_harmful else (START_SHARE, MIN_HARMFUL_WAIT_S)
        newest = _select_newest(window, 0.0, MIN_REQUESTS_PER_WINDOW)
        is_harmful = _is_slow(newest, share * client_share) and response_ms >= 1000 * limit_s
        is_certain = bool(self._past) or _add_up(self._intervals).delayed >= MIN_WINDOW_ANSWERS
        return Slowdown(
            response_ms=response_ms,
            usual_ms=self._usual_ms,
            is_harmful=is_harmful and is_certain,
            wait_ages_s=self._waits.ages_s,
        )


def _may_be_slow(backend: Route) -> bool:
    """Whether several requests take seconds, and far longer than the average that the load balancer remembers.

    This needs no slow answer: if 12 requests are open and 2 are answered each second, they take 6 s on average.
    With few answers, a high average is no excuse: it may come from this slowdown, or from an earlier outage.
    """
    traffic = backend.traffic
    if traffic is None or backend.answers is None or backend.answers.mean_response_ms is None:
        return False
    answered = traffic.answered - (backend.probe_traffic.answered if backend.probe_traffic else 0)
    unanswered = _count_unanswered(backend)
    is_busy = answered >= MIN_BUSY_ANSWERS_PER_S * traffic.window_s
    limit_ms = max(1000 * MIN_HARMFUL_WAIT_S, OUTLIER_FACTOR * backend.answers.mean_response_ms if is_busy else 0.0)
    if unanswered >= MIN_SYMPTOM_COUNT and 1000 * unanswered * traffic.window_s >= limit_ms * max(1, answered):
        return True
    return unanswered + answered >= MIN_SYMPTOM_COUNT and traffic.total_response_ms >= limit_ms * max(1, answered)


def _count_unanswered(backend: Route) -> int:
    """The open requests without WebSockets, which have had their answer."""
    ended = (backend.requests or 0) + (backend.answers.aborts if backend.answers else 0)
    return max(0, min(backend.sessions or 0, (backend.arrivals or 0) - ended))


def _has_slowed_down(window: Sequence[_Interval], past: Sequence[_Interval]) -> bool:
    now = _add_up(window)
    if now.delayed < MIN_REQUESTS_PER_WINDOW or sum(part.slow_answers > 0 for part in window) < MIN_SLOW_INTERVALS:
        return False
    before = _add_up(_select_newest(past, USUAL_LOAD_PERIOD_S, 0))
    if not has_lost_successes(now, before, START_SHARE):
        return False
    is_far_slower = _compute_slow_ms(window) >= DELAY_FACTOR * _compute_usual_ms(past)
    return is_far_slower and _are_more_requests_open(window, past, before.served_in_time / before.window_s)


def _are_more_requests_open(window: Sequence[_Interval], past: Sequence[_Interval], usual_per_s: float) -> bool:
    """Whether more requests are open than usual, as slow answers must cause.

    If 10 answers a second take a second longer, 10 more requests are open; half of that is enough.
    """
    calm = [part for part in past if not _is_slow([part], MAX_EXPORT_SHARE)]
    calm += (part for part in window if not part.slow_answers)
    quick = [part for part in calm if part.answers >= START_SHARE * usual_per_s * part.length_s]
    if not quick:
        return False
    usually_open = median(part.open_requests for part in quick[-QUICK_INTERVAL_COUNT:])
    expected = sum(part.total_ms for part in window) / 1000 / sum(part.length_s for part in window)
    return fmean(part.open_requests for part in window) - usually_open >= expected / 2


def _select_newest(
    intervals: Sequence[_Interval], period_s: float, answers: int, min_count: int = 1
) -> list[_Interval]:
    """Return the newest intervals of that period, and more, up to MAX_WINDOW_S, until they have that many answers."""
    newest = []
    length_s = 0.0
    for interval in reversed(intervals):
        newest.append(interval)
        length_s += interval.length_s
        answers -= interval.answers
        if len(newest) >= min_count and length_s >= period_s and (answers <= 0 or length_s >= MAX_WINDOW_S):
            break
    return newest[::-1]


def _is_slow(intervals: Sequence[_Interval], share: float) -> bool:
    return sum(part.slow_answers for part in intervals) > share * sum(part.answers for part in intervals)


def _compute_slow_share(servers: Sequence[Sequence[Traffic]]) -> float:
    slow = sum(_count_slow_answers(intervals) for intervals in servers if intervals)
    return slow / sum(intervals[-1].timed for intervals in servers if intervals) if slow else 0.0


def _count_slow_answers(intervals: Sequence[Traffic]) -> int:
    """Return the number of slow answers in the newest interval of a server.

    One export explains a high mean, unless the mean before it was high too.
    """
    if (intervals[-1].response_ms or 0.0) < MIN_SLOW_MS:
        return 0
    previous_ms = next((part.response_ms for part in reversed(intervals[:-1]) if part.timed), None)
    return intervals[-1].timed if (previous_ms or 0.0) >= MIN_SLOW_MS else 1


def _compute_slow_ms(intervals: Sequence[_Interval]) -> float:
    """Return the time of the slow answers, as the median over the intervals, which one export does not change."""
    return median(part.total_ms / max(1.0, part.slow_answers) for part in intervals if part.slow_answers)


def _compute_usual_ms(past: Sequence[_Interval]) -> float:
    return median(part.total_ms / part.answers for part in past if part.answers)


def _add_up(intervals: Sequence[_Interval]) -> Traffic:
    return Traffic(
        succeeded=sum(part.answers for part in intervals),
        delayed=round(sum(part.slow_answers for part in intervals)),
        window_s=sum(part.length_s for part in intervals),
    )
