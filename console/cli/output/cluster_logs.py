"""Prints the logs of all nodes: the groups of errors, or lines merged by time."""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

from console.base.system.tasks import TaskOwner
from console.base.system.waiting import wait_until
from console.base.values.row_filter import make_matcher
from console.base.values.text import clean
from console.cli.common.echo import echo, echo_json
from console.cli.output import tables
from console.cluster.evidence.log_entries import LogExcerpt
from console.cluster.snapshot import Snapshot
from console.presentation import cluster_logs
from console.presentation.cluster_logs import ErrorSummary
from console.watch.inspection.cluster_logs import ClusterLogReader, choose_nodes
from console.watch.inspection.log_buffers import ErrorBuffer, merge_by_time
from console.watch.inspection.logs import FOLLOW_INTERVAL_S
from console.watch.monitor import Monitor

MAX_LINE_LENGTH = 4000


class LogOptions(NamedTuple):
    """The options of `logs` without a node."""

    period_s: float
    new_s: float | None
    shows_all_lines: bool
    pattern: str
    as_json: bool


class ClusterLogPrinter:
    """Prints the logs of all nodes to stdout, and what is missing in them to stderr."""

    def __init__(self, monitor: Monitor, snapshot: Snapshot, options: LogOptions) -> None:
        sample = choose_nodes(snapshot)
        self.reader = ClusterLogReader(monitor, sample, options.period_s, problems_only=not options.shows_all_lines)
        self._snapshot = snapshot
        self._options = options
        self._is_match = make_matcher(options.pattern)
        self._unprinted: list[LogExcerpt] = []
        self._printed_notes: list[str] = []

    async def print_once(self) -> None:
        await self.reader.read(self._unprinted.extend)
        self._print_period()

    async def follow(self) -> None:
        """Print the period, then each further line. The past of a slow node is printed as lines when it answers."""
        async with TaskOwner() as tasks:
            reading = tasks.start("following the logs", self.reader.read(self._unprinted.extend, follow=True))
            await wait_until(lambda: not self.reader.awaited_nodes, 2 * FOLLOW_INTERVAL_S)
            self._print_period()
            while not await wait_until(reading.done, FOLLOW_INTERVAL_S):
                self._print_lines()
            reading.result()

    def _print_period(self) -> None:
        if self._options.shows_all_lines:
            self._print_lines()
        else:
            self._print_errors()

    def _print_errors(self) -> None:
        now = datetime.now(UTC)
        buffer = ErrorBuffer(self._options.period_s)
        buffer.add(self._unprinted, now)
        self._unprinted.clear()
        onset = self._choose_onset(now)
        errors = cluster_logs.summarize_errors(buffer.list_groups(), onset, now)
        matches = [error for error in errors if self._is_match(error.searched_text)]
        if self._options.as_json:
            groups = [cluster_logs.error_to_json(error) for error in matches]
            self._print_document({"new_since": onset, "groups": groups}, buffer.dropped_counts)
            return
        title = cluster_logs.describe_period("Errors", self.reader)
        if matches:
            echo(f"{title}: {cluster_logs.count_new_errors(matches, onset, now)}")
            _print_error_table(matches, now)
        else:
            noun = "match for the filter" if errors else "errors or warnings"
            echo(f"{title}: {cluster_logs.describe_empty_result(noun, self.reader)}")
        self._print_notes(buffer.dropped_counts)

    def _choose_onset(self, now: datetime) -> datetime:
        """Return the time from which errors count as new. Only plain mode can have seen a fault begin."""
        if self._options.new_s is not None:
            return now - timedelta(seconds=self._options.new_s)
        return cluster_logs.choose_onset(cluster_logs.find_fault_onset(self._snapshot), self._options.period_s, now)

    def _print_lines(self) -> None:
        merged = merge_by_time((log.node, log.entries) for log in self._unprinted)
        self._unprinted.clear()
        lines = [line for line in merged if self._is_match(cluster_logs.make_searched_text(*line))]
        if self._options.as_json:
            self._print_document({"entries": [cluster_logs.line_to_json(line) for line in lines]}, {})
            return
        for node, entry in lines:
            text = f"{entry.at:%Y-%m-%dT%H:%M:%SZ} {entry.level:<7} {node} {entry.source}: {entry.message}"
            echo(clean(text, MAX_LINE_LENGTH))
        self._print_notes({})

    def _print_document(self, content: Mapping[str, object], dropped_counts: Mapping[str, int]) -> None:
        coverage = cluster_logs.coverage_to_json(self.reader, dropped_counts)
        echo_json({"cluster": self._snapshot.cluster, "at": datetime.now(UTC), **content, **coverage})

    def _print_notes(self, dropped_counts: Mapping[str, int]) -> None:
        rows = cluster_logs.present_missing(self.reader, dropped_counts, datetime.now(UTC))
        notes = [*map(tables.format_row, rows)]
        if awaited := cluster_logs.describe_awaited(self.reader):
            notes.append(awaited)
        for note in notes:
            if note and note not in self._printed_notes:
                echo(clean(note, MAX_LINE_LENGTH), err=True)
        self._printed_notes = notes


def _print_error_table(errors: Sequence[ErrorSummary], now: datetime) -> None:
    """One line for each group: a message is neither wrapped nor cut, so that `grep` finds it."""
    titles = cluster_logs.COLUMN_TITLES
    rows = [cluster_logs.list_error_cells(error, now) for error in errors]
    if tables.is_plain_output:
        texts = ([tables.make_text(text) for text in (mark or "older", *cells)] for mark, *cells in rows)
        tables.print_rows("error", list(titles[1:]), texts)
        return
    widths = [max(map(len, column)) for column in zip(titles, *rows, strict=True)]
    for mark, level, count, *others in (titles, *rows):
        cells = map(str.ljust, (mark, level, count.rjust(widths[2]), *others), widths, strict=True)
        echo(clean("  ".join(cells).rstrip(), MAX_LINE_LENGTH))
