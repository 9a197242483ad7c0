"""What people and scripts read about the logs of all nodes: groups of errors, lines, and what is missing."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from typing import NamedTuple

from console.base.values.duration import format_duration
from console.base.values.text import join_names, pluralize
from console.base.values.times import format_time
from console.cluster.evidence import novelty
from console.cluster.evidence.grouping import GroupKey
from console.cluster.evidence.log_entries import PROBLEM_LEVELS, LogEntry
from console.cluster.snapshot import Snapshot
from console.presentation.card import list_causes
from console.presentation.rows import Row, Status, StatusLevel
from console.watch.inspection.cluster_logs import ClusterLogReader, LogGap
from console.watch.inspection.log_buffers import CountedGroups, NodeEntry

NEW_SHARE_OF_PERIOD = 1 / 3
MIN_TIME_BEFORE_ONSET = timedelta(minutes=1)
MAX_NAMED_NODES = 3
COLUMN_TITLES = ("", "level", "count", "first", "nodes", "source", "message")
UNREAD_STATUS = Status("not read", StatusLevel.UNKNOWN)
SKIPPED_STATUS = Status("skipped", StatusLevel.WARNING)


class ErrorSummary(NamedTuple):
    """One group of errors, compared with the onset: the time from which an error counts as new."""

    key: GroupKey
    is_new: bool
    is_past_known: bool
    """Whether its logs were read back to before the onset."""
    counts_by_node: Mapping[str, int]
    count_before: int
    first_at: datetime
    newest: LogEntry

    @property
    def total(self) -> int:
        return sum(self.counts_by_node.values())

    @property
    def mark(self) -> str:
        if not self.is_new:
            return ""
        return "NEW" if self.is_past_known else "NEW?"

    @property
    def searched_text(self) -> str:
        """What a filter is compared with."""
        return make_searched_text(" ".join(self.counts_by_node), self.newest)


def find_fault_onset(snapshot: Snapshot) -> datetime | None:
    """When the fault on the card began, if that is known."""
    causes = list_causes(snapshot)
    evidence = snapshot.find_evidence(causes[0]) if causes else None
    return evidence.onset if evidence else None


def choose_onset(fault_onset: datetime | None, period_s: float, now: datetime) -> datetime:
    """Return the time from which errors are new: the beginning of the fault, or else of the period's last third.

    A fault that began before the period is of no use: compared with it, every error would be new.
    """
    period = timedelta(seconds=period_s)
    if fault_onset and fault_onset >= now - period + MIN_TIME_BEFORE_ONSET:
        return fault_onset
    return now - period * NEW_SHARE_OF_PERIOD


def summarize_errors(groups: CountedGroups, onset: datetime, now: datetime) -> list[ErrorSummary]:
    """Summarize each group of errors, the new ones first.

    Among the new and among the old ones, routine entries come last, and the others are sorted by severity and count.
    """
    onset = onset.replace(microsecond=0)  # entries are counted by the second
    summaries = []
    for key, entries_by_node in groups.items():
        parts = entries_by_node.values()
        summary = ErrorSummary(
            key=key,
            is_new=any(novelty.is_new(part.occurrences, onset, now) for part in parts),
            is_past_known=all(part.known_since < onset for part in parts),
            counts_by_node={node: part.count for node, part in entries_by_node.items()},
            count_before=sum(novelty.count(novelty.split_at(part.occurrences, onset)[0]) for part in parts),
            first_at=min(part.occurrences[0][0] for part in parts),
            newest=max((part.complete[-1] for part in parts), key=lambda entry: entry.at),
        )
        summaries.append(summary)
    return sorted(summaries, key=_rank_error)


def _rank_error(error: ErrorSummary) -> tuple[bool, bool, int, int, GroupKey]:
    return not error.is_new, error.newest.is_routine, PROBLEM_LEVELS.index(error.newest.level), -error.total, error.key


def list_error_cells(error: ErrorSummary, now: datetime) -> tuple[str, ...]:
    """The texts below COLUMN_TITLES."""
    first = "earlier" if error.count_before else format_time(error.first_at, now=now, zone=False)
    nodes = _name_nodes(error.counts_by_node)
    level = "warn" if error.newest.level == "warning" else error.newest.level
    return error.mark, level, f"{error.total:,}", first, nodes, error.newest.source, error.newest.message


def describe_period(subject: str, reader: ClusterLogReader) -> str:
    """Return a title such as `Errors of all nodes, last 15 min`."""
    names, unasked_count = reader.sample
    nodes = f"{len(names)} of {len(names) + unasked_count:,}" if unasked_count else "all"
    return f"{subject} of {nodes} nodes, last {format_duration(reader.period_s)}"


def count_new_errors(errors: Sequence[ErrorSummary], onset: datetime, now: datetime) -> str:
    """Return a text such as `2 new since 03:14:00 UTC, 1 older`."""
    new_count = sum(error.is_new for error in errors)
    return f"{new_count or 'none'} new since {format_time(onset, now=now)}, {len(errors) - new_count} older"


def describe_occurrences(error: ErrorSummary, now: datetime) -> str:
    """Return `41 times, last at 03:14:40`, and why the error is marked as new if that is not obvious."""
    times = "once," if error.total == 1 else f"{error.total:,} times, last"
    text = f"{times} at {format_time(error.newest.at, now=now, zone=False)}"
    if error.is_new and not error.is_past_known:
        return f"{text}; may be older: lines were skipped"
    return f"{text}; more often than just before" if error.is_new and error.count_before else text


def describe_empty_result(noun: str, reader: ClusterLogReader) -> str:
    """Say why there is nothing to list. The text claims no errors only for the logs that were read."""
    if reader.read_logs:
        return f"no {noun} in {pluralize(len(reader.read_logs), 'log')}"
    return "reading the logs…" if reader.awaited_nodes else "no log could be read"


def make_searched_text(node: str, entry: LogEntry) -> str:
    return f"{node} {entry.source} {entry.level} {entry.message} {entry.text}"


def present_missing(reader: ClusterLogReader, dropped_counts: Mapping[str, int], now: datetime) -> Iterator[Row]:
    """What was not asked, was skipped, or cannot be read. Nodes with the same problem share a row."""
    if unasked_count := reader.sample.unasked_count:
        text = f"{unasked_count:,} of the nodes; those with findings are asked first"
        yield Row("", text, Status("not asked", StatusLevel.WARNING))
    if reader.gaps:
        yield Row("", _describe_gaps(list(reader.gaps.values()), now), SKIPPED_STATUS)
    if dropped_counts:
        text = f"{sum(dropped_counts.values()):,} of the older lines of {_name_nodes(dropped_counts)}: too many to list"
        yield Row("", text, SKIPPED_STATUS)
    unread: dict[tuple[str, str, str], list[str]] = {}
    for log in reader.unread_logs:
        unread.setdefault((log.source, log.problem, log.fix), []).append(log.node)
    for (source, problem, fix), nodes in unread.items():
        place = f"{source} on {_name_nodes(nodes)}" if source else _name_nodes(nodes)
        yield Row("", f"{place}: {problem}; {fix}" if fix else f"{place}: {problem}", UNREAD_STATUS)
    for remark in dict.fromkeys(log.fix for log in reader.read_logs if log.fix):
        place = _name_nodes(log.node for log in reader.read_logs if log.fix == remark)
        yield Row("", f"{place}: {remark}", Status("in part", StatusLevel.WARNING))


def describe_awaited(reader: ClusterLogReader) -> str | None:
    return f"waiting for {_name_nodes(reader.awaited_nodes)}" if reader.awaited_nodes else None


def _describe_gaps(gaps: Sequence[LogGap], now: datetime) -> str:
    size_mb = sum(gap.size_bytes for gap in gaps) / 1e6
    amount = f"{size_mb:,.1f} MB" if size_mb >= 0.1 else "lines"
    newest = max((gap.before for gap in gaps if gap.before), default=None)
    time = f" before {format_time(newest, now=now, zone=False)}" if newest else ""
    place = f"{join_names(gap.source for gap in gaps)} on {_name_nodes(gap.node for gap in gaps)}"
    return f"{amount} of {place}{time}: too much to read"


def _name_nodes(nodes: Iterable[str]) -> str:
    names = sorted(set(nodes))
    return " ".join(names) if len(names) <= MAX_NAMED_NODES else f"{names[0]} +{len(names) - 1} more"


def error_to_json(error: ErrorSummary) -> dict[str, object]:
    return {
        "new": error.is_new,
        "count": error.total,
        "count_before": error.count_before if error.is_past_known else None,
        "first": error.first_at,
        "last": error.newest.at,
        "nodes": error.counts_by_node,
        **_describe_entry(error.newest),
    }


def line_to_json(line: NodeEntry) -> dict[str, object]:
    return {"at": line.entry.at, "node": line.node, **_describe_entry(line.entry)}


def _describe_entry(entry: LogEntry) -> dict[str, object]:
    return {"source": entry.source, "level": entry.level, "message": entry.message, "text": entry.text or entry.message}


def coverage_to_json(reader: ClusterLogReader, dropped_counts: Mapping[str, int]) -> dict[str, object]:
    return {
        "period_s": reader.period_s,
        "nodes": sorted(reader.sample.names),
        "logs_read": len(reader.read_logs),
        "not_asked": reader.sample.unasked_count,
        "not_answered": sorted(reader.awaited_nodes),
        "not_read": [
            {"node": log.node, "source": log.source, "location": log.location, "problem": log.problem, "fix": log.fix}
            for log in reader.unread_logs
        ],
        "skipped": [
            {"node": gap.node, "source": gap.source, "before": gap.before, "size_bytes": gap.size_bytes or None}
            for gap in reader.gaps.values()
        ],
        "not_listed": sum(dropped_counts.values()),
    }
