"""Adds evidence to the snapshots of a monitor. While the cluster is healthy, this reads and loads nothing."""

import asyncio
import time
from collections.abc import Callable
from datetime import UTC, datetime, timedelta

from msgspec.structs import replace

from console.base.system.key_priority import KEY_PRIORITY
from console.base.system.tasks import TaskOwner, report_failure
from console.cluster.findings.finding import affects_verdict, get_layer
from console.cluster.snapshot import Finding, Snapshot
lazy from console.watch.inspection.evidence import EvidenceGatherer, EvidenceSource

MAX_CAUSES = 3
MARGIN_CODES = ("last-serving-server", "no-spare-vote")
"""The findings on a lost margin, for which no host is asked.

If a fault has used up the margin, that fault is the cause. Otherwise it was planned, and nothing fails.
"""
FIRST_FINDINGS_TIME = timedelta(seconds=6)
"""The time after the start in which a finding may be much older than it seems. Counters need a few reads."""
ANSWER_DELAY_S = 0.5
"""How long new evidence waits, so that answers which arrive together cause one new snapshot."""
ONE_SHOT_TIMEOUT_S = 5.0


class Investigation:
    """Gathers the evidence on the causes in a monitor's snapshots.

    It calls `publish` when there is something new to show.
    """

    def __init__(self, source: EvidenceSource, tasks: TaskOwner, publish: Callable[[], object]) -> None:
        self._source = source
        self._tasks = tasks
        self._publish = publish
        self._gatherer: EvidenceGatherer | None = None
        self._started_at: datetime | None = None
        self._pending_publication: asyncio.Task[None] | None = None

    def observe(self, snapshot: Snapshot) -> None:
        """Ask the hosts about the causes in this snapshot, without waiting for them."""
        try:
            self._update(snapshot)
        except Exception as error:  # noqa: BLE001 - the verdict must be shown without evidence too
            report_failure("choosing evidence", error)

    def _update(self, snapshot: Snapshot) -> None:
        self._started_at = self._started_at or snapshot.at
        causes = _list_causes(snapshot)
        if causes and self._gatherer is None:
            self._gatherer = EvidenceGatherer(self._source, self._tasks, self._publish_soon)
        if self._gatherer:
            self._gatherer.update(causes, snapshot, is_time_known=snapshot.at - self._started_at > FIRST_FINDINGS_TIME)
            if len(self._gatherer.evidence) < len(causes):  # an idle console would not look again for 5 s
                self._publish_soon()

    def add_evidence(self, snapshot: Snapshot) -> Snapshot:
        return replace(snapshot, evidence=self._gatherer.evidence) if self._gatherer else snapshot

    async def wait_for_evidence(self, snapshot: Snapshot) -> Snapshot:
        """Return the snapshot with what the hosts answer within a few seconds, for a command that then ends."""
        self.observe(snapshot)
        end_s = time.monotonic() + ONE_SHOT_TIMEOUT_S
        while self._gatherer:
            has_waited = await self._gatherer.wait_for_answers(end_s - time.monotonic())
            self.observe(replace(snapshot, at=datetime.now(UTC)))  # an answer may name another host to ask
            if not has_waited or time.monotonic() >= end_s:
                break
        return self.add_evidence(snapshot)

    def _publish_soon(self) -> None:
        async def publish_later() -> None:
            await asyncio.sleep(ANSWER_DELAY_S)
            await KEY_PRIORITY.give_way()
            self._pending_publication = None
            self._publish()

        self._pending_publication = self._pending_publication or self._tasks.start("showing evidence", publish_later())


def _list_causes(snapshot: Snapshot) -> list[Finding]:
    """The most important faults of the cluster itself."""
    faults = (f for f in snapshot.findings if not f.cause and get_layer(f) and affects_verdict(f))
    return [finding for finding in faults if not _is_explained(finding, snapshot)][:MAX_CAUSES]


def _is_explained(finding: Finding, snapshot: Snapshot) -> bool:
    """Whether a finding needs no evidence.

    After `move-address`, the logs of the former holder have only the errors of the fault that led to it.
    """
    is_left_stopped = finding.code == "failover-unavailable" and snapshot.find_planned_stop(finding.subject) is not None
    return is_left_stopped or finding.code in MARGIN_CODES
