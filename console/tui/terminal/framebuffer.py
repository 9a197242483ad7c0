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

NEAR = 4
"""Up to this many unchanged cells are written again, because moving the cursor takes as many bytes."""
ATTRIBUTES = ("bold", "dim", "italic", "underline", "blink", "blink2", "reverse", "conceal", "strike")
"""In the order of their SGR numbers, from 1."""
NARROW = "\u0300"
"""From this character on, some take two cells, or none."""


class Pen(NamedTuple):
    """The style of a cell, as SGR parameters (ECMA-48, 8.3.117)."""

    attributes: str
    foreground: str
    background: str

    @property
    def seen(self) -> bool:
        """Whether the style is visible on a blank, apart from the background."""
        return any(number in self.attributes for number in "479")


PLAIN = Pen("", "39", "49")
Cell = tuple[str, Pen]
"""A character and its style; the second cell of a wide character is empty."""
Place = tuple[int, int]
"""Column and line, counted from 0."""


class FrameBuffer:
    """The cells of a terminal as last drawn; unknown cells are always drawn."""

    def __init__(self, size: tuple[int, int], colours: ColorSystem) -> None:
        self.size = size
        """Columns and lines."""
        self._colours = colours
        self._lines: defaultdict[int, list[Cell | None]] = defaultdict(lambda: [None] * size[0])

    def draw(self, update: CompositorUpdate) -> str:
        """The control sequences that show an update."""
        words: list[str] = []
        pen, at = PLAIN, None
        for (x, y), strip in _placed(update):
            new = _cells(strip, self._colours)[: self.size[0] - x]
            line = self._lines[y]
            old = line[x : x + len(new)]
            if old == new:
                continue
            line[x : x + len(new)] = new
            for first, end in _changed(old, new):
                words.append(_go(at, (x + first, y)))
                for character, wanted in new[first:end]:
                    # Most characters have the style of the one before.
                    if wanted != pen and character and not (character == " " and _same_blank(pen, wanted)):
                        words.append(_change(pen, wanted))
                        pen = wanted
                    words.append(character)
                at = (x + end, y)
        if pen != PLAIN:
            words.append("\x1b[m")  # later output of other programs must not use our colours
        return "".join(words)


def _placed(update: CompositorUpdate) -> Iterator[tuple[Place, Strip]]:
    """The strips of an update, each with its position."""
    if isinstance(update, LayoutUpdate):
        for y, line in enumerate(update.strips, update.region.y):
            x = update.region.x
            for strip in line:
                yield (x, y), strip
                x += strip.cell_length
    elif isinstance(update, ChopsUpdate):
        for y, first, end in update.spans:
            for ends, (x, chop) in zip(update.chop_ends[y], update.chops[y].items(), strict=False):
                if chop is not None and x < end and ends > first:
                    yield (x, y), chop if ends <= end else chop.crop(0, end - x)


def _cells(strip: Strip, colours: ColorSystem) -> list[Cell]:
    cells: list[Cell] = []
    for text, style, _ in strip:
        pen = PLAIN if style is None else _pen(style, colours)
        if text.isascii() or max(text) < NARROW:
            cells += [(character, pen) for character in text]
            continue
        for character in text:
            width = cell_len(character)
            if width:
                cells += [(character, pen), ("", pen)][:width]
            elif cells:
                cells[-1] = (cells[-1][0] + character, pen)
    return cells


def _changed(old: Sequence[Cell | None], new: Sequence[Cell]) -> Iterator[tuple[int, int]]:
    """The ranges of changed cells; the whole strip if it has wide characters, whose width differs by terminal."""
    if any(cell is not None and len(cell[0]) != 1 for cell in (*old, *new)):
        yield 0, len(new)
        return
    first, end = -1, -NEAR - 1
    for number, (was, now) in enumerate(zip(old, new, strict=True)):
        if was == now:
            continue
        if number - end > NEAR:
            if first >= 0:
                yield first, end
            first = number
        end = number + 1
    yield first, end


def _go(at: Place | None, to: Place) -> str:
    """Move the cursor: CUF within a line, otherwise CUP (ECMA-48, 8.3.20 and 8.3.21)."""
    if at is not None and at[1] == to[1] and at[0] <= to[0]:
        ahead = to[0] - at[0]
        return f"\x1b[{ahead if ahead > 1 else ''}C" if ahead else ""
    return f"\x1b[{to[1] + 1};{to[0] + 1}H"


@lru_cache(4096)
def _same_blank(pen: Pen, wanted: Pen) -> bool:
    """Whether a blank looks the same in both styles: usually only its background is visible."""
    return pen.background == wanted.background and not (pen.seen or wanted.seen)


def _change(pen: Pen, wanted: Pen) -> str:
    if pen.attributes == wanted.attributes:
        return f"\x1b[{';'.join(new for old, new in zip(pen, wanted, strict=True) if old != new)}m"
    colours = (new for plain, new in zip(PLAIN, wanted, strict=True) if new != plain)
    return f"\x1b[{';'.join(['0', *colours])}m"


@lru_cache(4096)
def _pen(style: Style, colours: ColorSystem) -> Pen:
    numbers = (str(number) for number, name in enumerate(ATTRIBUTES, 1) if getattr(style, name))
    foreground, background = _code(style.color, colours, True), _code(style.bgcolor, colours, False)
    return Pen(";".join(numbers), foreground, background)


def _code(colour: Color | None, colours: ColorSystem, foreground: bool) -> str:
    return ";".join((colour or Color.default()).downgrade(colours).get_ansi_codes(foreground))
