"""Kills the Primary below a real application, and compares the console and the incidents with what its clients got."""

import time
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from itertools import groupby

from tests.outages.clients import Attempt
from tests.outages.cluster import Cluster, Setup, start_cluster
from tests.outages.incidents import OBSERVED_TOLERANCE_S, ROUNDS, Row, await_health, list_incidents
from tests.outages.judgement import list_blamed, select_overdue
from tests.outages.machine import wait_for
from tests.outages.pool import SERVERS, PoolSetup
from tests.outages.product import Reading, open_console, read_timeline
from tests.outages.real_applications import Parse, Php, RealApplication
from tests.outages.replica_set import SetSetup
from tests.outages.results import Count, Measure, Result

DELAY_S = 1.0
"""A request that takes longer has waited; the usual time is a few milliseconds."""
COUNT_TOLERANCE = 0.1
MAX_ISOLATED_ERRORS = 2
WAITING_STATES = {"waiting", "partly waiting"}
FAILING_STATES = {"no", "partly"}


@dataclass(frozen=True)
class Impact:
    """What one loss of the Primary meant for requests."""

    is_waiting: bool
    duration_s: float
    failed: int
    delayed: int
    longest_wait_s: float

    @property
    def has_mainly_waited(self) -> bool:
        """If 94 requests get a late answer and one gets an error, "all requests fail" would be wrong."""
        return self.failed <= min(MAX_ISOLATED_ERRORS, COUNT_TOLERANCE * self.delayed)

    def __str__(self) -> str:
        counts = f"{self.failed} failed, {self.delayed} waited up to {self.longest_wait_s:.1f} s"
        return f"{'waiting' if self.is_waiting else 'failing'} for {self.duration_s:.1f} s, {counts}"


def measure_impact(attempts: Sequence[Attempt]) -> Impact:
    failed = [attempt for attempt in attempts if attempt.failed]
    delayed = [attempt for attempt in attempts if not attempt.failed and attempt.duration_s > DELAY_S]
    assert failed or delayed, "no client noticed the loss of the Primary"
    duration_s = max(a.ended_s for a in failed + delayed) - min(a.started_s for a in failed + delayed)
    return Impact(not failed, duration_s, len(failed), len(delayed), max((a.duration_s for a in delayed), default=0.0))


def read_impact(incidents: Sequence[Row]) -> Impact:
    parts = [part for row in incidents for part in row["interruptions"] if part["service"] == "requests"]
    counts = [part["counts"] for part in parts if part["counts"]]
    return Impact(
        is_waiting=all(part["waiting"] for part in parts),
        duration_s=sum(part["lasted_s"] or 0.0 for part in parts),
        failed=sum(count["failed"] for count in counts),
        delayed=sum(count["delayed"] for count in counts),
        longest_wait_s=max((count["longest_wait_s"] or 0.0 for count in counts), default=0.0),
    )


def compare_impacts(truth: Impact, reported: Impact, readings: Sequence[Reading]) -> list[Count]:
    """The open console must show the state of the requests. It and the incident must not hide even one error."""
    states = {reading.request_state for reading in readings}
    has_shown_errors = reported.failed > 0 and any(reading.failed_requests for reading in readings)
    right, wrong = (WAITING_STATES, FAILING_STATES) if truth.has_mainly_waited else (FAILING_STATES, WAITING_STATES)
    is_told_apart = reported.is_waiting == truth.is_waiting and bool(states & right) and not states & wrong
    count_error = max(abs(reported.failed - truth.failed), abs(reported.delayed - truth.delayed))
    error_s = abs(reported.duration_s - truth.duration_s)
    if truth.has_mainly_waited:
        error_s = max(error_s, abs(reported.longest_wait_s - truth.longest_wait_s))
    return [
        Count(Measure.WRONG_STATE, not is_told_apart or (truth.failed > 0 and not has_shown_errors)),
        Count(Measure.WRONG_REQUEST_COUNT, count_error > COUNT_TOLERANCE * (truth.failed + truth.delayed)),
        Count(Measure.WRONG_DURATION, error_s > OBSERVED_TOLERANCE_S),
    ]


@dataclass(frozen=True)
class Round:
    """From the kill until the cluster has been healthy for a while."""

    primary: str
    start_s: float
    end_s: float

    def judge(self, attempts: Sequence[Attempt], readings: Sequence[Reading], incidents: Sequence[Row]) -> Result:
        attempts = [attempt for attempt in attempts if self.start_s <= attempt.ended_s < self.end_s]
        readings = [reading for reading in readings if self.start_s <= reading.at_s < self.end_s]
        incidents = [row for row in incidents if self._contains(row)]
        truth = measure_impact(attempts)
        reported = read_impact(incidents)
        blamed = sorted({text for reading in readings for text in list_blamed(reading, SERVERS)})
        changes = [next(group) for _, group in groupby(readings, lambda reading: reading.request_state)]
        details = {
            "clients": str(truth),
            "timeline": str(reported),
            "incident": "; ".join(row["says"] for row in incidents),
            "console": ", ".join(f"{r.at_s - self.start_s:.1f} s {r.request_state}" for r in changes),
            "blamed": "; ".join(blamed),
        }
        counts = [
            *compare_impacts(truth, reported, readings),
            Count(Measure.FALSE_YES, any(r.request_state == "yes" for r in select_overdue(readings, attempts))),
            Count(Measure.BLAMED_SERVER, bool(blamed)),
            Count(Measure.WRONG_INCIDENT_COUNT, len(incidents) != 1),
            Count(Measure.WRONG_TITLE, not all(row["title"].startswith(f"{self.primary} failed") for row in incidents)),
        ]
        return Result(self.primary, details, counts)

    def _contains(self, incident: Row) -> bool:
        """An incident begins with the last success, a moment before the kill."""
        begin_s = datetime.fromisoformat(incident["begin"]).timestamp() - time.time() + time.monotonic()
        return self.start_s <= begin_s + 3.0 < self.end_s


@dataclass(frozen=True)
class Failovers:
    name: str
    application: RealApplication
    count: int = ROUNDS
    probes: bool = False

    def run(self) -> Result:
        with start_cluster(Setup(PoolSetup(application=self.application), SetSetup(), probes=self.probes)) as cluster:
            attempts = cluster.use_application()
            with open_console(cluster.file) as readings:
                await_health(readings)
                rounds = [_kill_primary(cluster, attempts, readings) for _ in range(self.count)]
            incidents = list_incidents(read_timeline(cluster.file))
        results = [one.judge(attempts, readings, incidents) for one in rounds]
        details = {
            f"#{number} {label} ": text
            for number, result in enumerate(results, 1)
            for label, text in result.details.items()
        }
        return Result(self.name, details, [count for result in results for count in result.counts])


def _kill_primary(cluster: Cluster, attempts: Sequence[Attempt], readings: Sequence[Reading]) -> Round:
    primary = cluster.members.find_primary()
    start_s = time.monotonic()
    cluster.machine.kill(primary)
    assert wait_for(lambda: any(a.started_s > start_s + 1 and not a.failed for a in attempts)), "no election"
    time.sleep(2.0)
    cluster.machine.services[primary]("start")
    await_health(readings)
    return Round(primary, start_s, time.monotonic())


CASES = (
    Failovers("killed-primary-below-php", Php()),
    Failovers("killed-primary-below-parse", Parse()),
    Failovers("killed-primary-below-probed-parse", Parse(), count=1, probes=True),
)
