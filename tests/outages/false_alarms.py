"""Watches a healthy cluster: nothing may blame it."""

import itertools
import os
import sys
import time
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from tests.outages import clients
from tests.outages.application import LONG_POLL_S
from tests.outages.clients import Attempt, summarize
from tests.outages.cluster import Cluster, Setup, start_cluster
from tests.outages.judgement import is_about_console, list_alarms
from tests.outages.pool import SERVERS, PoolSetup
from tests.outages.product import Reading, open_console, run_command
from tests.outages.replica_set import SetSetup
from tests.outages.results import Count, Measure, Result
from tests.recorded_faults.recorder import save_recording

FULL = Setup(PoolSetup(), SetSetup(), probes=True)
POOL = Setup(PoolSetup(), probes=True)
CHECK_EVERY_S = 60.0

Traffic = dict[str, list[Attempt]]


@dataclass(frozen=True)
class HealthyPeriod:
    name: str
    loads: Sequence[Callable[[Cluster], Traffic]]
    duration_s: float
    """How long each console stays open after its first verdict."""
    starts: int = 1
    setup: Setup = FULL

    def run(self) -> Result:
        with start_cluster(self.setup) as cluster:
            traffic = {name: attempts for start in self.loads for name, attempts in start(cluster).items()}
            readings = [reading for _ in range(self.starts) for reading in self._watch(cluster)]
            save_recording(self.name, cluster.file, traffic)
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


def send_requests(cluster: Cluster) -> Traffic:
    return {"requests": cluster.send_requests()}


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


def scan(cluster: Cluster) -> Traffic:
    """Each second a host name without a backend and two missing pages; every 15 s, nine unknown methods at once."""
    cluster.pool.edit_and_reload("default_backend app", "use_backend app unless { hdr(host) old.shop.test }")
    url = cluster.pool.urls[0]

    def send_junk() -> str:
        return max(clients.request(url, method="JUNK") for _ in range(9))

    return {
        "hosts": cluster.repeat(lambda: clients.request(url, headers={"Host": "old.shop.test"}), 1),
        "paths": cluster.repeat(lambda: clients.request(f"{url}missing"), 2),
        "bursts": cluster.repeat(send_junk, 1 / 15),
    }


def hold_connections(cluster: Cluster) -> Traffic:
    """Open tabs: about 20 WebSockets and 10 long polls at any time."""
    socket_urls = itertools.cycle(cluster.pool.urls)
    poll_urls = itertools.cycle(f"{url}poll" for url in cluster.pool.urls)
    return {
        "sockets": cluster.repeat(lambda: clients.hold_websocket(next(socket_urls), 20.0), 1),
        "polls": cluster.repeat(lambda: clients.request(next(poll_urls), timeout_s=2 * LONG_POLL_S), 0.4),
    }


def reload_often(cluster: Cluster) -> Traffic:
    def reload() -> str:
        cluster.pool.reload()
        return clients.OK

    return {"reloads": cluster.repeat(reload, 1 / 3)}


def double_one_response_time(cluster: Cluster) -> Traffic:
    cluster.pool.set_mode("delay 0.3", *SERVERS)
    cluster.pool.set_mode("delay 0.6", "app2")
    return {}


def list_periods(minutes: float, starts: int) -> list[HealthyPeriod]:
    duration_s = minutes * 60
    everything = [double_one_response_time, scan, hold_connections, reload_often, send_requests]
    return [
        HealthyPeriod("starts", [send_traffic], 8.0, starts),
        HealthyPeriod("no-traffic", [], duration_s),
        HealthyPeriod("rare-errors", [send_rare_errors], duration_s),
        HealthyPeriod("busy-cores", [occupy_all_cores], duration_s),
        HealthyPeriod("scanner", [scan, send_requests], duration_s, setup=POOL),
        HealthyPeriod("open-tabs", [hold_connections, send_requests], duration_s, setup=POOL),
        HealthyPeriod("only-open-tabs", [hold_connections], duration_s, setup=Setup(PoolSetup())),
        HealthyPeriod("reloads", [reload_often, send_requests], duration_s, setup=POOL),
        HealthyPeriod("slower-server", [double_one_response_time, send_requests], duration_s, setup=POOL),
        HealthyPeriod("busy-site", everything, duration_s, setup=POOL),
    ]


def _tally(groups: Sequence[Sequence[str]]) -> str:
    counts = Counter(text for group in groups for text in group)
    return "; ".join(f"{count} {text}" for text, count in counts.most_common(10))
