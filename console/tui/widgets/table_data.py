"""The contents of a table as data: columns, rows, and their order."""

import re
from collections.abc import Callable, Sequence
from typing import NamedTuple, overload

from console.base.values.immutable import Immutable
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell

PROBLEM_STYLES = (styles.DOWN, styles.UNKNOWN, styles.WARNING)
"""The styles of cells with problems, including unknown states."""
ABNORMAL_STATE_STYLES = (*PROBLEM_STYLES, styles.CHANGING, styles.INACTIVE)
"""The styles of problems, and those of nodes that are out of service by plan."""
ESSENTIAL_PRIORITY = 8
"""The priority from which columns must fit for tables to be side by side."""
IMPORTANT_PRIORITY = 7
"""The priority from which a column is not hidden for a title in the line of the headings; the title shrinks first."""
COLLAPSED_ROW_COUNT = 6
"""The lines of a table that lists only the rows that differ; there are always as many, so that nothing moves."""

DIGITS_PATTERN = re.compile(r"(\d+)")
NUMBER_PATTERN = re.compile(r"\d+(?:\.\d+)?(?= |$)")
SECONDS_PER_UNIT = {"ms": 0.001, "s": 1.0, "min": 60.0, "h": 3600.0, "d": 86400.0}
DURATION_PATTERN = re.compile(rf"(\d+(?:\.\d+)?) ({'|'.join(SECONDS_PER_UNIT)})\b")


class Column(Immutable):
    """One column; its width fits the widest cell, from `min_width` to `max_width`."""

    title: str
    min_width: int = 1
    max_width: int = 24
    align_right: bool = False
    priority: int = 9
    """When there is not enough room, the columns with the lowest priority are hidden first."""
    expands: bool = False
    """Whether the column takes the remaining width."""
    max_share: float = 1.0
    """The largest share of the table's width. A longer text is cut, so that the other columns keep their room."""
    is_drawing: bool = False
    """Whether its cells are parts of one picture, which change when another row does."""
    replaces_covered_heading: bool = False
    """Whether it is shown only while the title of the table covers the heading of a column with the same facts."""

    @property
    def highlights_changes(self) -> bool:
        """Whether a new value means an event; numbers and ages change all the time."""
        is_own_text = bool(self.title) and not (self.is_drawing or self.replaces_covered_heading)
        return is_own_text and not self.align_right and not self.expands


class Row(Immutable):
    """One row; `key` is the name of its subject."""

    key: str
    cells: tuple[Cell, ...]
    full_text: str = ""
    """What the cells only summarize; filters match it too."""

    @property
    def has_problem(self) -> bool:
        """Whether a cell is down, unknown or a warning."""
        return any(cell.style in PROBLEM_STYLES for cell in self.cells)

    @property
    def has_abnormal_state(self) -> bool:
        """Whether it differs from a row in normal operation."""
        return any(cell.style in ABNORMAL_STATE_STYLES for cell in self.cells)

    @property
    def text(self) -> str:
        """The text of all cells and the full text, for filters."""
        text = " ".join(cell.text for cell in self.cells)
        return f"{text} {self.full_text}" if self.full_text else text


class LazyRows(Sequence[Row]):
    """Rows that are made when they are first needed: in a large table, most are never seen."""

    def __init__(self, keys: Sequence[str], make_row: Callable[[int], Row]) -> None:
        self.keys = keys
        self._make_row = make_row
        self._cache: dict[int, Row] = {}

    def __len__(self) -> int:
        return len(self.keys)

    @overload
    def __getitem__(self, index: int) -> Row: ...

    @overload
    def __getitem__(self, index: slice) -> Sequence[Row]: ...

    def __getitem__(self, index: int | slice) -> Row | Sequence[Row]:
        if isinstance(index, slice):
            return [self[n] for n in range(len(self.keys))[index]]
        if index not in self._cache:
            self._cache[index] = self._make_row(range(len(self.keys))[index])
        return self._cache[index]


def list_row_keys(rows: Sequence[Row]) -> Sequence[str]:
    return rows.keys if isinstance(rows, LazyRows) else [row.key for row in rows]


class TableData(Immutable):
    """The contents of a table."""

    title: str
    summary: Cell
    columns: tuple[Column, ...]
    rows: Sequence[Row]
    empty_text: str = "none"
    hide_normal_rows: bool = False
    """Whether only the rows that differ are shown, until the table is filtered or sorted."""
    abnormal_row_keys: frozenset[str] | None = None
    """The keys of the rows that may differ from normal operation; None: any row may."""
    title_columns: int = 0
    """How many headings the title covers in a table without a frame; 0 if it has a line of its own."""
    tabs: tuple[Cell, ...] = ()
    """The tabs, which are shown after the title."""
    frame_note: str = ""
    """A note after the summary. It is only shown in a frame, which has more room than the line of the headings."""
    planned_keys: tuple[str, ...] = ()
    """The rows that a change concerns. They are marked and never hidden, and the first one is kept in view."""

    @property
    def min_width(self) -> int:
        """The width of the essential columns; a long table also has a scroll bar."""
        return self.measure_essential_width(0) + (not self.title_columns)

    def measure_height(self, *, is_framed: bool) -> int:
        """The lines for all rows, with their headings and the frame or the title."""
        lines = 1 + (COLLAPSED_ROW_COUNT if self.hide_normal_rows else max(1, len(self.rows)))
        if is_framed:
            return lines + 2
        return lines if self.title_columns else lines + 1

    def measure_essential_width(self, first_column: int, min_priority: int = ESSENTIAL_PRIORITY) -> int:
        """The least width of the columns from this one on that should not be hidden, with a space before each."""
        return sum(1 + column.min_width for column in self.columns[first_column:] if column.priority >= min_priority)


class SortOrder(NamedTuple):
    """The index of the column to sort by, and whether the highest value comes first."""

    column: int
    descending: bool


def sort_rows(rows: Sequence[Row], order: SortOrder) -> tuple[Row, ...]:
    """Sort rows; equal rows keep their order, and unknown values come last in both directions."""
    known = [row for row in rows if _has_value(row, order)]
    known.sort(key=lambda row: _make_sort_key(row.cells[order.column].text), reverse=order.descending)
    return (*known, *(row for row in rows if not _has_value(row, order)))


def _has_value(row: Row, order: SortOrder) -> bool:
    return row.cells[order.column].text.strip() not in ("", "-", "none", "?")


def _make_sort_key(text: str) -> tuple[tuple[int, float, str], ...]:
    """The sort key of a cell: numbers and times by value; names by their digits, so that app10 follows app9."""
    if time := DURATION_PATTERN.fullmatch(text.strip()):
        return ((0, float(time[1]) * SECONDS_PER_UNIT[time[2]], ""),)
    if amount := NUMBER_PATTERN.match(text.lstrip()):
        return ((0, float(amount[0]), ""),)
    parts = [part for part in DIGITS_PATTERN.split(text.lower()) if part]
    return tuple((0, float(part), "") if part.isdigit() else (1, 0.0, part) for part in parts)
