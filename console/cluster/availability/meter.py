"""Turns the counters of one server, backend or frontend into the outcomes that symptoms.py judges.

Invariant: the time of a symptom never becomes part of the observed past, so a lasting fault never becomes usual.

1. An interval is the difference between two readings. After a reload, it is counted from zero.
2. The window (`recent`) has the intervals of the last RATE_WINDOW_S. With little traffic it grows until it has
   MIN_REQUESTS_PER_WINDOW, at most to MAX_WINDOW_S.
3. The `past` has about a minute of the intervals that have left the window. Until there are any, it is the load
   balancer's totals since its start.
4. A request waits if it has no answer yet, or got a late one. Late is DELAY_FACTOR times as long as on the other
   servers or in the past, and at least MIN_DELAY_MS.
5. A `delay` begins with an interval in which most requests wait. It ends when answers come in time again, or when
   nothing has happened for a while (`_choose_max_calm_s`).
6. Refusals that have failed (refusals.py) become errors, in the newest intervals that have any.

Example: a server answers 10 requests a second, and then hangs. Four readings later, `delay` has four intervals with 40
waiting requests, while `past` still has 10 successes a second. From these, symptoms.py concludes that it has stalled.
"""

from bisect import bisect_left
from collections import deque
from collections.abc import Sequence
from itertools import accumulate, takewhile
from math import inf
from operator import itemgetter

from msgspec.structs import replace

from console.cluster.availability.backlog import Backlog, count_open
from console.cluster.availability.counters import ZERO_COUNTERS, count_between, have_counters_fallen
from console.cluster.availability.late_errors import MAX_WAIT_ON_DOWN_SERVER_S, LateErrorCounter
from console.cluster.availability.scattered_errors import MAX_PERIOD_S
from console.cluster.snapshot import Admin, Health, PoolMember, Route, Symptom, Traffic
from console.cluster.snapshot.outcomes import join_periods

RATE_WINDOW_S = 5.0
"""The time over which a rate is averaged, approximately."""
MIN_INTERVAL_S = 0.8
"""The shortest interval. A reading that comes sooner is skipped, because a single request would change too much."""
MIN_REQUESTS_PER_WINDOW = 10
MAX_WINDOW_S = 30.0
"""The longest window. With little traffic it grows until it has MIN_REQUESTS_PER_WINDOW, but not beyond this."""
PAST_PERIOD_COUNT = 12
SATURATED_AFTER_S = 2.0
MIN_DELAY_MS = 1000.0
DELAY_FACTOR = 10
"""Answers are late if they take both a second, and this many times as long as usual."""
MIN_HARMFUL_WAIT_S = 3.0
"""The wait from which clients begin to give up."""
MIN_BACKLOG_SHARE = 0.2
MAX_COUNT_AFTER_RELOAD = 100
"""The most requests, beyond ten times the usual count, that a reload can explain.

A load balancer that reports more has kept its counters.
"""


def select_lower_quartile(values: Sequence[float]) -> float:
    """Return the lower quartile of sorted values. Of up to four values, that is the first."""
    return values[(len(values) - 1) // 4]


def is_out_by_check(part: PoolMember | Route) -> bool:
    """Whether it is a server that its health check, and no operator, has taken out of service."""
    return isinstance(part, PoolMember) and part.admin is Admin.READY and part.check is Health.DOWN


class TrafficMeter:
    """The intervals between the readings of one set of counters."""

    def __init__(self, part: PoolMember | Route, at_s: float, uptime_s: float) -> None:
        self.intervals: list[Traffic] = []
        """The intervals of the window, the oldest first."""
        self.recent = Traffic()
        """The sum of those intervals."""
        self.delay = Traffic()
        """The intervals in a row in which most requests have waited."""
        self.delayed_intervals = 0
        self.backlog: Backlog | None = None
        self.hanging: Traffic | None = None
        """The waiting requests of a server whose backlog is a fault."""
        self.usual_ms = 0.0
        """The response time with which the latest interval was compared."""
        self.symptom: Symptom | None = None
        """The latest judgement; the time of a symptom does not become part of the past."""
        self.has_recovered = False
        """Whether the errors in the window have ended; only a new one changes that."""
        self.scattered_for_s = 0.0
        """The period of its backend's scattered errors, over which it is then judged; 0 without such errors."""
        self.late_errors = LateErrorCounter()
        self.excused_errors = 0
        """How many errors of the next interval are late ones, and count as clients that gave up."""
        self._last_minute: deque[Traffic] = deque()
        self._last_minute_s = 0.0
        self.due_failures = Traffic()
        """The refusals and redirects that are to be counted as errors with the next interval."""
        self.overdue_failures = Traffic()
        """The part of these that the latest interval did not have, because earlier ones had it."""
        self.has_undecided_refusals = False
        self.keeps_refusing = False
        """Whether it is or has a server in service whose refusals failed lately, and that does not serve yet.
        """
        lifetime = count_between(ZERO_COUNTERS, part, max(RATE_WINDOW_S, uptime_s))
        self.lifetime = replace(lifetime, unanswered_requests=0)
        """The load balancer's totals at the first reading."""
        self.has_served = self.lifetime.served > 0
        self.first_average_ms = lifetime.response_ms
        """The mean response time that the load balancer remembered at the first reading."""
        self._periods: deque[Traffic] = deque(maxlen=PAST_PERIOD_COUNT)
        self._older = Traffic()
        self._faulty_until_s = -inf
        self._reading = part
        self._previous = part
        """The latest reading, also if it came too soon to end an interval."""
        self._read_s = at_s
        self._delayed_s = at_s
        self._full_since_s: float | None = None
        self._was_reloaded = False

    @property
    def latest(self) -> Traffic:
        return self.intervals[-1] if self.intervals else Traffic()

    @property
    def is_past_observed(self) -> bool:
        return bool(self._periods)

    @property
    def past(self) -> Traffic:
        """The successes of a quiet period of the last minute, and the other outcomes of the latest one.

        So a pause between two visitors is not unusual, and neither is a scanner that began before it.
        """
        if not self._periods:
            return self.lifetime
        latest = self._periods[-1]
        rates = sorted(period.served_in_time / period.window_s for period in self._periods)
        surplus = latest.served_in_time - round(select_lower_quartile(rates) * latest.window_s)
        return replace(latest, succeeded=latest.succeeded - max(0, surplus))

    @property
    def longer_past(self) -> Traffic:
        """The newest periods of the past that have MIN_REQUESTS_PER_WINDOW. With little traffic, one has too few.

        It does not reach back beyond a period without requests, because those visitors may have left.
        """
        newest_first = list(takewhile(lambda period: period.attempts, reversed(self._periods)))
        counts = list(accumulate(period.attempts for period in newest_first))
        return join_periods(newest_first[: bisect_left(counts, MIN_REQUESTS_PER_WINDOW) + 1])

    @property
    def slowest_past_ms(self) -> float:
        """The highest mean response time of a period: long polls end only now and then."""
        return max(period.response_ms or 0.0 for period in self._periods or (self.lifetime,))

    @property
    def is_delayed_now(self) -> bool:
        return bool(self.delayed_intervals) and self._delayed_s == self._read_s

    def sum_last(self, seconds: float) -> Traffic:
        """Return the sum of the newest intervals that cover this time."""
        count = bisect_left(list(accumulate(interval.window_s for interval in reversed(self.intervals))), seconds) + 1
        return self.recent if count >= len(self.intervals) else join_periods(self.intervals[-count:])

    def list_intervals(self, min_count: int) -> Sequence[Traffic]:
        """Return the intervals of the window, and older ones if it has fewer than `min_count`."""
        return self.intervals if len(self.intervals) >= min_count else list(self._last_minute)[-min_count:]

    def sum_beyond_window(self, seconds: float) -> Traffic:
        """Return the sum of the newest intervals like `sum_last`, but for up to a minute."""
        newest_first = list(reversed(self._last_minute))
        ends_s = list(accumulate(interval.window_s for interval in newest_first))
        return join_periods(newest_first[: bisect_left(ends_s, seconds - MIN_INTERVAL_S / 2) + 1])

    def measure_backlog_age_s(self) -> float:
        """Return how long open requests have been piling up, within the last minute.

        Quick answers in between, such as static files, end a `delay` but not this. Cancelled requests are never
        answered either, so only a growth by more than MIN_BACKLOG_SHARE of the requests counts.
        """
        newest_first = list(reversed(self._last_minute))
        growth = accumulate(part.unanswered_requests - MIN_BACKLOG_SHARE * part.attempts for part in newest_first)
        ages_s = accumulate(part.window_s for part in newest_first)
        return max([(0.0, 0.0), *zip(growth, ages_s, strict=True)], key=itemgetter(0))[1]

    def forget_failures(self, part: PoolMember, at_s: float) -> None:
        """Judge only what happens after this reading."""
        self._reading = part
        self._read_s = at_s
        self.symptom = None
        self.has_recovered = False
        self.intervals.clear()
        self._last_minute.clear()
        self._last_minute_s = 0.0
        self.recent = Traffic()
        self.due_failures = Traffic()
        self.backlog = None
        self._end_delay()

    def count_new_answers(self, part: PoolMember, *, reloaded: bool) -> Traffic:
        """What was counted since the last call, however soon after it."""
        previous = self._previous
        self._previous = part
        return self._count(previous, part, RATE_WINDOW_S, reloaded)

    def check_saturation(self, part: PoolMember | Route, at_s: float) -> bool | None:
        """Whether it has had a queue, or been at its limit, for some seconds; None if it is too early to say."""
        is_throttled = isinstance(part, Route) and part.reached_rate_limit
        if not (part.queue or is_throttled) and (part.limit is None or (part.sessions or 0) < part.limit):
            self._full_since_s = None
            return False
        self._full_since_s = at_s if self._full_since_s is None else self._full_since_s
        return at_s - self._full_since_s >= SATURATED_AFTER_S or None

    def add(self, part: PoolMember | Route, at_s: float, *, reloaded: bool, peer_ms: float | None = None) -> bool:
        """Add a reading, and return whether it has ended an interval.

        `peer_ms` is the usual response time of a server's peers.
        """
        self._was_reloaded |= reloaded
        if at_s - self._read_s < MIN_INTERVAL_S:
            return False
        self._faulty_until_s = self._read_s if self.symptom else self._faulty_until_s
        interval = self._excuse_errors(self._count(self._reading, part, at_s - self._read_s, self._was_reloaded))
        self._read_s = at_s
        interval = self._follow_delay(interval, part, peer_ms)
        self._reading = part
        self._was_reloaded = False
        self.has_served |= interval.served > 0
        self.intervals.append(interval)
        self._remember(interval)
        self._count_due_failures(part)
        self._drop_ended_errors()
        self._shorten_window()
        self._follow_backlog(interval)
        return True

    def _follow_backlog(self, interval: Traffic) -> None:
        """Begin, extend or end the backlog.

        A stall of all requests is a `delay`, and its requests must not seem to be a backlog when it has ended.
        """
        if self.backlog is None and interval.unanswered_requests <= 0:
            return
        self.backlog = self.backlog or Backlog()
        self.backlog.add(interval)
        if self.backlog.has_ended or (self.symptom and not self.recent.served_in_time):
            self.backlog = None

    def _excuse_errors(self, interval: Traffic) -> Traffic:
        """Return the interval with its late errors counted as clients that gave up.

        Its mean time is dropped, because that includes their waits, and says nothing about the other answers.
        """
        count = min(self.excused_errors, interval.failed)
        self.excused_errors = 0
        if count:
            interval = replace(interval, timed=0, total_response_ms=0.0)
        failed = interval.failed - count
        return replace(
            interval, failed=failed, broken=min(failed, interval.broken), abandoned=interval.abandoned + count
        )

    def _remember(self, interval: Traffic) -> None:
        self._last_minute.append(interval)
        self._last_minute_s += interval.window_s
        while self._last_minute_s - self._last_minute[0].window_s >= MAX_PERIOD_S:
            self._last_minute_s -= self._last_minute.popleft().window_s

    def _count_due_failures(self, part: PoolMember | Route) -> None:
        """Turn the refusals that have failed into errors (rule 6).

        A backend counts an answer later than its server, so some may be due in the next interval.
        """
        self.overdue_failures = Traffic()
        if not self.due_failures.turned_away:
            return
        latest = self.latest
        due = self.due_failures
        overdue = due - (latest.fail_refusals(due.failed_refusals, due.failed_redirects) - latest)
        self.correct_intervals()
        if self.due_failures.turned_away > count_open(part):  # they are older than the last minute
            self.due_failures = Traffic()
        self.overdue_failures = overdue - self.due_failures

    def correct_intervals(self) -> None:
        """Count as many of the due failures as the intervals so far have refusals, the newest first."""
        age_s = 0.0
        faulty_s = 0.0
        for index in reversed(range(len(self._last_minute))):
            due = self.due_failures
            if not due.turned_away:
                break
            old = self._last_minute[index]
            new = old.fail_refusals(due.failed_refusals, due.failed_redirects)
            self._last_minute[index] = new
            self.due_failures -= new - old
            age_s += old.window_s
            if new.turned_away:
                faulty_s = age_s
        self.intervals = list(self._last_minute)[len(self._last_minute) - len(self.intervals) :]
        self.recent = join_periods(self.intervals)
        self._forget_past(faulty_s - self.recent.window_s)

    def _forget_past(self, seconds: float) -> None:
        """Drop the newest part of the past, which has turned out to belong to a fault."""
        if seconds <= 0:
            return
        seconds -= self._older.window_s
        self._older = Traffic()
        while seconds > 0 and self._periods:
            seconds -= self._periods.pop().window_s

    def _drop_ended_errors(self) -> None:
        """Errors that have ended leave the window on time, although it grows when the traffic pauses."""
        if not self.has_recovered:
            return
        clean = list(takewhile(lambda interval: not (interval.failed or interval.retried), reversed(self.intervals)))
        if sum(interval.window_s for interval in clean) >= RATE_WINDOW_S:
            self.intervals = clean[::-1]
        self.has_recovered = 0 < len(clean) < len(self.intervals)

    def _count(self, old: PoolMember | Route, part: PoolMember | Route, elapsed_s: float, reloaded: bool) -> Traffic:
        if old.requests is None or part.requests is None:
            return Traffic(window_s=elapsed_s)
        has_fallen = have_counters_fallen(old, part)
        usual_count = self.recent.answered * elapsed_s / max(1.0, self.recent.window_s)
        if (has_fallen or reloaded) and (part.requests or 0) <= MAX_COUNT_AFTER_RELOAD + 10 * usual_count:
            return count_between(ZERO_COUNTERS, part, elapsed_s)
        return Traffic(window_s=elapsed_s) if has_fallen else count_between(old, part, elapsed_s)

    def _follow_delay(self, interval: Traffic, part: PoolMember | Route, peer_ms: float | None) -> Traffic:
        """Begin, extend or end the delay (rule 5). Returns the interval with its late answers and its longest wait."""
        self.usual_ms = self.slowest_past_ms if peer_ms is None else peer_ms
        is_stalled = self.symptom is Symptom.WAITING
        if (interval.response_ms or 0.0) >= self._choose_late_ms(part, has_peers=peer_ms is not None):
            interval = replace(interval, delayed=self._count_late_answers(interval))
        if 2 * interval.count(Symptom.WAITING) > interval.attempts:
            return self._extend_delay(interval)
        calm_s = self._read_s - self._delayed_s
        if interval.answered > interval.delayed or calm_s > _choose_max_calm_s(part):
            if not is_stalled or calm_s > interval.window_s:  # one quick answer is no recovery
                self._end_delay()
        elif self.delayed_intervals:
            self.delay = join_periods([self.delay, interval])
            if self.count_waiting() and count_open(part) and not self.delay.delayed:
                return replace(interval, longest_wait_s=self.delay.window_s)
        return interval

    def _choose_late_ms(self, part: PoolMember | Route, *, has_peers: bool) -> float:
        """The response time from which answers are late; infinite if none can be (rule 4).

        Without peers, answers are late only after requests have piled up, because many long polls can end together.
        Once they have piled up, a wait that harms clients is late, however slow the past was.
        """
        late_ms = max(MIN_DELAY_MS, DELAY_FACTOR * self.usual_ms)
        is_stalled = self.symptom is Symptom.WAITING
        was_taken_out_in_stall = is_stalled and is_out_by_check(part)
        has_backlog_without_peers = not has_peers and (is_stalled or self._is_backlog_growing())
        if was_taken_out_in_stall or has_backlog_without_peers:
            return min(late_ms, 1000 * MIN_HARMFUL_WAIT_S)
        return late_ms if has_peers or self.delayed_intervals else inf

    def _count_late_answers(self, interval: Traffic) -> int:
        """Return how many answers of an interval with a high mean were late.

        If the mean is longer than the interval, only requests count that were open at its beginning, and not new.
        If 105 were open, 10 arrive each second, and all are answered after half a second, 5 have not waited a second.
        """
        if (interval.response_ms or 0.0) <= 1000 * interval.window_s:
            return interval.succeeded
        too_young_s = max(0.0, MIN_DELAY_MS / 1000 - interval.window_s / 2)
        arrivals_per_s = (interval.answered + interval.unanswered_requests) / interval.window_s
        too_young = round(too_young_s * arrivals_per_s)
        return min(interval.succeeded, max(1, count_open(self._reading) - too_young))

    def _is_backlog_growing(self) -> bool:
        """Whether clearly more requests arrive than are answered.

        Response times hide this: with 40 requests and 25 answers a second, each is only a little longer than the last.
        """
        needed = max(MIN_REQUESTS_PER_WINDOW, MIN_BACKLOG_SHARE * self.recent.attempts)
        return self.recent.unanswered_requests >= needed

    def _extend_delay(self, interval: Traffic) -> Traffic:
        period = interval
        if not self.delayed_intervals and not interval.delayed:
            # At 10 requests per second, 14 without an answer mean that the first one came 1.4 s ago.
            unanswered = interval.unanswered_requests + max(0, self.latest.unanswered_requests)
            period = replace(interval, window_s=interval.window_s * min(1.5, unanswered / interval.attempts))
        first_wait_s = self.delay.window_s + period.window_s / (2 if interval.delayed else 1)
        wait_s = max(0.0 if self.delay.delayed else first_wait_s, (interval.response_ms or 0.0) / 1000)
        self.delay = join_periods([self.delay, period])
        self.delayed_intervals += 1
        self._delayed_s = self._read_s
        return replace(interval, longest_wait_s=wait_s)

    def _end_delay(self) -> None:
        self.delay = Traffic()
        self.delayed_intervals = 0

    def _shorten_window(self) -> None:
        """Move old intervals to the past, and drop those from the time of a symptom (rules 2 and 3)."""
        window_s = sum(interval.window_s for interval in self.intervals)
        while window_s - self.intervals[0].window_s >= RATE_WINDOW_S and (
            window_s > MAX_WINDOW_S or sum(part.attempts for part in self.intervals[1:]) >= MIN_REQUESTS_PER_WINDOW
        ):
            oldest = self.intervals.pop(0)
            was_faulty = self._read_s - window_s < self._faulty_until_s
            window_s -= oldest.window_s
            self._older = Traffic() if was_faulty else join_periods([self._older, oldest])
            if self._older.window_s >= RATE_WINDOW_S:
                self._periods.append(self._older)
                self._older = Traffic()
        self.recent = join_periods(self.intervals)

    def count_waiting(self) -> int:
        """The open requests that belong to the backlog or the delay."""
        if self.hanging:
            return self.hanging.waiting
        open_count = count_open(self._reading) if self.delayed_intervals else 0
        return open_count if self.delay.delayed else min(open_count, self.delay.count(Symptom.WAITING))


def _choose_max_calm_s(part: PoolMember | Route) -> float:
    """Return how long a delay lasts without new requests and without answers."""
    if not count_open(part):
        return RATE_WINDOW_S
    if isinstance(part, Route) or part.serving:
        return MAX_WINDOW_S
    return MAX_WAIT_ON_DOWN_SERVER_S if is_out_by_check(part) else RATE_WINDOW_S
