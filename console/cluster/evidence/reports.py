"""What one node has reported so far, in bounded memory: errors are counted, and only the newest of a kind is kept."""

from collections import Counter, deque
from collections.abc import Iterable
from datetime import datetime, timedelta

from msgspec.structs import replace

from console.base.values.duration import format_measured_duration
from console.base.values.text import inflect, pluralize
from console.cluster.evidence.clues import Clue, ClueKind, HostClues, Resource
from console.cluster.evidence.grouping import GroupKey, make_group_key
from console.cluster.evidence.log_entries import LogEntry, LogExcerpt
from console.cluster.evidence.novelty import Occurrences
from console.cluster.snapshot.inspection import MemberOperations, RunningOperation

MAX_TALLIES = 300
MAX_TIMES = 1000
MAX_EXACT_TIMES = 100
MAX_PEERS = 20
MIN_SLOW_OPERATION_S = 0.2
STATE_LIFETIME = timedelta(seconds=20)
"""How long a measured state is kept. One reading can fall between two slow operations or two full queues."""


class ErrorTally:
    """The times at which one node has logged one kind of error."""

    def __init__(self, entry: LogEntry, location: str) -> None:
        self.newest = entry
        self.location = location
        self.request = entry.request
        """The request that all entries are about; empty if the requests differ."""
        self.newest_by_peer: dict[str, LogEntry] = {}
        self.exact_times: deque[datetime] = deque(maxlen=MAX_EXACT_TIMES)
        """The exact times of the newest entries. A cause and its effects are often logged in the same second."""
        self._count_by_second: Counter[datetime] = Counter()

    @property
    def occurrences(self) -> Occurrences:
        return sorted(self._count_by_second.items())

    @property
    def count(self) -> int:
        return self._count_by_second.total()

    def add(self, entry: LogEntry) -> None:
        self.newest = entry
        self.exact_times.append(entry.at)
        if entry.request != self.request:
            self.request = ""
        if entry.peer:
            self.newest_by_peer.pop(entry.peer, None)
            self.newest_by_peer[entry.peer] = entry
            if len(self.newest_by_peer) > MAX_PEERS:
                del self.newest_by_peer[next(iter(self.newest_by_peer))]
        self._count_by_second[entry.at.replace(microsecond=0)] += 1
        if len(self._count_by_second) > MAX_TIMES:
            self._merge_closest_times()

    def _merge_closest_times(self) -> None:
        """Join the closest times, to save memory. The total, the first and last time, and the long pauses stay."""
        times = sorted(self._count_by_second)
        pairs = sorted(zip(times[::2], times[1:-1:2], strict=False), key=lambda pair: pair[1] - pair[0])
        for earlier, later in pairs[: MAX_TIMES // 4]:
            self._count_by_second[earlier] += self._count_by_second.pop(later)


class NodeReport:
    """The errors, clues and slow operations of one node."""

    def __init__(self) -> None:
        self.tallies: dict[GroupKey, ErrorTally] = {}
        """Each kind of error, in the order in which they were first logged."""
        self.logs: dict[str, LogExcerpt] = {}
        """The result of the latest read of each log, without entries, by location."""
        self.positions: dict[str, str] = {}
        self.known_since: dict[str, datetime | None] = {}
        """How far back the first read of each log has reached, by location; None if it was complete."""
        self.logs_read_at: datetime | None = None
        self.requests: deque[LogEntry] = deque(maxlen=MAX_TIMES)
        """The newest entries on slow or failed requests, without their texts."""
        self.clue_problem = ""
        self.slow_operation_count = 0
        """The most slow operations that have run at the same time."""
        self._events: list[Clue] = []
        self._states: dict[tuple[object, ...], tuple[datetime, Clue]] = {}

    @property
    def clues(self) -> list[Clue]:
        return [*self._events, *(clue for _, clue in self._states.values())]

    def find_tallies_in_logs_of(self, program: str) -> dict[GroupKey, ErrorTally]:
        locations = {location for location, log in self.logs.items() if log.source == program}
        return {key: tally for key, tally in self.tallies.items() if tally.location in locations}

    def add_logs(self, excerpts: Iterable[LogExcerpt], now: datetime) -> None:
        self.logs_read_at = now
        self.logs = {}
        for excerpt in excerpts:
            self.logs[excerpt.location] = replace(excerpt, entries=())
            if not excerpt.problem:
                self.positions[excerpt.location] = excerpt.position
                self.known_since.setdefault(excerpt.location, excerpt.complete_since)
            for entry in excerpt.entries:
                if entry.is_problem:
                    self._add_entry(entry, excerpt.location)
        self._drop_rare_errors()

    def add_clues(self, result: HostClues, now: datetime) -> None:
        self.clue_problem = result.problem
        if not result.problem:
            lasting = Resource.SPACE, Resource.INODES  # a reading cannot miss these
            self._states = {key: state for key, state in self._states.items() if state[1].resource not in lasting}
            self._events = [clue for clue in result.clues if clue.kind is not ClueKind.RESOURCE]
        self._add_states((clue for clue in result.clues if clue.kind is ClueKind.RESOURCE), now)

    def add_operations(self, result: MemberOperations, now: datetime) -> None:
        groups: dict[tuple[str, str], list[RunningOperation]] = {}
        for operation in result.operations:
            if operation.duration_s >= MIN_SLOW_OPERATION_S:
                groups.setdefault((operation.command, operation.collection), []).append(operation)
        self.slow_operation_count = max(self.slow_operation_count, sum(map(len, groups.values())))
        # Of several kinds, the one that waits for no lock and has taken most time holds up the others.
        ranked = sorted(groups.values(), key=lambda group: (group[0].waits_for_lock, -sum(o.duration_s for o in group)))
        self._add_states((_describe_operations(group, now) for group in ranked[:1]), now)

    def _add_entry(self, entry: LogEntry, location: str) -> None:
        key = make_group_key(entry)
        if key not in self.tallies:
            self.tallies[key] = ErrorTally(entry, location)
        self.tallies[key].add(entry)
        if entry.request and entry.client:
            self.requests.append(replace(entry, text="", message=""))

    def _drop_rare_errors(self) -> None:
        """Limit the number of tallies.

        Old single entries go first, because a forgotten steady error would seem new at its next entry.
        """
        by_importance = sorted(self.tallies.items(), key=lambda item: (item[1].count > 1, item[1].newest.at))
        newest = {key for key, _ in sorted(by_importance, key=lambda item: item[1].newest.at)[-MAX_TALLIES // 2 :]}
        for key in [key for key, _ in by_importance if key not in newest][: -MAX_TALLIES // 2]:
            del self.tallies[key]

    def _add_states(self, clues: Iterable[Clue], now: datetime) -> None:
        self._states |= {(clue.kind, clue.subject, clue.resource): (now, clue) for clue in clues}
        self._states = {key: state for key, state in self._states.items() if now - state[0] <= STATE_LIFETIME}


def _describe_operations(operations: list[RunningOperation], now: datetime) -> Clue:
    """Return a clue on slow operations of one kind, without any value of their queries.

    Example: `4 find operations on shop.history (COLLSCAN) have run for up to 2.1 s`.
    """
    longest = max(operations, key=lambda operation: operation.duration_s)
    number = len(operations)
    plan = f" ({longest.plan.partition(' ')[0]})" if longest.plan else ""
    subject = f"{pluralize(number, f'{longest.command} operation')} on {longest.collection}{plan}"
    verb = f"{inflect(number, 'has', 'have')} {'waited for a lock' if longest.waits_for_lock else 'run'}"
    text = f"{subject} {verb} for {inflect(number, '', 'up to ')}{format_measured_duration(longest.duration_s)}"
    newest_start = now - timedelta(seconds=min(operation.duration_s for operation in operations))
    return Clue(kind=ClueKind.OPERATION, source="running operations", subject="", text=text, at=newest_start)
