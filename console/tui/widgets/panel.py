"""A titled part of a screen: with a frame where its style has one, otherwise below a line with the title."""

from collections.abc import Callable, Sequence

from rich.cells import cell_len
from textual.content import Content
from textual.geometry import Region
from textual.strip import Strip
from textual.widget import Widget

from console.tui.widgets.common import TextBlock
from console.tui.widgets.styled_text import Cell, draw_heading, draw_line

PanelContent = tuple[str, Sequence[Content]]
"""The title and the lines; without a title, a part without a frame has only its lines."""


def has_frame(widget: Widget) -> bool:
    return widget.styles.border_top[0] not in ("", "none", "hidden")


def draw_with_heading(content: PanelContent, width: int) -> Sequence[Content]:
    title, lines = content
    return [draw_heading(title, width), *lines] if title else lines


class Panel(TextBlock):
    """Lines with a title; the height is set by the screen."""

    def __init__(self, draw: Callable[[int], PanelContent] | None = None, *, id: str) -> None:
        super().__init__(self._draw_with_title, id=id, fixed=True)
        self._draw_content = draw
        self._draw_keys: Callable[[int], Content] | None = None
        self._title = ""
        self._keys = Content("")
        self._content_key: object = None

    def set_content(
        self,
        draw: Callable[[int], PanelContent],
        cache_key: object = None,
        *,
        draw_keys: Callable[[int], Content] | None = None,
    ) -> None:
        """Show a title and lines that are laid out for the width, and keys in the lower frame or beside the title.

        Nothing is drawn while `cache_key`, everything that they depend on, stays the same.
        """
        if cache_key is not None and cache_key == self._content_key:
            return
        self._content_key = cache_key
        self._draw_content = draw
        self._draw_keys = draw_keys
        self.redraw_text()

    def render_lines(self, crop: Region) -> list[Strip]:
        """Lay out the content before drawing: the frame is drawn first, so its texts must already fit a new width."""
        if self.size.width != self._width:
            self.get_content(self.size.width)
        return super().render_lines(crop)

    def _draw_with_title(self, width: int) -> Sequence[Content]:
        if self._draw_content is None:
            return ()
        title, lines = self._draw_content(width)
        if not has_frame(self):
            keys = self._draw_keys(width - cell_len(title) - 5) if self._draw_keys else Content("")
            return [draw_heading(title, width - keys.cell_length) + keys, *lines] if title else lines
        keys = self._draw_keys(width - 4) if self._draw_keys else Content("")
        if keys != self._keys:
            self._keys = keys
            self.border_subtitle = keys[1:].rstrip() if keys.plain else None  # the frame has its own margins
        if title != self._title:
            self._title = title
            self.border_title = draw_line(Cell(title, "bold")) if title else None
        return lines
