"""Moves the Primary with `run step-down` again and again, and counts what the clients of PHP get.

The requests come at random times. A step-down follows a write after a fixed time, so requests at an even pace would
nearly always miss the few milliseconds without a Primary, or hit them too often.
"""

import re
import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from tests.outages.clients import Attempt, summarize
from tests.outages.cluster import Cluster, Setup, start_cluster
from tests.outages.pool import SERVERS, PoolSetup
from tests.outages.product import COMMAND_DEADLINE_S, start_command
from tests.outages.real_applications import Php
from tests.outages.replica_set import SetSetup
from tests.outages.results import Count, Measure, Result

PAUSE_S = 3.0
"""Each PHP worker has its own driver, which learns of the new Primary with its next request."""


@dataclass(frozen=True)
class StepDowns:
    name: str
    application: Php
    count: int

    def run(self) -> Result:
        with start_cluster(Setup(PoolSetup(application=self.application), SetSetup())) as cluster:
            attempts = cluster.use_application(at_random_times=True)
            time.sleep(PAUSE_S)
            periods = [_step_down(cluster) for _ in range(self.count)]
            logs = "".join((cluster.machine.folder / f"{name}.log").read_text() for name in SERVERS)
        errors = Counter(re.findall(r'PHP message: ([^"\n]{1,100})', logs))
        rounds = [[a for a in attempts if start_s <= a.started_s < end_s] for start_s, end_s in periods]
        harmful = [group for group in rounds if any(attempt.failed for attempt in group)]
        details = {
            "clients": summarize(attempt for group in rounds for attempt in group),
            "errors": "; ".join(f"{count} {error}" for error, count in errors.most_common(3)),
            "failed": " ".join(str(sum(attempt.failed for attempt in group)) for group in rounds),
            "longest": " ".join(f"{_find_longest_s(group):.1f}" for group in rounds) + " s",
        }
        return Result(self.name, details, [Count(Measure.HARMFUL_STEP_DOWN, len(harmful), self.count)])


def _step_down(cluster: Cluster) -> tuple[float, float]:
    """Return its period, with the pause after it."""
    start_s = time.monotonic()
    former = cluster.members.find_primary()
    _run(cluster, "step-down")
    end_s = time.monotonic() + PAUSE_S
    _run(cluster, "unfreeze", former)
    time.sleep(max(0.0, end_s - time.monotonic()))
    return start_s, time.monotonic()


def _run(cluster: Cluster, *words: str) -> None:
    with start_command(cluster.file, "run", *words, "--reason", "test", "--again", "--yes") as process:
        output, _ = process.communicate(timeout=COMMAND_DEADLINE_S)
    assert process.returncode == 0, f"the run exited with {process.returncode}: {output}"


def _find_longest_s(attempts: Sequence[Attempt]) -> float:
    return max(attempt.duration_s for attempt in attempts)


def list_cases(count: int) -> list[StepDowns]:
    return [
        StepDowns("php-step-downs", Php(), count),
        StepDowns("patient-php-step-downs", Php("&serverSelectionTryOnce=false"), count),
    ]
