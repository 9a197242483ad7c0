"""Times interruptions. The answers of a snapshot decide whether clients fail; the evidence shows since when.

If no client writes, an interruption of writes can appear up to 3.5 s too long. Behind nginx without a probe, an
estimate can be wrong by one `fail_timeout`. A request that waits counts as failed only when it times out at the load
balancer.
"""

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime, timedelta

from msgspec.structs import replace

from console.cluster.availability.comparison import MIN_SYMPTOM_SHARE
from console.cluster.availability.meter import RATE_WINDOW_S
from console.cluster.availability.requests import is_harmfully_slow
from console.cluster.availability.scattered_errors import MAX_PERIOD_S
from console.cluster.availability.skipped_servers import is_skipped_while_down
from console.cluster.findings.shared_faults import MIN_RECOVERY_DURATION
from console.cluster.incidents.incident import Interruption, ServiceName, UnobservedPeriod
from console.cluster.routing.virtual_addresses import is_balancer_out_of_vip_rotation
from console.cluster.snapshot import Health, Snapshot, SuccessState, Traffic
from console.cluster.snapshot.past import FailurePeriod

DETECTION_DELAY = timedelta(seconds=10)
"""How long after the first evidence the answer of a snapshot can change."""
MAX_UNOBSERVED_TIME_S = 30.0
"""The longest unobserved period across which failures are still one interruption."""
MAX_TIME_BETWEEN_READINGS = timedelta(seconds=4)
"""The longest time between two readings for which an end between them counts as measured."""
BUSY_SET_MAX_LAST_WRITE_AGE = timedelta(seconds=1.5)
"""The age of the newest write up to which clients write often enough to serve as a probe."""
MEMBER_FAILURE_CODES = ("member-down", "member-silent")


class OutageTimer:
    """Times the latest interruption of one service."""

    service: ServiceName

    def __init__(self) -> None:
        self.latest: Interruption | None = None
        self.count = 0
        """The number of interruptions so far."""
        self._working_at: datetime | None = None
        """The latest snapshot without a failure; None if there was none since the last unobserved period."""
        self._failing_at = datetime.fromtimestamp(0, UTC)
        self._noticed_at = self._failing_at
        self._complete_s = 0.0
        self._partial_s = 0.0
        """How long only some have failed. `_complete_s` is how long all have."""
        self._is_start_measured = False
        self._has_only_waited = False

    @property
    def is_running(self) -> bool:
        return self.latest is not None and self.latest.ended_at is None

    def resume(self, interruption: Interruption) -> None:
        """Continue a stored interruption."""
        self.latest = interruption
        self._noticed_at = interruption.started_at
        self._failing_at = interruption.started_at

    def skip_unobserved_period(self, gap: UnobservedPeriod, snapshot: Snapshot) -> None:
        """Note an unobserved period that ended before this snapshot."""
        self._working_at = None
        lasts = _is_short(gap, snapshot) and self._is_failing(snapshot)
        if self.latest and self.is_running and not lasts:
            self.latest = replace(
                self.latest, ended_at=max(gap.started_at, self.latest.started_at), is_duration_lower_bound=True
            )

    def update(self, snapshot: Snapshot) -> None:
        now = snapshot.at
        latest = self.latest
        if self._is_failing(snapshot):
            if latest is None or not (self.is_running or self._is_relapse(now)):
                latest = self._start(now)
            # The longer state names the whole: 10 s without any answer and 2 s with some errors are "requests failed".
            answer = snapshot.availability.by_name[self.service]
            self._has_only_waited &= answer.is_waiting
            elapsed_s = max(0.001, (now - self._failing_at).total_seconds())
            if answer.result is SuccessState.PARTLY:
                self._partial_s += elapsed_s
            else:
                self._complete_s += elapsed_s
            self._failing_at = now
            is_partial = self._partial_s > self._complete_s
            self.latest = replace(
                latest, ended_at=None, is_duration_measured=False, is_partial=is_partial, complete_s=None
            )
        elif self._is_visible(snapshot):
            self._working_at = now
            if latest and self.is_running:
                # The answer needs some seconds to follow the beginning and the end of a complete failure.
                has_both = self._partial_s > DETECTION_DELAY.total_seconds() and self._complete_s > RATE_WINDOW_S
                self.latest = replace(latest, ended_at=now, complete_s=round(self._complete_s) if has_both else None)
        if self.latest:
            self.latest = self._apply_evidence(self.latest, snapshot)

    def _start(self, now: datetime) -> Interruption:
        self.count += 1
        self._noticed_at = now
        self._failing_at = now
        self._complete_s = 0.0
        self._partial_s = 0.0
        self._is_start_measured = False
        self._has_only_waited = True
        return Interruption(service=self.service, started_at=now, is_duration_lower_bound=self._working_at is None)

    def _is_relapse(self, now: datetime) -> bool:
        return abs(now - self._failing_at) <= MIN_RECOVERY_DURATION

    def _is_failing(self, snapshot: Snapshot) -> bool:
        raise NotImplementedError

    def _is_visible(self, snapshot: Snapshot) -> bool:
        """Whether a failure would show."""
        raise NotImplementedError

    def _apply_evidence(self, interruption: Interruption, snapshot: Snapshot) -> Interruption:
        raise NotImplementedError


def _is_short(gap: UnobservedPeriod, snapshot: Snapshot) -> bool:
    return 0 <= (snapshot.at - gap.started_at).total_seconds() <= MAX_UNOBSERVED_TIME_S


def _is_hidden_by_starvation(snapshot: Snapshot) -> bool:
    """Whether requests time out or are slow, but that is no failure because this console may be the reason."""
    answer = snapshot.availability.requests
    backends = (backend for balancer in snapshot.balancers for backend in balancer.facts.backends)
    is_slow = any(backend.slowdown and backend.slowdown.is_harmful for backend in backends)
    is_late = any(probe.has_local_timeout for probe in snapshot.probes)
    return (is_slow or is_late) and answer.result is SuccessState.NOT_MEASURED and not answer.is_recovering


def _may_still_fail(snapshot: Snapshot) -> bool:
    """Whether nothing shows what clients get: this console is too busy, or only some nodes have returned.

    That does not apply to a failed server that is skipped, because its clients go to one that has returned.
    """
    if _is_hidden_by_starvation(snapshot):
        return True
    if snapshot.probes or snapshot.availability.requests.result is not SuccessState.NOT_MEASURED:
        return False
    balancers = [b for b in snapshot.balancers if not is_balancer_out_of_vip_rotation(snapshot, b.name)]
    if not all(balancer.health is Health.UP and balancer.accepts_clients for balancer in balancers):
        return True
    is_counted = all(balancer.facts.has_response_counters for balancer in balancers)
    failed = (server for server in snapshot.app_servers if server.health is Health.DOWN)
    return not is_counted and not all(map(is_skipped_while_down, failed))


def _list_slow_periods(snapshot: Snapshot) -> Iterator[tuple[datetime, datetime]]:
    """Yield the period of each harmful slowdown: from its first request that waited to its latest slow answer."""
    for balancer in snapshot.balancers:
        read_at = snapshot.at - timedelta(seconds=balancer.age_s or 0.0)
        for backend in balancer.facts.backends:
            if backend.slowdown and backend.slowdown.wait_ages_s and is_harmfully_slow(backend, snapshot):
                first_s, last_s = backend.slowdown.wait_ages_s
                yield _round(read_at - timedelta(seconds=first_s)), _round(read_at - timedelta(seconds=last_s))


class RequestOutageTimer(OutageTimer):
    """Times failed requests by the readings of probes and counters."""

    service = "requests"

    def __init__(self, *results: SuccessState) -> None:
        """Make a timer for which these results count as a failure."""
        super().__init__()
        self._results = results
        self._previous_end: datetime | None = None
        self._totals_before: Traffic | None = None
        """What clients had got before the interruption; None if this console has not seen its start."""
        self._longest_wait_s = 0.0
        self._probe_failed_at = self._failing_at
        """When a probe last failed.

        The readings lack the timeouts of a busy console, also those that a silent node has confirmed.
        """
        self._slow_since: datetime | None = None
        self._slow_until: datetime | None = None
        """When clients waited for slow answers during this interruption."""
        self._is_only_slow = False
        """Whether requests only waited at the latest failure, and a slowdown showed that."""

    def update(self, snapshot: Snapshot) -> None:
        if self._is_failing(snapshot) and any(probe.result is SuccessState.NO for probe in snapshot.probes):
            self._probe_failed_at = snapshot.at
        count = self.count
        was_running = self.is_running
        super().update(snapshot)
        answer = snapshot.availability.requests
        if self.latest and was_running and not self.is_running and _may_still_fail(snapshot):
            self.latest = replace(self.latest, is_duration_lower_bound=True, is_duration_measured=False)
        if _is_hidden_by_starvation(snapshot):
            self._working_at = None  # a failure that is noticed next may have begun already
        if self.count != count:
            self._totals_before = answer.totals
            self._longest_wait_s = 0.0
        if self.latest is None or self._totals_before is None or not (was_running or self.is_running):
            return
        counted = [period.totals for period in snapshot.availability.request_failures if self._is_related(period)]
        before, after = zip(*filter(None, counted), strict=True) if any(counted) else ((), ())
        self._totals_before = min((self._totals_before, *before), key=lambda totals: totals.answered)
        self._longest_wait_s = max(self._longest_wait_s, answer.traffic.longest_wait_s)
        end = max(() if self.is_running else after, key=lambda totals: totals.answered, default=answer.totals)
        traffic = replace(end - self._totals_before, longest_wait_s=self._longest_wait_s)
        is_refused = traffic.served < (1 - MIN_SYMPTOM_SHARE) * traffic.answered
        self.latest = replace(
            self.latest,
            traffic=traffic if traffic.failed or traffic.delayed or traffic.abandoned or is_refused else None,
            is_waiting=self._has_only_waited and not traffic.failed,
        )

    def _is_failing(self, snapshot: Snapshot) -> bool:
        return snapshot.availability.requests.result in self._results

    def _is_visible(self, snapshot: Snapshot) -> bool:
        if snapshot.availability.requests.result is not SuccessState.NOT_MEASURED:
            return True
        is_first_reading = self._working_at is None and snapshot.availability.requests.needs_more_readings
        return not is_first_reading and any(balancer.health is Health.UP for balancer in snapshot.balancers)

    def _apply_evidence(self, interruption: Interruption, snapshot: Snapshot) -> Interruption:
        has_just_ended = interruption.ended_at == snapshot.at
        interruption = self._time_failures(interruption, snapshot)
        if self.is_running and SuccessState.PARTLY in self._results:
            self._note_slowdowns(snapshot)
        interruption = self._time_start_of_slowdown(interruption)
        return self._time_end_of_slowdown(interruption, snapshot) if has_just_ended else interruption

    def _note_slowdowns(self, snapshot: Snapshot) -> None:
        periods = list(_list_slow_periods(snapshot))
        self._is_only_slow = bool(periods) and snapshot.availability.requests.is_waiting
        for since, until in periods:
            self._slow_since = min(since, self._slow_since or since)
            self._slow_until = max(until, self._slow_until or until)

    def _time_start_of_slowdown(self, interruption: Interruption) -> Interruption:
        """Move the start back to the first request that waited.

        A slowdown is noticed many seconds after that. No time belongs to two interruptions.
        """
        if self._slow_since is None or interruption.is_duration_lower_bound:
            return interruption
        earliest = self._noticed_at - timedelta(seconds=MAX_PERIOD_S)
        start = max(self._slow_since, earliest, self._previous_end or earliest)
        if self._is_start_measured and interruption.started_at - start <= MAX_TIME_BETWEEN_READINGS:
            return interruption  # a probe or a counter is more exact than a mean time
        if start >= interruption.started_at:
            return interruption
        self._is_start_measured = False
        return replace(interruption, started_at=start)

    def _time_end_of_slowdown(self, interruption: Interruption, snapshot: Snapshot) -> Interruption:
        """End the interruption with the last slow answer, if nothing else dates its end, or if that came clearly later.

        A few slow answers follow most failures, and do not replace their exact end.
        """
        if self._slow_until is None or interruption.ended_at is None:
            return interruption
        is_undated = interruption.ended_at == snapshot.at and self._is_only_slow
        tolerance = MAX_TIME_BETWEEN_READINGS / 2 if self._has_only_waited else timedelta(seconds=RATE_WINDOW_S)
        if is_undated or self._slow_until - interruption.ended_at > tolerance:
            end = max(interruption.started_at, self._slow_until)
            return replace(interruption, ended_at=end, is_duration_measured=False)
        return interruption

    def _time_failures(self, interruption: Interruption, snapshot: Snapshot) -> Interruption:
        """Date the start and the end of an interruption from the periods of failed requests.

        Each end lies in the middle between two readings, which halves the largest error.

        A probe that succeeds at 03:10:00 and fails at 03:10:02 gives a start at 03:10:01. A lower bound ends with
        the last failure, although the answer stays "no" until the errors have left the window of the counters. It
        begins with the first counted failure, even if this console was too busy to judge the cluster then.
        """
        periods = list(filter(self._is_related, snapshot.availability.request_failures))
        ends = self._list_ends(interruption, snapshot)
        if interruption.is_duration_lower_bound and interruption.ended_at == snapshot.at and ends:
            return replace(interruption, ended_at=max(interruption.started_at, _round(_narrow_end(ends)[0])))
        if not periods or interruption.is_duration_lower_bound:
            counted = (_round(period.start_bounds[1]) for period in periods if period.totals and self.is_running)
            return replace(interruption, started_at=min((interruption.started_at, *counted)))
        if snapshot.at - self._noticed_at <= DETECTION_DELAY:
            after, before = _narrow_start([period.start_bounds for period in periods])
            if after <= self._noticed_at:
                self._is_start_measured = before - after <= MAX_TIME_BETWEEN_READINGS
                start = before - min(before - after, MAX_TIME_BETWEEN_READINGS) / 2
                interruption = replace(interruption, started_at=_round(min(start, self._noticed_at)))
        if interruption.ended_at != snapshot.at or not ends:
            return interruption
        after, before = _narrow_end(ends)
        is_exact = before - after <= MAX_TIME_BETWEEN_READINGS and snapshot.at - before <= DETECTION_DELAY
        is_measured = (
            self._is_start_measured and is_exact and any(period.has_observed_request_failures for period in periods)
        )
        after = min(before, max(after, self._probe_failed_at - MAX_TIME_BETWEEN_READINGS))
        if after <= interruption.started_at:  # too short for the readings
            return replace(interruption, ended_at=max(before, interruption.started_at))
        return replace(interruption, ended_at=_round(after + (before - after) / 2), is_duration_measured=is_measured)

    def _list_ends(self, interruption: Interruption, snapshot: Snapshot) -> list[tuple[datetime, datetime]]:
        """Return the bounds of the ends of the failures that belong to an interruption.

        That includes failures that began before it: they do not date its start, but they prolong it.
        """
        ends = []
        for period in snapshot.availability.request_failures:
            if end := period.end_bounds:
                is_overlapping = period.start_bounds[1] <= interruption.started_at < end[0]
                if self._is_related(period) or (is_overlapping and period.has_observed_request_failures):
                    ends.append(end)
        return ends

    def _is_related(self, period: FailurePeriod) -> bool:
        """Whether a period of failures belongs to the latest interruption.

        A few errors may be counted long before they are too many: scattered ones up to a minute before.
        """
        delay = (
            timedelta(seconds=MAX_PERIOD_S)
            if period.has_observed_request_failures and SuccessState.PARTLY in self._results
            else DETECTION_DELAY
        )
        earliest = max(self._noticed_at - delay, self._previous_end or self._noticed_at - delay)
        is_current = period.end_bounds is None or period.end_bounds[1] >= self._noticed_at - MIN_RECOVERY_DURATION
        return is_current and earliest <= period.start_bounds[1] <= self._failing_at

    def _start(self, now: datetime) -> Interruption:
        self._previous_end = self.latest.ended_at if self.latest else None
        self._slow_since = None
        self._slow_until = None
        return super()._start(now)


def _narrow_start(bounds: Sequence[tuple[datetime, datetime]]) -> tuple[datetime, datetime]:
    """Return the last success before the first failure of any source, and that failure."""
    before = min(before for _, before in bounds)
    return max(after for after, _ in bounds if after <= before), before


def _narrow_end(bounds: Sequence[tuple[datetime, datetime]]) -> tuple[datetime, datetime]:
    """The last failure of any source, and the first success after it."""
    after = max(after for after, _ in bounds)
    return after, min(before for _, before in bounds if before >= after)


def _round(at: datetime) -> datetime:
    """Round a time down to 10 ms, because times from the monotonic clock differ by microseconds between snapshots."""
    return at - timedelta(microseconds=at.microsecond % 10_000)


class WriteOutageTimer(OutageTimer):
    """Times failed writes by the write probe, and by the members' own times of acknowledged writes."""

    service = "writes"

    def __init__(self) -> None:
        super().__init__()
        self._primary: tuple[str, int | None] | None = None
        """Name and term of the last Primary that was seen."""
        self._succeeded_at: datetime | None = None
        self._has_writer = False
        """Whether the probe or clients wrote steadily at the time of the last success."""
        self._is_recovery_proved = True

    def skip_unobserved_period(self, gap: UnobservedPeriod, snapshot: Snapshot) -> None:
        super().skip_unobserved_period(gap, snapshot)
        self._is_recovery_proved = self._is_recovery_proved or not _is_short(gap, snapshot)
        if snapshot.replica_set.primary or not _is_short(gap, snapshot):
            self._primary = None
            self._succeeded_at = None
            self._has_writer = False

    def update(self, snapshot: Snapshot) -> None:
        primary = snapshot.replica_set.primary
        if primary and self._primary not in (None, (primary.name, primary.term)) and not self.is_running:
            # The whole election lay between two snapshots.
            gap = timedelta(seconds=snapshot.replica_set.primary_gap_s or 0.0)
            self.latest = self._start(snapshot.at - gap)
        super().update(snapshot)
        if self.latest:  # afterwards it is unknown whether clients have waited long enough
            self.latest = replace(self.latest, is_waiting=self.is_running and snapshot.availability.writes.is_waiting)
        if primary:
            self._primary = primary.name, primary.term
        self._note_success(snapshot)

    def _note_success(self, snapshot: Snapshot) -> None:
        answer = snapshot.availability.writes
        facts = snapshot.replica_set.facts
        if self.is_running:
            self._is_recovery_proved = False
        elif answer.result is SuccessState.YES:
            read_at = snapshot.at - timedelta(seconds=answer.age_s or 0.0)
            written_at = facts.last_acknowledged_at
            is_busy = written_at is not None and read_at - written_at <= BUSY_SET_MAX_LAST_WRITE_AGE
            self._has_writer = is_busy or bool(facts.write_probe and facts.write_probe.latency_ms is not None)
            self._succeeded_at = written_at if is_busy else read_at
            self._is_recovery_proved = True

    def _start(self, now: datetime) -> Interruption:
        self._is_recovery_proved = False
        return super()._start(now)

    def _is_relapse(self, now: datetime) -> bool:
        """Whether a failure continues the latest interruption.

        A new Primary that is lost again before it has acknowledged a write continues the same interruption.
        """
        is_unproved = not self._is_recovery_proved and now - self._failing_at <= DETECTION_DELAY
        return is_unproved or super()._is_relapse(now)

    def _is_failing(self, snapshot: Snapshot) -> bool:
        """Whether writes fail, or the last Primary is lost.

        Members report a lost Primary for some more seconds, in which the answer is still open.
        """
        if snapshot.availability.writes.is_failing or snapshot.replica_set.primary or self._primary is None:
            return snapshot.availability.writes.is_failing
        return any(f.code in MEMBER_FAILURE_CODES and f.subject == self._primary[0] for f in snapshot.findings)

    def _is_visible(self, snapshot: Snapshot) -> bool:
        return snapshot.replica_set.primary is not None

    def _apply_evidence(self, interruption: Interruption, snapshot: Snapshot) -> Interruption:
        """Date the interruption.

        Its end is the new Primary's own time of its first write; without that, the first reading of a success.

        Snapshots come later: db2 accepts writes from 03:10:11.2 on, and is read at 03:10:12. Its time is used only if
        it fits this interruption, because after a lock for a backup it is still that of an election long ago.
        """
        if interruption.is_partial:
            return interruption
        if self.is_running or interruption.ended_at == snapshot.at:
            interruption = self._time_start(interruption, snapshot)
        if interruption.ended_at is None:
            return interruption
        facts = snapshot.replica_set.facts
        answer = snapshot.availability.writes
        end = facts.writable_since
        earliest = max(interruption.started_at, self._failing_at - DETECTION_DELAY)
        if end and earliest <= end <= self._failing_at + timedelta(seconds=MAX_UNOBSERVED_TIME_S):
            is_minimum = interruption.is_duration_lower_bound and not self._is_start_measured
            return replace(
                interruption,
                ended_at=end,
                is_duration_measured=self._is_start_measured,
                is_duration_lower_bound=is_minimum,
            )
        if self._is_recovery_proved or interruption.is_duration_lower_bound or answer.result is not SuccessState.YES:
            return interruption
        end = snapshot.at - timedelta(seconds=answer.age_s or 0.0)
        is_probed = facts.write_probe is not None and facts.write_probe.latency_ms is not None
        if end <= self._noticed_at:  # a result from before the failure
            return interruption
        return replace(interruption, ended_at=end, is_duration_measured=self._is_start_measured and is_probed)

    def _time_start(self, interruption: Interruption, snapshot: Snapshot) -> Interruption:
        """Move the start back to the last known success.

        A Primary that hangs at 03:10:00 is noticed only by a timeout at 03:10:02.
        """
        former = snapshot.find_member(self._primary[0]) if self._primary else None
        has_restarted = former and former.restart_age_s is not None and former.restart_age_s < MAX_UNOBSERVED_TIME_S
        if former and former.health is Health.UP and not former.writable and not has_restarted:
            return interruption  # it has reported its step-down at once, which is more exact than the last reading
        evidence = [self._succeeded_at, snapshot.replica_set.facts.last_acknowledged_at]
        if interruption.started_at < self._noticed_at:
            evidence.append(interruption.started_at)
        if not (successes := [at for at in evidence if at and at < self._noticed_at]):
            return interruption
        self._is_start_measured = self._has_writer
        return replace(interruption, started_at=max(successes), is_duration_lower_bound=False)
