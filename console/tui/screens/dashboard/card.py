"""Draws the card: the cause, what clients get, and what to do now."""

from collections.abc import Sequence

from textual.content import Content

from console.presentation.card import Card
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell, cut_lines, draw_line, draw_paragraph
from console.tui.widgets.symbols import format_status

LINES_BY_IMPORTANCE = (
    *(("Obstacle", 0), ("Error", 0), ("Also", 0), ("Measured", 0), ("Then", 0)),
    *(("Obstacle", 1), ("Error", 1), ("Measured", 1), ("Then", 1)),
    *(("Clients", 0), ("Working", 0), ("Logs", 0), ("Not read", 0), ("Details", 0), ("Before", 0)),
    *(("Error 2", 0), ("Seen", 0), ("Not read", 1), ("Error", 2), ("Details", 1), ("Clients", 1)),
)
"""The label and number of each line, in the order in which lines get room after the step.

"Clients" comes late, because the verdict also says what clients get.
"""
LABELS_WITH_REASON_AT_END = ("Obstacle", "Error", "Error 2")
LABEL_WIDTH = 10
MIN_FRAMED_HEIGHT = 6
"""The height from which the card always has a frame. A lower one has it only if all its text fits inside."""


def draw_card(card: Card, width: int, height: int, keys: Sequence[Cell] = ()) -> list[Content]:
    """Draw the card in at most `height` lines. The least important texts lose their lines first."""
    title = format_status(card.title)
    if height < min(MIN_FRAMED_HEIGHT, 2 + len(_draw_texts(card, width - 3, height))):
        return [draw_line(" ", title), *_draw_texts(card, width, height - 1)][:height]
    colour = title.style.removesuffix(" bold")
    top = draw_line(Cell("╭─ ", colour), Cell(f"{title.text} ", f"{colour} bold"))
    rows = [(top, "─", "╮")]
    rows += [(draw_line(Cell("│", colour)) + line, " ", "│") for line in _draw_texts(card, width - 3, height - 2)]
    rows += [(draw_line(Cell("╰─", colour), *keys), "─", "╯")]
    return [
        line.truncate(width - 1, ellipsis=True) + draw_line(Cell(fill * (width - 1 - line.cell_length) + end, colour))
        for line, fill, end in rows
    ]


def _draw_texts(card: Card, width: int, room: int) -> list[Content]:
    """Draw as many lines of the texts as there is room for. The step is complete before another text gets a line."""
    texts = {label: _draw_text(card, label, text, width) for label, text in card.texts.items()}
    numbered = [(label, row) for label, lines in texts.items() for row in range(len(lines))]
    shown = [label for label, _ in sorted(numbered, key=_rank_line)[:room]]
    for label in LABELS_WITH_REASON_AT_END:
        if 0 < shown.count(label) < len(texts.get(label, ())):
            texts[label] = _draw_without_middle(card, label, width, shown.count(label))
    return [line for label, lines in texts.items() if label in shown for line in cut_lines(lines, shown.count(label))]


def _draw_text(card: Card, label: str, text: str, width: int) -> list[Content]:
    """Draw one text after its label. The step is bold, and has its grade at the right edge."""
    prefix = Cell(f" {label:<{LABEL_WIDTH - 1}}", styles.MUTED)
    if label != "Now":
        return draw_paragraph(prefix, text, width).split("\n")
    if not card.grade.label:
        return draw_paragraph(prefix, text, width, styles.BOLD).split("\n")
    grade = format_status(card.grade)
    first, *rest = draw_paragraph(prefix, text, width - len(grade.text) - 1, styles.BOLD).split("\n")
    return [first + draw_line(" " * (width - first.cell_length - len(grade.text)), grade), *rest]


def _draw_without_middle(card: Card, label: str, width: int, height: int) -> list[Content]:
    """Draw a text with its middle cut out, so that it fits the height.

    An error begins with its program, and ends with its reason: `PHP: cannot write …/prod: Permission denied`.
    """
    text = card.texts[label]
    for length in range(min(len(text), height * (width - LABEL_WIDTH)) - 1, 0, -2):
        head = length // 3
        lines = _draw_text(card, label, f"{text[:head]}…{text[head - length :]}", width)
        if len(lines) <= height:
            return lines
    return _draw_text(card, label, text, width)


def _rank_line(line: tuple[str, int]) -> int:
    if line[0] == "Now":
        return -1
    return LINES_BY_IMPORTANCE.index(line) if line in LINES_BY_IMPORTANCE else len(LINES_BY_IMPORTANCE)
