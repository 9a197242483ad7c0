"""The pages about all nodes: their grouped errors, and their lines merged by time."""

from collections.abc import Sequence
from datetime import datetime

from textual.content import Content

from console.base.values.row_filter import make_matcher
from console.base.values.text import pluralize
from console.cluster.evidence.log_entries import LogExcerpt
from console.presentation import cluster_logs
from console.presentation.cluster_logs import ErrorSummary
from console.tui.feed import SnapshotFeed
from console.tui.screens.logs.page import LogPage
from console.tui.screens.logs.text import RecordLine, format_merged_line
from console.tui.widgets import styles
from console.tui.widgets.pager import Line
from console.tui.widgets.rows import draw_rows
from console.tui.widgets.styled_text import Cell
from console.tui.widgets.table_data import Column, Row, TableData
from console.watch.inspection.cluster_logs import DEFAULT_PERIOD_S, ClusterLogReader, NodeSample
from console.watch.inspection.log_buffers import ErrorBuffer, LineBuffer

MAX_SOURCE_WIDTH = 12
COLUMNS = (
    Column("", 4, 4),
    Column("level", 5, 5, priority=3),
    Column("count", 6, 10, align_right=True, priority=6),
    Column("first", 8, 19, priority=5),
    Column("nodes", 5, 30, priority=7, max_share=0.19),
    Column("source", 7, MAX_SOURCE_WIDTH, priority=4),
    Column("message", 42, expands=True),
)
MAX_ROWS = 300
"""The most groups that are listed; more would take so long to draw that keys have to wait. A filter searches all."""


class ClusterPage(LogPage):
    """A page about the logs of all nodes, which shows each node as soon as it has answered."""

    buffer: ErrorBuffer | LineBuffer

    def __init__(self, feed: SnapshotFeed, subject: str, sample: NodeSample, *, problems_only: bool) -> None:
        self.reader = ClusterLogReader(feed.session, sample, DEFAULT_PERIOD_S, problems_only=problems_only)
        super().__init__(feed, cluster_logs.describe_period(subject, self.reader))

    async def read(self, *, follow: bool) -> None:
        await self.reader.read(self._add, follow=follow)

    def _add(self, excerpts: Sequence[LogExcerpt]) -> None:
        self.read_at = self._feed.newest_snapshot_time
        self.has_changed = True

    def list_details(self) -> list[Cell]:
        if awaited := cluster_logs.describe_awaited(self.reader):
            return [Cell(f"   {awaited}", styles.UNKNOWN)]
        return [Cell(f"   {pluralize(len(self.reader.read_logs), 'log')}", styles.MUTED)]

    def draw_missing(self, width: int) -> list[Content]:
        rows = cluster_logs.present_missing(self.reader, self.buffer.dropped_counts, self._feed.newest_snapshot_time)
        return draw_rows(list(rows), width, 1)


class LinesPage(ClusterPage):
    """A page with one line for each entry, the oldest first."""

    buffer: LineBuffer

    def __init__(self, feed: SnapshotFeed, sample: NodeSample) -> None:
        super().__init__(feed, "All lines", sample, problems_only=False)
        self.buffer = LineBuffer()

    def _add(self, excerpts: Sequence[LogExcerpt]) -> None:
        self.buffer.add(excerpts)
        super()._add(excerpts)

    def list_lines(self, pattern: str) -> list[RecordLine]:
        is_match = make_matcher(pattern)
        node_width = max(map(len, self.reader.sample.names), default=0)
        entries = self.buffer.list_entries()
        source_width = max((len(entry.source) for _, entry in entries), default=0)
        lines = [
            format_merged_line(node, entry, node_width, min(source_width, MAX_SOURCE_WIDTH))
            for node, entry in entries
            if entry.is_problem or not self.problems_only
            if is_match(cluster_logs.make_searched_text(node, entry))
        ]
        noun = "matching lines" if pattern or self.problems_only else "lines"
        return lines or [RecordLine(Line(cluster_logs.describe_empty_result(noun, self.reader), styles.MUTED))]


class ErrorsPage(ClusterPage):
    """A table with one row for each group of errors. Rows are sorted while the nodes first answer, and then stay."""

    buffer: ErrorBuffer

    def __init__(self, feed: SnapshotFeed, sample: NodeSample, fault_onset: datetime | None) -> None:
        super().__init__(feed, "Errors", sample, problems_only=True)
        self.buffer = ErrorBuffer(DEFAULT_PERIOD_S)
        self.errors: dict[str, ErrorSummary] = {}
        """The groups in the table, by the keys of their rows."""
        self.keeps_order = False
        self._fault_onset = fault_onset

    def _add(self, excerpts: Sequence[LogExcerpt]) -> None:
        self.buffer.add(excerpts, self._feed.newest_snapshot_time)
        super()._add(excerpts)

    def update_table(self, pattern: str, cursor: int, refresh_key: str) -> TableData:
        """The table with what has been read since the last call."""
        now = self.read_at or self._feed.newest_snapshot_time
        if self._fault_onset is None and self._feed.newest_snapshot:
            self._fault_onset = cluster_logs.find_fault_onset(self._feed.newest_snapshot)
        onset = cluster_logs.choose_onset(self._fault_onset, DEFAULT_PERIOD_S, now)
        is_match = make_matcher(pattern)
        errors = cluster_logs.summarize_errors(self.buffer.list_groups(), onset, now)
        matches = [error for error in errors if is_match(error.searched_text)]
        self._place_rows({repr(error.key): error for error in matches[:MAX_ROWS]}, cursor)
        summary = Cell(cluster_logs.count_new_errors(matches, onset, now) if matches else "")
        new_flags = [error.is_new for error in self.errors.values()]
        if new_flags != sorted(new_flags, reverse=True):
            summary = Cell(f"{summary.text}; new below: {refresh_key} sorts", styles.WARNING)
        elif len(matches) > MAX_ROWS:
            summary = Cell(f"{summary.text}; {MAX_ROWS} listed", styles.WARNING)
        rows = [Row(key, _make_cells(error, now)) for key, error in self.errors.items()]
        noun = "match for the filter" if errors else "errors or warnings"
        return TableData("ERRORS", summary, COLUMNS, rows, cluster_logs.describe_empty_result(noun, self.reader))

    def _place_rows(self, current: dict[str, ErrorSummary], cursor: int) -> None:
        """Take the current groups, and keep the order of the rows if that is wanted; new groups then go to the end.

        A group that has expired stays while the cursor is on or below it.
        """
        shown = self.errors if self.keeps_order else {}
        kept = {key: error for row, (key, error) in enumerate(shown.items()) if row <= cursor or key in current}
        self.errors = kept | current


def _make_cells(error: ErrorSummary, now: datetime) -> tuple[Cell, ...]:
    """Return the cells of a group. New errors are bold; old and routine ones are dim.

    A start of mongod alone logs a dozen routine warnings.
    """
    mark, level, *texts = cluster_logs.list_error_cells(error, now)
    if not error.is_new or error.newest.is_routine:
        return tuple(Cell(text, styles.MUTED) for text in (mark, level, *texts))
    is_warning = error.newest.level == "warning"
    colour = styles.WARNING if is_warning else styles.DOWN
    style = "" if is_warning else styles.BOLD
    return Cell(mark, colour), Cell(level, colour), *(Cell(text, style) for text in texts)
