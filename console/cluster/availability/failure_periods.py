"""Adds up what clients got, and notes between which readings requests began and ceased to fail."""

from collections import deque
from datetime import datetime, timedelta
from itertools import pairwise
from math import inf
from typing import NamedTuple

from console.cluster.availability.comparison import FAILURE_THRESHOLDS, MIN_SYMPTOM_COUNT
from console.cluster.availability.own_requests import INTERVALS_TO_KEEP, OwnRequestTracker, subtract_own_requests
from console.cluster.availability.scattered_errors import MAX_JUDGED_FAILURES, MAX_PERIOD_S
from console.cluster.availability.team_probes import TeamProbePredictor
from console.cluster.snapshot import Health, Probe, SuccessState, Traffic
from console.cluster.snapshot.outcomes import add_up
from console.cluster.snapshot.past import FailurePeriod
from console.cluster.views import BalancerView

MIN_FAILURE_RATIO = min(share for _, share in FAILURE_THRESHOLDS)
MIN_RECOVERY_S = 3.0
MIN_ERROR_COUNTER_QUIET_TIME_S = 8.0
"""The quiet time after which failures begin a new period. Requests that time out are counted in bursts."""
RETENTION_S = MAX_PERIOD_S + 10
"""How long a period is reported after its start or end.

With little traffic, the answer on requests can follow the first or the last error only after a minute.
"""
EARLIER_PAUSE_FACTOR = 2


class _FailedInterval(NamedTuple):
    bounds: tuple[float, float]
    totals_before: Traffic


class _SecondStart(NamedTuple):
    """Where a period begins if its first error was only one of those that every service has."""

    bounds: tuple[float, float]
    totals: Traffic
    pause_s: float


class _Readings:
    """The latest period of failures that one source has shown, in seconds of the monotonic clock."""

    def __init__(self) -> None:
        self.start: tuple[float, float] | None = None
        self.end: tuple[float, float] | None = None
        self.totals: tuple[Traffic, Traffic] | None = None
        """What clients had got before the first and after the last failure, if the source is a counter."""
        self.are_more_errors_expected = False
        self._second_start: _SecondStart | None = None
        self._failed_intervals: deque[_FailedInterval] = deque(maxlen=MAX_JUDGED_FAILURES)
        self._succeeded_s: float | None = None
        self._last_failure: tuple[float, float | None] = (0.0, None)
        self._shares: list[float] = []
        """The shares of failures in the last two intervals of the period."""

    def add_success(self, at_s: float) -> None:
        if self.start and not self.end:
            self.end = self._last_failure[0], self._last_failure[1] or at_s
            if len(self._shares) > 1:
                end_s = self.end[0] + (self.end[1] - self.end[0]) * min(1.0, self._shares[1] / self._shares[0])
                self.end = end_s, end_s
        self._succeeded_s = at_s

    def add_failure(self, at_s: float) -> None:
        """Note that a probe or a state has failed at this moment."""
        if self._is_new(at_s, MIN_RECOVERY_S):
            self.start = None if self._succeeded_s is None else (min(self._succeeded_s, at_s), at_s)
        self.end = None
        self._last_failure = (at_s, None)

    def add_failed_interval(self, since_s: float, at_s: float, share: float, totals: tuple[Traffic, Traffic]) -> None:
        """Note that a counter has shown failures between two readings. A share of 0 means that requests have waited.

        If 30 % fail in the first second and all in the next, the failures began after 0.7 s.
        """
        if self._is_new(at_s, MAX_PERIOD_S if self.are_more_errors_expected else MIN_ERROR_COUNTER_QUIET_TIME_S):
            self.start = since_s, at_s
            self.totals = totals
            self._shares = []
            self._second_start = None
        elif self.end and self.totals and self.start and self.start[1] == self._last_failure[1]:
            if (self.totals[1] - self.totals[0]).failed == 1:
                self._second_start = _SecondStart((since_s, at_s), totals[0], since_s - self.start[0])
        elif self.start and self.start[1] == self._last_failure[1] and self._shares and share:
            start_s = self.start[1] - (self.start[1] - self.start[0]) * min(1.0, self._shares[0] / share)
            self.start = start_s, start_s
        self.totals = (self.totals or totals)[0], totals[1]
        self._shares = [*self._shares[-1:], share] if share else []
        self.end = None
        self._last_failure = (since_s, at_s)
        self._failed_intervals.append(_FailedInterval((since_s, at_s), totals[0]))
        self._drop_stray_first_error(at_s, totals[1])

    def include_earlier_errors(self, since_s: float) -> None:
        """Extend the period back to earlier errors, if the pauses between them are similar to its own.

        The first of scattered errors looked like single ones. If errors now pause for up to 6 s, one that came 9 s
        before the others is their beginning. So is a series of errors after any pause.
        """
        if not (self.start and self.totals):
            return
        intervals = [interval for interval in reversed(self._failed_intervals) if interval.bounds[1] > since_s]
        pauses_s = [later.bounds[1] - earlier.bounds[1] for later, earlier in pairwise(intervals)]
        longest_s = 0.0
        for earlier, (pause_s, previous_pause_s) in zip(intervals[1:], pairwise([*pauses_s, inf]), strict=True):
            if earlier.bounds[1] >= self.start[1]:
                longest_s = max(longest_s, pause_s)
            elif pause_s <= EARLIER_PAUSE_FACTOR * longest_s or previous_pause_s <= MIN_ERROR_COUNTER_QUIET_TIME_S:
                self.start = earlier.bounds
                self.totals = earlier.totals_before, self.totals[1]
                self._second_start = None
            else:
                return

    def _drop_stray_first_error(self, at_s: float, totals: Traffic) -> None:
        """Drop the first error from the period, if many later ones came in less time than the pause after it."""
        second = self._second_start
        if (
            second
            and at_s - second.bounds[1] <= second.pause_s
            and (totals - second.totals).failed >= MIN_SYMPTOM_COUNT
        ):
            self.start = second.bounds
            self.totals = second.totals, totals
            self._second_start = None

    def _is_new(self, at_s: float, recovery_s: float) -> bool:
        return self.start is None or (self.end is not None and at_s - self.end[1] > recovery_s)


class FailurePeriodTracker:
    """Adds up what clients got, and dates the periods of failures.

    It sees every reading, also those that change no snapshot.
    """

    def __init__(self) -> None:
        self.totals = Traffic()
        """What clients got from all load balancers since this console started."""
        self.counted_until_s: dict[str, float] = {}
        """For each load balancer, the time of the newest reading that the totals include."""
        self._earlier_totals: deque[tuple[float, Traffic]] = deque(maxlen=INTERVALS_TO_KEEP)
        self._sources: dict[tuple[str, str], _Readings] = {}
        self._probes: dict[str, Probe] = {}
        self._failed_rounds: dict[str, Traffic] = {}
        self.own_requests = OwnRequestTracker()
        self.team_probes = TeamProbePredictor()
        self._uncounted: set[str] = set()
        """Load balancers that count no failed answers."""

    def add_balancer_reading(self, view: BalancerView, at_s: float) -> None:
        state = self._get_readings("state", view.balancer)
        if view.health is Health.DOWN or any(route.closed for route in view.facts.frontends):
            state.add_failure(at_s)
        elif view.health is Health.UP:
            state.add_success(at_s)
            (self._uncounted.discard if view.facts.has_response_counters else self._uncounted.add)(view.balancer)

    def add_counts(
        self,
        balancer: str,
        counted: Traffic,
        at_s: float,
        unserved_for_s: float,
        *,
        scattered_for_s: float = 0.0,
        has_probes: bool = True,
        overdue: Traffic | None = None,
    ) -> None:
        """Add what a load balancer has counted since its last reading.

        `unserved_for_s` is how long clients have not been served.
        That time is for harm without errors: requests pile up, or refusals have only now turned out to be failures.
        `overdue` has those of these refusals that were counted before this reading.
        """
        self.counted_until_s[balancer] = at_s
        before = self.totals
        self._earlier_totals.append((at_s - counted.window_s, before))
        clients = self._subtract_probes(balancer, counted, at_s) if has_probes else counted
        self.totals = (before + clients) - Traffic()  # only the counts
        if overdue and overdue.turned_away:
            shares = self.own_requests.measure_shares(balancer, unserved_for_s)
            self.totals = self.totals.fail_refusals(
                round(overdue.failed_refusals * (1 - shares.get("refused", 0.0))),
                round(overdue.failed_redirects * (1 - shares.get("redirected", 0.0))),
            )
        readings = self._get_readings("counters", balancer)
        bad = counted.failed if counted.served else counted.answered
        if unserved_for_s or bad > MIN_FAILURE_RATIO * counted.answered:
            share = 0.0 if unserved_for_s else bad / counted.answered
            readings.add_failed_interval(at_s - counted.window_s, at_s, share, (before, self.totals))
            if readings.start and unserved_for_s and at_s - unserved_for_s < readings.start[0]:
                start_s = at_s - unserved_for_s
                readings.start = start_s, start_s
                _, first_totals = min(self._earlier_totals, key=lambda pair: abs(pair[0] - start_s))
                readings.totals = first_totals, self.totals
        elif counted.answered:
            readings.add_success(at_s)
        readings.are_more_errors_expected = scattered_for_s > 0
        if scattered_for_s:
            readings.include_earlier_errors(at_s - scattered_for_s)

    def sum_failed_rounds(self, balancer: str) -> Traffic:
        """Return the latest answers of the probes that fail at this load balancer now, and were served before."""
        names = (name for name, probe in self._probes.items() if probe.balancer in ("", balancer))
        return add_up([self._failed_rounds.get(name, Traffic()) for name in names])

    def add_probe_result(self, probe: Probe, at_s: float) -> None:
        before = self._probes.get(probe.name, Probe(name=probe.name))
        self._probes[probe.name] = probe
        outcomes = probe.totals - before.totals
        self.own_requests.add_round(probe.balancer, outcomes, at_s, is_usually_served=probe.totals.served > 0)
        self.team_probes.add_own_round(probe, outcomes)
        if outcomes.answered or not probe.failure:
            self._failed_rounds[probe.name] = outcomes if probe.failure and probe.totals.served else Traffic()
        if not (probe.failure or probe.is_answered_as_usual):
            return
        readings = self._get_readings("balancer probe" if probe.balancer else "site probe", probe.name)
        # Beside counters, a round is one request, which may miss a failure of one server.
        sent = probe.sent_requests - before.sent_requests
        is_uncounted = self._uncounted or (probe.failure and outcomes.refused)  # 404 is no error
        if probe.result is SuccessState.NO or (is_uncounted and probe.traffic.succeeded_per_s < sent):
            readings.add_failure(at_s)
            return
        readings.add_success(at_s)
        for key, other in self._sources.items() if not probe.balancer else ():
            if key[0] in ("state", "balancer probe") and other.end is None:  # clients do not depend on these now
                other.start = None
                other.add_success(at_s)

    def list_recent(self, now_s: float, now: datetime) -> tuple[FailurePeriod, ...]:
        """Return the periods that have recently begun or ended. `now` is the time of day at the second `now_s`."""

        def convert(bounds: tuple[float, float]) -> tuple[datetime, datetime]:
            return now - timedelta(seconds=now_s - bounds[0]), now - timedelta(seconds=now_s - bounds[1])

        return tuple(
            FailurePeriod(
                start_bounds=convert(r.start),
                end_bounds=r.end and convert(r.end),
                has_observed_request_failures=key[0] != "state",
                totals=r.totals,
            )
            for key, r in self._sources.items()
            if r.start and now_s - (r.end or r.start)[1] <= RETENTION_S
        )

    def _subtract_probes(self, balancer: str, counted: Traffic, at_s: float) -> Traffic:
        for target, outcomes in self.team_probes.take_due_requests(at_s - counted.window_s, at_s):
            self.own_requests.add_round(target, outcomes, at_s)
        return subtract_own_requests(counted, self.own_requests.match(balancer, counted, at_s))

    def _get_readings(self, kind: str, name: str) -> _Readings:
        return self._sources.get((kind, name)) or self._sources.setdefault((kind, name), _Readings())
