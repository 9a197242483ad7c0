"""The result of one measured change, and the file with the newest results of a cluster."""

import hashlib
from datetime import datetime
from pathlib import Path
from typing import Literal

import msgspec
from msgspec import field

from console.base.system.files import read_limited, write_atomically
from console.base.values.immutable import Immutable
from console.cluster.readiness.report import Drill

STEP_DOWN_ACTION = "step-down"
"""The action that is measured also outside a drill."""
RESULTS_DIR = "drills"
MAX_RESULTS_PER_ACTION = 20
PAUSED_SERVICE_BY_ACTION = {"step-down": "writes", "stop": "requests", "move-address": "requests"}
MAX_FILE_BYTES = 2**20


class ProbeResult(Immutable, kw_only=True):
    """What the probes of requests, or that of writes, got during a change."""

    sent_count: int = field(name="sent")
    failed_count: int = field(name="failed")
    longest_outage_s: float = field(name="gap_s")
    """The longest time from one success to the next."""
    has_recovered: bool = True
    """Whether a success followed the change. If none did, the real gap is longer."""


class DrillResult(Immutable, kw_only=True):
    """One measured change. A figure that is None was not measured."""

    at: datetime
    action: str
    target: str
    write_probe: ProbeResult | None = field(default=None, name="writes")
    request_probe: ProbeResult | None = field(default=None, name="requests")
    primary_gap_s: float | None = None
    balancer_request_count: int | None = field(default=None, name="counted_requests")
    """The requests that the load balancers counted. They also count `balancer_failure_count`."""
    balancer_failure_count: int | None = field(default=None, name="counted_failures")


class _ResultFile(msgspec.Struct):
    version: Literal[1]
    results: list[DrillResult]


class DrillHistory:
    """The newest results of one cluster. Plans read this small file, because a search of the journal can take long."""

    def __init__(self, state_dir: Path, cluster: str) -> None:
        self.path = state_dir / RESULTS_DIR / f"{hashlib.sha256(cluster.encode()).hexdigest()[:16]}.json"

    def list_results(self, action: str) -> list[DrillResult]:
        """Return the results of an action, newest first; empty if the file is missing or damaged."""
        return [result for result in self._read() if result.action == action]

    def list_takeovers(self) -> list[Drill]:
        """The gaps that a probe has measured to their end, the newest first."""
        drills = []
        for result in sorted(self._read(), key=lambda result: result.at.timestamp(), reverse=True):
            service = PAUSED_SERVICE_BY_ACTION.get(result.action)
            probe = result.write_probe if service == "writes" else result.request_probe
            if service and probe and probe.has_recovered:
                drills.append(Drill(result.action, result.target, service, probe.longest_outage_s, result.at))
        return drills

    def add(self, result: DrillResult) -> None:
        """Store a result, and drop the oldest of its action beyond the limit. Raises OSError."""
        others = [earlier for earlier in self._read() if earlier.action != result.action]
        results = [result, *self.list_results(result.action)][:MAX_RESULTS_PER_ACTION]
        self.path.parent.mkdir(mode=0o700, exist_ok=True)
        write_atomically(self.path, msgspec.json.encode(_ResultFile(1, results + others)), sync=False)

    def _read(self) -> list[DrillResult]:
        try:
            return msgspec.json.decode(read_limited(self.path, MAX_FILE_BYTES), type=_ResultFile).results
        except OSError, ValueError, RecursionError:
            return []
