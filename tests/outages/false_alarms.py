"""Watches a healthy cluster with all tiers and probes: nothing may blame it."""

import os
import sys
import time
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from tests.outages.clients import Attempt, summarize
from tests.outages.cluster import Cluster, Setup, start_cluster
from tests.outages.judgement import is_about_console, list_alarms
from tests.outages.pool import PoolSetup
from tests.outages.product import Reading, open_console, run_command
from tests.outages.replica_set import SetSetup
from tests.outages.results import Count, Measure, Result

FULL = Setup(PoolSetup(), SetSetup(), probes=True)
CHECK_EVERY_S = 60.0

Traffic = dict[str, list[Attempt]]


@dataclass(frozen=True)
class HealthyPeriod:
    name: str
    start_load: Callable[[Cluster], Traffic]
    duration_s: float
    """How long each console stays open after its first verdict."""
    starts: int = 1

    def run(self) -> Result:
        with start_cluster(FULL) as cluster:
            traffic = self.start_load(cluster)
            readings = [reading for _ in range(self.starts) for reading in self._watch(cluster)]
        return self._judge(traffic, readings)

    def _watch(self, cluster: Cluster) -> list[Reading]:
        """All that a new console shows, and the result of a `check` each minute and at the end."""
        checks = []
        with open_console(cluster.file) as readings:
            end_s = time.monotonic() + self.duration_s
            while (remaining_s := end_s - time.monotonic()) > 0:
                time.sleep(min(remaining_s, CHECK_EVERY_S))
                checks.append(Reading.parse(run_command(cluster.file, "check")[1]))
        return readings + checks

    def _judge(self, traffic: Traffic, readings: Sequence[Reading]) -> Result:
        alarms = [list_alarms(reading) for reading in readings]
        own = [[f.code for f in reading.findings if is_about_console(f.code)] for reading in readings]
        details = {
            **{name: summarize(attempts) for name, attempts in traffic.items()},
            "verdicts": _tally([[reading.verdict] for reading in readings]),
            "alarms": _tally(alarms),
            "console": _tally(own),
        }
        counts = [
            Count(Measure.FALSE_ALARM, sum(map(bool, alarms)), len(readings)),
            Count(Measure.CONSOLE_FINDING, sum(map(bool, own)), len(readings)),
        ]
        return Result(self.name, details, counts)


def send_nothing(cluster: Cluster) -> Traffic:
    return {}


def send_traffic(cluster: Cluster, paths: Sequence[str] = ("",)) -> Traffic:
    return {"requests": cluster.send_requests(paths), "writes": cluster.send_writes()}


def send_rare_errors(cluster: Cluster) -> Traffic:
    """Of 1,000 requests, one gets a 500 and 333 get a 404."""
    paths = ["", "missing", ""] * 333
    paths.insert(100, "error")
    return send_traffic(cluster, paths)


def occupy_all_cores(cluster: Cluster) -> Traffic:
    for core in os.sched_getaffinity(0):
        cluster.machine.start(f"busy{core}", sys.executable, "-c", "while True: pass")
        os.sched_setaffinity(cluster.machine.read_pid(f"busy{core}"), {core})
    return send_traffic(cluster)


def list_periods(minutes: float, starts: int) -> list[HealthyPeriod]:
    return [
        HealthyPeriod("starts", send_traffic, 8.0, starts),
        HealthyPeriod("no-traffic", send_nothing, minutes * 60),
        HealthyPeriod("rare-errors", send_rare_errors, minutes * 60),
        HealthyPeriod("busy-cores", occupy_all_cores, minutes * 60),
    ]


def _tally(groups: Sequence[Sequence[str]]) -> str:
    counts = Counter(text for group in groups for text in group)
    return "; ".join(f"{count} {text}" for text, count in counts.most_common(10))
