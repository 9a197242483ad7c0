"""Styled text: cells, lines, paragraphs and headings; it is never parsed as markup."""

import re
import textwrap
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from rich.cells import cell_len
from textual.content import Content

from console.base.values import duration
from console.base.values.text import clean
from console.tui.widgets import styles

QUOTED_COMMAND_PATTERN = re.compile(r"`([^`]+)`")


class Cell(NamedTuple):
    """A text in one style."""

    text: str
    style: str = ""


def format_duration(seconds: float | None) -> str:
    """A duration in one unit: 42 s, 5 min, 3 h, 12 d; `-` for None."""
    return "-" if seconds is None else duration.format_rounded_duration(seconds)


def draw_line(*cells: Cell | str) -> Content:
    """One line of styled text."""
    parts = [Cell(cell) if isinstance(cell, str) else cell for cell in cells]
    return Content.assemble(*[(clean(part.text, limit=2000), part.style) for part in parts])


def pad_to_width(text: str, width: int) -> str:
    """Pad with spaces to a width in terminal cells: some characters take two, some none."""
    return text + " " * (width - cell_len(text))


def draw_paragraph(
    prefix: str | Cell | Iterable[Cell],
    text: str,
    width: int,
    style: str = "",
    *,
    indent: int | None = None,
    verbatim: bool = False,
) -> Content:
    """Wrap a text after a prefix; further lines are indented to the width of the prefix.

    Commands in backticks are drawn in bold instead, unless the text is `verbatim`: a log line or a shell command.
    """
    quotes = [] if verbatim else list(QUOTED_COMMAND_PATTERN.finditer(text))
    text = QUOTED_COMMAND_PATTERN.sub(r"\1", text) if quotes else text
    prefix = Cell(prefix) if isinstance(prefix, str) else prefix
    cells = [prefix] if isinstance(prefix, Cell) else list(prefix)
    prefix_width = sum(cell_len(cell.text) for cell in cells)
    margin = prefix_width if indent is None else indent
    rows = textwrap.wrap(
        clean(text, limit=2000),
        max(width, max(prefix_width, margin) + 20),
        initial_indent=" " * prefix_width,
        subsequent_indent=" " * margin,
    ) or [""]
    first_line = draw_line(*cells, Cell(rows[0][prefix_width:], style))
    lines = Content("\n").join([first_line, *(draw_line(" " * margin, Cell(row[margin:], style)) for row in rows[1:])])
    for quote in quotes:
        lines = _highlight_quote(lines, quote, sum(len(cell.text) for cell in cells))
    return lines


def _highlight_quote(lines: Content, quote: re.Match[str], text_start: int) -> Content:
    """The wrapped lines with the quoted words in bold. The same words elsewhere in the text stay as they are."""
    words = r"\s+".join(map(re.escape, quote[1].split()))
    pattern = re.compile(rf"(?<![\w-]){words}(?![\w-])")
    earlier_count = len(pattern.findall(quote.string, 0, quote.start()))
    matches = list(pattern.finditer(lines.plain, text_start))
    return lines.stylize("bold", *matches[earlier_count].span()) if earlier_count < len(matches) else lines


def draw_heading(text: str, width: int) -> Content:
    """A title with a horizontal rule."""
    return draw_line(Cell(f"── {text} ", "bold"), Cell("─" * max(0, width - cell_len(text) - 4), "$frame"))


def draw_problem(text: str, width: int) -> Content:
    return draw_paragraph(Cell(" ■ ", styles.DOWN), text, width, styles.DOWN)


def draw_warning(text: str, width: int) -> Content:
    return draw_paragraph(Cell(" ▲ ", styles.WARNING), text, width, styles.WARNING)


def draw_alert(label: str, text: str, width: int, style: str = styles.BOLD) -> Content:
    """A text after a highlighted label, for what needs the operator now."""
    return draw_paragraph((Cell(f" {label} ", styles.ALERT), Cell(" ")), text, width, style)


def draw_note(text: str) -> Content:
    """One line of little importance."""
    return draw_line(Cell(text, styles.MUTED))


def cut_lines(lines: Sequence[Content], height: int) -> list[Content]:
    """Return at most `height` lines. If there are more, the last one shows that."""
    if len(lines) <= height:
        return list(lines)
    return [*lines[: height - 1], Content.assemble(lines[height - 1], " …")]


def make_key_hint(key: str, title: str) -> tuple[Cell, Cell]:
    """One entry of the key bar."""
    return Cell(f" {key} ", styles.KEY_HINT), Cell(f"{title} ")
