"""Keeps a runbook from ending as done while probes of the site fail again and again.

The counters may lack these failures, and the verdict forgets each of them with the next success.

Example: after an update, the load balancer rejects some answers, and skips all servers for seconds. One probe in ten
fails, so the run is incomplete. A probe that has failed once, at a move of the address, only delays the end.
"""

import time
from math import inf

from console.cluster.snapshot import Probe, Snapshot

CLEARING_S = 10.0
"""The time without a failed probe after which earlier failures have ended."""
MAX_CLEARING_WAIT_S = 30.0


class ProbeFailures:
    """The failures of the site's probes during a run. A probe that has never worked is no evidence."""

    def __init__(self, snapshot: Snapshot) -> None:
        self._failed_counts = {probe.name: probe.outcomes.failed for probe in snapshot.probes}
        self._failed_s = -inf
        self._failed_name = ""

    def add(self, snapshot: Snapshot) -> None:
        for probe in filter(self._has_failed_again, snapshot.probes):
            self._failed_counts[probe.name] = probe.outcomes.failed
            self._failed_s = time.monotonic()
            self._failed_name = probe.name

    def describe(self) -> str | None:
        """Return a sentence on the failures; None if they have ended."""
        if time.monotonic() - self._failed_s >= CLEARING_S:
            return None
        return f"Test requests to {self._failed_name} keep failing. `watchkeeper logs` may show the cause"

    def _has_failed_again(self, probe: Probe) -> bool:
        is_evidence = not probe.balancer and probe.outcomes.succeeded > 0
        return is_evidence and probe.outcomes.failed > self._failed_counts.get(probe.name, 0)
