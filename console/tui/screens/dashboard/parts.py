"""The parts of the dashboard that need a snapshot: their widgets, heights and contents."""

from collections.abc import Callable, Mapping
from itertools import islice
from typing import TYPE_CHECKING

from textual.containers import Container
from textual.content import Content
from textual.widget import Widget

from console.cluster.snapshot import Health, Snapshot
from console.cluster.text import pluralize
from console.presentation.card import Card, count_tips, list_causes, present_card
from console.presentation.rows import StatusLevel
from console.tui.commands import COMMANDS_BY_ID
from console.tui.feed import SnapshotFeed
from console.tui.keymap import get_keymap
from console.tui.screens.dashboard.card import draw_card
from console.tui.screens.dashboard.layout import (
    FIXED_LINES,
    FRAME_HEIGHT,
    TIERS,
    compute_panel_heights,
    compute_tier_heights,
    compute_tier_widths,
)
from console.tui.screens.dashboard.panels import (
    SERVER_GRID_TITLE,
    draw_server_grid,
    draw_trends,
    make_chart_key,
    measure_grid_height,
)
from console.tui.screens.dashboard.running import draw_activity
from console.tui.screens.dashboard.tables import TABLE_BUILDERS
from console.tui.screens.dashboard.text import draw_events_panel, draw_header, draw_recent_incident
from console.tui.screens.verdict import draw_verdict
from console.tui.view import View
from console.tui.widgets.common import KeyBar, TextBlock
from console.tui.widgets.panel import Panel, PanelContent
from console.tui.widgets.styled_text import Cell, make_key_hint
from console.tui.widgets.table import Table

if TYPE_CHECKING:
    from console.tui.runbook_driver import RunbookDriver


class DashboardParts:
    """Fills the dashboard from its feed."""

    def __init__(self, screen: View[None], feed: SnapshotFeed) -> None:
        self.driver: RunbookDriver | None = None
        """None as long as no runbook can have been started, and in a replay."""
        self.offers_errors = False
        """Whether the card is about a fault, and logs can be read."""
        self.offers_step = False
        self._screen = screen
        self._feed = feed
        self._essential_widths: dict[str, int] = {}
        self._heights: dict[str, int] = {}

    def make_widgets(self) -> tuple[Widget, ...]:
        return (
            TextBlock(id="incident", fixed=True),
            Container(*(Table(tier, mark_changes=True) for tier in TIERS), id="tiers"),
            TextBlock(id="findings", fixed=True),
            Panel(id="now"),
            Panel(id="grid"),
            Panel(id="trends"),
            Container(Table("node", mark_changes=True), Panel(id="events"), id="below"),
        )

    @property
    def key_titles(self) -> dict[str, str]:
        """Tips are only counted, beside the key that lists them."""
        tips = count_tips(self._feed.snapshot) if self._feed.snapshot else ""
        return {"view.findings": f"findings ({tips})"} if tips else {}

    def draw_header(self, width: int) -> Content:
        return draw_header(self._feed, width, self.driver)

    def draw_status(self, width: int) -> Content:
        return draw_verdict(self._feed, width, has_card=True)

    def fill_tables(self, snapshot: Snapshot) -> None:
        for tier, make_table in TABLE_BUILDERS.items():
            data = make_table(snapshot)
            self._screen.query_one(f"#{tier}", Table).show(data)
            self._essential_widths[tier] = data.min_width

    def arrange(self) -> None:
        """Set the height of every part, and fill the panels."""
        screen = self._screen
        feed = self._feed
        if (snapshot := feed.snapshot) is None:
            return
        wide = screen.has_class("wide")
        width, height = screen.size
        widths = compute_tier_widths(width, self._essential_widths) if wide else {}
        screen.query_one("#tiers").set_class(bool(widths), "side-by-side")
        tiers = {}
        for tier in TIERS:
            table = screen.query_one(f"#{tier}", Table)
            table.styles.width = f"{widths.get(tier, 1)}fr"
            tiers[tier] = table.full_height
        spares = {"app": len(snapshot.spare_servers), "replica_set": len(snapshot.spare_members)}
        heights = compute_tier_heights(height, tiers, spares, side_by_side=bool(widths))
        room = max(0, height - FIXED_LINES - heights["tiers"] - (screen.query_one(KeyBar).line_count - 1))
        card = present_card(feed.newest_snapshot or snapshot)  # like the verdict, it does not pause
        self.offers_errors = card is not None and card.title.severity is not StatusLevel.OFF and not feed.is_replay
        self.offers_step = card is not None and card.can_open_step and not feed.is_replay
        card_lines = draw_card(card, width, room, self._list_card_keys(card, snapshot)) if card else []
        inner_width = width - FRAME_HEIGHT if wide else width
        has_events = len(feed.events) > 0 and (wide or card is None)
        lines = {
            "findings": len(card_lines),
            "now": len(draw_activity(feed, self.driver, inner_width)[1]),
            "grid": measure_grid_height(snapshot, inner_width),
            "trends": len(feed.chart_samples),
            "below": screen.query_one("#node", Table).full_height if wide and snapshot.nodes else int(has_events),
        }
        heights |= compute_panel_heights(room, lines, wide=wide)
        heights["node"] = heights["below"] if wide else 0
        heights["events"] = heights["below"] if has_events else 0
        for name, part_height in heights.items() - self._heights.items():
            part = screen.query_one(f"#{name}")
            part.display = part_height > 0
            part.styles.height = part_height
        self._heights = heights
        history_key = self._get_key("view.timeline")
        screen.query_one("#incident", TextBlock).show(lambda _: draw_recent_incident(feed, width, history_key))
        screen.query_one("#findings", TextBlock).show(lambda _: card_lines)
        self._fill_panels(snapshot, heights)

    @property
    def card_code(self) -> str:
        """The code of the finding on the card; empty without a card."""
        snapshot = self._feed.newest_snapshot or self._feed.snapshot
        causes = list_causes(snapshot) if snapshot else []
        return causes[0].code if causes else ""

    def _list_card_keys(self, card: Card, snapshot: Snapshot) -> list[Cell]:
        related = f", {pluralize(card.consequence_count, 'consequence')}" if card.consequence_count else ""
        keys = [*make_key_hint(self._get_key("dashboard.step"), "next step")] if self.offers_step else []
        keys += make_key_hint(self._get_key("view.findings"), f"details{related}")
        reaches_balancer = any(node.health is Health.UP for node in snapshot.managed_balancers)
        if not reaches_balancer and not snapshot.replica_set.voters_up:
            keys += make_key_hint(self._get_key("view.connections"), "opens the connection test")
        elif self.offers_errors:
            keys += make_key_hint(self._get_key("dashboard.logs"), "errors of all nodes")
        return keys

    def _get_key(self, command_id: str) -> str:
        return get_keymap(self._screen.app).format_keys(COMMANDS_BY_ID[command_id]).split()[0]

    def _fill_panels(self, snapshot: Snapshot, heights: Mapping[str, int]) -> None:
        screen = self._screen
        feed = self._feed
        wide = screen.has_class("wide")
        border = FRAME_HEIGHT if wide else 1

        def draw_charts(width: int) -> PanelContent:
            title, lines = draw_trends(feed, width, heights["trends"] - (border if wide else 0))
            return title if wide else "", lines

        cache_keys = {
            "trends": (make_chart_key(feed), wide, heights["trends"]),
            "events": (tuple(islice(feed.events, heights["events"])), wide, heights["events"]),
        }
        parts: dict[str, Callable[[int], PanelContent]] = {
            "grid": lambda width: (SERVER_GRID_TITLE, draw_server_grid(snapshot, width, heights["grid"] - border)),
            "trends": draw_charts,
            "now": lambda width: draw_activity(feed, self.driver, width),
            "events": lambda width: draw_events_panel(feed.events, width, heights["events"] - border, ""),
        }
        for name, draw in parts.items():
            if heights[name]:
                screen.query_one(f"#{name}", Panel).set_content(draw, cache_keys.get(name))
