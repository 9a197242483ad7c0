"""A titled part of a screen: with a frame where its style has one, otherwise below a line with the title."""

from collections.abc import Callable, Sequence

from textual.content import Content
from textual.widget import Widget

from console.tui.widgets.common import TextBlock
from console.tui.widgets.styled_text import Cell, heading, line

Part = tuple[str, Sequence[Content]]
"""The title and the lines; without a title, a part without a frame has only its lines."""


def framed(widget: Widget) -> bool:
    """Whether the style gives the widget a frame."""
    return widget.styles.border_top[0] not in ("", "none", "hidden")


class Panel(TextBlock):
    """Lines with a title; the height is set by the screen."""

    def __init__(self, *, id: str) -> None:
        super().__init__(id=id, fixed=True)
        self._title = ""
        self._about: object = None

    def tell(self, draw: Callable[[int], Part], about: object = None) -> None:
        """Show a title and lines that are laid out for the width.

        Nothing is drawn while `about`, everything that they depend on, stays the same.
        """
        if about is not None and about == self._about:
            return
        self._about = about

        def drawn(width: int) -> Sequence[Content]:
            title, lines = draw(width)
            if not framed(self):
                return [heading(title, width), *lines] if title else lines
            if title != self._title:
                self._title = title
                self.border_title = line(Cell(title, "bold"))
            return lines

        self.show(drawn)
