"""Filters for all terminal output: they remove control characters, unsupported characters and unwanted colours."""

from collections.abc import Iterable

from rich.segment import Segment
from rich.style import Style
from textual.color import Color
from textual.filter import LineFilter

from console.tui.terminal.glyphs import CharacterSet

REPLACEMENT_CHARACTER = "�"
HIGHLIGHT_THEME_VARIABLES = (
    "primary",
    "cursor",
    "loud",
    "block-cursor-background",
    "input-cursor-background",
    "input-selection-background",
    "screen-selection-background",
)
"""Theme variables whose background has a meaning, such as the selected row or a production cluster."""


class CharacterFilter(LineFilter):
    """Replaces control, bidirectional and unsupported characters by visible ones of the same width."""

    def __init__(self, charset: CharacterSet) -> None:
        super().__init__()
        self._charset = charset

    def apply(self, segments: list[Segment], background: Color) -> list[Segment]:
        replace = self._charset.replace_unsupported
        if self._charset.unsupported:
            return [Segment(replace(make_printable(segment.text)), segment.style) for segment in segments]
        if all(segment.text.isprintable() and not segment.control for segment in segments):
            return segments
        return [Segment(make_printable(segment.text), segment.style) for segment in segments]


class NoColourFilter(LineFilter):
    """Removes all colours (no-color.org); backgrounds with a meaning become reverse video."""

    def __init__(self, highlights: Iterable[str]) -> None:
        super().__init__()
        self._highlights = {Color.parse(colour).rich_color for colour in highlights}

    def apply(self, segments: list[Segment], background: Color) -> list[Segment]:
        return [Segment(text, style and self._remove_colour(style)) for text, style, _ in segments]

    def _remove_colour(self, style: Style) -> Style:
        reverse = bool(style.reverse) or style.bgcolor in self._highlights
        return style.without_color + Style(reverse=reverse, meta=style.meta)


def make_printable(text: str) -> str:
    """The text with each unprintable character replaced by a visible one, so that the layout stays the same."""
    return "".join(character if character.isprintable() else REPLACEMENT_CHARACTER for character in text)
