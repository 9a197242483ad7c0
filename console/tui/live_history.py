"""The history of an open console: its incidents and events, its journal, and the changes of colleagues."""

import asyncio
from collections.abc import Callable
from pathlib import Path

from console.change.journal import JournalError
from console.change.journal.history import JournalHistory, add_shared_changes
from console.change.sharing.work import list_shared_changes
from console.cluster.incidents.incident import Incident
from console.cluster.incidents.timeline import build_timeline
from console.presentation.history import HistoryEntry, build_history
from console.tui.feed import SnapshotFeed
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell
from console.tui.widgets.symbols import format_outcome


class LiveHistory:
    """The entries of the history.

    They are built again only when a source has changed, and `on_change` is then called.
    """

    def __init__(
        self, feed: SnapshotFeed, folder: Path, cluster: str, on_change: Callable[[], None], *, is_recent: bool = False
    ) -> None:
        """Start with no entries.

        With `is_recent`, only the newest records of the journal are read, however long it is.
        """
        self.has_journal = not feed.is_replay or feed.require_archive().state_dir is not None
        """Whether a journal is read. That of this machine does not belong to a saved period."""
        self.timeline: tuple[Incident, ...] = ()
        self.entries: list[HistoryEntry] = []
        self._feed = feed
        self._journal = JournalHistory(folder, cluster, is_recent=is_recent)
        self._on_change = on_change
        self._error = None if self.has_journal else ""
        """Why the journal cannot be read; empty if it can, and None before the first read."""
        self._is_reading = False
        self._sources: object = None

    @property
    def has_failed(self) -> bool:
        """Whether the journal could not be read."""
        return bool(self._error)

    @property
    def problem(self) -> str | None:
        """Why changes may be missing; None if none are."""
        is_first_read_pending = self._error is None
        if is_first_read_pending:
            return "reading the journal…"
        return self._error or None

    @property
    def omission(self) -> str | None:
        """Which older changes are left out; a replay has those of its whole recording."""
        if self._feed.is_replay:
            return None
        return self._journal.omission or None

    async def read_journal(self) -> None:
        """Add the new records of the journal, also those of other processes."""
        if self._is_reading or not self.has_journal:
            return
        self._is_reading = True
        try:
            await asyncio.to_thread(
                self._journal.read_new, self._feed.session.journal if self._feed.connected else None
            )
            self._error = ""
        except JournalError as error:
            self._error = str(error)
        finally:
            self._is_reading = False
        self.merge_sources()

    def merge_sources(self) -> None:
        """Build the entries again if a source has changed. This uses only what is in memory."""
        feed = self._feed
        shared = list_shared_changes(feed.session.team.list_runs()) if feed.connected else []
        incidents = feed.tracker.incidents if feed.tracker else ()
        events = tuple(feed.tracker.events if feed.tracker else reversed(feed.events.changes))
        actions = feed.recorded_actions or self._journal.entries
        sources = incidents, events, actions, self._journal.changes, shared, self.problem
        if sources != self._sources:
            self._sources = sources
            changes, actions = add_shared_changes(self._journal.changes, actions, shared)
            self.timeline = build_timeline(incidents, (*events, *actions))
            self.entries = build_history(self.timeline, changes if self.has_journal else None)
            self._on_change()


def mark_entry(entry: HistoryEntry) -> tuple[Cell, Cell]:
    """The symbol of an entry and its result, which has a colour only if something went wrong."""
    mark = Cell("·", styles.INACTIVE)
    if entry.change:
        mark = format_outcome(entry.change.outcome)
    elif entry.failure and not entry.parent:
        mark = Cell("■", styles.DOWN if entry.failure.is_open else styles.WARNING)
    result = Cell(entry.result, styles.MUTED if mark.style in (styles.UP, styles.INACTIVE) else mark.style)
    return Cell(mark.text[0], mark.style), result
