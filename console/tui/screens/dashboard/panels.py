"""The lines of the dashboard's panels: trends, and the grid of servers."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import batched, groupby
from math import ceil

from textual.content import Content

from console.base.values.times import format_time_of_day
from console.cluster.history.samples import RETENTION_S, SAMPLE_INTERVAL_S
from console.cluster.history.series import Series, make_cluster_series
from console.cluster.routing.serving import group_by_state
from console.cluster.snapshot import Admin, AppServer, Health, Snapshot
from console.cluster.verdict.topology import sort_by_domain
from console.cluster.verdict.verdict import Condition
from console.tui.chart_history import format_chart_title
from console.tui.feed import SnapshotFeed
from console.tui.screens.dashboard.tables import MIN_SERVERS_FOR_GRID
from console.tui.widgets import styles
from console.tui.widgets.chart import (
    AXIS_LABEL_WIDTH,
    draw_chart_grid,
    draw_plot,
    draw_time_axis,
    format_latest_value,
    format_number,
    is_flat,
)
from console.tui.widgets.panel import PanelContent
from console.tui.widgets.styled_text import Cell, draw_line
from console.tui.widgets.symbols import CELL_BY_HEALTH

MIN_SPARKLINE_WIDTH = 4
CHART_MARKER_EVENT_KINDS = ("admin", "weight", "reload", "primary", "config", "lease")
"""The kinds of events that are marked below the graphs: changes by operators, and new Primaries."""
HEALTHY_REDRAWS_PER_SPAN = 45
"""How often the trends of a healthy cluster are drawn in one period: every 20 s for 15 minutes.

It is rare because each drawing costs bytes on a slow connection.
"""
MAX_GRAPH_HEIGHT = 7
GRAPH_LABEL_WIDTH = len(" response time unknown")
ENLARGED_CHART_COLUMNS = 2
CHART_MARGIN_HEIGHT = 2
"""The lines of a chart's title and time axis."""
MIN_ENLARGED_CHART_HEIGHT = 2
NO_DOMAIN_LABEL = "no domain"
SERVER_GRID_TITLE = "SERVERS BY FAILURE DOMAIN"


def draw_trends(feed: SnapshotFeed, width: int, height: int) -> PanelContent:
    """Draw graphs of requests, errors, response time and lag. A flat one has one row, and the others share the rest."""
    if not (samples := feed.chart_samples):
        return "", []
    span_s = feed.charts.fit_span_s(samples)
    if feed.verdict and feed.verdict.condition is Condition.HEALTHY and not feed.is_replay:
        interval_s = min(span_s, RETENTION_S) / HEALTHY_REDRAWS_PER_SPAN
        ends_s = samples[-1].at_s // interval_s * interval_s
        earlier = tuple(sample for sample in samples if sample.at_s <= ends_s)
        samples = (
            earlier
            if interval_s > SAMPLE_INTERVAL_S and earlier and ends_s - earlier[-1].at_s < interval_s
            else samples
        )
    curves = make_cluster_series(samples, span_s)
    title = format_chart_title(span_s)
    now_s = samples[-1].at_s
    if height < len(curves):
        groups = batched(curves, ceil(len(curves) / height), strict=False) if height > 0 else ()
        return title, [_draw_sparklines(group, now_s, width) for group in groups]
    has_axis = height > len(curves)
    heights = _share_graph_rows(curves, height - has_axis)
    gap = [Content("")] if height - has_axis - sum(heights) >= len(curves) - 1 else []
    graphs = (_draw_graph(curve, now_s, width, rows) for curve, rows in zip(curves, heights, strict=True))
    lines = [line for graph in graphs for line in (*gap, *graph)][len(gap) :]
    if has_axis:
        indent = GRAPH_LABEL_WIDTH - AXIS_LABEL_WIDTH
        lines.append(draw_line(" " * indent, *draw_axis(feed, span_s, width - indent - 1)))
    return title, lines


def _share_graph_rows(curves: Sequence[Series], room: int) -> list[int]:
    """The height of each graph."""
    heights = [1] * len(curves)
    moving = [index for index, curve in enumerate(curves) if not is_flat(curve)]
    for index in (moving * (MAX_GRAPH_HEIGHT - 1))[: room - len(curves)]:
        heights[index] += 1
    return heights


def draw_enlarged_trends(feed: SnapshotFeed, width: int, height: int) -> PanelContent:
    """A chart with both axes for each measurement; the usual trends if there is no room for that."""
    samples = feed.chart_samples
    span_s = feed.charts.fit_span_s(samples)
    curves = make_cluster_series(samples, span_s)
    chart_width = width // ENLARGED_CHART_COLUMNS - 2
    chart_height = height // ceil(len(curves) / ENLARGED_CHART_COLUMNS) - CHART_MARGIN_HEIGHT
    if not samples or chart_height < MIN_ENLARGED_CHART_HEIGHT:
        return draw_trends(feed, width, height)
    axis = draw_axis(feed, span_s, chart_width)
    lines = draw_chart_grid(curves, samples[-1].at_s, (chart_width, chart_height), ENLARGED_CHART_COLUMNS, axis)
    return format_chart_title(span_s), lines


def make_chart_key(feed: SnapshotFeed) -> object:
    """What the trends depend on, apart from their size: they are drawn again only when it changes."""
    samples = feed.chart_samples
    marked_at = next((change.at for change in feed.events if change.kind in CHART_MARKER_EVENT_KINDS), None)
    return feed.charts.revision, samples and samples[-1].at_s, marked_at, feed.verdict and feed.verdict.condition


def draw_axis(feed: SnapshotFeed, span_s: float, width: int) -> list[Cell]:
    """The time axis of a chart, with the changes and elections."""
    now = feed.newest_snapshot_time
    ages_s = [(now - event.at).total_seconds() for event in feed.events if event.kind in CHART_MARKER_EVENT_KINDS]
    return draw_time_axis(
        span_s, width, format_time_of_day(now, "minutes", zone=False) if feed.is_replay else "now", ages_s
    )


def _draw_graph(curve: Series, now_s: float, width: int, height: int) -> list[Content]:
    """Draw a line chart from 0 to its highest value. At its left are the current value, and the highest below it."""
    labels = [draw_line(Cell(f" {curve.title} ", styles.MUTED), format_latest_value(curve))]
    if height > 1:
        labels.append(draw_line(Cell(f"   max {format_number(max(curve.known_values))}", styles.MUTED)))
    labels += [Content("")] * (height - len(labels))
    bracket = f"┐{'│' * (height - 2)}┘" if height > 1 else "│"
    rows = draw_plot(curve, now_s, max(1, width - GRAPH_LABEL_WIDTH - 2), height)
    return [
        label.truncate(GRAPH_LABEL_WIDTH, pad=True) + draw_line(Cell(edge, "$frame"), *row)
        for label, edge, row in zip(labels, bracket, rows, strict=True)
    ]


def _draw_sparklines(curves: Sequence[Series], now_s: float, width: int) -> Content:
    """One line with the current values and small graphs; without the last values if it is too short for all."""
    labels = [(f" {curve.title.split()[0]} ", format_latest_value(curve)) for curve in curves]
    if len(curves) > 1 and sum(len(title) + len(value.text) + 1 for title, value in labels) - 1 > width:
        return _draw_sparklines(curves[:-1], now_s, width)
    room = (width - sum(len(title) + len(value.text) + 2 for title, value in labels)) // len(curves)
    cells: list[Cell] = []
    for (title, value), curve in zip(labels, curves, strict=True):
        cells += [Cell(title, styles.MUTED), value, Cell(" ")]
        if room >= MIN_SPARKLINE_WIDTH:
            cells += [*draw_plot(curve, now_s, room, 1)[0], Cell(" ")]
    return draw_line(*cells)


def measure_grid_height(snapshot: Snapshot, width: int) -> int:
    """The lines that a character for each application server needs; 0 for few servers, which have rows."""
    if len(snapshot.app_servers) < MIN_SERVERS_FOR_GRID:
        return 0
    sizes = Counter(server.domain or NO_DOMAIN_LABEL for server in snapshot.app_servers)
    per_line = max(1, width - _measure_margin(sizes))
    return sum(ceil(size / per_line) for size in sizes.values())


def draw_server_grid(snapshot: Snapshot, width: int, height: int) -> list[Content]:
    """One character for each application server, by failure domain; numbers if there is no room for that."""
    if len(snapshot.app_servers) < MIN_SERVERS_FOR_GRID:
        return []
    rows: dict[str, list[AppServer]] = {}
    for server in sort_by_domain(snapshot.app_servers):
        rows.setdefault(server.domain or NO_DOMAIN_LABEL, []).append(server)
    groups = group_by_state(snapshot.app_servers)
    serving = Counter[str]()
    for group in groups:
        if group[0].is_serving:
            serving[group[0].domain or NO_DOMAIN_LABEL] += len(group)
    symbols = {server.name: mark for group in groups for mark in [get_server_symbol(group[0])] for server in group}
    margin = _measure_margin(rows)
    fits = measure_grid_height(snapshot, width) <= height
    per_line = max(1, width - margin)
    lines = []
    for domain, servers in rows.items():
        summary = Cell(f"{serving[domain]} of {len(servers)} serving", styles.MUTED)
        name = Cell(f" {domain}".ljust(margin), styles.BOLD)
        if not fits:
            lines.append(draw_line(name, summary))
            continue
        for start in range(0, len(servers), per_line):
            marks = [symbols[server.name] for server in servers[start : start + per_line]]
            lines.append(draw_line(name if start == 0 else Cell(" " * margin), *_merge_cells(marks)))
    return lines


def _measure_margin(names: Iterable[str]) -> int:
    return max(map(len, names)) + 4


def get_server_symbol(server: AppServer) -> Cell:
    """The state of a server in one character."""
    if server.health is not Health.UP:
        return Cell(CELL_BY_HEALTH[server.health].text[0], CELL_BY_HEALTH[server.health].style)
    if any(pool.admin is not Admin.READY for pool in server.entries):
        return Cell("▼", styles.CHANGING)
    return Cell("●", styles.MUTED) if server.is_serving else Cell("▲", styles.WARNING)


def _merge_cells(marks: Sequence[Cell]) -> Iterator[Cell]:
    """One cell for equal characters that follow each other."""
    for mark, repeats in groupby(marks):
        yield Cell(mark.text * len(list(repeats)), mark.style)
