"""Line charts of text characters: braille, or half blocks if the terminal has no braille."""

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from math import ceil, floor, log10

from console.cluster.history.samples import EVERY_S, KEPT_S
from console.cluster.history.series import Point, Series
from console.tui.widgets.styled_text import CHANGING, QUIET, STRONG, Cell

LABEL = 6
"""Width of the y axis labels, in columns."""
APART_S = 3 * EVERY_S
"""No line is drawn between samples that are further apart than this."""
BRAILLE = 0x2800
DOTS = ((0x40, 0x04, 0x02, 0x01), (0x80, 0x20, 0x10, 0x08))
"""The bits of a braille character, by column, from the bottom up."""

STEP_S = 60.0
"""How often a graph without an axis moves; until then, its last columns fill up."""
MARK = "▲"
SPARKS = "▁▂▃▄▅▆▇█"

Low = float
High = float
Span = tuple[Low, High] | None
"""The range of values in one column; None is a gap (unknown)."""


def chart(series: Series, now_s: float, width: int, height: int, dots: bool) -> list[list[Cell]]:
    """A title with the current value, then `height` lines for the last KEPT_S seconds, all `width` columns wide.

    `dots` selects braille, with two columns and four lines in each character, instead of blocks.
    """
    known = series.known
    top = series.most or ceiling(max(known, default=0.0))
    columns = (width - LABEL - 1) * (2 if dots else 1)
    lines = (_dotted if dots else _barred)(spans(series.points, now_s, columns), top, height)
    labels = [number(top), *[""] * (height - 2), "0"]
    return [
        _title(series, width),
        *([Cell(f"{label:>{LABEL}}┤", QUIET), Cell(row, "$primary")] for label, row in zip(labels, lines, strict=True)),
    ]


def trend(
    series: Series, now_s: float, width: int, height: int, dots: bool, marks: Sequence[float] = ()
) -> list[list[Cell]]:
    """A filled graph of `height` lines without an axis, under its current value and above its peak.

    The times in `marks` are marked below it.
    """
    columns = width * (2 if dots else 1)
    now_s = _aligned(now_s, columns)
    found = [None if span is None else (0.0, span[1]) for span in spans(series.points, now_s, columns)]
    known = series.known
    rows = (_dotted if dots else _barred)(found, series.most or ceiling(max(known, default=0.0)), height)
    value = current(series)
    title = f"{series.title:<{max(1, width - len(value.text))}}"[: max(0, width - len(value.text))]
    peak = f"most {number(max(known))}" if known else "no data yet"
    return [
        [Cell(title, QUIET), value],
        *([Cell(row, "$primary")] for row in rows),
        _marked(f"{peak:<{width}}"[:width], [floor(width * (1 - (now_s - at_s) / KEPT_S)) for at_s in marks]),
    ]


def spark(series: Series, now_s: float, width: int) -> str:
    """The last KEPT_S seconds in one line; a space is a gap."""
    found = spans(series.points, _aligned(now_s, width), width)
    top = series.most or ceiling(max(series.known, default=0.0))
    return "".join(" " if span is None else SPARKS[_level(span[1], top, len(SPARKS))] for span in found)


def bar(share: float, width: int) -> str:
    """A horizontal bar; a share above 1 fills it."""
    full = min(width, round(width * share))
    return "█" * full + "░" * (width - full)


def current(series: Series) -> Cell:
    """The newest value with its unit."""
    value = series.points[-1][1] if series.points else None
    if value is None:
        return Cell("unknown" if series.known else "-", "$unknown bold" if series.known else QUIET)
    return Cell(
        f"{number(round(value, 1))}{series.unit if series.unit in ('', '%', '/s') else f' {series.unit}'}", STRONG
    )


def _marked(text: str, columns: Sequence[int]) -> list[Cell]:
    """A line with a mark in some of its free columns."""
    there = {column for column in columns if len(text.rstrip()) < column < len(text)}
    return [Cell(MARK, CHANGING) if n in there else Cell(letter, QUIET) for n, letter in enumerate(text)]


def _aligned(now_s: float, columns: int) -> float:
    """The end of the column in which the current STEP_S end: a graph moves rarely, which saves bytes on a slow line."""
    wide_s = KEPT_S / columns
    return ceil(ceil(now_s / STEP_S) * STEP_S / wide_s) * wide_s


def spans(points: Sequence[Point], now_s: float, columns: int) -> list[Span]:
    """The lowest and highest value in each column, for the last KEPT_S seconds.

    A column is a gap if all its samples are unknown. A column without samples is interpolated if the samples on both
    sides are known and at most APART_S seconds apart.
    """
    times = [at_s for at_s, _ in points]
    wide_s = KEPT_S / columns
    found: list[Span] = []
    for column in range(columns):
        begins_s = now_s - KEPT_S + column * wide_s
        first, end = bisect_right(times, begins_s), bisect_right(times, begins_s + wide_s)
        own = [value for _, value in points[first:end] if value is not None]
        if own:
            found.append((min(own), max(own)))
        elif first < end:
            found.append(None)
        else:
            value = _between(points, bisect_left(times, begins_s + wide_s / 2), begins_s + wide_s / 2)
            found.append(None if value is None else (value, value))
    return found


def ceiling(highest: float) -> float:
    """The top of the y axis: the value rounded up to 1, 2 or 5 times a power of ten."""
    if highest <= 0:
        return 1.0
    power = 10.0 ** floor(log10(highest))
    return next(step * power for step in (1, 2, 5, 10) if highest <= step * power * (1 + 1e-9))


def number(value: float) -> str:
    """A number in at most six characters."""
    if abs(value) >= 10_000:
        return f"{value / 1000:.0f}k" if abs(value) < 10_000_000 else f"{value / 1_000_000:.0f}M"
    return f"{value:.0f}" if abs(value) >= 100 or value == round(value) else f"{value:.3g}"


def _title(series: Series, width: int) -> list[Cell]:
    unit = f" {series.unit}" if series.unit not in ("", "%", "/s") else series.unit
    known = series.known
    now = series.points[-1][1] if series.points else None
    text = "unknown" if now is None else f"{number(now)}{unit}"
    cells = [Cell(f"{series.title}  ", STRONG), Cell(text, "" if now is not None else "$unknown bold")]
    if known:
        span = f"   min {number(min(known))}, max {number(max(known))}"
        if sum(len(cell.text) for cell in cells) + len(span) <= width:
            cells.append(Cell(span, QUIET))
    return [*cells, Cell(" " * max(0, width - sum(len(cell.text) for cell in cells)))]


def _between(points: Sequence[Point], after: int, at_s: float) -> float | None:
    if not 0 < after < len(points):
        return None
    (left_s, left), (right_s, right) = points[after - 1], points[after]
    if left is None or right is None or right_s - left_s > APART_S:
        return None
    return left + (right - left) * (at_s - left_s) / (right_s - left_s)


def _dotted(columns: Sequence[Span], top: float, height: int) -> list[str]:
    """Draw a line; each column connects to the previous one."""
    cells = [[0] * (len(columns) // 2) for _ in range(height)]
    before: tuple[int, int] | None = None
    for column, span in enumerate(columns):
        if span is None:
            before = None
            continue
        low, high = (_level(value, top, 4 * height) for value in span)
        reach = (min(low, before[1] + 1), max(high, before[0] - 1)) if before else (low, high)
        for level in range(reach[0], reach[1] + 1):
            cells[height - 1 - level // 4][column // 2] |= DOTS[column % 2][level % 4]
        before = (low, high)
    return ["".join(chr(BRAILLE + bits) if bits else " " for bits in row) for row in cells]


def _barred(columns: Sequence[Span], top: float, height: int) -> list[str]:
    """Draw bars; 0 is half a block high, to differ from a gap."""
    tops = [None if span is None else _level(span[1], top, 2 * height) for span in columns]
    rows = []
    for row in range(height):
        floor_level = 2 * (height - 1 - row)
        rows.append(
            "".join(
                " " if level is None or level < floor_level else "▄" if level == floor_level else "█" for level in tops
            )
        )
    return rows


def _level(value: float, top: float, levels: int) -> int:
    return max(0, min(levels - 1, round(value / top * (levels - 1))))
