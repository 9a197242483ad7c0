"""Draws the state of the cluster at one moment of a runbook's run as SVG, from the journal."""

import io
from collections.abc import Iterator, Mapping
from functools import cache
from html import escape
from pathlib import Path

import tomli
from rich.color import Color
from rich.console import Console, Group
from rich.table import Table
from rich.terminal_theme import TerminalTheme
from rich.text import Text

from console.base.values.text import clean
from console.base.values.times import format_time
from console.change.runbook.cluster_state import BALANCER_UP_STATE, HEALTHY_STATES, SERVING_STATE
from console.change.runbook.html_report import render_html
from console.change.runbook.measurements import ClusterState
from console.change.runbook.report_model import ReportFigure, RunReport
from console.cli.common.settings import UsageError
from console.cluster.snapshot import MemberState
from console.ports.plugins import find_bundled_dir

SCREEN_COLUMNS = 120
THEME_NAME = "watchkeeper-light"
"""The theme of the drawings. It is light, because reports are also printed."""
SVG_TEMPLATE = """\
<svg class="rich-terminal" viewBox="0 0 {width} {height}" xmlns="http://www.w3.org/2000/svg">
<style>
.{unique_id}-matrix {{ font: {char_height}px "Fira Code", ui-monospace, "DejaVu Sans Mono", monospace; }}
.{unique_id}-title {{ font: bold 18px "Fira Code", ui-monospace, "DejaVu Sans Mono", monospace; }}
.rich-terminal > rect {{ stroke: #8a8a8a; }}
{styles}
</style>
<defs>
<clipPath id="{unique_id}-clip-terminal">
<rect x="0" y="0" width="{terminal_width}" height="{terminal_height}"/>
</clipPath>
{lines}
</defs>
{chrome}
<g transform="translate({terminal_x}, {terminal_y})" clip-path="url(#{unique_id}-clip-terminal)">
{backgrounds}
<g class="{unique_id}-matrix">
{matrix}
</g>
</g>
</svg>
"""
"""Rich's template without web fonts: a report loads nothing from other servers."""


def render_html_report(report: RunReport) -> str:
    """The report as HTML, with all screenshots."""
    drawings = [(figure, render_svg(figure, report, f"m{number}")) for number, figure in enumerate(report.figures, 1)]
    return render_html(report, drawings)


def write_screenshots(report: RunReport, folder: Path) -> Iterator[Path]:
    """Write each screenshot to a file, and yield its path. Raises UsageError."""
    for number, figure in enumerate(report.figures, 1):
        path = folder / figure.file_name
        try:
            folder.mkdir(parents=True, exist_ok=True)
            path.write_text(render_svg(figure, report, f"m{number}"), "utf-8")
        except OSError as error:
            raise UsageError(f"--svg {folder}: cannot write {path.name}: {error.strerror}") from None
        yield path


def render_svg(figure: ReportFigure, report: RunReport, unique_id: str) -> str:
    """Render the figure; the same input gives the same document."""
    console = Console(
        record=True,
        width=SCREEN_COLUMNS,
        height=1,  # without both, rich uses the size of the terminal, or that of TERM=dumb
        file=io.StringIO(),
        force_terminal=True,
        force_jupyter=False,
        color_system="truecolor",
        no_color=False,
        legacy_windows=False,
        highlight=False,
    )
    head = (f" {report.cluster}", "strong"), (f"  {format_time(figure.at)}  record {figure.record_seq}", "quiet")
    console.print(_style(*head), no_wrap=True, overflow="ellipsis")
    console.print()
    console.print(_render_tiers(figure.state))
    svg = console.export_svg(
        title=clean(figure.title, limit=90), theme=_make_theme(), code_format=SVG_TEMPLATE, unique_id=unique_id
    )
    return svg.replace("<svg ", f'<svg role="img" aria-label="{escape(figure.title)}" ', 1)


def _render_tiers(state: ClusterState) -> Table:
    """The three tiers side by side, as on the dashboard."""
    servers = _render_tier(
        f"APP SERVERS  {_format_count(state.servers, SERVING_STATE)} in service",
        state.servers,
        {lb: [Text(state.pools.get(name, {}).get(lb, "")) for name in state.servers] for lb in sorted(state.balancers)},
    )
    balancers = _render_tier(f"BALANCERS  {_format_count(state.balancers, BALANCER_UP_STATE)} up", state.balancers, {})
    primary = f"Primary {state.primary}" if state.primary else "no Primary"
    term = "" if state.term is None else f", term {state.term}"
    lags = [Text(_format_lag(state.lag_s.get(name)), justify="right") for name in state.members]
    tiers = Table.grid(padding=(0, 4))
    tiers.add_row(servers, balancers, _render_tier(f"REPLICA SET  {primary}{term}", state.members, {"lag": lags}))
    return tiers


def _render_tier(title: str, statuses: Mapping[str, str], columns: Mapping[str, list[Text]]) -> Group:
    """The name and state of each node, then the other columns."""
    table = Table(box=None)
    for heading in ("name", "state", *columns):
        table.add_column(_style((heading, "quiet")), no_wrap=True, overflow="ellipsis", max_width=28)
    for index, (name, status) in enumerate(statuses.items()):
        table.add_row(_style((name, "strong")), _render_status(status), *(cells[index] for cells in columns.values()))
    return Group(_style((f" {title}", "title")), table)


def _render_status(status: str) -> Text:
    """A state with its symbol and color."""
    if status in HEALTHY_STATES:
        sign = {MemberState.PRIMARY.value: "◆", MemberState.ARBITER.value: "○"}.get(status, "●")
        return _style((f"{sign} {status}", "success"))
    lowercase = status.lower()
    if "unknown" in lowercase:
        return _style((f"? {status}", "unknown"))
    lost = lowercase.endswith("down") or status == MemberState.REMOVED.value
    return _style((f"■ {status}", "error")) if lost else _style((f"▲ {status}", "warning"))


def _format_count(statuses: Mapping[str, str], healthy: str) -> str:
    return f"{sum(status == healthy for status in statuses.values())} of {len(statuses)}"


def _format_lag(seconds: float | None) -> str:
    return "-" if seconds is None else f"{seconds:.0f} s"


def _style(*parts: tuple[str, str]) -> Text:
    """Text parts, each with a style of the theme; markup in them has no effect."""
    styles = {"strong": "bold", "title": f"bold {_get_color('primary')}"}
    return Text.assemble(*((text, styles.get(style) or _get_color(style)) for text, style in parts))


def _get_color(name: str) -> str:
    return _load_colors()[name]


@cache
def _load_colors() -> Mapping[str, str]:
    table = tomli.loads((find_bundled_dir("themes") / f"{THEME_NAME}.toml").read_text("utf-8"))
    return {name: value for name, value in (table | table["variables"]).items() if isinstance(value, str)}


def _make_theme() -> TerminalTheme:
    background, foreground = (Color.parse(_get_color(name)).get_truecolor() for name in ("background", "foreground"))
    return TerminalTheme(background, foreground, [foreground] * 8)
