"""The rows of a table that have changed in the last seconds."""

from collections.abc import Sequence

from console.tui.terminal.internals import get_time
from console.tui.widgets.sheet import Column, Row

MOMENT_S = 5.0
"""How long a changed row is marked."""


class RecentChanges:
    """The changed rows by key, each until its time is over."""

    def __init__(self) -> None:
        self._until: dict[str, float] = {}

    def __contains__(self, key: str) -> bool:
        return key in self._until

    def compare(self, columns: Sequence[Column], before: Sequence[Row], now: Sequence[Row]) -> None:
        """Note the rows that differ in more than numbers and ages; new rows are not changes."""
        steady = [number for number, column in enumerate(columns) if column.steady]
        old = {row.key: row for row in before}
        for row in now:
            was = old.get(row.key)
            if was is not None and any(was.cells[n] != row.cells[n] for n in steady):
                self._until[row.key] = get_time() + MOMENT_S

    @property
    def next_end_s(self) -> float | None:
        """The time until the first of them is over; None if there is none."""
        return max(0.0, min(self._until.values()) - get_time()) if self._until else None

    def take_over(self) -> set[str]:
        """Remove and return the rows whose time is over."""
        over = {key for key, until in self._until.items() if until <= get_time()}
        self._until = {key: until for key, until in self._until.items() if key not in over}
        return over
