"""A session whose nodes have logs, at the fixed time of its snapshot."""

import asyncio
from datetime import timedelta

from msgspec.structs import replace

from console.cluster.evidence.log_entries import LogExcerpt
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.evidence import Evidence, Quote
from console.ports.protocols import LogRequest
from console.presentation.card import list_causes
from tests.cluster.logged import CAUSE, FAULT_AGE_S, make_site_logs
from tests.cluster.pictures import AT, failing
from tests.memory import WORLDS_BY_NAME, World
from tests.tui.fakes import StillSession

CENTURY_S = 100 * 365 * 86400.0


def failing_with_evidence() -> Snapshot:
    snapshot = failing("app2")
    first_at = AT - timedelta(seconds=FAULT_AGE_S)
    quote = Quote(source="nginx", text=CAUSE, nodes=("app2",), count=41, first_at=first_at, earlier_count=0)
    evidence = Evidence(finding=list_causes(snapshot)[0].key, onset=first_at - timedelta(seconds=5), quotes=(quote,))
    return replace(snapshot, evidence=(evidence,))


class LoggingSession(StillSession):
    def __init__(self, snapshot: Snapshot | None = None) -> None:
        self.world = WORLDS_BY_NAME["still"] = World()
        super().__init__(snapshot or failing_with_evidence())
        del WORLDS_BY_NAME["still"]
        self.world.log_entries = make_site_logs(AT)
        self.hanging: dict[str, asyncio.Event] = {}
        """These nodes answer when their event is set."""
        self.cut_nodes: set[str] = set()
        """Only the last ten seconds of their logs are read."""
        self._read_logs = self.plugins.host_facts.read_logs  # type: ignore[union-attr]
        self.plugins.host_facts.read_logs = self._answer  # type: ignore[union-attr]

    async def _answer(self, request: LogRequest) -> list[LogExcerpt]:
        if event := self.hanging.get(request.node):
            await event.wait()
        [log] = await self._read_logs(replace(request, period_s=CENTURY_S))
        if request.node in self.cut_nodes:
            since = AT - timedelta(seconds=10)
            entries = tuple(entry for entry in log.entries if entry.at >= since)
            log = replace(log, source="nginx", entries=entries, complete_since=since, skipped_bytes=48_000_000)
        return [log]
