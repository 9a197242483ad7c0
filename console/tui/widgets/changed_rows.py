"""The rows of a table that have changed in the last seconds."""

from collections.abc import Sequence

from console.tui.terminal.internals import get_time
from console.tui.widgets.table_data import Column, Row

HIGHLIGHT_DURATION_S = 5.0


class RecentlyChangedRows:
    """The changed rows by key, each until its time is over."""

    def __init__(self) -> None:
        self._expiry_s: dict[str, float] = {}

    def __contains__(self, key: str) -> bool:
        return key in self._expiry_s

    def record_changes(self, columns: Sequence[Column], before: Sequence[Row], after: Sequence[Row]) -> None:
        """Note the rows that differ in more than numbers and ages; new rows are not changes."""
        watched = [index for index, column in enumerate(columns) if column.highlights_changes]
        old = {row.key: row for row in before}
        for row in after:
            old_row = old.get(row.key)
            if old_row is not None and any(old_row.cells[n] != row.cells[n] for n in watched):
                self._expiry_s[row.key] = get_time() + HIGHLIGHT_DURATION_S

    @property
    def time_to_next_expiry_s(self) -> float | None:
        """The time until the first of them is over; None if there is none."""
        return max(0.0, min(self._expiry_s.values()) - get_time()) if self._expiry_s else None

    def pop_expired(self) -> set[str]:
        expired = {key for key, end_s in self._expiry_s.items() if end_s <= get_time()}
        self._expiry_s = {key: end_s for key, end_s in self._expiry_s.items() if key not in expired}
        return expired
