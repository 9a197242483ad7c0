"""Reads the logs of many nodes, each at its own pace, and knows what is missing."""

import asyncio
from collections.abc import Callable, Collection, Sequence
from datetime import datetime
from itertools import chain, zip_longest
from typing import NamedTuple, Protocol

from msgspec.structs import replace

from console.cluster.evidence.log_entries import LogExcerpt
from console.cluster.findings.finding import is_tip
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.machines import list_neighbours
from console.watch.inspection.logs import FOLLOW_INTERVAL_S
from console.watch.inspection.node_logs import read_node_logs
from console.watch.instances.plugin_instances import PluginInstances

DEFAULT_PERIOD_S = 900.0
MAX_ASKED_NODES = 24

ExcerptHandler = Callable[[Sequence[LogExcerpt]], object]
"""A function that is called with each answer of a node."""


class OpenCluster(Protocol):
    """What a reader of logs needs of a monitor. Its plugins and secrets change with its cluster file."""

    plugins: PluginInstances

    @property
    def secrets(self) -> Collection[str]: ...
    @property
    def snapshot(self) -> Snapshot: ...


class NodeSample(NamedTuple):
    """The nodes to ask, and the number of the others."""

    names: tuple[str, ...]
    unasked_count: int = 0


class LogGap(NamedTuple):
    """Entries of a log that a limit has left out."""

    node: str
    source: str
    before: datetime | None
    size_bytes: int
    """How much was left out; 0 if that is unknown."""


def choose_nodes(snapshot: Snapshot, selected: str = "") -> NodeSample:
    """Return the nodes whose logs are read: all in use, or in a large cluster the selected one and those in trouble.

    The tiers take turns, because the cause of 1,000 failing servers is often in the log of one member.
    """
    findings = [finding for finding in snapshot.findings if not is_tip(finding)]
    subjects = {name for finding in findings for name in (finding.subject.partition("/")[0], *finding.nodes)}
    quoted = {node for evidence in snapshot.evidence for quote in evidence.quotes for node in quote.nodes}
    serving = {server.name for server in snapshot.app_servers if server.is_serving}

    def rank(name: str) -> tuple[bool, ...]:
        return name != selected, name not in quoted, name not in subjects, name in serving

    tiers = (snapshot.app_servers, snapshot.replica_set.members, snapshot.managed_balancers)
    turns = zip_longest(*(sorted((node.name for node in tier), key=rank) for tier in tiers))
    names = list(dict.fromkeys(filter(None, chain([selected], *turns))))
    return NodeSample(tuple(names[:MAX_ASKED_NODES]), len(names[MAX_ASKED_NODES:]))


class ClusterLogReader:
    """Reads the logs of some nodes, and passes on each entry once, however often it reads.

    It keeps no entries itself.
    """

    def __init__(self, cluster: OpenCluster, sample: NodeSample, period_s: float, *, problems_only: bool) -> None:
        self.sample = sample
        self.period_s = period_s
        self.awaited_nodes = set(sample.names)
        """The nodes that have not answered since `read` was called."""
        self.gaps: dict[tuple[str, str], LogGap] = {}
        """What is missing in each log, by node and location."""
        self._cluster = cluster
        self._problems_only = problems_only
        self._positions: dict[str, dict[str, str]] = {node: {} for node in sample.names}
        self._answers: dict[str, list[LogExcerpt]] = {node: [] for node in sample.names}
        """The last answer of each node, without its entries."""

    @property
    def read_logs(self) -> list[LogExcerpt]:
        return [log for log in chain(*self._answers.values()) if not log.problem]

    @property
    def unread_logs(self) -> list[LogExcerpt]:
        return [log for log in chain(*self._answers.values()) if log.problem]

    async def read(self, handle: ExcerptHandler, *, follow: bool = False) -> None:
        """Read what was added since the last call; with `follow` until it is cancelled. No node waits for another."""

        async def read_node(node: str) -> None:
            handle(await self._read_once(node))
            while follow:
                await asyncio.sleep(FOLLOW_INTERVAL_S)
                handle(await self._read_once(node))

        self.awaited_nodes = set(self.sample.names)
        try:
            async with asyncio.TaskGroup() as tasks:
                for node in self.sample.names:
                    tasks.create_task(read_node(node))
        except ExceptionGroup as errors:  # callers expect the error of `handle` itself, such as a closed pipe
            raise errors.exceptions[0] from None

    async def _read_once(self, node: str) -> Sequence[LogExcerpt]:
        excerpts = await read_node_logs(
            self._cluster.plugins,
            node,
            period_s=self.period_s,
            problems_only=self._problems_only,
            positions=self._positions[node],
            secrets=self._cluster.secrets,
            neighbours=list_neighbours(self._cluster.snapshot.nodes, node),
        )
        self._positions[node] |= {log.location: log.position for log in excerpts if log.position}
        self._answers[node] = [replace(log, entries=()) for log in excerpts]
        self.awaited_nodes.discard(node)
        for log in excerpts:
            if log.complete_since or log.skipped_bytes:
                earlier = self.gaps.get((node, log.location))
                size_bytes = log.skipped_bytes + (earlier.size_bytes if earlier else 0)
                self.gaps[node, log.location] = LogGap(node, log.source, log.complete_since, size_bytes)
        return excerpts
