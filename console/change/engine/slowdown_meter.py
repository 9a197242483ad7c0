"""Finds out whether requests were clearly slower during a run than before it.

1. A backend is compared with its average before the run, and a probe with its response time at the start.
2. A reading is slow if its answers took SLOW_FACTOR times as long, and longer by a margin that people notice.
3. Slow readings count only in a series. An export, an election or long polls that end together raise only one or two.

Example: pages took 70 ms, and take 2 s while a copy fills the line. From the fifth such reading on, that is reported.
"""

from console.change.values.client_impact import SlowPeriod
from console.cluster.availability.counters import ROUNDING_ERROR_MS, count_between, have_counters_fallen
from console.cluster.availability.meter import MAX_WINDOW_S, MIN_REQUESTS_PER_WINDOW
from console.cluster.snapshot import Probe, Route, Snapshot, Traffic
from console.cluster.snapshot.outcomes import join_periods

SLOW_FACTOR = 3
BACKEND_MARGIN_MS = 250.0
PROBE_MARGIN_MS = 500.0
"""The margin for a probe.

It is larger: single requests vary more than an average, and include this machine's delays.
"""
MIN_SLOW_READINGS = 5
MIN_QUICK_READINGS = 2
"""The number of quick readings in a row that end a series."""


class SlowdownMeter:
    """Measures how long requests were slow. It keeps a fixed number of values for each backend and probe."""

    def __init__(self, before: Snapshot, now_s: float) -> None:
        self._backends = {
            key: (backend, _ResponseTimes(usual_ms, BACKEND_MARGIN_MS, MIN_REQUESTS_PER_WINDOW, now_s))
            for key, backend in _index_backends(before).items()
            if (usual_ms := find_usual_ms(backend)) is not None
        }
        self._probes: dict[str, tuple[Probe, _ResponseTimes]] = {}
        self._read_probes(before, now_s)

    def add_reading(self, snapshot: Snapshot, now_s: float) -> SlowPeriod | None:
        """The longest slowdown so far. That of a backend comes first, because it has the requests of clients."""
        self._read_backends(snapshot, now_s)
        self._read_probes(snapshot, now_s)
        periods = [times.summarize(is_from_probe=False) for _, times in self._backends.values()]
        periods += [times.summarize(is_from_probe=True) for _, times in self._probes.values()]
        return max(filter(None, periods), key=lambda slow: (not slow.is_from_probe, slow.duration_s), default=None)

    def _read_backends(self, snapshot: Snapshot, now_s: float) -> None:
        for key, backend in _index_backends(snapshot).items():
            if key not in self._backends:
                continue
            previous, times = self._backends[key]
            self._backends[key] = backend, times
            answers = count_between(previous, backend, 0.0)
            if answers.response_ms is not None and not have_counters_fallen(previous, backend):
                response_ms = answers.response_ms if _is_measurable(previous, backend, answers) else 0.0
                times.add(answers.timed, response_ms, now_s)

    def _read_probes(self, snapshot: Snapshot, now_s: float) -> None:
        for probe in snapshot.probes:
            if probe.balancer or probe.latency_ms is None:
                continue
            first = probe, _ResponseTimes(probe.latency_ms, PROBE_MARGIN_MS, MIN_SLOW_READINGS, now_s)
            previous, times = self._probes.get(probe.name, first)
            self._probes[probe.name] = probe, times
            if probe.outcomes.succeeded > previous.outcomes.succeeded:
                times.add(1, probe.latency_ms, now_s)


class _ResponseTimes:
    """The usual and the slow response times of one backend or probe (rules 2 and 3)."""

    def __init__(self, usual_ms: float, margin_ms: float, min_answers: int, now_s: float) -> None:
        self._usual_ms = usual_ms
        self._limit_ms = choose_slow_ms(usual_ms, margin_ms)
        self._min_answers = min_answers
        self._read_s = now_s
        self._earlier_series = Traffic()
        self._series = Traffic()
        self._slow_readings = 0
        self._quick_readings = 0

    def add(self, answers: int, response_ms: float, now_s: float) -> None:
        elapsed_s = now_s - self._read_s
        self._read_s = now_s
        if elapsed_s > MAX_WINDOW_S:  # nothing is known about a time without answers
            self._end_series()
            elapsed_s = 0.0
        if response_ms < self._limit_ms:
            self._quick_readings += 1
            if self._quick_readings >= MIN_QUICK_READINGS:
                self._end_series()
            return
        self._quick_readings = 0
        self._slow_readings += 1
        reading = Traffic(timed=answers, total_response_ms=answers * response_ms, window_s=elapsed_s)
        self._series = join_periods([self._series, reading])

    def summarize(self, *, is_from_probe: bool) -> SlowPeriod | None:
        total = self._sum_series()
        if total.response_ms is None:
            return None
        return SlowPeriod(
            duration_s=total.window_s,
            response_ms=total.response_ms,
            usual_ms=self._usual_ms,
            is_from_probe=is_from_probe,
        )

    def _sum_series(self) -> Traffic:
        is_long_enough = self._slow_readings >= MIN_SLOW_READINGS and self._series.timed >= self._min_answers
        return join_periods([self._earlier_series, self._series]) if is_long_enough else self._earlier_series

    def _end_series(self) -> None:
        self._earlier_series = self._sum_series()
        self._series = Traffic()
        self._slow_readings = 0


def choose_slow_ms(usual_ms: float, margin_ms: float = BACKEND_MARGIN_MS) -> float:
    """The response time from which answers are clearly slow (rule 2)."""
    return max(SLOW_FACTOR * usual_ms, usual_ms + margin_ms)


def _index_backends(snapshot: Snapshot) -> dict[tuple[str, str], Route]:
    return {(lb.name, backend.name): backend for lb in snapshot.balancers for backend in lb.facts.backends}


def _is_measurable(before: Route, now: Route, answers: Traffic) -> bool:
    """Whether these answers show a response time of their own.

    A few answers that do not move the rounded average count as quick, because it may still be high from before.
    """
    old_ms, new_ms = ((route.answers and route.answers.mean_response_ms) or 0.0 for route in (before, now))
    return answers.timed >= MIN_REQUESTS_PER_WINDOW or abs(new_ms - old_ms) > ROUNDING_ERROR_MS


def find_usual_ms(backend: Route) -> float | None:
    """Return a backend's response time before a run, or None.

    The last seconds count too: an earlier slowdown is not the effect of the run.
    """
    answers = backend.answers
    if answers is None or answers.mean_response_ms is None or answers.response_sample_count < MIN_REQUESTS_PER_WINDOW:
        return None
    recent_ms = backend.traffic.response_ms if backend.traffic else None
    return max(answers.mean_response_ms, recent_ms or 0.0)
