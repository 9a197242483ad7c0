"""Text for a person at a terminal: aligned columns, whole words, and colour only for what is wrong."""

import os
import re
import shutil
import sys
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import zip_longest

from rich.cells import cell_len, chop_cells
from rich.text import Text

from console.base.values.text import clean
from console.cli.common.settings import get_settings
from console.cli.output import tables
from console.presentation.lines import Line, Span
from console.presentation.rows import Row, Status, StatusLevel
from console.presentation.symbols import SYMBOL_BY_LEVEL, get_symbol
from console.tui.terminal.glyphs import ASCII_CHARSET, CharacterSet

GAP = "  "
MAX_CELL_LENGTH = 4000
MIN_TEXT_WIDTH = 20
"""The least width to which a column is wrapped. A table that needs more is wider than the terminal."""
PHRASE_PATTERN = re.compile(r"(?:`[^`]*`|\d (?=(?:%|ms|s|min|h|d|[KMGT]iB)(?!\w))|\S)+")
"""What stays on one line if it can: a word, a number with its unit, or a command between backticks."""
LEADING_SYMBOL_PATTERN = re.compile(r"[^\w\s] ")
STYLE_BY_LEVEL = {
    StatusLevel.FAILED: "bold red",
    StatusLevel.WARNING: "yellow",
    StatusLevel.UNKNOWN: "yellow",
    StatusLevel.QUIET: "dim",
    StatusLevel.PROMINENT: "bold",
}
PROBLEM_LEVELS = (StatusLevel.FAILED, StatusLevel.WARNING, StatusLevel.UNKNOWN)
BLANK_LINE: Line = ()


def can_show_page() -> bool:
    """Whether to lay out a page. Pipes and `--plain` get complete lines instead, for `grep` and screen readers."""
    settings = get_settings()
    return sys.stdout.isatty() and not settings.plain and settings.background_loop is None


def get_page_width() -> int:
    return shutil.get_terminal_size().columns


def print_page(lines: Iterable[Line]) -> None:
    """Print with the characters that the console would use on this terminal."""
    charset = ASCII_CHARSET if get_settings().ascii_only else CharacterSet.from_environment(os.environ)
    for line in lines:
        parts = ((charset.replace_unsupported(span.text), STYLE_BY_LEVEL.get(span.level, "")) for span in line)
        text = Text.assemble(*parts)
        text.rstrip()
        tables.print_line(text)


def measure_line(line: Line) -> int:
    return sum(cell_len(span.text) for span in line)


def make_status_span(status: Status) -> Span:
    """Return a status with its symbol, such as `● up`; it is empty if the status has no label."""
    return Span(f"{get_symbol(status)} {status.label}" if status.label else "", status.severity)


def make_symbol_span(level: StatusLevel) -> Span:
    return Span(SYMBOL_BY_LEVEL[level], level)


def lay_out_text(text: Span, width: int, indent: int = 0) -> list[Line]:
    return lay_out_table([[text]], width, indent=indent)


def lay_out_phrases(phrases: Sequence[Span], width: int) -> list[Line]:
    """Lay out phrases side by side if they fit, or else one below the other."""
    spans = [span for phrase in phrases for span in (Span(f"{GAP} "), phrase._replace(text=clean(phrase.text)))]
    if measure_line(line := tuple(spans[1:])) <= width:
        return [line]
    first, *others = phrases
    return [*lay_out_text(first, width), *lay_out_table([[phrase] for phrase in others], width, indent=2)]


def lay_out_status(status: Status, width: int, *, is_prominent: bool = True) -> list[Line]:
    """A sentence after its symbol, if it has one; further lines begin below its first word."""
    if status.severity is StatusLevel.PLAIN:
        return lay_out_text(Span(status.label, StatusLevel.PROMINENT), width)
    level = StatusLevel.PROMINENT if is_prominent and status.severity not in PROBLEM_LEVELS else status.severity
    first, *others = lay_out_text(Span(status.label, level), width, indent=2)
    return [(make_symbol_span(status.severity), Span(" "), *first[1:]), *others]


def lay_out_details(rows: Sequence[Row], width: int, indent: int) -> list[Line]:
    """Values beside their labels; a label that repeats is shown once."""
    previous_labels = ("", *(row.label for row in rows))
    cells = [
        [Span("" if row.label == previous else row.label, StatusLevel.QUIET), Span(row.value, row.status.severity)]
        for row, previous in zip(rows, previous_labels, strict=False)
    ]
    return lay_out_table(cells, width, indent=indent)


def lay_out_table(
    rows: Sequence[Sequence[Span]], width: int, *, indent: int = 0, right_aligned: Collection[int] = ()
) -> list[Line]:
    return [line for lines in lay_out_rows(rows, width, indent=indent, right_aligned=right_aligned) for line in lines]


def lay_out_rows(
    rows: Sequence[Sequence[Span]], width: int, *, indent: int = 0, right_aligned: Collection[int] = ()
) -> list[list[Line]]:
    """The lines of each row of a table. The widest columns are wrapped, and empty ones are left out."""
    texts = [[clean(cell.text, MAX_CELL_LENGTH) for cell in row] for row in rows]
    widths = _choose_widths(list(zip(*texts, strict=True)), width - indent)
    columns = [index for index, column_width in enumerate(widths) if column_width]

    def lay_out_row(row: Sequence[Span], row_texts: Sequence[str]) -> Iterator[Line]:
        for parts in zip_longest(*(_wrap(row_texts[index], widths[index]) for index in columns), fillvalue=""):
            spans = []
            margin = " " * indent
            for index, part in zip(columns, parts, strict=True):
                padding = " " * (widths[index] - cell_len(part))
                before, after = (padding, "") if index in right_aligned else ("", padding)
                spans += [Span(margin + before), Span(part, row[index].level)]
                margin = after + GAP
            yield tuple(spans)

    return [list(lay_out_row(row, row_texts)) for row, row_texts in zip(rows, texts, strict=True)]


def _choose_widths(columns: Sequence[Sequence[str]], room: int) -> list[int]:
    """Return the width of each column, narrowing the widest until all fit.

    Only the last column may be narrower than its longest word, because that moves no other column.
    """
    widths = [max(map(cell_len, column)) for column in columns]
    minimums = [max(MIN_TEXT_WIDTH, *map(_measure_longest_word, column)) for column in columns[:-1]]
    minimums.append(MIN_TEXT_WIDTH)
    for _ in range(sum(width + len(GAP) for width in widths if width) - len(GAP) - room):
        if shrinkable := [index for index, width in enumerate(widths) if width > minimums[index]]:
            widths[max(shrinkable, key=widths.__getitem__)] -= 1
    return widths


def _measure_longest_word(text: str) -> int:
    return max((cell_len(word) for word in text.split() if not _has_wide_characters(word)), default=0)


def _has_wide_characters(word: str) -> bool:
    """Whether a word has double-width characters. Such languages have no spaces, and may be wrapped anywhere."""
    return cell_len(word) > len(word)


def _wrap(text: str, width: int) -> list[str]:
    """Wrap a text. A word that is longer than the width stays whole, so that a path or an address can be copied."""
    if cell_len(text) <= width:
        return [text]
    indent = "  " if LEADING_SYMBOL_PATTERN.match(text) else ""
    lines: list[str] = []
    for word in _split(text, width - len(indent)):
        if lines and cell_len(f"{lines[-1]} {word}") <= width:
            lines[-1] += f" {word}"
        else:
            lines.append(indent + word if lines else word)
    return lines


def _split(text: str, width: int) -> Iterator[str]:
    for phrase in PHRASE_PATTERN.findall(text):
        for word in [phrase] if cell_len(phrase) <= width else phrase.split():
            yield from chop_cells(word, width) if _has_wide_characters(word) else [word]
