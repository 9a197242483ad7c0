"""The hosts of a replay: they answer the questions for evidence with what was recorded."""

import asyncio
from collections import defaultdict
from collections.abc import Mapping
from types import SimpleNamespace

from msgspec.structs import replace

from console.cluster.evidence.clues import HostClues
from console.cluster.evidence.log_entries import LogExcerpt
from console.cluster.snapshot.inspection import MemberOperations


class RecordedHosts:
    """A question waits until its node has an answer that was not given yet."""

    def __init__(self) -> None:
        self._logs: dict[str, list[LogExcerpt]] = {}
        """By node, with the entries of all reads so far."""
        self._clues: dict[str, HostClues] = {}
        self._operations: dict[str, MemberOperations] = {}
        self._news: dict[tuple[str, str], asyncio.Event] = defaultdict(asyncio.Event)

    def add_logs(self, node: str, excerpts: list[LogExcerpt], continued: list[str]) -> None:
        """`continued` are the locations whose read began where the previous one had ended."""
        earlier = {log.location: log.entries for log in self._logs.get(node, ()) if log.location in continued}
        self._logs[node] = [replace(log, entries=earlier.get(log.location, ()) + log.entries) for log in excerpts]
        self._news["logs", node].set()

    def set_clues(self, clues: HostClues) -> None:
        self._clues[clues.node] = clues
        self._news["clues", clues.node].set()

    def set_operations(self, operations: MemberOperations) -> None:
        self._operations[operations.member] = operations
        self._news["operations", operations.member].set()

    async def read_node_logs(
        self, _plugins: object, node: str, *, positions: Mapping[str, str], **_: object
    ) -> tuple[LogExcerpt, ...]:
        await self._wait_for_news("logs", node)
        return tuple(
            replace(log, entries=log.entries[int(positions.get(log.location, 0)) :], position=str(len(log.entries)))
            for log in self._logs[node]
        )

    def make_clue_reader(self, _plugins: object, node: str, _period_s: float) -> SimpleNamespace:
        async def read(*_: object) -> HostClues:
            await self._wait_for_news("clues", node)
            return self._clues[node]

        return SimpleNamespace(read=read)

    async def read_operations(self, _plugins: object, _snapshot: object, member: str) -> list[MemberOperations]:
        await self._wait_for_news("operations", member)
        return [self._operations[member]]

    async def _wait_for_news(self, topic: str, node: str) -> None:
        await self._news[topic, node].wait()
        self._news[topic, node].clear()
