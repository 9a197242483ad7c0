"""Lays out short texts in lines of styled parts, which the screen and the terminal only have to colour."""

import re
import textwrap
from collections.abc import Sized
from typing import NamedTuple

from console.base.values.text import clean
from console.presentation.rows import StatusLevel

MAX_WIDTH = 100
"""The width at which text is wrapped also on a wide screen, because longer lines are hard to read."""
MIN_REMARK_GAP = 2
REMARK_END_COLUMN = 78
"""The column at which a remark ends. Further to the right, it would be far from its text."""
SPACE_BEFORE_UNIT_PATTERN = re.compile(r"(?<=\d) (?=(ms|s|min|h|d|[KMGT]iB)\b)")
NO_BREAK_SPACE = "\xa0"
MIN_TEXT_WIDTH = 20


class Span(NamedTuple):
    """A part of a line in one style."""

    text: str
    level: StatusLevel = StatusLevel.PLAIN


Line = tuple[Span, ...]
"""The parts of one line. A line without parts is blank, and may be left out for lack of room."""


def wrap(prefix: Span, text: Span, width: int, remark: Span | None = None, *, indent: int | None = None) -> list[Line]:
    """Wrap a text after a prefix, with a remark at the right margin. What is between backticks is emphasised.

    Further lines begin below the text, unless `indent` is given.
    """
    width = min(width, MAX_WIDTH)
    if indent is None:
        indent = len(prefix.text) if len(prefix.text) <= width // 2 else 2
    rows = textwrap.wrap(
        SPACE_BEFORE_UNIT_PATTERN.sub(NO_BREAK_SPACE, clean(text.text, limit=4000)),
        max(width, len(prefix.text) + MIN_TEXT_WIDTH),
        initial_indent=" " * len(prefix.text),
        subsequent_indent=" " * indent,
        break_on_hyphens=False,
    ) or [""]
    rows[0] = rows[0][len(prefix.text) :]
    lines: list[Line] = []
    ticks = 0
    for row in rows:
        parts = enumerate(row.replace(NO_BREAK_SPACE, " ").split("`"), ticks)
        lines.append(tuple(Span(part, StatusLevel.PROMINENT if n % 2 else text.level) for n, part in parts))
        ticks += row.count("`")
    lines[0] = (prefix, *lines[0])
    if remark and remark.text:
        if measure(lines[-1]) + MIN_REMARK_GAP + len(remark.text) > width:
            lines.append(())
        gap = max(MIN_REMARK_GAP, min(width, REMARK_END_COLUMN) - measure(lines[-1]) - len(remark.text))
        lines[-1] += (Span(" " * gap), remark)
    return lines


def drop_blank_lines[AnyLine: Sized](lines: list[AnyLine], height: int) -> list[AnyLine]:
    """Remove as many blank lines as are needed to fit a height, the last ones first."""
    blanks = [index for index, line in enumerate(lines) if not line]
    dropped = blanks[::-1][: max(0, len(lines) - height)]
    return [line for index, line in enumerate(lines) if index not in dropped]


def measure(line: Line) -> int:
    return sum(len(span.text) for span in line)


def capitalize(text: str, *names: str) -> str:
    """Begin a text with a capital, unless its first word is a name: one of `names`, or a word with a digit."""
    first_word = text.partition(" ")[0].rstrip(",:;")
    is_name = first_word in names or any(character.isdigit() for character in first_word)
    return text if is_name else text[:1].upper() + text[1:]
