"""Injects one fault into a healthy cluster, while clients use it and a console is open."""

import time
from collections.abc import Callable, Sequence
from dataclasses import KW_ONLY, dataclass
from typing import Any

from tests.outages.clients import Attempt, summarize
from tests.outages.cluster import Cluster, Setup, start_cluster
from tests.outages.judgement import GRACE_S, Cause, find_shown_since, select_overdue
from tests.outages.machine import wait_for
from tests.outages.product import Reading, open_console, run_command
from tests.outages.results import Count, Measure, Result

WARM_UP_S = 3.0
REST_DEADLINE_S = 150.0
CAUSE_DEADLINE_S = 30.0
WARNING_DEADLINE_S = 100.0
"""What changes slowly, such as a certificate, may be read only once a minute."""


@dataclass(frozen=True)
class Fault:
    name: str
    setup: Setup
    inject: Callable[[Cluster], object]
    cause: Cause
    """Follows from the fault, never from what Watchkeeper shows."""
    _: KW_ONLY
    harmful: bool = True
    """Clients fail; otherwise it is a risk that needs a warning."""
    after_rest: bool = False
    """It begins when the console reads less often, after a minute without a change."""
    unattended_s: float = 0.0
    """For how long nobody follows the card."""

    @property
    def question(self) -> str:
        return "requests" if self.setup.pool else "writes"

    def prepare(self, cluster: Cluster) -> tuple[list[Attempt], list[Reading]]:
        """Start the clients and a console, and wait until both find the cluster healthy."""
        attempts = cluster.start_clients()
        readings = cluster.machine.cleanup.enter_context(open_console(cluster.file))
        time.sleep(WARM_UP_S)
        if self.after_rest:
            assert wait_for(lambda: readings[-1].resting, REST_DEADLINE_S), "the console did not come to rest"
            time.sleep(GRACE_S)
        assert wait_for(lambda: attempts and not attempts[-1].failed), f"before the fault: {summarize(attempts)}"
        verdicts = ("HEALTHY", "DEGRADED") if cluster.members.setup.lacks_redundancy else ("HEALTHY",)
        assert wait_for(lambda: readings[-1].verdict in verdicts), f"before the fault: {readings[-1]}"
        attempts.clear()
        return attempts, readings

    def run(self) -> Result:
        with start_cluster(self.setup) as cluster:
            attempts, readings = self.prepare(cluster)
            start_s = time.monotonic()
            self.inject(cluster)
            end_s = time.monotonic() + (CAUSE_DEADLINE_S if self.harmful else WARNING_DEADLINE_S)
            if self.harmful:
                assert wait_for(lambda: any(a.failed for a in attempts), CAUSE_DEADLINE_S), "no client failed"
                time.sleep(GRACE_S)
            wait_for(lambda: self.cause.is_first_in(readings[-1]), end_s - time.monotonic())
            exit_code, document = run_command(cluster.file, "check")
            check = Reading.parse(document)
            time.sleep(1.0)  # shows whether clients still failed when `check` answered
            return self._judge(start_s, list(attempts), list(readings), check, exit_code)

    def _judge(
        self, start_s: float, attempts: Sequence[Attempt], readings: Sequence[Reading], check: Reading, exit_code: int
    ) -> Result:
        shown_s = find_shown_since(self.cause, readings)
        moments = {
            "first failure": next((attempt.ended_s for attempt in attempts if attempt.failed), None),
            "not HEALTHY": next((r.at_s for r in readings if r.at_s > start_s and r.verdict != "HEALTHY"), None),
            "cause first": shown_s,
        }
        details = {
            "clients": summarize(attempts),
            "console": str(readings[-1]),
            "message": readings[-1].findings[0].message if readings[-1].findings else "",
            "check": f"{check}, exit code {exit_code}",
            "after": ", ".join(f"{at_s - start_s:.1f} s {label}" for label, at_s in moments.items() if at_s),
        }
        if shown_s is None:
            details |= {"expected": str(self.cause), "findings": ", ".join(map(str, readings[-1].findings))}
        if not self.harmful:
            return Result(self.name, details, [Count(Measure.MISSED_WARNING, shown_s is None)])
        overdue = select_overdue(readings, attempts) + select_overdue([check], attempts)
        counts = [
            Count(Measure.FALSE_HEALTHY, any(reading.verdict == "HEALTHY" for reading in overdue)),
            Count(Measure.FALSE_YES, any(reading.answers[self.question] == "yes" for reading in overdue)),
            Count(Measure.WRONG_CAUSE, shown_s is None),
            Count(Measure.WRONG_CAUSE_IN_CHECK, not self.cause.is_first_in(check)),
        ]
        return Result(self.name, details, counts)


class Catalogue(list[Fault]):
    def add(self, setup: Setup, code: str, *nodes: str, **options: Any) -> Callable:
        """Declare a function as a fault with this cause. The options are fields of `Fault`."""

        def declare(inject: Callable[[Cluster], None]) -> Callable[[Cluster], None]:
            name = inject.__name__.replace("_", "-")
            self.append(Fault(name, setup, inject, Cause(code, nodes), **options))
            return inject

        return declare
