"""The layout of a runbook, also before its run: the cluster above, the stages on the left, a page on the right."""

from collections.abc import Collection, Sequence

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.widget import Widget

from console.presentation.change_marks import ChangeMarks
from console.presentation.node_strip import StripNode, count_equal_nodes, present_node_strip
from console.tui.feed import SnapshotFeed
from console.tui.screens.dashboard.screen import WIDE_LAYOUT_MIN_WIDTH
from console.tui.screens.plan.tiers import MIN_FRAMED_HEIGHT, PLAN_HEIGHT, ChangeTiers
from console.tui.screens.runbooks.stage_list import StageList
from console.tui.widgets import styles
from console.tui.widgets.common import TextBlock
from console.tui.widgets.styled_text import Cell, draw_line
from console.tui.widgets.symbols import format_status


class RunbookLayout(Vertical):
    """The parts of a runbook's screen. They depend only on the size of the terminal, so no stage moves them."""

    def __init__(self, feed: SnapshotFeed, *page_parts: Widget) -> None:
        super().__init__()
        self._feed = feed
        self._marks = ChangeMarks()
        self._needs_wide_page = False
        self._tiers = ChangeTiers()
        self._strip = TextBlock(self._draw_strip, id="strip", fixed=True)
        self._frame = Vertical(*page_parts, id="stage", classes="framed")
        self.stages = StageList()

    def compose(self) -> ComposeResult:
        yield self._tiers
        yield self._strip
        yield Horizontal(self.stages, self._frame, id="guided")

    def on_resize(self) -> None:
        self.show_cluster(self._marks)
        self.widen_page(self._needs_wide_page)

    def widen_page(self, is_needed: bool) -> None:
        """Give the page the place of the stages on a narrow terminal, if needed: details have tables and commands."""
        self._needs_wide_page = is_needed
        self.stages.display = not is_needed or self.app.size.width >= WIDE_LAYOUT_MIN_WIDTH

    def show_cluster(self, marks: ChangeMarks) -> None:
        """Show the tiers if they fit side by side, or else their nodes in one line."""
        self._marks = marks
        width, height = self.app.size
        has_room = width >= WIDE_LAYOUT_MIN_WIDTH and height >= PLAN_HEIGHT + MIN_FRAMED_HEIGHT
        self._tiers.display = has_room
        self._strip.display = not has_room
        if not has_room:
            self._strip.redraw_text()
        elif self._feed.snapshot is not None:
            self._tiers.show(self._feed.snapshot, marks, is_running=False)

    def show_titles(self, title: str, subtitle: str = "") -> None:
        """Set the texts in the frame of the page."""
        self._frame.border_title = draw_line(Cell(title, styles.BOLD))
        self._frame.border_subtitle = draw_line(Cell(subtitle, styles.MUTED)) if subtitle else None

    def _draw_strip(self, width: int) -> list[Content]:
        if self._feed.snapshot is None:
            return []
        tiers = present_node_strip(self._feed.snapshot)
        targets = {row.name for row in self._marks.rows}
        if sum(map(len, tiers)) < width:  # else it cannot fit, and is slow to draw
            for gap in ("  ", " "):
                if (line := _draw_nodes(tiers, targets, gap)).cell_length <= width:
                    return [line]
        kept = targets if len(targets) == 1 else ()
        return [_draw_nodes([count_equal_nodes(tier, kept) for tier in tiers], targets, "  ")]


def _draw_nodes(tiers: Sequence[Sequence[StripNode]], targets: Collection[str], gap: str) -> Content:
    drawn = (Content(gap).join(_draw_node(node, is_target=node.name in targets) for node in tier) for tier in tiers)
    return Content(" ") + draw_line(Cell(f"{gap}│{gap}", "$frame")).join(drawn)


def _draw_node(node: StripNode, *, is_target: bool) -> Content:
    status = format_status(node.status)
    return draw_line(
        Cell(status.text[0], status.style), " ", Cell(node.name, styles.BOLD if is_target else styles.MUTED)
    )
