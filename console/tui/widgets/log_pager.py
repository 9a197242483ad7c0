"""A pager for a log: one line is selected, and its complete record can be opened."""

from collections.abc import Sequence
from typing import ClassVar

from textual import events
from textual.binding import Binding, BindingType
from textual.message import Message
from textual.style import Style

from console.tui.commands import make_bindings
from console.tui.widgets.pager import Line, Pager
from console.tui.widgets.styled_text import Cell
from console.tui.widgets.table import CURSOR_SYMBOL


class LogPager(Pager):
    """Shows the lines of a log, with their severity at the left."""

    BINDINGS: ClassVar[list[BindingType]] = [
        key
        for key in make_bindings("table")
        if isinstance(key, Binding) and not key.action.startswith(("sort", "app."))
    ]
    COMPONENT_CLASSES: ClassVar[set[str]] = {"pager--cursor"}
    gutter_width = 6

    class LineOpened(Message):
        """The selected line was clicked."""

    def __init__(self) -> None:
        super().__init__()
        self.cursor = 0
        """Index of the selected line."""
        self._is_scrolled_up = False
        """Whether the operator has scrolled away from the end.

        Lines that are added, or a lower height, do not set it.
        """

    @property
    def is_at_end(self) -> bool:
        """Whether the last line is selected, and the operator has not scrolled away from it."""
        return not self._is_scrolled_up and self.cursor >= len(self._lines) - 1

    def watch_scroll_y(self, old_value: float, new_value: float) -> None:
        super().watch_scroll_y(old_value, new_value)
        self._is_scrolled_up = new_value < self.max_scroll_y

    def on_resize(self) -> None:
        if self.is_at_end:
            self.call_after_refresh(self.scroll_end, animate=False)

    def show(self, lines: Sequence[Line], *, end: bool = False) -> None:
        """Show other lines; the same line stays selected and in its place, or the last one is selected if requested."""
        selected = self._lines[self.cursor] if self.cursor < len(self._lines) else None
        matches = [index for index, line in enumerate(lines) if line == selected]
        place = self._find_cursor_row() - self.scroll_offset.y
        if end or not matches:
            self.cursor = max(0, len(lines) - 1)
            self._is_scrolled_up = False
            super().show(lines, end=True)
        else:
            self.cursor = min(matches, key=lambda index: abs(index - self.cursor))
            super().show(lines)
            self.scroll_to(y=self._find_cursor_row() - place, animate=False, immediate=True)

    def _find_cursor_row(self) -> int:
        return next((row for row, (line, _) in enumerate(self._rows) if line == self.cursor), 0)

    def go_to_match(self, step: int) -> tuple[int, int]:
        """Select the next or previous match."""
        result = super().go_to_match(step)
        if result[0]:
            self.cursor = self._match_line
        return result

    def action_move(self, lines: int) -> None:
        self._match_line = max(0, min(len(self._lines) - 1, self.cursor + lines))
        self.cursor = self._match_line
        rows = [row for row, (line, _) in enumerate(self._rows) if line == self.cursor]
        top = self.scroll_offset.y
        height = self.size.height
        if rows and not top <= rows[0] <= rows[-1] < top + height:
            self.scroll_to(y=rows[0] if rows[0] < top else rows[-1] - height + 1, animate=False, immediate=True)
        self.refresh()

    def action_page(self, pages: int) -> None:
        self.action_move(pages * max(1, self.size.height - 1))

    def on_click(self, event: events.Click) -> None:
        """Select a line, or open the selected one."""
        row = event.y + self.scroll_offset.y
        if row < len(self._rows):
            line = self._rows[row][0]
            if line == self.cursor:
                self.post_message(self.LineOpened())
            self.action_move(line - self.cursor)

    def draw_gutter(self, index: int, severity: str) -> list[Cell]:
        """The severity, and a mark beside the selected line."""
        mark = CURSOR_SYMBOL if index == self.cursor else " "
        return [Cell(f"{severity:<{self.gutter_width - 1}}{mark}", self._lines[index].style)]

    def get_row_style(self, index: int) -> Style:
        """The selected line has the colours of a cursor."""
        return self.get_visual_style("pager--cursor") if index == self.cursor else self.visual_style
