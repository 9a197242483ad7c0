"""A copy of the terminal contents, used to send only the cells that have changed."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import NamedTuple

from rich.cells import cell_len
from rich.color import Color, ColorSystem
from rich.style import Style
from textual.strip import Strip

from console.tui.terminal.internals import ChopsUpdate, CompositorUpdate, LayoutUpdate

MAX_UNCHANGED_CELLS_TO_REDRAW = 4
"""How many unchanged cells in a row are written again, because moving the cursor would take as many bytes."""
SGR_ATTRIBUTES = ("bold", "dim", "italic", "underline", "blink", "blink2", "reverse", "conceal", "strike")
"""The attributes of text, in the order of their SGR numbers, from 1."""
FIRST_VARIABLE_WIDTH_CHAR = "\u0300"
"""The first character from which some take two cells, or none."""


class CellStyle(NamedTuple):
    """The style of a cell, as SGR parameters (ECMA-48, 8.3.117)."""

    attributes: str
    foreground: str
    background: str

    @property
    def is_visible_on_space_char(self) -> bool:
        """Whether the style is visible on a blank, apart from the background."""
        return any(number in self.attributes for number in "479")


PLAIN_STYLE = CellStyle("", "39", "49")
Cell = tuple[str, CellStyle]
"""A character and its style; the second cell of a wide character is empty."""
Position = tuple[int, int]
"""Column and line, counted from 0."""


class FrameBuffer:
    """The cells of a terminal as last drawn; unknown cells are always drawn."""

    def __init__(self, size: tuple[int, int], colours: ColorSystem) -> None:
        self.size = size
        """The number of columns and lines."""
        self._colours = colours
        self._lines: defaultdict[int, list[Cell | None]] = defaultdict(lambda: [None] * size[0])

    def draw(self, update: CompositorUpdate) -> str:
        """The control sequences that show an update."""
        output: list[str] = []
        style = PLAIN_STYLE
        cursor = None
        for (x, y), strip in _locate_strips(update):
            if x >= self.size[0] or y >= self.size[1]:  # the frame was laid out before the terminal became smaller
                continue
            new = _split_cells(strip, self._colours)[: self.size[0] - x]
            line = self._lines[y]
            old = line[x : x + len(new)]
            if old == new:
                continue
            line[x : x + len(new)] = new
            for first, end in _find_changed_ranges(old, new):
                output.append(_move_cursor(cursor, (x + first, y)))
                for character, new_style in new[first:end]:
                    # Most characters have the style of the one before.
                    if new_style != style and character and not (character == " " and _is_same_blank(style, new_style)):
                        output.append(_switch_style(style, new_style))
                        style = new_style
                    output.append(character)
                cursor = (x + end, y)
        if style != PLAIN_STYLE:
            output.append("\x1b[m")  # later output of other programs must not use our colours
        return "".join(output)


def _locate_strips(update: CompositorUpdate) -> Iterator[tuple[Position, Strip]]:
    """The strips of an update, each with its position."""
    if isinstance(update, LayoutUpdate):
        for y, line in enumerate(update.strips, update.region.y):
            x = update.region.x
            for strip in line:
                yield (x, y), strip
                x += strip.cell_length
    elif isinstance(update, ChopsUpdate):
        for y, first, end in update.spans:
            for chop_end, (x, chop) in zip(update.chop_ends[y], update.chops[y].items(), strict=False):
                if chop is not None and x < end and chop_end > first:
                    yield (x, y), chop if chop_end <= end else chop.crop(0, end - x)


def _split_cells(strip: Strip, colours: ColorSystem) -> list[Cell]:
    cells: list[Cell] = []
    for text, style, _ in strip:
        cell_style = PLAIN_STYLE if style is None else _convert_style(style, colours)
        if text.isascii() or max(text) < FIRST_VARIABLE_WIDTH_CHAR:
            cells += [(character, cell_style) for character in text]
            continue
        for character in text:
            width = cell_len(character)
            if width:
                cells += [(character, cell_style), ("", cell_style)][:width]
            elif cells:
                cells[-1] = (cells[-1][0] + character, cell_style)
    return cells


def _find_changed_ranges(old: Sequence[Cell | None], new: Sequence[Cell]) -> Iterator[tuple[int, int]]:
    """The ranges of changed cells; the whole strip if it has wide characters, whose width differs by terminal."""
    if any(cell is not None and len(cell[0]) != 1 for cell in (*old, *new)):
        yield 0, len(new)
        return
    first = -1
    end = -MAX_UNCHANGED_CELLS_TO_REDRAW - 1
    for number, (old_cell, new_cell) in enumerate(zip(old, new, strict=True)):
        if old_cell == new_cell:
            continue
        if number - end > MAX_UNCHANGED_CELLS_TO_REDRAW:
            if first >= 0:
                yield first, end
            first = number
        end = number + 1
    yield first, end


def _move_cursor(cursor: Position | None, target: Position) -> str:
    """Move the cursor: CUF within a line, otherwise CUP (ECMA-48, 8.3.20 and 8.3.21)."""
    if cursor is not None and cursor[1] == target[1] and cursor[0] <= target[0]:
        ahead = target[0] - cursor[0]
        return f"\x1b[{ahead if ahead > 1 else ''}C" if ahead else ""
    return f"\x1b[{target[1] + 1};{target[0] + 1}H"


@lru_cache(4096)
def _is_same_blank(style: CellStyle, new_style: CellStyle) -> bool:
    """Whether a blank looks the same in both styles: usually only its background is visible."""
    return style.background == new_style.background and not (
        style.is_visible_on_space_char or new_style.is_visible_on_space_char
    )


def _switch_style(style: CellStyle, new_style: CellStyle) -> str:
    if style.attributes == new_style.attributes:
        return f"\x1b[{';'.join(new for old, new in zip(style, new_style, strict=True) if old != new)}m"
    colours = (new for plain, new in zip(PLAIN_STYLE, new_style, strict=True) if new != plain)
    return f"\x1b[{';'.join(['0', *colours])}m"


@lru_cache(4096)
def _convert_style(style: Style, colours: ColorSystem) -> CellStyle:
    numbers = (str(number) for number, name in enumerate(SGR_ATTRIBUTES, 1) if getattr(style, name))
    foreground = _encode_colour(style.color, colours, True)
    background = _encode_colour(style.bgcolor, colours, False)
    return CellStyle(";".join(numbers), foreground, background)


def _encode_colour(colour: Color | None, colours: ColorSystem, foreground: bool) -> str:
    return ";".join((colour or Color.default()).downgrade(colours).get_ansi_codes(foreground))
