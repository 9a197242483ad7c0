"""Keeps what was read from logs in bounded memory. Each limit is shared so that a flood only displaces itself."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from typing import NamedTuple

from console.cluster.evidence import novelty
from console.cluster.evidence.grouping import GroupKey, make_group_key
from console.cluster.evidence.log_entries import LogEntry, LogExcerpt

MAX_GROUPS_PER_NODE = 100
MAX_COMPLETE_ENTRIES_PER_NODE = 500
MAX_COMPLETE_ENTRIES_PER_GROUP = 100
"""The most complete entries that are kept of one group on one node."""
MAX_TIMES_PER_NODE = 10_000
MAX_MERGED_ENTRIES = 2000


class NodeEntry(NamedTuple):
    """An entry with the node that has logged it."""

    node: str
    entry: LogEntry


class CountedEntries:
    """The entries of one group on one node: the newest are complete, and all are counted by the second."""

    def __init__(self, known_since: datetime) -> None:
        self.known_since = known_since
        """The time back to which its log was read."""
        self.complete: list[LogEntry] = []
        self.occurrences: novelty.Occurrences = ()

    @property
    def count(self) -> int:
        return novelty.count(self.occurrences)

    def extend(self, entries: Sequence[LogEntry]) -> None:
        counts = Counter(dict(self.occurrences))
        counts.update(entry.at.replace(microsecond=0) for entry in entries)
        self.occurrences = sorted(counts.items())
        self.complete = sorted([*self.complete, *entries], key=lambda entry: entry.at)

    def trim(self, since: datetime, group_count: int) -> None:
        """Keep its share of the limits of a node with so many groups. Longer steps of time leave the count exact."""
        _, self.occurrences = novelty.split_at(self.occurrences, since)
        step = timedelta(seconds=1)
        while len(self.occurrences) > MAX_TIMES_PER_NODE // group_count:
            step *= 2
            first_at = self.occurrences[0][0]
            counts: Counter[datetime] = Counter()
            for at, number in self.occurrences:
                counts[at - (at - first_at) % step] += number
            self.occurrences = list(counts.items())
        limit = min(self.count, MAX_COMPLETE_ENTRIES_PER_GROUP, MAX_COMPLETE_ENTRIES_PER_NODE // group_count)
        del self.complete[: max(0, len(self.complete) - limit)]


CountedGroups = Mapping[GroupKey, Mapping[str, CountedEntries]]
"""The entries of each group, by node."""


class ErrorBuffer:
    """The groups of the errors and warnings in a period that ends now."""

    def __init__(self, period_s: float) -> None:
        self.dropped_counts: Counter[str] = Counter()
        """The number of entries in the groups for which there was no room, by node."""
        self._period_s = period_s
        self._entries: dict[str, dict[GroupKey, CountedEntries]] = {}
        self._first_read_since: dict[tuple[str, str], datetime | None] = {}
        """The `complete_since` of each log's first read, by node and location.

        A later gap does not make that past unknown.
        """

    def add(self, excerpts: Iterable[LogExcerpt], now: datetime) -> None:
        since = now - timedelta(seconds=self._period_s)
        logs = [log for log in excerpts if log.entries or not log.problem]
        for log in logs:
            self._add_log(log, since)
        for node in {log.node for log in logs}:
            self._trim(node, since)

    def list_groups(self) -> CountedGroups:
        """Return the entries of each group, by node. They are valid until the next `add`."""
        groups: dict[GroupKey, dict[str, CountedEntries]] = {}
        for node in sorted(self._entries):
            for key, entries in self._entries[node].items():
                groups.setdefault(key, {})[node] = entries
        return groups

    def list_complete_entries(self, key: GroupKey) -> list[NodeEntry]:
        """Return the complete entries of one group from all nodes, the oldest first."""
        return merge_by_time((node, by_key[key].complete) for node, by_key in self._entries.items() if key in by_key)

    def _add_log(self, log: LogExcerpt, since: datetime) -> None:
        known_since = self._first_read_since.setdefault((log.node, log.location), log.complete_since) or since
        added: dict[GroupKey, list[LogEntry]] = {}
        for entry in log.entries:
            if entry.is_problem and entry.at >= since:
                added.setdefault(make_group_key(entry), []).append(entry)
        by_key = self._entries.setdefault(log.node, {})
        for key, entries in added.items():
            by_key.setdefault(key, CountedEntries(known_since)).extend(entries)

    def _trim(self, node: str, since: datetime) -> None:
        """Keep the groups of a node within its limits.

        Messages that came only once are dropped first: an attacker causes one for each user name that it tries.
        """
        by_key = self._entries[node]
        ranked = sorted(by_key, key=lambda key: (by_key[key].count > 1, by_key[key].complete[-1].at), reverse=True)
        for rank, key in enumerate(ranked):
            by_key[key].trim(since, min(len(ranked), MAX_GROUPS_PER_NODE))
            if not by_key[key].occurrences:
                del by_key[key]
            elif rank >= MAX_GROUPS_PER_NODE:
                self.dropped_counts[node] += by_key.pop(key).count


class LineBuffer:
    """The newest entries of each log."""

    def __init__(self) -> None:
        self.dropped_counts: Counter[str] = Counter()
        """The number of entries for which there was no room, by node."""
        self._entries: dict[tuple[str, str], list[LogEntry]] = {}
        """The entries of each log, by node and location."""

    def add(self, excerpts: Iterable[LogExcerpt]) -> None:
        """Add new entries, and drop the oldest ones that do not fit.

        Each log has the same share of the room; long logs get what short ones do not need.
        """
        for log in excerpts:
            self._entries.setdefault((log.node, log.location), []).extend(log.entries)
        room = MAX_MERGED_ENTRIES
        shortest_first = sorted(self._entries.items(), key=lambda item: len(item[1]))
        for index, ((node, _), entries) in enumerate(shortest_first):
            excess = len(entries) - room // (len(shortest_first) - index)
            if excess > 0:
                del entries[:excess]
                self.dropped_counts[node] += excess
            room -= len(entries)

    def list_entries(self) -> list[NodeEntry]:
        return merge_by_time((node, entries) for (node, _), entries in self._entries.items())


def merge_by_time(logs: Iterable[tuple[str, Sequence[LogEntry]]]) -> list[NodeEntry]:
    """The entries of these nodes, the oldest first."""
    merged = (NodeEntry(node, entry) for node, entries in logs for entry in entries)
    return sorted(merged, key=lambda item: (item.entry.at, item.node))
