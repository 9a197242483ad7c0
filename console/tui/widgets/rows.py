"""Draws the rows of `console.presentation` on the screen."""

from collections.abc import Collection, Iterable, Sequence

from rich.cells import cell_len
from textual.content import Content

from console.presentation.rows import Row, Section, Verbatim
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell, draw_heading, draw_paragraph, pad_to_width
from console.tui.widgets.symbols import format_status

MAX_LABEL_WIDTH = 18
MIN_STATUS_WIDTH = 10
"""The width of `■ critical`, so that values do not move when a status changes."""


def draw_rows(rows: Sequence[Row], width: int, indent: int = 2, *, quoted: Collection[Row] = ()) -> list[Content]:
    """Labels, states and values in columns; a repeated label is written once. `quoted` rows are drawn verbatim."""
    label_width = min(MAX_LABEL_WIDTH, max((cell_len(row.label) + 2 for row in rows if row.label), default=0))
    status_width = max([MIN_STATUS_WIDTH, *(len(row.status.label) + 2 for row in rows if row.value)])
    lines = []
    previous_label = ""
    for row in rows:
        label, value, status, details = row
        shown_label = pad_to_width(f"{label} " if label != previous_label else "", label_width) if label else ""
        prefix = [Cell(" " * indent + shown_label, styles.MUTED)]
        badge = format_status(status)
        if status.label:
            prefix.append(Cell(f"{badge.text:<{status_width}}  ", badge.style))
        value_style = "" if status.label else badge.style
        style = styles.BOLD if details else value_style
        crowded = sum(len(cell.text) for cell in prefix) > width // 2
        margin = indent + max(2, label_width) if crowded else None
        is_verbatim = row in quoted or isinstance(value, Verbatim)
        lines.append(draw_paragraph(prefix, value, width, style, indent=margin, verbatim=is_verbatim))
        lines += draw_rows(details, width, indent + (len(shown_label) if value else 2))
        previous_label = label
    return lines


def draw_sections(sections: Iterable[Section], width: int) -> list[Content]:
    """The rows of each section below its title in capitals."""
    return [text for title, rows in sections for text in (draw_heading(title.upper(), width), *draw_rows(rows, width))]
