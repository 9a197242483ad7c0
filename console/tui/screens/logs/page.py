"""What the pages of the log view have in common."""

from collections.abc import Sequence
from datetime import datetime

from textual.content import Content

from console.tui.feed import SnapshotFeed
from console.tui.screens.logs.text import RecordLine
from console.tui.widgets.styled_text import Cell


class LogPage:
    """Reads logs and keeps the result. The screen owns the widgets, and draws the page when it has changed."""

    def __init__(self, feed: SnapshotFeed, title: str) -> None:
        self.title = title
        self.read_at: datetime | None = None
        """The time of the last answer."""
        self.has_changed = True
        self.problems_only = False
        """Whether only errors and warnings are shown."""
        self._feed = feed

    async def read(self, *, follow: bool) -> None:
        """Read once; with `follow`, again and again until it is cancelled."""
        raise NotImplementedError

    def list_lines(self, pattern: str) -> Sequence[RecordLine]:
        """The lines for the pager. `pattern` is the filter for the logs of all nodes."""
        return ()

    def list_details(self) -> list[Cell]:
        """Return the page's part of the status line."""
        raise NotImplementedError

    def draw_missing(self, width: int) -> list[Content]:
        """What was not read, or is not shown."""
        raise NotImplementedError
