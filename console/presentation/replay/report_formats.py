"""An incident report as Markdown, and as one HTML file without scripts or external content."""

from collections.abc import Iterator, Sequence
from datetime import datetime
from functools import partial
from pathlib import Path

from console.base.system.error import OperatorError
from console.base.system.files import write_atomically
from console.base.values.markdown import escape, format_heading, format_list, join_blocks
from console.base.values.times import format_time
from console.change.reports.timeline_document import export_timeline
from console.change.runbook.html_report import load_template
from console.cluster.evidence.omission import omit_quotes
from console.cluster.history.series import Series
from console.cluster.incidents.incident import Incident
from console.presentation.incidents import DATA_SOURCES_NOTE
from console.presentation.replay.archive import make_file_stem
from console.presentation.replay.report import IncidentReport
from console.watch.recording.summaries import choose_resolution_s

TEMPLATE_PATH = Path(__file__).with_name("report.html")
TEXT_CHART_WIDTH = 48
MIN_TEXT_CHART_MARGIN = 9
TEXT_CHART_BAR_CHARACTERS = "▁▂▃▄▅▆▇█"
MAX_SAMPLE_GAP_INTERVALS = 3
"""How many intervals two samples may be apart, and still be connected by a line."""


def render_markdown(report: IncidentReport) -> str:
    blocks = [format_heading(1, report.title), escape(report.subtitle)]
    for title, rows in report.sections:
        items = (f"**{row.label}** {escape(row.value)}" if row.label else escape(row.value) for row in rows)
        blocks += [format_heading(2, title), format_list(items)]
    if report.charts:
        charts = ["```text", *draw_text_charts(report, TEXT_CHART_WIDTH), "```"]
        blocks += [format_heading(2, "Charts"), "\n".join(charts)]
    return join_blocks([*blocks, escape(" ".join(report.notes))])


def render_html(report: IncidentReport) -> str:
    return load_template(TEMPLATE_PATH).render(
        report=report,
        charts=[(chart.title, _describe_peak(chart), _make_path(report, chart)) for chart in report.charts],
        bands=list(_list_bands(report)),
        position=partial(_to_position, report),
        time=partial(format_time, now=report.incident.started_at, zone=False),
    )


def save_report(report: IncidentReport, folder: Path) -> str:
    """Write both formats, readable by their owner only, and say where. Raises OperatorError."""
    stem = folder / make_file_stem("report", report.cluster, report.incident.id)
    try:
        write_atomically(stem.with_suffix(".md"), render_markdown(report))
        write_atomically(stem.with_suffix(".html"), render_html(report))
    except OSError as error:
        fix = "`watchkeeper report` prints it"
        raise OperatorError(f"Cannot save the report in {folder}: {error.strerror}. {fix}") from None
    return f"Saved the report as {stem}.html and .md"


def save_history(folder: Path, cluster: str, timeline: Sequence[Incident], now: datetime | None) -> str:
    """Write all rows as Markdown without quoted text, and say where. Raises OperatorError."""
    try:
        return f"Saved the history as {export_timeline(folder, cluster, omit_quotes(timeline), now, DATA_SOURCES_NOTE)}"
    except OSError as error:
        fix = "`watchkeeper timeline --markdown` prints it"
        raise OperatorError(f"Cannot save the history in {folder}: {error.strerror}. {fix}") from None


def draw_text_charts(report: IncidentReport, width: int) -> Iterator[str]:
    """One line for each chart, then the interruptions and the times. A space is a time without a value."""
    margin = max([MIN_TEXT_CHART_MARGIN, *(len(chart.title) + 1 for chart in report.charts)])
    for chart in report.charts:
        levels = [-1] * width
        previous_column = 0
        for position, height, is_connected in _list_points(report, chart):
            column = min(width - 1, int(position * width))
            for filled in range(min(previous_column + 1, column) if is_connected else column, column + 1):
                levels[filled] = max(levels[filled], round(height * (len(TEXT_CHART_BAR_CHARACTERS) - 1)))
            previous_column = column
        bars = "".join(" " if level < 0 else TEXT_CHART_BAR_CHARACTERS[level] for level in levels)
        yield f"{chart.title:<{margin}}{bars} {_describe_peak(chart)}"
    failing = {n for start, end in _list_bands(report) for n in range(int(start * width), int(end * width) + 1)}
    if failing:
        label = "waiting" if all(part.is_waiting for part in report.incident.interruptions) else "failing"
        yield f"{label:<{margin}}{''.join('▲' if n in failing else ' ' for n in range(width))}".rstrip()
    start, end = (format_time(at, now=report.chart_start, zone=False) for at in (report.chart_start, report.chart_end))
    yield f"{'UTC':<{margin}}{start} {end:>{width - len(start) - 1}}"


def _to_position(report: IncidentReport, at: datetime) -> float:
    """Return the position of a time in the charts, from 0 at their start to 1 at their end."""
    return max(0.0, min(1.0, (at - report.chart_start) / (report.chart_end - report.chart_start)))


def _list_bands(report: IncidentReport) -> Iterator[tuple[float, float]]:
    """Yield the positions at which each interruption of the service begins and ends."""
    for part in report.incident.interruptions:
        yield _to_position(report, part.started_at), _to_position(report, part.ended_at or report.chart_end)


def _list_points(report: IncidentReport, chart: Series) -> Iterator[tuple[float, float, bool]]:
    """Position and height of each value from 0 to 1, and whether it follows the previous one without a gap."""
    top = max(chart.known_values) or 1.0
    previous_s = None
    for at_s, value in chart.points:
        if value is not None:
            is_connected = (
                previous_s is not None
                and at_s - previous_s <= MAX_SAMPLE_GAP_INTERVALS * choose_resolution_s(chart.span_s)
            )
            yield (at_s - report.chart_start.timestamp()) / chart.span_s, max(0.0, value / top), is_connected
        previous_s = None if value is None else at_s


def _make_path(report: IncidentReport, chart: Series) -> str:
    """The line of a chart in an SVG square of size 100; `h0` shows a single value as a dot."""
    points = _list_points(report, chart)
    return "".join(f"{'L' if joins else 'M'}{100 * x:.2f} {100 * (1 - y):.1f}h0" for x, y, joins in points)


def _describe_peak(chart: Series) -> str:
    peak = max(chart.known_values)
    return f"max {round(peak, 0 if peak >= 10 else 2):g}{'' if chart.unit == '/s' else ' '}{chart.unit}"
