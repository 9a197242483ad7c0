"""Runs plans that are graded safe while every server has slow requests in flight: no request may fail."""

import json
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass

from tests.outages import clients
from tests.outages.clients import Attempt, summarize
from tests.outages.cluster import Cluster, Setup, start_cluster
from tests.outages.machine import wait_for
from tests.outages.pool import SERVERS, PoolSetup
from tests.outages.product import COMMAND_DEADLINE_S, start_command
from tests.outages.results import Count, Measure, Result

YES = ("--reason", "test", "--yes")
"""Confirms only a plan that is graded safe."""


@dataclass(frozen=True)
class SafePlan:
    name: str
    action: str
    nginx: bool = False
    after_reload: bool = False
    """The slow requests belong to workers from before a reload."""
    slow_s: float = 25.0
    """How long the slow requests last after the first event of the run."""

    def run(self) -> Result:
        with start_cluster(Setup(PoolSetup(nginx=self.nginx), services=True)) as cluster:
            first_pid = cluster.machine.read_pid("app1")
            with _hold_slow_requests(cluster) as slow:
                if self.after_reload:
                    cluster.pool.reload()
                    time.sleep(1.0)  # requests that the reload itself breaks are not caused by the plan
                quick = cluster.send_requests(timeout_s=COMMAND_DEADLINE_S)
                command = start_command(cluster.file, "run", self.action, "app1", *YES)
                process = cluster.machine.cleanup.enter_context(command)
                output = process.stdout.readline()
                wait_for(lambda: process.poll() is not None, self.slow_s)
            process.wait(COMMAND_DEADLINE_S)
            output += process.stdout.read()
            assert process.returncode == 0, f"the run exited with {process.returncode}: {output}"
            stopped = cluster.machine.services["app1"]("state") == "stopped"
            assert stopped or cluster.machine.read_pid("app1") != first_pid, "app1 was never stopped"
            time.sleep(1.0)
        details = {
            "clients": f"slow requests: {summarize(slow)}; others: {summarize(quick)}",
            "run": json.loads(output.splitlines()[-1])["says"],
        }
        failures = [attempt.failed for attempt in slow + quick]
        return Result(self.name, details, [Count(Measure.FAILED_REQUESTS, sum(failures), len(failures))])


@contextmanager
def _hold_slow_requests(cluster: Cluster) -> Iterator[list[Attempt]]:
    """Keep a request in flight on each server during the block; afterwards, the list has their outcomes."""
    attempts: list[Attempt] = []
    busy_files = [cluster.machine.folder / f"{name}.busy" for name in SERVERS]
    url = cluster.pool.frontends["lb2"]  # a run that looks only at the first load balancer would miss them
    with ThreadPoolExecutor(len(SERVERS)) as threads:
        futures = [threads.submit(clients.request, url, method="POST", timeout_s=COMMAND_DEADLINE_S) for _ in SERVERS]
        try:
            assert wait_for(lambda: all(file.exists() for file in busy_files)), "a server has no slow request"
            yield attempts
        finally:
            for file in busy_files:
                file.unlink(missing_ok=True)
    attempts += [Attempt(time.monotonic(), future.result()) for future in futures]


PLANS = (
    SafePlan("restart-behind-haproxy", "restart"),
    SafePlan("restart-after-haproxy-reload", "restart", after_reload=True),
    SafePlan("stop-after-haproxy-reload", "stop", after_reload=True),
    SafePlan("restart-behind-nginx", "restart", nginx=True),
    SafePlan("stop-after-nginx-reload", "stop", nginx=True, after_reload=True),
)
