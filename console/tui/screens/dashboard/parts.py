"""The parts of the dashboard that need a snapshot: their widgets, heights and contents."""

from collections.abc import Mapping
from pathlib import Path

from textual.containers import Container
from textual.content import Content
from textual.widget import Widget

from console.base.values.text import pluralize
from console.cluster.incidents.pauses import list_measured_pauses
from console.cluster.snapshot import Health, Snapshot
from console.presentation.card import Card, count_tips, list_causes, present_card
from console.presentation.main_actions import MAIN_ACTIONS, READY_LABEL, choose_main_action
from console.presentation.node_summary import summarize_node
from console.presentation.rows import StatusLevel
from console.tui import create_recent_history
from console.tui.commands import COMMANDS_BY_ID
from console.tui.feed import SnapshotFeed
from console.tui.keymap import get_keymap
from console.tui.screens.dashboard.card import draw_card
from console.tui.screens.dashboard.enlargement import TITLE_BY_ENLARGEABLE_PART, enlarge_part, find_neighbour
from console.tui.screens.dashboard.header import draw_recent_past, list_header_notes
from console.tui.screens.dashboard.layout import (
    FIXED_LINES,
    FRAME_HEIGHT,
    MIN_WIDTH_FOR_HOSTS_BESIDE_HISTORY,
    TIERS,
    compute_panel_heights,
    compute_tier_heights,
    compute_tier_widths,
)
from console.tui.screens.dashboard.pace import make_redraw_key
from console.tui.screens.dashboard.panels import (
    SERVER_GRID_TITLE,
    draw_enlarged_trends,
    draw_server_grid,
    draw_trends,
    make_chart_key,
    measure_grid_height,
)
from console.tui.screens.dashboard.running import draw_activity
from console.tui.screens.dashboard.selection import draw_action_keys, draw_summary, name_own_actions
from console.tui.screens.dashboard.tables import TABLE_BUILDERS
from console.tui.screens.title import Header
from console.tui.screens.verdict import draw_verdict
from console.tui.view import NodesView, get_navigator
from console.tui.widgets.common import KeyBar, TextBlock
from console.tui.widgets.panel import Panel, PanelContent
from console.tui.widgets.styled_text import Cell, draw_line, make_key_hint
from console.tui.widgets.table import CHANGE_LEGEND, Table
lazy from console.tui.runbook_driver import RunbookDriver
lazy from console.tui.screens.dashboard.history import RecentHistory

SELECTION_COMMANDS = tuple(f"dashboard.{name}" for name in (*MAIN_ACTIONS, "logs"))


class DashboardParts:
    """Fills the dashboard from its feed."""

    def __init__(self, screen: NodesView, feed: SnapshotFeed, journal_folder: Path) -> None:
        self.driver: RunbookDriver | None = None
        """The driver of runbooks; None as long as no runbook can have been started, and in a replay."""
        self.offers_errors = False
        """Whether the card is about a fault, and logs can be read."""
        self.offers_step = False
        self.enlarged_part = ""
        """The table or panel that has the room of all others; empty if all are shown."""
        self._screen = screen
        self._feed = feed
        self._journal_folder = journal_folder
        self._history: RecentHistory | None = None
        """The panel HISTORY; None until the session is open: the first snapshot does not wait for the journal."""
        self._essential_widths: dict[str, int] = {}
        self._heights: dict[str, int] = {}
        self._selection_state: object = None
        """What the panel of the selected node depends on."""
        self._redraw_key: object = None

    def make_header(self) -> Header:
        return Header(
            self._feed, view="dashboard", list_notes=lambda: list_header_notes(self._feed, self.driver), id="header"
        )

    def make_widgets(self) -> tuple[Widget, ...]:
        return (
            TextBlock(id="incident", fixed=True),
            Container(*(Table(tier, mark_changes=True) for tier in TIERS), id="tiers"),
            TextBlock(id="findings", fixed=True),
            Panel(id="now"),
            Container(Panel(id="selection"), Panel(id="trends"), id="middle"),
            Panel(id="grid"),
            Container(Panel(id="events"), Table("node", mark_changes=True), id="below"),
        )

    @property
    def key_titles(self) -> dict[str, str]:
        """The titles that differ in the key bar, by command; an empty one hides its key.

        The key for a rollback is hidden after a repair, and during a fault.
        """
        titles = self._enlargement_titles | self._selection_titles
        run = self._feed.run
        is_repair = run is not None and run.plan.effect.returns_to_service
        return titles | {"dashboard.wayback": ""} if is_repair or self.offers_errors else titles

    def draw_status(self, width: int) -> Content:
        return draw_verdict(self._feed, width, has_card=True)

    def fill_tables(self, snapshot: Snapshot) -> None:
        """Show a snapshot in the tables. The tiers follow every snapshot, and the hosts of a calm cluster only some."""
        previous_key = self._redraw_key
        self._redraw_key = make_redraw_key(self._feed)
        for tier in TIERS if self._redraw_key == previous_key else TABLE_BUILDERS:
            data = TABLE_BUILDERS[tier](snapshot)
            self._screen.query_one(f"#{tier}", Table).show(data)
            self._essential_widths[tier] = data.min_width

    def update_history(self, snapshot: Snapshot) -> None:
        if self._history is None and (self._feed.connected or self._feed.is_replay):
            folder = self._journal_folder
            self._history = create_recent_history(self._screen, self._feed, folder, snapshot.cluster, self.arrange)
        if self._history is not None:
            self._history.update()

    def arrange(self) -> None:
        """Set the height of every part, and fill the panels."""
        screen = self._screen
        feed = self._feed
        if (snapshot := feed.snapshot) is None:
            return
        wide = screen.has_class("wide")
        width, height = screen.size
        heights = self._arrange_tiers(snapshot)
        guide_lines = screen.query_one(KeyBar).line_count - 1
        room = max(0, height - FIXED_LINES - heights["tiers"] - guide_lines)
        card = present_card(feed.newest_snapshot or snapshot)  # like the verdict, it does not pause
        self.offers_errors = card is not None and card.title.severity is not StatusLevel.OFF and not feed.is_replay
        self.offers_step = card is not None and card.can_open_step and not feed.is_replay
        card_lines = draw_card(card, width, room, self._list_card_keys(card, snapshot)) if card else []
        inner_width = width - FRAME_HEIGHT if wide else width
        lines = {
            "findings": len(card_lines),
            "now": len(draw_activity(feed, self.driver, inner_width)[1]),
            "grid": measure_grid_height(snapshot, inner_width),
            "node": screen.query_one("#node", Table).full_height if snapshot.nodes else 0,
        }
        is_beside = width >= MIN_WIDTH_FOR_HOSTS_BESIDE_HISTORY
        screen.query_one("#below").set_class(is_beside, "side-by-side")
        heights |= compute_panel_heights(room, lines, wide=wide, is_beside=is_beside, taken=guide_lines)
        if self.enlarged_part:
            heights = enlarge_part(heights, self.enlarged_part, room + heights["tiers"])
        for name, part_height in heights.items() - self._heights.items():
            part = screen.query_one(f"#{name}")
            part.display = part_height > 0
            part.styles.height = part_height
        self._heights = heights
        screen.query_one("#findings", TextBlock).show(lambda _: card_lines)
        self._fill_panels(snapshot, heights)
        self.show_selection()

    def show_selection(self) -> None:
        """Describe the selected row, and offer the main actions for it."""
        feed = self._feed
        snapshot = feed.snapshot
        if snapshot is None or not self._heights.get("selection"):
            return
        panel = self._screen.query_one("#selection", Panel)
        selected = self._screen.selected_node
        if selected is None:
            self._selection_state = None
            panel.set_content(lambda _: ("No row is selected", []))
            return
        tier, name = selected
        height = self._heights["selection"] - self._border_height
        can_change = self._can_change
        state = selected, height, can_change, self._history and self._history.revision, self._redraw_key
        if state == self._selection_state:
            return
        self._selection_state = state
        feed.request_size(name)
        last_change = self._history.describe_last_change(name) if self._history else ""
        pauses = list_measured_pauses(snapshot, feed.tracker.incidents) if feed.tracker else []
        summary = summarize_node(snapshot, tier, name, last_change, pauses)
        keymap = get_keymap(self._screen.app)
        panel.set_content(
            lambda width: (summary.title, draw_summary(summary, width, height)),
            draw_keys=(lambda width: draw_action_keys(snapshot, name, keymap, width)) if can_change else None,
        )

    def open_main_action(self, action: str) -> None:
        """Open the plan of a main action for the selected row, or say why there is none."""
        snapshot = self._feed.snapshot
        if snapshot is None or not self._feed.connected:
            return
        _, name = self._screen.selected_node or ("", "")
        marked = self._screen.marked_names
        choice = choose_main_action(snapshot, action, marked[0] if marked else name)
        if choice.problem:
            self._screen.notify(choice.problem, markup=False)
        elif len(marked) > 1 and action in ("drain", "resize"):
            get_navigator(self._screen.app).open_plans(choice.action, marked)
        else:
            get_navigator(self._screen.app).open_plan(choice.action, choice.target)

    @property
    def card_code(self) -> str:
        """The code of the finding on the card; empty without a card."""
        snapshot = self._feed.newest_snapshot or self._feed.snapshot
        causes = list_causes(snapshot) if snapshot else []
        return causes[0].code if causes else ""

    @property
    def _enlargement_titles(self) -> dict[str, str]:
        """The titles of the keys for an enlarged part. A narrow key bar has no room to offer the enlargement."""
        if not self.enlarged_part:
            title = "enlarge" if self._screen.has_class("wide") else ""
            return {"dashboard.enlarge": title, "dashboard.next": "", "dashboard.period": ""}
        hidden = ("dashboard.actions", "dashboard.detail") if self.enlarged_part == "trends" else ("dashboard.period",)
        next_title = TITLE_BY_ENLARGEABLE_PART[find_neighbour(self.enlarged_part, 1)]
        return {"dashboard.enlarge": "shrink", "dashboard.next": next_title} | dict.fromkeys(hidden, "")

    @property
    def _selection_titles(self) -> dict[str, str]:
        """The keys that act on the selected row. A narrow bar of an enlarged part has room only to end a drain."""
        snapshot = self._feed.snapshot
        selected = self._screen.selected_node
        titles = name_own_actions(snapshot, selected[1]) if snapshot and selected and self._can_change else {}
        if selected and self._feed.connected and not self.offers_errors:  # the card has that key for all nodes
            titles["dashboard.logs"] = "logs"
        if self.enlarged_part and not self._screen.has_class("wide"):
            titles = {id: title for id, title in titles.items() if title == READY_LABEL}
        return dict.fromkeys(SELECTION_COMMANDS, "") | titles

    @property
    def _can_change(self) -> bool:
        return self._feed.connected and not self._feed.session.read_only

    @property
    def _border_height(self) -> int:
        """The lines of a panel's frame, or of its heading."""
        return FRAME_HEIGHT if self._screen.has_class("wide") else 1

    def _arrange_tiers(self, snapshot: Snapshot) -> dict[str, int]:
        """Set the widths of the tiers, and return their heights."""
        screen = self._screen
        width, height = screen.size
        widths = compute_tier_widths(width, self._essential_widths) if screen.has_class("wide") else {}
        screen.query_one("#tiers").set_class(bool(widths), "side-by-side")
        lines = {}
        for tier in TIERS:
            table = screen.query_one(f"#{tier}", Table)
            table.styles.width = f"{widths.get(tier, 1)}fr"
            lines[tier] = table.full_height
        spares = {"app": len(snapshot.spare_servers), "replica_set": len(snapshot.spare_members)}
        return compute_tier_heights(height, lines, spares, side_by_side=bool(widths))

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
        history = self._history
        wide = screen.has_class("wide")
        inner = {name: height - self._border_height for name, height in heights.items()}

        def draw_charts(width: int) -> PanelContent:
            if self.enlarged_part:
                return draw_enlarged_trends(feed, width, inner["trends"])
            title, lines = draw_trends(feed, width, inner["trends"] if wide else heights["trends"])
            return title if wide else "", lines

        def draw_history(width: int) -> PanelContent:
            return "HISTORY", history.draw(width, inner["events"]) if history else []

        def draw_grid(width: int) -> PanelContent:
            return SERVER_GRID_TITLE, draw_server_grid(snapshot, width, inner["grid"])

        history_key = history and history.revision, snapshot.at if feed.is_replay else snapshot.at.date()
        parts = {
            "now": (lambda width: draw_activity(feed, self.driver, width), None),
            "trends": (draw_charts, (make_chart_key(feed), wide, heights["trends"], self.enlarged_part)),
            "grid": (draw_grid, None),
            "events": (draw_history, (history_key, wide, heights["events"])),
        }
        for name, (draw, cache_key) in parts.items():
            if heights[name]:
                screen.query_one(f"#{name}", Panel).set_content(draw, cache_key)
        last_change = history.describe_last_change() if history and not heights["events"] else ""
        key = self._get_key("view.timeline")
        has_marks = not wide and any(screen.query_one(f"#{tier}", Table).has_changed_rows for tier in TIERS)

        tips = count_tips(snapshot)
        tips_hint = make_key_hint(self._get_key("view.findings"), f"findings ({tips})") if tips else ()

        def draw_third_line(width: int) -> list[Content]:
            """Draw the recent past, with the legend of the change mark, and the number of tips if there is room.

            The legend is here because tables without a frame have no room for it.
            """
            if not has_marks and not tips:
                return draw_recent_past(feed, width, key, last_change)
            notes = draw_line(" ", *CHANGE_LEGEND, " ") if has_marks else Content("")
            past = next(iter(draw_recent_past(feed, width - notes.cell_length, key, last_change)), Content(""))
            if (with_tips := draw_line(*tips_hint) + notes).cell_length + past.cell_length < width:
                notes = with_tips
            return [past.truncate(width - notes.cell_length, ellipsis=True, pad=True) + notes]

        screen.query_one("#incident", TextBlock).show(draw_third_line)
