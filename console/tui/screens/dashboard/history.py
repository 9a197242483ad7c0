"""The panel HISTORY: the newest rows of the view of that name."""

import time
from collections.abc import Callable, Sequence
from datetime import datetime
from pathlib import Path

from rich.cells import cell_len
from textual.content import Content
from textual.dom import DOMNode
from textual.worker import WorkType

from console.base.values.outcome import Outcome
from console.base.values.times import format_time
from console.presentation.history import HistoryEntry
from console.tui.feed import SnapshotFeed
from console.tui.live_history import LiveHistory, mark_entry
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell, cut_lines, draw_line, draw_paragraph, draw_warning

READ_INTERVAL_S = 10.0
"""How often the sources are read without a sign of a change: another process may have written to the journal."""
EMPTY_NOTE = "No changes or incidents yet. Each will appear here, with what clients got."
MAX_TITLE_SHARE = 0.4
"""The share of the width that titles get if the results need the rest."""


class RecentHistory:
    """Follows the history at little cost, because the dashboard is open all day."""

    def __init__(
        self, owner: DOMNode, feed: SnapshotFeed, folder: Path, cluster: str, redraw: Callable[[], None]
    ) -> None:
        self.revision = 0
        """A number that changes whenever the entries do."""
        self._owner = owner
        self._feed = feed
        self._redraw = redraw
        self._history = LiveHistory(feed, folder, cluster, self._count_change, is_recent=not feed.is_replay)
        self._entries: Sequence[HistoryEntry] = ()
        self._signs: object = None
        self._read_s = 0.0

    def update(self) -> None:
        """Read the sources if there is a sign of a change, or if that was last done some time ago."""
        feed = self._feed
        run = feed.run
        lease = feed.snapshot.lease if feed.snapshot else None
        signs = (
            run and (run.id, run.outcome),
            lease and lease.run,
            next(iter(feed.events.changes), None),
            feed.tracker and feed.tracker.incidents,
            feed.recorded_actions,
        )
        if signs != self._signs or time.monotonic() - self._read_s >= READ_INTERVAL_S:
            self._signs = signs
            self._read_s = time.monotonic()
            work: WorkType[None] = self._read
            self._owner.run_worker(work)

    def describe_last_change(self, node: str = "") -> str:
        """The time, operator and title of the newest change that has begun on this node, or on any; empty if none."""
        changes = (entry for entry in self._list_entries() if entry.change and entry.change.has_begun)
        entry = next((entry for entry in changes if entry.change and node in ("", entry.change.target)), None)
        if entry is None or entry.change is None:
            return ""
        text = f"{self._format_time(entry.at)} {entry.title}"
        return text if entry.change.outcome is Outcome.DONE else f"{text}: {entry.result}"

    def draw(self, width: int, height: int) -> list[Content]:
        """Draw a line for each entry: time, symbol, who did what and why, and the result.

        An entry without a result is wrapped, if lines are left.
        """
        problem = draw_warning(self._history.problem or "", width).split("\n")[:1] if self._history.has_failed else []
        entries = self._list_entries()[: height - len(problem)]
        if not entries:
            note = draw_paragraph(" ", self._history.problem or EMPTY_NOTE, width - 1, styles.MUTED)
            return problem or cut_lines(note.split("\n"), height)
        times = [self._format_time(entry.at) for entry in entries]
        time_width = max(map(len, times))
        room = width - time_width - 7
        longest_result = max(cell_len(entry.result) for entry in entries)
        longest_title = max((cell_len(entry.title) for entry in entries if entry.result), default=0)
        title_width = min(longest_title, max(int(room * MAX_TITLE_SHARE), room - longest_result))
        free = height - len(problem) - len(entries)
        lines = []
        for at, entry in zip(times, entries, strict=True):
            mark, result = mark_entry(entry)
            prefix = Cell(f" {at:>{time_width}} ", styles.MUTED), mark, Cell(" ")
            style = styles.BOLD if entry.is_incident else ""
            if result.text:
                title = draw_line(Cell(entry.title, style)).truncate(title_width, ellipsis=True, pad=True)
                lines.append((draw_line(*prefix) + title + draw_line("  ", result)).truncate(width, ellipsis=True))
            else:
                wrapped = cut_lines(draw_paragraph(prefix, entry.title, width - 2, style).split("\n"), 1 + free)
                free -= len(wrapped) - 1
                lines += wrapped
        return [*lines, *problem]

    async def _read(self) -> None:
        self._history.merge_sources()
        await self._history.read_journal()

    def _count_change(self) -> None:
        self._entries = sorted(self._history.entries, key=lambda entry: entry.at, reverse=True)
        self.revision += 1
        self._redraw()

    def _list_entries(self) -> Sequence[HistoryEntry]:
        """Return the entries, the newest first; in a replay, only those before its moment."""
        if not self._feed.is_replay:
            return self._entries
        return [entry for entry in self._entries if entry.at <= self._feed.newest_snapshot_time]

    def _format_time(self, at: datetime) -> str:
        return format_time(at, "minutes", self._feed.newest_snapshot_time, zone=False)
