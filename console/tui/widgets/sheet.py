"""The contents of a table as data: columns, rows, and their order."""

import re
from collections.abc import Callable, Sequence
from typing import NamedTuple, overload

from console.cluster.base.immutable import Immutable
from console.tui.widgets.styled_text import CHANGING, DOWN, OFF, UNKNOWN, WARN, Cell

WRONG = (DOWN, UNKNOWN, WARN)
"""The styles of cells with problems, including unknown states."""
UNUSUAL = (*WRONG, CHANGING, OFF)
"""Also those of nodes that are out of service by plan."""

DIGITS = re.compile(r"(\d+)")
AMOUNT = re.compile(r"\d+(?:\.\d+)?(?= |$)")
UNITS = {"ms": 0.001, "s": 1.0, "min": 60.0, "h": 3600.0, "d": 86400.0}
"""Units of time in seconds, as written by `words.span`."""
TIME = re.compile(rf"(\d+(?:\.\d+)?) ({'|'.join(UNITS)})\b")


class Column(Immutable):
    """One column; its width fits the widest cell, from `least` to `most`."""

    title: str
    least: int = 1
    most: int = 24
    right: bool = False
    weight: int = 9
    """When there is not enough room, the columns with the lowest weight are hidden first."""
    rest: bool = False
    """Whether the column takes the remaining width."""

    @property
    def steady(self) -> bool:
        """Whether a new value means an event; numbers and ages change all the time."""
        return not self.right and not self.rest


class Row(Immutable):
    """One row; `key` is the name of its subject."""

    key: str
    cells: tuple[Cell, ...]

    @property
    def wrong(self) -> bool:
        """Whether a cell is down, unknown or a warning."""
        return any(cell.style in WRONG for cell in self.cells)

    @property
    def unusual(self) -> bool:
        """Whether it differs from a row in normal operation."""
        return any(cell.style in UNUSUAL for cell in self.cells)

    @property
    def text(self) -> str:
        """The text of all cells, for filters."""
        return " ".join(cell.text for cell in self.cells)


class LazyRows(Sequence[Row]):
    """Rows that are made when they are first needed: in a large table, most are never seen."""

    def __init__(self, keys: Sequence[str], make: Callable[[int], Row]) -> None:
        self.keys = keys
        self._make = make
        self._made: dict[int, Row] = {}

    def __len__(self) -> int:
        return len(self.keys)

    @overload
    def __getitem__(self, number: int) -> Row: ...

    @overload
    def __getitem__(self, number: slice) -> Sequence[Row]: ...

    def __getitem__(self, number: int | slice) -> Row | Sequence[Row]:
        if isinstance(number, slice):
            return [self[one] for one in range(len(self.keys))[number]]
        if number not in self._made:
            self._made[number] = self._make(range(len(self.keys))[number])
        return self._made[number]


def keys_of(rows: Sequence[Row]) -> Sequence[str]:
    """The key of each row."""
    return rows.keys if isinstance(rows, LazyRows) else [row.key for row in rows]


class Sheet(Immutable):
    """The contents of a table."""

    title: str
    summary: Cell
    columns: tuple[Column, ...]
    rows: Sequence[Row]
    nothing: str = "none"
    """The text for a table without rows."""
    many: bool = False
    """Only rows that differ are shown until the table is filtered or sorted."""
    differing: frozenset[str] | None = None
    """The keys of the rows that may differ from normal operation; None: any row may."""


class Order(NamedTuple):
    """The index of the column to sort by, and whether the highest value comes first."""

    column: int
    down: bool


def ordered(rows: Sequence[Row], order: Order) -> tuple[Row, ...]:
    """Sort rows; equal rows keep their order, and unknown values come last in both directions."""
    known = [row for row in rows if _known(row, order)]
    known.sort(key=lambda row: _rank(row.cells[order.column].text), reverse=order.down)
    return (*known, *(row for row in rows if not _known(row, order)))


def _known(row: Row, order: Order) -> bool:
    return row.cells[order.column].text.strip() not in ("", "-", "none", "?")


def _rank(text: str) -> tuple[tuple[int, float, str], ...]:
    """The sort key of a cell: numbers and times by value; names by their digits, so that app10 follows app9."""
    if time := TIME.fullmatch(text.strip()):
        return ((0, float(time[1]) * UNITS[time[2]], ""),)
    if amount := AMOUNT.match(text):
        return ((0, float(amount[0]), ""),)
    parts = [part for part in DIGITS.split(text.lower()) if part]
    return tuple((0, float(part), "") if part.isdigit() else (1, 0.0, part) for part in parts)
