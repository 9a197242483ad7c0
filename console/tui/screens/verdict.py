"""The verdict in one line: the state of the cluster, since when, what clients get, why, and what can still be lost."""

from collections.abc import Callable

from textual.content import Content

from console.cluster.findings.finding import affects_verdict
from console.cluster.findings.titles import make_title
from console.cluster.snapshot import ServiceAvailability
from console.cluster.verdict.verdict import Condition
from console.presentation.card import needs_card
from console.presentation.summaries import list_tolerance_texts, summarize_service
from console.tui.feed import SnapshotFeed
from console.tui.widgets import styles
from console.tui.widgets.common import TextBlock
from console.tui.widgets.styled_text import Cell, draw_line, format_duration
from console.tui.widgets.symbols import SYMBOL_BY_STATUS_LEVEL

CELL_BY_CLUSTER_CONDITION = {
    Condition.READING: Cell("◎ READING", styles.CHANGING),
    Condition.HEALTHY: Cell("● HEALTHY", styles.UP + " bold"),
    Condition.DEGRADED: Cell("▲ DEGRADED", styles.WARNING + " bold"),
    Condition.CRITICAL: Cell("■ CRITICAL", styles.DOWN),
    Condition.NOT_SERVING: Cell("■ NOT SERVING", styles.DOWN),
    Condition.NO_PRIMARY: Cell("■ NO PRIMARY", styles.DOWN),
    Condition.NO_MAJORITY: Cell("■ NO MAJORITY", styles.DOWN),
    Condition.UNKNOWN: Cell("? UNKNOWN", styles.UNKNOWN),
}
OUTAGE_CONDITIONS = (Condition.NOT_SERVING, Condition.NO_PRIMARY, Condition.NO_MAJORITY)
"""The states in which clients are affected now. Their duration is shown in seconds."""


def format_cluster_condition(feed: SnapshotFeed) -> Cell:
    """The state and for how long: `■ NO PRIMARY for 8 s`."""
    if feed.verdict is None or feed.snapshot is None:
        return Cell("")
    if feed.verdict.switch_label:
        return Cell(f"◎ {feed.verdict.switch_label}", styles.CHANGING)
    cell = CELL_BY_CLUSTER_CONDITION[feed.verdict.condition]
    if feed.verdict_since is None or feed.verdict.condition is Condition.HEALTHY:
        return cell
    elapsed_s = max(0.0, (feed.newest_snapshot_time - feed.verdict_since).total_seconds())
    duration = f"{elapsed_s:.0f} s" if feed.verdict.condition in OUTAGE_CONDITIONS else format_duration(elapsed_s)
    return Cell(f"{cell.text} for {duration}", cell.style)


class AutoRefreshLine(TextBlock):
    """One line that is drawn again with each snapshot."""

    def __init__(self, feed: SnapshotFeed, draw: Callable[[int], Content], id: str) -> None:
        super().__init__(lambda width: [draw(width)], id=id, fixed=True)
        self._feed = feed

    def on_mount(self) -> None:
        self._feed.change_signal.subscribe(self, lambda _: self.redraw_text())


class VerdictLine(AutoRefreshLine):
    """The second line of every screen of a cluster."""

    def __init__(self, feed: SnapshotFeed) -> None:
        super().__init__(feed, lambda width: draw_verdict(feed, width), "verdict-line")


def draw_verdict(feed: SnapshotFeed, width: int, *, has_card: bool = False) -> Content:
    """Draw the state of the cluster, and whether requests and writes succeed.

    If there is room, the reason follows, unless a card says it, and what the cluster can lose.
    """
    snapshot = feed.newest_snapshot
    if feed.verdict is None or snapshot is None:
        return draw_line(Cell(" connecting…", styles.CHANGING))
    condition = format_cluster_condition(feed)
    if feed.verdict.is_reading:
        return _join([condition, Cell(feed.verdict.message)])
    worst = next(filter(affects_verdict, snapshot.findings), None)
    reason = Cell(feed.verdict.message if feed.verdict.has_informative_message else "")
    if worst or (has_card and needs_card(snapshot)):
        reason = Cell(make_title(worst) if worst and not has_card else "", styles.BOLD)
    detailed, brief = ([condition, *_describe_service(snapshot.availability, figures)] for figures in (True, False))
    is_serving = feed.verdict.condition in (Condition.HEALTHY, Condition.DEGRADED)
    losses = [Cell(text, styles.MUTED) for text in list_tolerance_texts(snapshot.fault_tolerance) if is_serving]
    endings = [*([reason, loss] for loss in losses), [reason], *([loss] for loss in losses)]
    if not worst and any(finding.code == "takeover-fails" for finding in snapshot.findings):
        endings.remove([reason])  # "all nodes are up" would hide that no member can be lost
    lines = [[*answers, *ending] for ending in endings for answers in (detailed, brief)]
    if losses and snapshot.availability.requests.is_only_probed and not snapshot.availability.is_failing:
        lines.append([*brief[:2], losses[-1]])  # without the writes, because "clients not measured" is long
    lines.sort(key=lambda cells: not cells[-1].text)  # those with neither a reason nor a loss come last
    return next((content for content in map(_join, lines) if content.cell_length < width), _join(brief))


def _describe_service(service: ServiceAvailability, figures: bool) -> list[Cell]:
    return [
        Cell(text, SYMBOL_BY_STATUS_LEVEL[level].style) for text, level in summarize_service(service, figures=figures)
    ]


def _join(cells: list[Cell]) -> Content:
    return draw_line(" ", cells[0], *(part for cell in cells[1:] if cell.text for part in ("   ", cell)))
