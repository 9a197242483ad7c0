"""The layout of plan, run and runbook: the tiers, the change, and the charts in the lines that are left."""

from collections.abc import Callable

from textual.app import ComposeResult
from textual.containers import Vertical
from textual.content import Content

from console.change.values.plan import Plan
from console.presentation.change_marks import ChangeMarks, predict_marks
from console.tui.feed import SnapshotFeed
from console.tui.screens.dashboard.layout import FRAME_HEIGHT, MIN_CHART_HEIGHT
from console.tui.screens.dashboard.pace import make_redraw_key
from console.tui.screens.dashboard.panels import draw_trends, make_chart_key
from console.tui.screens.plan.tiers import ChangeTiers
from console.tui.widgets import styles
from console.tui.widgets.common import TextBlock
from console.tui.widgets.panel import Panel
from console.tui.widgets.styled_text import Cell, draw_line
from console.tui.widgets.table import PLANNED_ROW_SYMBOL


class ChangeLayout(Vertical):
    """Keeps the cluster in sight around the parts of a screen. The screen calls `show` with each snapshot."""

    def __init__(self, feed: SnapshotFeed, compose_change: Callable[[], ComposeResult]) -> None:
        super().__init__()
        self._feed = feed
        self._compose_change = compose_change
        self._title = ""
        self._marks = ChangeMarks()
        self._is_change_running = False
        self._predicted_for: object = None
        self._redraw_key: object = None
        self._legend = TextBlock(self._draw_legend, id="expected", fixed=True)
        self._tiers = ChangeTiers()
        self._change = Vertical(id="change")
        self._trends = Panel(id="trends")
        self._trends.display = False
        self._free_lines = 0

    def compose(self) -> ComposeResult:
        yield self._legend
        yield self._tiers
        with self._change:
            yield from self._compose_change()
        yield self._trends

    def on_resize(self) -> None:
        self.show_cluster()

    def show(self, title: str, marks: ChangeMarks, *, is_running: bool = False) -> None:
        if title != self._title:
            self._title = title
            self._change.border_title = draw_line(Cell(title, styles.BOLD))
        self._marks = marks
        self._predicted_for = None
        self._is_change_running = is_running
        self.show_cluster()

    def show_plan(self, title: str, plan: Plan) -> None:
        """Mark what a current plan will change. An equal plan is not predicted again: that is slow for many nodes."""
        key = plan.steps, plan.state_fingerprint, plan.notes, plan.impact.summary
        marks = self._marks if key == self._predicted_for else predict_marks(self._feed.session.snapshot, plan)
        self.show(title, marks)
        self._predicted_for = key

    def fit_page(self) -> int:
        """Limit `#page` to the lines that the other parts leave, and return their number. The charts get the rest."""
        page = self._change.query_one("#page")
        parts = (self._legend, self._tiers, *self._change.children)
        used = sum(part.outer_size.height for part in parts if part.display and part is not page)
        room = max(1, self.size.height - used - self._change.gutter.height)
        page.styles.max_height = room
        self._free_lines = room - page.outer_size.height
        self._show_trends()
        return room

    def follow_cluster(self) -> None:
        """Draw the newest states like `show_cluster`, but not for every new rate of a calm cluster."""
        if make_redraw_key(self._feed) != self._redraw_key:
            self.show_cluster()

    def show_cluster(self) -> None:
        """Draw the newest states, with the same marks."""
        self._redraw_key = make_redraw_key(self._feed)
        if self._feed.snapshot is not None:
            self._tiers.show(self._feed.snapshot, self._marks, is_running=self._is_change_running)
        self._change.set_class(self._tiers.is_side_by_side, "framed")
        self._legend.display = self._tiers.display
        self._legend.redraw_text()
        self._show_trends()

    def _show_trends(self) -> None:
        feed = self._feed
        height = self._free_lines - FRAME_HEIGHT
        self._trends.display = self._tiers.is_side_by_side and height >= MIN_CHART_HEIGHT and bool(feed.chart_samples)
        if self._trends.display:
            self._trends.set_content(lambda width: draw_trends(feed, width, height), (make_chart_key(feed), height))

    def _draw_legend(self, _: int) -> list[Content]:
        """Draw the expected states.

        They have a line of their own, because the cells keep the current states and widths.
        """
        if not self._marks.transitions:
            return []
        symbol = Cell(f" {PLANNED_ROW_SYMBOL} ", "$accent")
        return [draw_line(symbol, Cell("expected  ", styles.MUTED), "   ".join(self._marks.transitions))]
