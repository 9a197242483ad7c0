"""One job by one tool: its time, and what a client got meanwhile."""

import os
import subprocess
import time
from collections.abc import Sequence
from statistics import median
from typing import NamedTuple

from tests.bench.actions.client import Client
from tests.bench.actions.site import BenchSite

COMMAND_TIMEOUT_S = 400.0
AFTERMATH_S = 1.0
"""The client continues for this time, because a command can end before its effect does."""


class Measurement(NamedTuple):
    duration_s: float
    request_count: int
    failures: list[str]
    load: float
    exit_code: int
    output: str


def measure(site: BenchSite, commands: Sequence[Sequence[str]], requests_per_s: float) -> Measurement:
    """The first command that fails is the last one."""
    with Client(site, requests_per_s) as client:
        started_s = time.monotonic()
        for argv in commands:
            done = subprocess.run(
                argv, input="", capture_output=True, text=True, timeout=COMMAND_TIMEOUT_S, check=False
            )
            if done.returncode:
                break
        duration_s = time.monotonic() - started_s
        time.sleep(AFTERMATH_S)
    return Measurement(
        duration_s=duration_s,
        request_count=client.request_count,
        failures=client.list_failures(),
        load=os.getloadavg()[0],
        exit_code=done.returncode,
        output=done.stdout + done.stderr,
    )


def find_median_s(measurements: Sequence[Measurement]) -> float:
    return median(each.duration_s for each in measurements)


def summarize(measurements: Sequence[Measurement]) -> str:
    """The median time and its range, the failed requests of each round, and the highest load."""
    times_s = [each.duration_s for each in measurements]
    failed = " + ".join(str(len(each.failures)) for each in measurements)
    return (
        f"{find_median_s(measurements):5.1f} s ({min(times_s):.1f} to {max(times_s):.1f}), "
        f"{failed} of {sum(each.request_count for each in measurements)} requests failed, "
        f"load {max(each.load for each in measurements):.1f}"
    )
