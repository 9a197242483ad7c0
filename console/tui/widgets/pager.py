"""A pager for long texts with search and optional wrapping; it draws only the visible lines."""

import re
from collections.abc import Sequence
from typing import ClassVar

from rich.cells import cell_len, chop_cells
from rich.segment import Segment
from textual.geometry import Size
from textual.scroll_view import ScrollView
from textual.strip import Strip
from textual.style import Style

from console.base.values.immutable import Immutable
from console.base.values.text import clean
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell

MAX_LINE_LENGTH = 2000
_QUOTED = re.compile(r'"[^"]*"(?!\s*:)')
"""Requests and other quoted texts; they say nothing about the severity of their line."""
_ERROR = re.compile(r"\b(EMERG|ALERT|CRIT|CRITICAL|FATAL|ERROR|PANIC)\b|\[(emerg|alert|crit|error)\]")
_WARNING = re.compile(r"\b(WARN|WARNING)\b|\[warn(ing)?\]")
_LEVEL = re.compile(r"\b(?:level|severity)\"?[=:]\s*\"?(error|fatal|critical|warn)", re.IGNORECASE)


class Line(Immutable):
    """One line and its style; for log lines also the severity."""

    text: str
    style: str = ""
    severity: str = ""
    truncates_instead_of_wrapping: bool = False
    """Whether it always takes one row. What does not fit is then only shown while wrapping is off."""


def parse_log_line(text: str) -> Line:
    """A log line, with its severity if it is an error or a warning."""
    line = clean(text.expandtabs(4), MAX_LINE_LENGTH)
    level = _LEVEL.search(line)
    unquoted = _QUOTED.sub('""', line)
    if (level and level[1].lower() != "warn") or _ERROR.search(unquoted):
        return Line(line, styles.DOWN, "error")
    return Line(line, styles.WARNING, "warn") if level or _WARNING.search(unquoted) else Line(line)


def wrap_line(text: str, room: int) -> list[str]:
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

    gutter_width: ClassVar[int] = 0
    """The columns before the text of each row."""

    def __init__(self) -> None:
        super().__init__(id="pager")
        self._lines: tuple[Line, ...] = ()
        self._rows: list[tuple[int, str]] = []
        """The index of the line and the text of each row on screen."""
        self.wrap_lines = True
        self.search_text = ""
        self._match_line = -1
        """Index of the current match; -1 if there is none."""

    def show(self, lines: Sequence[Line], *, end: bool = False) -> None:
        """Show other lines, and scroll to the end if requested."""
        self._lines = tuple(lines)
        self._arrange()
        if end:
            self.call_after_refresh(self.scroll_end, animate=False)  # the height may be unknown before

    def toggle_wrap(self) -> None:
        """Wrap long lines, or scroll sideways."""
        self.wrap_lines = not self.wrap_lines
        self._arrange()

    def find_matches(self) -> list[int]:
        """The indexes of the lines that contain the search text."""
        query = self.search_text.lower()
        return [n for n, line in enumerate(self._lines) if query and query in f"{line.severity} {line.text}".lower()]

    def go_to_match(self, step: int) -> tuple[int, int]:
        """Go to the next or previous match; returns its number and the number of matches, 0 if there are none."""
        matches = self.find_matches()
        if not matches:
            self.refresh()
            return 0, 0
        from_line = self._match_line if self._match_line >= 0 else self._get_top_line() - (step > 0)
        in_order = matches[::step]
        self._match_line = next((line for line in in_order if (line - from_line) * step > 0), in_order[0])
        row = next(row for row, (line, _) in enumerate(self._rows) if line == self._match_line)
        if not self.scroll_offset.y <= row < self.scroll_offset.y + self.size.height:
            self.scroll_to(y=max(0, row - self.size.height // 3), animate=False, immediate=True)
        self.refresh()
        return matches.index(self._match_line) + 1, len(matches)

    def start_search(self, text: str) -> None:
        """Forget the current match: a new search starts at the visible lines."""
        self.search_text = text
        self._match_line = -1

    def on_resize(self) -> None:
        """Wrap the lines again for the new width."""
        self._arrange()

    def render_line(self, y: int) -> Strip:
        number = y + self.scroll_offset.y
        if number >= len(self._rows):
            return Strip.blank(self.size.width, self.visual_style.rich_style)
        index, text = self._rows[number]
        line = self._lines[index]
        first = number == 0 or self._rows[number - 1][0] != index
        cells = self.draw_gutter(index, line.severity if first else "")
        cells += self._highlight_matches(text, line.style, index == self._match_line)
        base = self.get_row_style(index)
        parsed = [(cell.text, self.app.stylesheet.parse_style(cell.style)) for cell in cells]
        strip = Strip([Segment(text, (base + style).rich_style) for text, style in parsed])
        x = 0 if self.wrap_lines else self.scroll_offset.x
        return strip.crop_extend(x, x + self.size.width, base.rich_style)

    def draw_gutter(self, index: int, severity: str) -> list[Cell]:
        return []

    def get_row_style(self, index: int) -> Style:
        """The colours of the rows of one line."""
        return self.visual_style

    def _highlight_matches(self, text: str, style: str, is_current: bool) -> list[Cell]:
        query = self.search_text.lower()
        if not query or query not in text.lower():
            return [Cell(text, style)]
        cells = []
        rest = text
        lower = text.lower()
        while (at := lower.find(query)) >= 0:
            mark = styles.ALERT if is_current else f"{styles.BOLD} reverse"
            cells += [Cell(rest[:at], style), Cell(rest[at : at + len(query)], mark)]
            rest = rest[at + len(query) :]
            lower = lower[at + len(query) :]
        return [*cells, Cell(rest, style)]

    def _split_line(self, line: Line, room: int) -> list[str]:
        if not self.wrap_lines or cell_len(line.text) <= room:
            return [line.text]
        if line.truncates_instead_of_wrapping:
            return [f"{chop_cells(line.text, room - 1)[0]}…"]
        return wrap_line(line.text, room)

    def _get_top_line(self) -> int:
        row = self.scroll_offset.y
        return self._rows[row][0] if row < len(self._rows) else 0

    def _arrange(self) -> None:
        room = max(10, self.size.width - self.gutter_width - 1)  # leaves room for a scrollbar
        self._rows = [(n, part) for n, line in enumerate(self._lines) for part in self._split_line(line, room)]
        widths = (cell_len(line.text) + self.gutter_width for line in self._lines)
        self.virtual_size = Size(0 if self.wrap_lines else max(widths, default=0), len(self._rows))
        self.refresh()
