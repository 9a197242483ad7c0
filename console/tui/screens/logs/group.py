"""The complete entries of one group of errors."""

from collections.abc import Sequence
from datetime import datetime

from console.presentation.cluster_logs import ErrorSummary
from console.tui.feed import SnapshotFeed
from console.tui.screens.logs.text import format_complete_entry
from console.tui.screens.node.output import OutputScreen
from console.tui.widgets import styles
from console.tui.widgets.pager import Line, Pager
from console.tui.widgets.styled_text import Cell
from console.watch.inspection.log_buffers import NodeEntry

MAX_LINES = 2000


class GroupScreen(OutputScreen):
    """The entries of a group, the newest first. The page does not change while it is open."""

    key_scope = "raw"

    def __init__(
        self, feed: SnapshotFeed, error: ErrorSummary, entries: Sequence[NodeEntry], read_at: datetime | None
    ) -> None:
        super().__init__(feed, f"{error.newest.source}: {error.newest.message}")
        self._read_at = read_at
        self._total = max(error.total, len(entries))
        self._shown_count = 0
        self._entry_lines: list[Line] = []
        for node, entry in reversed(entries):
            if len(self._entry_lines) < MAX_LINES:
                self._entry_lines += format_complete_entry(node, entry)
                self._shown_count += 1

    @property
    def clipboard_text(self) -> str:
        return "\n".join(line.text for line in self._entry_lines)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return action != "reload" and super().check_action(action, parameters)

    async def _read(self) -> None:
        self.query_one(Pager).show(self._entry_lines)
        self._show_status()

    def _list_details(self) -> list[Cell]:
        return [Cell(f"   {self._shown_count} of {self._total:,}, newest first", styles.MUTED)]
