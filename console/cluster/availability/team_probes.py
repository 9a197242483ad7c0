"""Predicts the successful requests of other consoles' probes, which the load balancers count like clients.

Invariant: no failure is ever predicted, so subtracting these requests cannot hide a failing client.

1. Each other console reports the interval of each probe that succeeds. It sends at least one request in that time.
2. Such a request gets the same answer as this console's probe of that name. While that fails, nothing is predicted:
   to subtract only their successes would make the failures of clients seem more frequent.
3. Reports that could not be read again expire after MAX_REPORT_AGE_S.

Example: each second, 3 requests of clients fail, and the probes of two consoles succeed. Each console subtracts its
own request and a predicted one, so all requests fail, and not 75 %.
"""

from collections.abc import Iterator, Sequence
from math import floor, inf

from console.base.values.immutable import Immutable
from console.cluster.snapshot import Probe, Traffic

MAX_REPORT_AGE_S = 15.0
"""The age at which a report expires. It is longer than two pauses between the reads of an idle console."""


class ProbeSchedule(Immutable, kw_only=True):
    """How often another console sends a probe that this console has too."""

    console_id: str
    probe: str
    interval_s: float


class TeamProbePredictor:
    """The schedules of the other consoles, and when their next requests are due."""

    def __init__(self) -> None:
        self._schedules: Sequence[ProbeSchedule] = ()
        self._read_s = -inf
        self._due_s: dict[tuple[str, str], float] = {}
        """When the next request is due, by console and probe."""
        self._answers: dict[str, tuple[str, Traffic]] = {}
        """The load balancer and the latest round of each own probe that succeeds."""

    def set_schedules(self, schedules: Sequence[ProbeSchedule], at_s: float) -> None:
        self._schedules = schedules
        self._read_s = at_s
        keys = {(schedule.console_id, schedule.probe) for schedule in schedules}
        self._due_s = {key: due_s for key, due_s in self._due_s.items() if key in keys}

    def add_own_round(self, probe: Probe, outcomes: Traffic) -> None:
        if has_only_successes(probe) and outcomes.succeeded:
            self._answers[probe.name] = probe.balancer, outcomes
        else:
            self._answers.pop(probe.name, None)

    def take_due_requests(self, since_s: float, at_s: float) -> Iterator[tuple[str, Traffic]]:
        """Load balancer and outcomes of the requests in this period that no earlier call has returned."""
        for schedule in self._schedules if at_s - self._read_s <= MAX_REPORT_AGE_S else ():
            key = schedule.console_id, schedule.probe
            due_s = max(since_s, self._due_s.get(key, since_s))
            count = max(0, floor((at_s - due_s) / schedule.interval_s) + 1)
            self._due_s[key] = due_s + count * schedule.interval_s
            if count and schedule.probe in self._answers:
                balancer, own = self._answers[schedule.probe]
                redirected = count if own.redirected else 0
                refused = count if own.refused and not redirected else 0
                yield balancer, Traffic(succeeded=count, redirected=redirected, refused=refused)


def has_only_successes(probe: Probe) -> bool:
    """Whether all requests of its last rounds got their usual answer."""
    return probe.is_answered_as_usual and not probe.traffic.failed
