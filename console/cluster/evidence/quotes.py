"""Chooses the errors that are quoted for a fault.

Invariant: no quote is better than an unrelated one. No code knows any message. An error is quoted if

1. it began or multiplied with the fault, and the healthy peers of its node have not had it all along; and
2. it recurs for as long as the failures do, or is among the last errors of a process that ended (last_errors.py).

`Rank` says which of several comes first. What other nodes log about a process that has ended is only a consequence.

Example: app2 fails since 03:14:05. All servers log a deprecation with each request, which is not new. A job on app2
logs one error at 03:14:01, which does not recur. nginx on app2 logs a missing socket with each request since 03:14:02:
that is quoted.

A console that is opened during a fault does not know when it began. Each error that is still being logged is then
judged from its own beginning. If neither that nor the peers speak for it, it is quoted only if it is about as frequent
as the failures, and is marked as doubtful.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime, timedelta
from heapq import merge
from typing import NamedTuple

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.cluster.evidence import novelty
from console.cluster.evidence.grouping import GroupKey
from console.cluster.evidence.last_errors import (
    CLOSE_TIME,
    SAME_FAILURE_TIME,
    ProcessEnd,
    date_errors_of_last_start,
    select_last_errors,
)
from console.cluster.evidence.log_entries import LogEntry
from console.cluster.evidence.novelty import Occurrences
from console.cluster.evidence.reports import ErrorTally, NodeReport
from console.cluster.evidence.scope import Scope
from console.cluster.snapshot.evidence import Quote

DETECTION_TIME = timedelta(seconds=30)
"""The longest time that health checks and counters need to notice a fault."""
SLOW_DETECTION_TIME = timedelta(minutes=2)
"""The longest time that they need with few requests.

An error from this time counts only if the peers do not have it.
"""
MIN_QUIET_TIME = timedelta(minutes=1)
"""How long before an error its log must be known, for the error to count as having begun."""
RECENT_TIME = timedelta(hours=1)
MAX_SECONDS_WITH_ERROR_PER_START = 4
"""In how many different seconds one start can log an error. Its workers log it at slightly different times."""
MAX_EXPECTED_ERRORS_PER_S = 1.0
"""The highest rate of errors that is expected, however many requests fail.

Only a few nodes are asked, and log services limit their rate.
"""


class Fault(Immutable, kw_only=True):
    """The fault for which evidence is chosen."""

    scope: Scope
    noticed_at: datetime
    """When it was noticed, or when its process ended."""
    is_time_known: bool
    """Whether it is known when the fault began; False if it was there when the console started."""
    ends: tuple[ProcessEnd, ...] = ()
    failing_at: datetime | None = None
    """When clients last failed on its nodes. Errors cease after that, as in a drain, although nothing is repaired."""
    failures_per_s: float | None = None
    return_count: int = 0
    first_noticed_at: datetime | None = None
    """When a fault that has returned was first noticed.

    `noticed_at` is then its latest return, which may have another cause.
    """
    now: datetime

    @property
    def onset(self) -> datetime:
        return self.noticed_at - DETECTION_TIME

    @property
    def has_ended_repeatedly(self) -> bool:
        """Whether a process is in a crash loop.

        The reason for one end is logged once. That for a series of failed starts is logged with each of them.
        """
        return any(end.restart_count >= novelty.MIN_REPEATS for end in self.ends)


class Rank(NamedTuple):
    """The order of relevant errors. The first field that differs decides, and False is better."""

    is_doubtful: bool
    is_routine: bool
    is_on_peers: bool
    is_about_other_node: bool
    """Whether the error is about another node.

    A load balancer that gets no answer knows less than the server that gives none.
    """
    is_warning: bool
    is_old: bool
    is_rare: bool
    distance_s: float
    """The time between the error and the beginning of the fault; 0 if they are close."""
    first_at: datetime
    """When it was first logged. A cause precedes its effects."""


class _NewError(NamedTuple):
    """An error that began or multiplied with the fault."""

    rank: Rank
    quote: Quote
    recurs: bool


class QuoteChooser:
    """Chooses the quotes for one fault from the reports of the nodes.

    `find_node` gives the name of the node at an address, if any.
    """

    def __init__(self, fault: Fault, reports: Mapping[str, NodeReport], find_node: Callable[[str], str]) -> None:
        self._fault = fault
        self._scope = fault.scope
        self._reports = reports
        self._find_node = find_node

    def list_quotes(self, *, with_weak_ones: bool) -> list[Quote]:
        """Return the quotes, the best first.

        A routine or doubtful error is quoted only `with_weak_ones`, and if there is no other.
        """
        judged = {key: self._judge(key, tallies) for key, tallies in self._group_tallies().items()}
        errors = {key: error for key, error in judged.items() if error}
        last_errors = self._find_last_errors(errors)
        recurring = [error for key, error in errors.items() if error.recurs and key not in last_errors]
        ranked = [*sorted(last_errors.values(), key=_get_rank), *sorted(recurring, key=_get_rank)]
        if strong := [error for error in ranked if not (error.rank.is_doubtful or error.rank.is_routine)]:
            return [error.quote for error in strong if not _is_side_effect(error, strong[0])]
        return [error.quote for error in ranked[:1] if with_weak_ones]

    def _find_last_errors(self, errors: Mapping[GroupKey, _NewError]) -> dict[GroupKey, _NewError]:
        """Return the errors with which processes have ended.

        They are ranked by their order in the last failure, which their first times do not show in a crash loop.
        """
        last_errors = {}
        for end in self._fault.ends:
            report = self._reports[end.node]
            entries = {key: _find_entry_of_end(tally, end) for key, tally in report.tallies.items() if key in errors}
            new_entries = {
                key: entry for key, entry in entries.items() if entry.level != "warning" or not errors[key].rank.is_old
            }
            own = report.find_tallies_in_logs_of(end.program)
            times = date_errors_of_last_start(own) if end.restart_count else {}
            for key in select_last_errors(end, new_entries, own) or select_last_errors(end, entries, own):
                rank = errors[key].rank._replace(distance_s=0.0, first_at=entries[key].at)
                if end.restart_count:  # chance decides which errors of a loop have multiplied just now
                    rank = rank._replace(is_old=False)
                if times and key in own:
                    rank = rank._replace(is_rare=key not in times, first_at=times.get(key, rank.first_at))
                last_errors[key] = errors[key]._replace(rank=rank)
        return last_errors

    def _group_tallies(self) -> dict[GroupKey, dict[str, ErrorTally]]:
        groups: dict[GroupKey, dict[str, ErrorTally]] = {}
        for node in self._scope.nodes:
            for key, tally in self._reports[node].tallies.items():
                if self._choose_entry(node, tally):
                    groups.setdefault(key, {})[node] = tally
        return groups

    def _choose_entry(self, node: str, tally: ErrorTally) -> LogEntry | None:
        """The newest entry; of a peer or a witness, the newest one about an affected node."""
        if node in self._scope.affected or node in self._scope.below:
            return tally.newest
        entries = reversed(tally.newest_by_peer.values())
        recent = (entry for entry in entries if entry.at >= self._fault.onset)
        return next((entry for entry in recent if self._find_node(entry.peer) in self._scope.affected), None)

    def _judge(self, key: GroupKey, tallies: Mapping[str, ErrorTally]) -> _NewError | None:
        """Return the error with its rank and its quote; None if it is not new."""
        fault = self._fault
        if max(tally.newest.at for tally in tallies.values()) < fault.noticed_at - RECENT_TIME:
            return None
        occurrences = list(merge(*(tally.occurrences for tally in tallies.values())))
        node, tally = max(tallies.items(), key=lambda item: (item[0] in self._scope.affected, item[1].newest.at))
        entry = self._choose_entry(node, tally) or tally.newest
        if entry.is_routine and not (entry.request or self._find_node(entry.peer)):
            return None  # such as the hints of each start
        is_warning = entry.level == "warning"
        is_own = node in self._scope.affected and not (is_warning and self._scope.is_primary)
        peers = dict(self._compare_peers(key, tally)) if is_own else {}
        is_on_peers = any(peers.values())
        is_only_here = bool(peers) and not is_on_peers
        new_since = self._find_onset(occurrences, is_only_here)
        onset = new_since or self._find_onset_of_repeated_crash(occurrences, entry, is_on_peers)
        if onset is None or (is_on_peers and not self._is_new_on_peers(key, onset)):
            return None

        before, since = novelty.split_at(occurrences, onset)
        if is_warning and is_on_peers and before:
            return None  # clients that connect again multiply the usual warnings everywhere
        first_at = since[0][0]
        is_rare = novelty.count(since) < novelty.MIN_REPEATS
        known_since = self._reports[node].known_since.get(tally.location)
        is_beginning_seen = known_since is None or first_at - known_since >= MIN_QUIET_TIME
        distance = min(abs(at - first_at) for at in (fault.noticed_at, fault.first_noticed_at) if at)
        # The tracebacks of a crash loop fill a read within a minute, and so hide their own beginning.
        is_of_loop = fault.has_ended_repeatedly and is_own and not (is_warning or entry.request)
        is_timely = (is_beginning_seen or is_of_loop) and distance <= RECENT_TIME
        if fault.is_time_known:
            is_doubtful = not (is_timely or is_only_here) or (is_rare and distance > SLOW_DETECTION_TIME)
        else:
            is_doubtful = is_rare or is_on_peers or not (is_only_here or (is_timely and not is_warning))
        if is_doubtful and (is_warning or not self._is_as_frequent_as_failures(since)):
            return None
        rank = Rank(
            is_doubtful=is_doubtful,
            is_routine=entry.is_routine,
            is_on_peers=is_on_peers,
            is_about_other_node=self._find_node(entry.peer) not in ("", node),
            is_warning=is_warning,
            is_old=new_since is None,
            is_rare=is_rare and (fault.has_ended_repeatedly or not fault.ends),
            distance_s=max(0.0, (distance - CLOSE_TIME).total_seconds()),
            first_at=first_at,
        )
        quote = Quote(
            source=entry.source,
            text=entry.message,
            nodes=tuple(name for name, tally in tallies.items() if tally.newest.at >= first_at),
            request=entry.request if all(t.request == entry.request for t in tallies.values()) else "",
            count=novelty.count(since),
            first_at=first_at,
            earlier_count=novelty.count(before) if is_beginning_seen else None,
            unaffected_peers=tuple(peer for peer in peers if not self._count_on(peer, key, onset)),
            is_doubtful=is_doubtful,
            is_routine=entry.is_routine,
            is_about_peer=bool(entry.peer),
        )
        is_consequence = is_warning and self._is_on_remaining_node(quote)
        return _NewError(rank, quote, not is_consequence and self._recurs_with_failures(node, entry, since))

    def _is_on_remaining_node(self, quote: Quote) -> bool:
        """Whether a process has ended, and the quote comes from other nodes too.

        These miss that process, or get its clients, and so have more warnings.
        """
        ended = {end.node for end in self._fault.ends}
        return bool(ended) and not ended.issuperset(quote.nodes)

    def _recurs_with_failures(self, node: str, entry: LogEntry, occurrences: Occurrences) -> bool:
        fault = self._fault
        other_node = self._find_node(entry.peer)
        for end in fault.ends:
            if node == end.node and not end.restart_count:
                _, occurrences = novelty.split_at(occurrences, end.at)
            if not occurrences or other_node == end.node != node:
                return False
        if entry.is_routine and node in self._scope.peers:
            return False  # it only misses the affected node, as the finding does
        if entry.is_routine and other_node in self._scope.affected and not (entry.code or entry.request):
            return True  # a load balancer logs only once why all its checks of a server fail
        read_at = self._reports[node].logs_read_at or fault.now
        until = fault.failing_at or (fault.onset if fault.is_time_known else occurrences[-1][0])
        return novelty.recurs_until(occurrences, min(until, read_at))

    def _is_as_frequent_as_failures(self, occurrences: Occurrences) -> bool:
        """Whether an error is logged at least half as often as requests fail.

        Half is enough, because the two rates are not from exactly the same time.
        """
        newest_at = occurrences[-1][0]
        period = min(DETECTION_TIME, newest_at - occurrences[0][0])
        count = novelty.count(novelty.split_at(occurrences, newest_at - period)[1])
        expected_per_s = min(MAX_EXPECTED_ERRORS_PER_S, self._fault.failures_per_s or MAX_EXPECTED_ERRORS_PER_S)
        return 2 * count >= expected_per_s * period.total_seconds()

    def _find_onset(self, occurrences: Occurrences, is_only_here: bool) -> datetime | None:
        """The time from which the error belongs to the fault; None if it does not."""
        fault = self._fault
        beginning = novelty.find_latest_beginning(occurrences)
        if not fault.is_time_known:
            # A server that was taken out of service gets no more requests, and so may have stopped logging.
            return beginning if is_only_here or occurrences[-1][0] >= fault.onset else None
        if occurrences[-1][0] < fault.noticed_at - CLOSE_TIME:
            return None  # it was over before the fault
        first_onset = (fault.first_noticed_at or fault.noticed_at) - DETECTION_TIME
        for onset in dict.fromkeys((first_onset, fault.onset, fault.noticed_at - CLOSE_TIME)):
            if novelty.is_new(occurrences, onset, fault.failing_at or fault.now):
                return onset
        is_recent = beginning >= fault.noticed_at - SLOW_DETECTION_TIME
        return beginning if is_only_here and is_recent and novelty.is_new(occurrences, beginning, fault.now) else None

    def _find_onset_of_repeated_crash(
        self, occurrences: Occurrences, entry: LogEntry, is_on_peers: bool
    ) -> datetime | None:
        """Return the onset of an error that a process logs each time it ends; None for other errors.

        A process that ends again has the same last errors, which are then no longer new.
        """
        onset = self._fault.noticed_at - CLOSE_TIME
        if not self._fault.ends or is_on_peers or entry.request or occurrences[-1][0] < onset:
            return None
        has_ended_too = occurrences[-1][0] <= self._fault.noticed_at + SAME_FAILURE_TIME
        is_of_hidden_loop = any(end.is_hidden_crash_loop and end.program == entry.source for end in self._fault.ends)
        is_of_loop = is_of_hidden_loop or _may_come_with_each_start(occurrences, self._fault.ends)
        return onset if has_ended_too or is_of_loop or entry.level == "fatal" else None

    def _compare_peers(self, key: GroupKey, tally: ErrorTally) -> Iterator[tuple[str, bool]]:
        """The peers whose same log was read, each with whether it has the error nearly as often."""
        since = min(self._fault.onset, tally.newest.at - DETECTION_TIME)
        own_count = novelty.count(novelty.split_at(tally.occurrences, since)[1])
        for peer in self._scope.peers:
            logs = self._reports[peer].logs
            same_logs = [logs[tally.location]] if tally.location in logs else list(logs.values())
            if same_logs and not any(log.problem for log in same_logs):
                yield peer, novelty.MIN_GROWTH_FACTOR * self._count_on(peer, key, since) > own_count

    def _is_new_on_peers(self, key: GroupKey, onset: datetime) -> bool:
        """Whether the error is new on each peer that has it.

        Such peers may be about to fail too, whereas what they have had all along explains nothing.
        """
        tallies = filter(None, (self._reports[peer].tallies.get(key) for peer in self._scope.peers))
        return all(novelty.is_new(tally.occurrences, onset, self._fault.now) for tally in tallies)

    def _count_on(self, node: str, key: GroupKey, since: datetime) -> int:
        tally = self._reports[node].tallies.get(key)
        return novelty.count(novelty.split_at(tally.occurrences, since)[1]) if tally else 0


def _get_rank(error: _NewError) -> Rank:
    return error.rank


def _find_entry_of_end(tally: ErrorTally, end: ProcessEnd) -> LogEntry:
    """The newest entry; in a crash loop, with the time that it had in the start that has led to this end."""
    if not end.restart_count:
        return tally.newest
    # The time of an end may have whole seconds only.
    times = (at for at in tally.exact_times if end.at - CLOSE_TIME <= at.replace(microsecond=0) <= end.at)
    return replace(tally.newest, at=max(times, default=tally.newest.at))


def _may_come_with_each_start(occurrences: Occurrences, ends: Iterable[ProcessEnd]) -> bool:
    """Whether an error is rare enough to come from the starts of a crash loop.

    One that was logged far more often than all its processes were started is older than the loop.
    """
    _, recent = novelty.split_at(occurrences, novelty.find_latest_beginning(occurrences))
    start_count = sum(end.restart_count + 1 for end in ends if end.restart_count)
    return len(recent) <= MAX_SECONDS_WITH_ERROR_PER_START * start_count


def _is_side_effect(error: _NewError, best: _NewError) -> bool:
    """Whether an error is only a warning of another program or node than the best quote.

    A fault multiplies such warnings, for example those about clients that give up.
    """
    is_from_same_program = error.quote.source == best.quote.source and set(error.quote.nodes) <= set(best.quote.nodes)
    return error.rank.is_warning and not is_from_same_program
