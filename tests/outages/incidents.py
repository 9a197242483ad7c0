"""Causes and repairs faults, and compares the incidents in `timeline` with what the clients got."""

import random
import signal
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from itertools import pairwise
from typing import Any

import psutil

from tests.outages.clients import Attempt
from tests.outages.cluster import Cluster, Setup, start_cluster
from tests.outages.fault import REST_DEADLINE_S
from tests.outages.judgement import NOTICES
from tests.outages.machine import wait_for
from tests.outages.pool import BALANCERS, PoolSetup
from tests.outages.product import Reading, open_console, read_timeline
from tests.outages.replica_set import MEMBERS, SetSetup
from tests.outages.results import Count, Measure, Result

ROUNDS = 5
WRITES_PER_S = 10.0
OBSERVED_TOLERANCE_S, REMEMBERED_TOLERANCE_S = 1.0, 2.0
PAUSE_S = 9.0
"""Between the recovery and the next fault."""
POOL = Setup(PoolSetup(), probes=True)
SET = Setup(members=SetSetup(), probes=True)
ALL_TIERS = Setup(PoolSetup(), SetSetup(), probes=True)

Attempts = dict[str, list[Attempt]]
Row = dict[str, Any]


@dataclass(frozen=True)
class Expectation:
    """Follows from the fault, never from what Watchkeeper shows."""

    title: str
    """The beginning of the title."""
    service: str


def lose_primary(cluster: Cluster, attempts: Attempts, *, hang: bool) -> Expectation:
    machine, former = cluster.machine, cluster.members.find_primary()
    (machine.suspend if hang else machine.kill)(former)
    time.sleep(5.0)
    start_s = time.monotonic()
    assert wait_for(lambda: any(a.ended_s > start_s and not a.failed for a in attempts["writes"])), "no election"
    winner = cluster.members.find_primary(but=former)
    time.sleep(2.0)
    machine.send(signal.SIGCONT, former) if hang else machine.services[former]("start")
    return Expectation(f"{former} {'stopped answering' if hang else 'failed'}, {winner} took over", "writes")


def lose_majority(cluster: Cluster, _: Attempts) -> Expectation:
    secondaries = sorted(set(MEMBERS) - {cluster.members.find_primary()})
    _kill_and_restart(cluster, secondaries, 12.0)
    return Expectation(f"{' and '.join(secondaries)} failed, majority lost", "writes")


def lose_balancers(cluster: Cluster, _: Attempts) -> Expectation:
    _kill_and_restart(cluster, BALANCERS, random.uniform(6, 8))
    return Expectation("lb1 and lb2 failed, all load balancers down", "requests")


def break_server(cluster: Cluster, _: Attempts) -> Expectation:
    cluster.pool.set_mode("500", "app2")
    time.sleep(random.uniform(6, 8))
    cluster.pool.set_mode("normal", "app2")
    return Expectation("app2 had errors", "requests")


def _kill_and_restart(cluster: Cluster, names: Sequence[str], after_s: float) -> None:
    cluster.machine.kill(*names)
    time.sleep(after_s)
    for name in names:
        cluster.machine.services[name]("start")


def measure_interruption(attempts: Sequence[Attempt], service: str, start_s: float) -> tuple[float, float]:
    """The last success and the next one; for requests, around all failures, because some may succeed in between."""
    recent = [attempt for attempt in attempts if attempt.ended_s >= start_s - 1]
    successes = sorted(attempt.ended_s for attempt in recent if not attempt.failed)
    if service == "writes":
        return max(pairwise(successes), key=lambda pair: pair[1] - pair[0])
    failures = [attempt.ended_s for attempt in recent if attempt.failed]
    return max(s for s in successes if s < min(failures)), min(s for s in successes if s > max(failures))


def start_clients(cluster: Cluster) -> Attempts:
    attempts = {"requests": cluster.send_requests()} if cluster.setup.pool else {}
    return attempts | ({"writes": cluster.send_writes(WRITES_PER_S)} if cluster.setup.members else {})


def list_incidents(rows: Sequence[Row]) -> list[Row]:
    return [row for row in reversed(rows) if row["kind"] == "incident"]


def sum_interruptions(row: Row, service: str) -> float:
    return sum(part["lasted_s"] or 0.0 for part in row["interruptions"] if part["service"] == service)


def _is_repaired(reading: Reading, is_recurring: bool) -> bool:
    """The same fault, caused again and again, rightly stays a warning; so do writes that a hung Primary rolls back."""
    current = (finding for finding in reading.findings if not (is_recurring and "Last seen at" in finding.message))
    codes = {finding.code for finding in current} - {*NOTICES, "writes-rolled-back"}
    is_repeated = reading.verdict == "DEGRADED" and codes <= {"member-restarting", "elections-repeated"}
    return reading.verdict == "HEALTHY" or is_repeated


def await_health(readings: Sequence[Reading], *, is_recurring: bool = False) -> None:
    assert wait_for(lambda: _is_repaired(readings[-1], is_recurring)), f"no recovery: {readings[-1].findings}"
    time.sleep(PAUSE_S + random.uniform(0, 2))  # faults must not begin in step with the console's reads


@dataclass(frozen=True)
class FaultSeries:
    """Faults in a row while a console is open; each is repaired before the next."""

    name: str
    setup: Setup
    faults: Sequence[Callable[[Cluster, Attempts], Expectation]]
    after_rest: bool = False
    """The first begins when the console reads less often."""
    is_recurring: bool = False
    """They are one incident, with one interruption for each of them."""

    def run(self) -> Result:
        truths = []
        with start_cluster(self.setup) as cluster:
            attempts = start_clients(cluster)
            with open_console(cluster.file) as readings:
                assert not self.after_rest or wait_for(lambda: readings[-1].resting, REST_DEADLINE_S), "no rest"
                await_health(readings)
                first_s = time.monotonic()
                for fault in self.faults:
                    start_s, expected = time.monotonic(), fault(cluster, attempts)
                    await_health(readings, is_recurring=self.is_recurring and bool(truths))
                    last_s, next_s = measure_interruption(attempts[expected.service], expected.service, start_s)
                    truths.append((expected, next_s - last_s))
                details = {"faults": f"{len(truths)} in {time.monotonic() - first_s:.0f} s"}
            incidents = list_incidents(read_timeline(cluster.file))
        has_extra_incident = self.is_recurring and len(incidents) > 1
        if self.is_recurring:
            incidents = [row | {"interruptions": [part]} for row in incidents for part in row["interruptions"]]
        details |= {f"#{number}": row["says"] for number, row in enumerate(incidents, 1)}
        counts = [Count(Measure.WRONG_INCIDENT_COUNT, has_extra_incident or len(incidents) != len(truths))]
        for number, (row, (expected, truth_s)) in enumerate(zip(incidents, truths, strict=False), 1):
            error_s = sum_interruptions(row, expected.service) - truth_s
            details[f"#{number}"] += f"; clients {truth_s:.2f} s, difference {error_s:+.2f} s"
            counts.append(Count(Measure.WRONG_TITLE, not row["title"].startswith(expected.title)))
            counts.append(Count(Measure.WRONG_DURATION, abs(error_s) > OBSERVED_TOLERANCE_S))
        return Result(self.name, details, counts)


@dataclass(frozen=True)
class FirstOpening:
    """Nothing watches the failover."""

    name: str
    hang: bool
    delay_s: float = 60.0

    def run(self) -> Result:
        with start_cluster(SET) as cluster:
            attempts = start_clients(cluster)
            time.sleep(3.0)
            start_s, expected = time.monotonic(), lose_primary(cluster, attempts, hang=self.hang)
            last_s, next_s = measure_interruption(attempts["writes"], "writes", start_s)
            time.sleep(max(0.0, next_s + self.delay_s - time.monotonic()))
            incidents = list_incidents(read_timeline(cluster.file))
        details = {f"#{number}": row["says"] for number, row in enumerate(incidents, 1)}
        counts = [Count(Measure.WRONG_INCIDENT_COUNT, len(incidents) != 1)]
        for row in incidents[:1]:
            shift_s = datetime.fromisoformat(row["begin"]).timestamp() - (time.time() - time.monotonic() + last_s)
            error_s = sum_interruptions(row, "writes") - (next_s - last_s)
            details["clients"] = f"{next_s - last_s:.2f} s, difference {error_s:+.2f} s, of the start {shift_s:+.2f} s"
            counts.append(Count(Measure.WRONG_TITLE, not row["title"].startswith(expected.title)))
            counts.append(Count(Measure.WRONG_DURATION, max(abs(error_s), abs(shift_s)) > REMEMBERED_TOLERANCE_S))
        return Result(self.name, details, counts)


def suspend_console(console: psutil.Process) -> None:
    for seconds in (15.0, 2.5, 3.5, 6.0):  # the short ones are near the deadlines of its reads
        console.suspend()
        time.sleep(seconds)
        console.resume()
        time.sleep(5.0)


def starve_console(console: psutil.Process) -> None:
    """It gets the lowest priority on a core that two busy loops use."""
    cores = console.cpu_affinity()
    loops = [psutil.Popen(["sh", "-c", "while :; do :; done"]) for _ in range(2)]
    try:
        for process in (console, *loops):
            process.cpu_affinity(cores[-1:])
        console.nice(19)
        time.sleep(30.0)
    finally:
        for loop in loops:
            loop.kill()
            loop.wait()
        console.cpu_affinity(cores)


@dataclass(frozen=True)
class DisturbedConsole:
    """Only the console has a problem."""

    name: str
    disturb: Callable[[psutil.Process], None]

    def run(self) -> Result:
        with start_cluster(ALL_TIERS) as cluster:
            attempts = start_clients(cluster)
            with open_console(cluster.file) as readings:
                await_health(readings)
                [console] = [p for p in psutil.Process().children() if "tests.outages.follower" in p.cmdline()]
                self.disturb(console)
                time.sleep(PAUSE_S)
                await_health(readings)
            rows = read_timeline(cluster.file)
            assert not any(attempt.failed for group in attempts.values() for attempt in group), "clients failed"
        details = {f"#{number}": row["says"] for number, row in enumerate(reversed(rows), 1)}
        is_wrong = any(row["kind"] == "incident" or row["interruptions"] for row in rows)
        return Result(self.name, details, [Count(Measure.WRONG_INCIDENT_COUNT, is_wrong)])


kill_primary, hang_primary = partial(lose_primary, hang=False), partial(lose_primary, hang=True)
Case = FaultSeries | FirstOpening | DisturbedConsole
CASES: list[Case] = [
    FaultSeries("killed-primary", SET, [kill_primary] * ROUNDS),
    FaultSeries("hung-primary", SET, [hang_primary] * ROUNDS),
    FaultSeries("lost-majority", SET, [lose_majority] * ROUNDS),
    FaultSeries("all-balancers-down", POOL, [lose_balancers] * ROUNDS, after_rest=True, is_recurring=True),
    FaultSeries("failing-server", POOL, [break_server] * ROUNDS, after_rest=True, is_recurring=True),
    FaultSeries("three-faults", ALL_TIERS, [kill_primary, break_server, lose_balancers]),
    FirstOpening("opened-after-kill", hang=False),
    FirstOpening("opened-after-hang", hang=True),
    DisturbedConsole("suspended-console", suspend_console),
    DisturbedConsole("starved-console", starve_console),
]
