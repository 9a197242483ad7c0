"""The live tiers above a change: where the dashboard has them, or as much of them as the change leaves room for."""

from collections.abc import Mapping

from msgspec.structs import replace
from textual.containers import Container

from console.cluster.snapshot import Snapshot
from console.presentation.change_marks import ChangeMarks
from console.tui.screens.dashboard.layout import TIERS, compute_tier_heights, compute_tier_widths, share_lines
from console.tui.screens.dashboard.screen import WIDE_LAYOUT_MIN_WIDTH
from console.tui.screens.dashboard.tables import TABLE_BUILDERS
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell
from console.tui.widgets.table import Table
from console.tui.widgets.table_data import TableData, list_row_keys

PLAN_HEIGHT = 24
"""The height of the terminal for which a plan is written. The tiers get only the lines beyond it."""
MIN_TIER_HEIGHT = 4
"""The lines for three nodes of a tier without a frame."""
MIN_FRAMED_HEIGHT = 6
"""The lines for three nodes of a tier in a frame."""


class ChangeTiers(Container):
    """The tables of the dashboard, with the rows of a change marked."""

    def __init__(self) -> None:
        self._tables = {tier: Table(tier, mark_changes=True) for tier in TIERS}
        for table in self._tables.values():
            table.can_focus = False  # Tab belongs to the form
        super().__init__(*self._tables.values(), id="tiers")
        self._target_tier = "app"
        """The tier of the marked rows. It stays the same during the stages of a runbook that have no target."""

    @property
    def is_side_by_side(self) -> bool:
        return self.display and self.has_class("side-by-side")

    def show(self, snapshot: Snapshot, marks: ChangeMarks, *, is_running: bool) -> None:
        """Show the tiers that fit.

        A running change has no form, so even the smallest terminal has room for its tier.
        """
        width, height = self.app.size
        room = max(height - PLAN_HEIGHT, height // 4 if is_running else 0)
        self.display = room >= MIN_TIER_HEIGHT
        if not self.display:
            return
        contents = {tier: _make_marked_table(snapshot, tier, marks) for tier in TIERS}
        marked_tiers = (tier for tier in reversed(TIERS) if contents[tier].planned_keys)
        self._target_tier = next(marked_tiers, self._target_tier)
        widths = {}
        if width >= WIDE_LAYOUT_MIN_WIDTH and room >= MIN_FRAMED_HEIGHT:
            widths = compute_tier_widths(width, {tier: data.min_width for tier, data in contents.items()})
        self.set_class(bool(widths), "side-by-side")
        heights = self._compute_heights(contents, room)
        for tier, table in self._tables.items():
            table.display = tier in heights
            if table.display:
                table.styles.width = f"{widths.get(tier, 1)}fr"
                table.styles.height = heights[tier]
                table.show(contents[tier])

    def _compute_heights(self, contents: Mapping[str, TableData], room: int) -> dict[str, int]:
        """Return the heights of the tiers to show: side by side, below each other, or only that of the target."""
        lines = {tier: data.measure_height(is_framed=self.is_side_by_side) for tier, data in contents.items()}
        if self.is_side_by_side:
            on_dashboard = compute_tier_heights(self.app.size.height, lines, {}, side_by_side=True)
            return dict.fromkeys(TIERS, min(room, on_dashboard["tiers"]))
        if room >= sum(min(count, MIN_TIER_HEIGHT) for count in lines.values()):
            return share_lines(room, lines, {})
        return {self._target_tier: min(room, lines[self._target_tier])}


def _make_marked_table(snapshot: Snapshot, tier: str, marks: ChangeMarks) -> TableData:
    data = TABLE_BUILDERS[tier](snapshot)
    if tier == "app" and marks.serving:
        data = replace(data, summary=Cell(f"{marks.serving} serving", styles.MUTED))
    keys = set(list_row_keys(data.rows))
    return replace(data, planned_keys=tuple(name for name in marks.list_names(tier) if name in keys))
