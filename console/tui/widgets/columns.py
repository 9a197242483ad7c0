"""The widths of a table's columns: each fits what is in it, and the least important ones give way."""

from collections.abc import Sequence

from rich.cells import cell_len

from console.tui.widgets.table_data import Column, LazyRows, Row, TableData, list_row_keys

MAX_ROWS_FOR_COLUMN_SIZING = 50
"""The most rows that are all measured. In a larger table of `LazyRows`, only the visible ones decide the widths."""
MAX_OPTIONAL_PRIORITY = 2
"""The highest priority of a column that is hidden before the others move closer together."""


class ColumnLayout:
    """The columns that fit into the width of a table."""

    def __init__(self) -> None:
        self.widths: tuple[tuple[int, int], ...] = ()
        """Number and width of each column that is shown."""
        self.gap = 1
        """The space between two columns."""
        self._widest: dict[str, int] = {}
        """The widest cell of each column of a large table so far."""

    def fit_to_width(
        self, data: TableData, headings: Sequence[str], visible: Sequence[Row], room: int, title_width: int
    ) -> bool:
        """Set the columns and their widths, with `title_width` for those below the title; True if they have changed."""
        before = (self.widths, self.gap)
        columns = data.columns
        widths = {n: self._measure(n, column, headings[n], data.rows, visible) for n, column in enumerate(columns)}
        widths |= {n: min(widths[n], int(room * c.max_share)) for n, c in enumerate(columns) if c.max_share < 1}
        if title_width:
            widths[data.title_columns - 1] += max(
                0, title_width - sum(widths[n] + 1 for n in range(data.title_columns))
            )
        shown = [n for n in widths if title_width or not columns[n].replaces_covered_heading]
        self.gap = 2 if sum(widths[n] + 2 for n in shown if columns[n].priority > MAX_OPTIONAL_PRIORITY) <= room else 1
        while len(shown) > 1 and sum(widths[n] + self.gap for n in shown) - self.gap > room:
            shown.remove(min(shown, key=lambda n: (columns[n].priority, -n)))
        if title_width and self.gap == 1:  # the second column begins where it does in the tables above and below
            widths[0] += 1
            widths[data.title_columns - 1] -= 1
        free = room - sum(widths[n] + self.gap for n in shown) + self.gap
        self.widths = tuple((n, widths[n] + (max(0, free) if columns[n].expands else 0)) for n in shown)
        return before != (self.widths, self.gap)

    def _measure(self, index: int, column: Column, heading: str, rows: Sequence[Row], visible: Sequence[Row]) -> int:
        if column.expands:
            return column.min_width
        if column.min_width == column.max_width:
            return max(len(heading), column.max_width)
        if len(rows) <= MAX_ROWS_FOR_COLUMN_SIZING or not isinstance(rows, LazyRows):
            cells = [cell_len(row.cells[index].text) for row in rows]
        elif index == 0:
            cells = [max(map(len, list_row_keys(rows)))]
        else:  # a column gets wider with what comes into view, and never narrower again
            cells = [self._widest.get(column.title, 0), *(cell_len(row.cells[index].text) for row in visible)]
            self._widest[column.title] = max(cells)
        return max(len(heading), min(column.max_width, max(column.min_width, *cells, 1)))
