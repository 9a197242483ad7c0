"""The panel with the stages of a runbook."""

import textwrap
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from rich.cells import cell_len
from textual.content import Content

from console.base.values.text import clean
from console.tui.widgets import styles
from console.tui.widgets.panel import Panel
from console.tui.widgets.styled_text import Cell, draw_line, draw_note

MIN_WIDTH_FOR_NUMBERS = 32
LINES_AROUND_CURRENT = 2
"""The lines kept at each edge of the list: the note that there is more, and a neighbour of the current row."""


class StageRow(NamedTuple):
    """A stage, or one target of a stage that has several."""

    number: str
    """The number of the stage; empty for a target."""
    name: str
    status: Cell
    """A symbol, and perhaps a remark after a space."""
    is_current: bool = False


class ListLine(NamedTuple):
    """One line of a row."""

    row: StageRow
    prefix: str
    text: str
    is_first: bool
    is_last: bool


class StageList(Panel):
    """The list of stages. A row's lines depend only on its name, so a new state moves nothing.

    A long list turns by pages.
    """

    def __init__(self) -> None:
        super().__init__(id="stages")
        self.add_class("framed")

    def show_rows(self, rows: Sequence[StageRow], title: str = "STAGES") -> None:
        self.set_content(lambda width: (title, draw_stage_rows(rows, width, self.size.height)))

    def on_resize(self) -> None:
        self.redraw_text()


def draw_stage_rows(rows: Sequence[StageRow], width: int, height: int) -> list[Content]:
    """The page of the list that has the current row."""
    number_width = max((len(row.number) + 1 for row in rows), default=0) if width >= MIN_WIDTH_FOR_NUMBERS else 0
    lines = [line for row in rows for line in _wrap_row(row, number_width, width)]
    current = next((index for index, line in enumerate(lines) if line.row.is_current), 0)
    step = max(1, height - 2 * LINES_AROUND_CURRENT)
    top = max(0, min((current - LINES_AROUND_CURRENT) // step * step, len(lines) - height))
    bottom = top + height
    drawn = [_draw_list_line(line, width) for line in lines[top:bottom]]
    if drawn and top:
        drawn[0] = _draw_hidden_rows(lines[: top + 1], "above")
    if drawn and bottom < len(lines):
        drawn[-1] = _draw_hidden_rows(lines[bottom - 1 :], "below")
    return drawn


def _wrap_row(row: StageRow, number_width: int, width: int) -> Iterator[ListLine]:
    prefix = row.number.ljust(number_width) if number_width else ""
    prefix += "" if row.number else "  "
    texts = textwrap.wrap(clean(row.name), max(1, width - len(prefix) - 3)) or [""]
    for index, text in enumerate(texts):
        yield ListLine(row, " " * len(prefix) if index else prefix, text, not index, index == len(texts) - 1)


def _draw_list_line(line: ListLine, width: int) -> Content:
    """Draw one line of a row. The remark is left out where the name needs the room."""
    row = line.row
    symbol, _, remark = row.status.text.partition(" ")
    is_quiet = row.status.style in (styles.UP, styles.MUTED, styles.INACTIVE)
    cells = [
        Cell(f" {symbol if line.is_first else ' '} ", row.status.style),
        Cell(line.prefix, styles.MUTED),
        Cell(line.text, styles.BOLD if row.is_current else ""),
    ]
    gap = width - 1 - sum(cell_len(cell.text) for cell in cells) - len(remark)
    if remark and line.is_last and gap > 0:
        cells.append(Cell(" " * gap + remark, styles.MUTED if is_quiet else row.status.style))
    return draw_line(*cells).truncate(width, ellipsis=True)


def _draw_hidden_rows(lines: Sequence[ListLine], place: str) -> Content:
    count = 1 + sum(line.is_first for line in lines[1:])
    return draw_note(f"   {count} more {place}")
