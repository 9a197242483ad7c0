"""A pager for long texts with search and optional wrapping; it draws only the visible lines."""

import re
from collections.abc import Sequence

from rich.cells import cell_len, chop_cells
from rich.segment import Segment
from textual.geometry import Size
from textual.scroll_view import ScrollView
from textual.strip import Strip
from textual.style import Style

from console.cluster.base.immutable import Immutable
from console.cluster.text import clean
from console.tui.widgets.styled_text import DOWN, STRONG, WARN, Cell

LINE = 2000
"""Characters shown of each line."""
GUTTER = 6
_QUOTED = re.compile(r'"[^"]*"(?!\s*:)')
"""Requests and other quoted texts; they say nothing about the severity of their line."""
_ERROR = re.compile(r"\b(EMERG|ALERT|CRIT|CRITICAL|FATAL|ERROR|PANIC)\b|\[(emerg|alert|crit|error)\]")
_WARNING = re.compile(r"\b(WARN|WARNING)\b|\[warn(ing)?\]")
_LEVEL = re.compile(r"\b(?:level|severity)\"?[=:]\s*\"?(error|fatal|critical|warn)", re.IGNORECASE)


class Line(Immutable):
    """One line and its style; for log lines also the severity."""

    text: str
    style: str = ""
    word: str = ""
    cut: bool = False
    """It takes one row: what does not fit is only shown without wrapping."""


def logged(text: str) -> Line:
    """A log line, with its severity if it is an error or a warning."""
    line = clean(text.expandtabs(4), LINE)
    level, words = _LEVEL.search(line), _QUOTED.sub('""', line)
    if (level and level[1].lower() != "warn") or _ERROR.search(words):
        return Line(line, DOWN, "error")
    return Line(line, WARN, "warn") if level or _WARNING.search(words) else Line(line)


def folded(text: str, room: int) -> list[str]:
    """Wrap a line to a width, between words if possible."""
    parts = []
    while cell_len(text) > room:
        part = chop_cells(text, room)[0]
        at = part.rfind(" ") + 1
        part = part if at <= len(part) // 2 or text[len(part)] == " " else part[:at]
        parts.append(part)
        text = text[len(part) :]
    return [*parts, text]


class Pager(ScrollView, can_focus=True):
    """Shows the lines of a text."""

    def __init__(self, *, gutter: bool = False) -> None:
        super().__init__(id="pager")
        self._gutter = GUTTER if gutter else 0
        self._lines: tuple[Line, ...] = ()
        self._rows: list[tuple[int, str]] = []
        """For each screen row, the index of its line and its text."""
        self.wrap = True
        self.sought = ""
        self._here = -1
        """Index of the current match; -1 if there is none."""

    @property
    def at_end(self) -> bool:
        """Whether the last line is visible."""
        return self.scroll_offset.y >= self.max_scroll_y

    def show(self, lines: Sequence[Line], *, end: bool = False) -> None:
        """Show other lines, and scroll to the end if requested."""
        self._lines = tuple(lines)
        self._arrange()
        if end:
            self.call_after_refresh(self.scroll_end, animate=False)  # the height may be unknown before

    def turn_wrap(self) -> None:
        """Wrap long lines, or scroll sideways."""
        self.wrap = not self.wrap
        self._arrange()

    def found(self) -> list[int]:
        """The indexes of the lines that contain the search text."""
        words = self.sought.lower()
        return [n for n, one in enumerate(self._lines) if words in f"{one.word} {one.text}".lower()] if words else []

    def seek(self, step: int) -> tuple[int, int]:
        """Go to the next or previous match; returns its number and the number of matches, 0 if there are none."""
        found = self.found()
        if not found:
            self.refresh()
            return 0, 0
        from_line = self._here if self._here >= 0 else self._top() - (step > 0)
        after = [n for n in found if (n > from_line if step > 0 else n < from_line)]
        self._here = (after[0] if step > 0 else after[-1]) if after else found[0 if step > 0 else -1]
        row = next(row for row, (line, _) in enumerate(self._rows) if line == self._here)
        if not self.scroll_offset.y <= row < self.scroll_offset.y + self.size.height:
            self.scroll_to(y=max(0, row - self.size.height // 3), animate=False, immediate=True)
        self.refresh()
        return found.index(self._here) + 1, len(found)

    def forget(self) -> None:
        """Forget the current match: a new search starts at the visible lines."""
        self._here = -1

    def on_resize(self) -> None:
        """Wrap the lines again for the new width."""
        self._arrange()

    def render_line(self, y: int) -> Strip:
        """Draw one screen row."""
        number = y + self.scroll_offset.y
        if number >= len(self._rows):
            return Strip.blank(self.size.width, self.visual_style.rich_style)
        index, text = self._rows[number]
        line = self._lines[index]
        first = number == 0 or self._rows[number - 1][0] != index
        cells = [self.lead(index, line.word if first else "")] if self._gutter else []
        cells += self._marked(text, line.style, index == self._here)
        base = self.row_style(index)
        parsed = [(cell.text, self.app.stylesheet.parse_style(cell.style)) for cell in cells]
        strip = Strip([Segment(text, (base + style).rich_style) for text, style in parsed])
        x = 0 if self.wrap else self.scroll_offset.x
        return strip.crop_extend(x, x + self.size.width, base.rich_style)

    def lead(self, index: int, word: str) -> Cell:
        """What is left of a row."""
        return Cell(f"{word:<{self._gutter}}", self._lines[index].style)

    def row_style(self, index: int) -> Style:
        """The colours of the rows of one line."""
        return self.visual_style

    def _marked(self, text: str, style: str, here: bool) -> list[Cell]:
        words = self.sought.lower()
        if not words or words not in text.lower():
            return [Cell(text, style)]
        cells, rest, low = [], text, text.lower()
        while (at := low.find(words)) >= 0:
            mark = "$on-loud on $loud bold" if here else f"{STRONG} reverse"
            cells += [Cell(rest[:at], style), Cell(rest[at : at + len(words)], mark)]
            rest, low = rest[at + len(words) :], low[at + len(words) :]
        return [*cells, Cell(rest, style)]

    def _parts(self, line: Line, room: int) -> list[str]:
        if not self.wrap or cell_len(line.text) <= room:
            return [line.text]
        return [f"{chop_cells(line.text, room - 1)[0]}…"] if line.cut else folded(line.text, room)

    def _top(self) -> int:
        row = self.scroll_offset.y
        return self._rows[row][0] if row < len(self._rows) else 0

    def _arrange(self) -> None:
        room = max(10, self.size.width - self._gutter - 1)  # leaves room for a scrollbar
        rows: list[tuple[int, str]] = []
        for number, line in enumerate(self._lines):
            rows += [(number, part) for part in self._parts(line, room)]
        self._rows = rows
        widest = 0 if self.wrap else max((cell_len(line.text) for line in self._lines), default=0) + self._gutter
        self.virtual_size = Size(widest, len(rows))
        self.refresh()
