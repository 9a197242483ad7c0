"""Line charts of Braille dots, and bars."""

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from itertools import batched, groupby, pairwise
from math import floor, log10
from operator import itemgetter

from textual.content import Content

from console.cluster.history.samples import RETENTION_S, SAMPLE_INTERVAL_S
from console.cluster.history.series import DataPoint, Series
from console.presentation.tiers import USAGE_WARNING_SHARE
from console.tui.chart_history import format_span
from console.tui.terminal.glyphs import BRAILLE_BLANK, BRAILLE_DOTS
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell, draw_line

AXIS_LABEL_WIDTH = 4
MAX_SAMPLE_GAP_S = 3 * SAMPLE_INTERVAL_S
"""How far two samples may be apart, and still be connected by a line."""
EVENT_MARKER_SYMBOL = "▲"
DOT_COLUMNS = len(BRAILLE_DOTS)
DOT_ROWS = len(BRAILLE_DOTS[0])
"""The rows of dots in one character."""
MAX_FLAT_SPREAD = 0.2
"""The share of the highest value by which the values of a flat series may differ."""
LINE_STYLE = "$primary"
FAILURE_STYLE = "$error"


def is_flat(series: Series) -> bool:
    """Whether more than one row would show nothing more."""
    values = series.known_values
    return not values or max(values) - min(values) <= MAX_FLAT_SPREAD * _find_peak(series)


def draw_chart(series: Series, now_s: float, width: int, height: int) -> list[list[Cell]]:
    """A title with the current value, then `height` lines for the span of the series, all `width` columns wide."""
    top = series.maximum or round_axis_max(_find_peak(series))
    labels = (f"{top / 1000:g}k" if top >= 1000 else f"{top:g}", *[""] * (height - 2), "0") if height > 1 else ("",)
    axis = [(Cell(f"{y:>{AXIS_LABEL_WIDTH}}", styles.MUTED), Cell("┤" if y else "│", "$frame")) for y in labels]
    rows = draw_plot(series, now_s, width - AXIS_LABEL_WIDTH - 1, height, top if height > 1 else None)
    return [
        _draw_title(series, width),
        *([*tick, *row] for tick, row in zip(axis, rows, strict=True)),
    ]


def draw_chart_grid(
    curves: Sequence[Series],
    now_s: float,
    size: tuple[int, int],
    columns: int,
    axis: Sequence[Cell],
    *,
    shrinks_flat: bool = False,
) -> list[Content]:
    """Charts of one size in so many columns, each above the time axis. With `shrinks_flat`, flat ones get one row."""
    width, height = size
    lines: list[Content] = []
    for group in batched(curves, columns, strict=False):
        group_height = 1 if shrinks_flat and all(map(is_flat, group)) else height
        charts = [[*draw_chart(curve, now_s, width, group_height), axis] for curve in group]
        rows = zip(*charts, strict=True)
        lines += (draw_line(*(cell for part in row for cell in (Cell(" "), *part))) for row in rows)
    return lines


def draw_time_axis(span_s: float, width: int, end_label: str, mark_ages_s: Sequence[float] = ()) -> list[Cell]:
    """The line below a chart: its start, its end, and a mark for each event."""
    length = width - AXIS_LABEL_WIDTH - 1
    start = f"-{format_span(span_s)} "
    text = start + f" {end_label}".rjust(length - len(start), "─")
    marked = {floor(length * (1 - age_s / span_s)) for age_s in mark_ages_s if 0 <= age_s <= span_s}
    cells = [Cell(letter, "$frame" if letter == "─" else styles.MUTED) for letter in text[:length]]
    if free := [column for column, cell in enumerate(cells) if cell.text == "─"]:
        for column in marked:  # one that would cover a label is drawn beside it
            cells[max(free[0], min(column, free[-1]))] = Cell(EVENT_MARKER_SYMBOL, styles.CHANGING)
    return [Cell(f"{'╰':>{AXIS_LABEL_WIDTH + 1}}", "$frame"), *_join_equal_styles(cells)]


def _join_equal_styles(cells: Sequence[Cell]) -> list[Cell]:
    """Join neighbouring cells of one style. The time to draw a line grows with its number of cells, not its length."""
    runs = groupby(cells, key=lambda cell: cell.style)
    return [Cell("".join(cell.text for cell in run), style) for style, run in runs]


def draw_plot(series: Series, now_s: float, width: int, height: int, top: float | None = None) -> list[list[Cell]]:
    """The rows of a line from 0 to `top`, with gaps where the value is unknown.

    By default the highest value is one dot below the top, so that it does not touch the chart above.
    """
    highest = DOT_ROWS * height - 1
    top = top or series.maximum or _find_peak(series) * highest / (highest - 1)
    peaks = compute_column_peaks(series.points, now_s, DOT_COLUMNS * width, series.span_s)
    levels = [None if peak is None else _find_level(peak / top, highest) for peak in peaks]
    dots = [[0] * width for _ in range(height)]
    for x, (previous, level) in enumerate(pairwise((None, *levels))):
        column, side = divmod(x, DOT_COLUMNS)
        for y in _connect_levels(previous, level):
            dots[y // DOT_ROWS][column] |= BRAILLE_DOTS[side][y % DOT_ROWS]
    shares = [(peak or 0) / top for peak in (None, *peaks)]
    # A character also has the line that comes down from the one before it.
    colours = [_choose_style(series, max(shares[x : x + DOT_COLUMNS + 1])) for x in range(0, len(peaks), DOT_COLUMNS)]
    rows = ((chr(BRAILLE_BLANK + bits) if bits else " " for bits in row) for row in reversed(dots))
    return [_join_equal_styles(list(map(Cell, row, colours, strict=True))) for row in rows]


def _find_level(share: float, highest: int) -> int:
    """Return the dot for a share, counted from the bottom.

    Only 0 is at the very bottom, so that a single error shows.
    """
    return max(1, min(highest, round(share * highest))) if share > 0 else 0


def _connect_levels(previous: int | None, level: int | None) -> range:
    """The dots of one column: its own, and those that lead to it from the column before."""
    if level is None:
        return range(0)
    if previous is None or previous == level:
        return range(level, level + 1)
    return range(level, previous, 1 if previous > level else -1)


def _choose_style(series: Series, share: float) -> str:
    """Return the colour of the line: red for failures, grey without any, and a warning for a nearly full resource."""
    if series.counts_failures:
        return FAILURE_STYLE if share else styles.MUTED
    return styles.WARNING if series.maximum and share > USAGE_WARNING_SHARE else LINE_STYLE


def draw_bar(share: float, width: int) -> str:
    """A horizontal bar; a share above 1 fills it."""
    full = min(width, round(width * share))
    return "━" * full + "─" * (width - full)


def format_latest_value(series: Series) -> Cell:
    """The newest value with its unit."""
    value = series.points[-1][1] if series.points else None
    if value is None:
        return Cell("unknown", styles.MUTED)
    return Cell(_format_with_unit(value, series.unit), styles.DOWN if series.counts_failures and value else styles.BOLD)


def _format_with_unit(value: float, unit: str) -> str:
    return format_number(value) + (unit if unit in ("", "%", "/s") else f" {unit}")


def _find_peak(series: Series) -> float:
    """The highest value, but at least 1: differences in fractions of the unit are noise."""
    return max((1.0, *series.known_values))


def compute_column_peaks(
    points: Sequence[DataPoint], now_s: float, columns: int, span_s: float = RETENTION_S
) -> list[float | None]:
    """The highest value in each column, for the last `span_s` seconds.

    A column is a gap if all its samples are unknown. A column without samples is interpolated if the samples on both
    sides are known and at most MAX_SAMPLE_GAP_S seconds apart.
    """
    times = [at_s for at_s, _ in points]
    column_s = span_s / columns
    peaks: list[float | None] = []
    for later_columns in reversed(range(columns)):
        end_s = now_s - later_columns * column_s  # exactly `now_s` for the last one, which has the newest sample
        inside = points[bisect_right(times, end_s - column_s) : bisect_right(times, end_s)]
        values = (value for _, value in inside if value is not None)
        peaks.append(max(values, default=None) if inside else _interpolate(points, end_s - column_s / 2))
    return peaks


def round_axis_max(highest: float) -> float:
    """The top of the y axis: the value rounded up to 1, 2 or 5 times a power of ten."""
    if highest <= 0:
        return 1.0
    power = 10.0 ** floor(log10(highest))
    return next(step * power for step in (1, 2, 5, 10) if highest <= step * power * (1 + 1e-9))


def format_number(value: float) -> str:
    """A number in at most six characters."""
    if abs(value) >= 10_000:
        return f"{value / 1000:.0f}k" if abs(value) < 10_000_000 else f"{value / 1_000_000:.0f}M"
    return f"{value:.0f}" if abs(value) >= 10 else f"{round(value, 1):g}"


def _draw_title(series: Series, width: int) -> list[Cell]:
    value = format_latest_value(series)
    title = series.title if len(series.title) + len(value.text) + 1 < width else series.title.split()[0]
    cells = [Cell(f"{title} ", styles.MUTED), value]
    peak = f"  max {format_number(max(series.known_values))}" if any(series.known_values) else ""
    room = width - sum(len(cell.text) for cell in cells)
    return [*cells, Cell((peak if len(peak) < room else "").ljust(room), styles.MUTED)]


def _interpolate(points: Sequence[DataPoint], at_s: float) -> float | None:
    after = bisect_left(points, at_s, key=itemgetter(0))
    if not 0 < after < len(points):
        return None
    (left_s, left) = points[after - 1]
    (right_s, right) = points[after]
    if left is None or right is None or right_s - left_s > MAX_SAMPLE_GAP_S:
        return None
    return left + (right - left) * (at_s - left_s) / (right_s - left_s)
