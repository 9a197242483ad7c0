"""The dashboard: the three tiers, the card in trouble, then the selected node, charts, history and hosts.

The first frame appears before the first snapshot, so the parts for a snapshot are loaded later.
"""

from contextlib import suppress
from datetime import datetime
from functools import cached_property
from pathlib import Path

from textual.app import ComposeResult
from textual.content import Content
from textual.css.query import QueryType
from textual.widget import Widget
from textual.worker import WorkType

from console.base.system.error import OperatorError
from console.tui import create_dashboard_parts
from console.tui.feed import SnapshotFeed
from console.tui.last_state import LastState, draw_last_state
from console.tui.screens.dashboard.enlargement import find_neighbour
from console.tui.unfinished_work import describe_interrupted_runs
from console.tui.view import NodesView, get_navigator
from console.tui.widgets import styles
from console.tui.widgets.common import KeyBar, Prompt, TextBlock, redraw_text_blocks
from console.tui.widgets.styled_text import Cell, draw_line, draw_paragraph
lazy from console.cluster.snapshot import Snapshot
lazy from console.tui.runbook_driver import RunbookDriver
lazy from console.tui.screens.dashboard.parts import DashboardParts

WIDE_LAYOUT_MIN_WIDTH = 120
"""The width from which the tiers are side by side, in frames."""
LOADING_TIMER_INTERVAL_S = 1.0
SHOW_LOADING_TIME_AFTER_S = 3.0
"""The time after which the status line shows how long the first snapshot has taken."""
LOADING_MESSAGE = (
    "Loading the cluster file and its plugins, then reading the state of every node. Nodes that do not answer are "
    "shown as unknown, with the reason. Press 0 then to test every connection."
)


class Dashboard(NodesView):
    """The whole cluster on one screen."""

    AUTO_FOCUS = "#app"
    key_scope = "dashboard"

    def __init__(self, feed: SnapshotFeed, cluster: str, journal_folder: Path, state: LastState | None = None) -> None:
        super().__init__()
        self._feed = feed
        self._cluster = cluster
        self._journal_folder = journal_folder
        self._last_state = state
        self._is_built = False
        self._waited_s = 0.0
        self._table_before_enlargement = "app"
        self._key_state: object = None
        """What the key bar depends on, apart from the focus; an idle dashboard does not draw it again."""
        self._other_runs = [""]
        """The run that holds the lease, then the unfinished runs of the team. A change of these updates the notices."""

    def compose(self) -> ComposeResult:
        """Header, status line and keys; the rest follows with the first snapshot."""
        yield TextBlock(self._draw_header, id="header", fixed=True)
        yield TextBlock(self._draw_status, id="standing", fixed=True)
        yield TextBlock(self._draw_placeholder, id="before")
        yield KeyBar("dashboard", "view")

    def on_mount(self) -> None:
        self._wait_timer = self.set_interval(LOADING_TIMER_INTERVAL_S, self._update_wait_time)
        self._feed.change_signal.subscribe(self, self._show_if_visible)

    @cached_property
    def _parts(self) -> DashboardParts:
        return create_dashboard_parts(self, self._feed, self._journal_folder)

    def follow_runbook(self, driver: RunbookDriver) -> None:
        """Show the runbook of this driver from now on."""
        self._parts.driver = driver
        driver.change_signal.subscribe(self, lambda _: redraw_text_blocks(self, "header"))

    def on_resize(self) -> None:
        # Also before the parts exist: otherwise each is styled twice.
        self.set_class(self.size.width >= WIDE_LAYOUT_MIN_WIDTH, "wide")
        self._arrange()
        if self._is_built:
            self._update_key_bar()

    def on_key_bar_height_changed(self) -> None:
        self._arrange()

    async def on_screen_resume(self) -> None:
        """Arrange the parts for the current snapshot; another screen may have ended or left a change."""
        if self._is_built and self._feed.snapshot is not None:
            await self._show(self._feed.snapshot)
        self._arrange()
        if self._is_built:
            self._update_interrupted()

    def on_screen_suspend(self) -> None:
        """End a pause: other screens show live data."""
        self._feed.set_paused(False)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Whether an action is enabled: before the first snapshot only help and quit.

        Progress and rollback need a run.
        """
        if not self._is_built:
            return action in ("help", "request_quit")
        if action == "open_main_action":
            return not self._feed.is_replay
        if action == "show_progress":
            return self._feed.run is not None
        if action == "reverse_last_change":
            return self._feed.last_change_reversal is not None
        return super().check_action(action, parameters)

    def on_table_cursor_moved(self) -> None:
        self._parts.show_selection()
        self._update_key_bar()

    def on_descendant_focus(self) -> None:
        if self._is_built:
            self.on_table_cursor_moved()

    def focus_next(self, selector: str | type[QueryType] = "*") -> Widget | None:
        return self._enlarge_neighbour(1) if self._is_enlarged else super().focus_next(selector)

    def focus_previous(self, selector: str | type[QueryType] = "*") -> Widget | None:
        return self._enlarge_neighbour(-1) if self._is_enlarged else super().focus_previous(selector)

    def action_toggle_enlargement(self) -> None:
        if self._is_enlarged:
            self._enlarge("")
        elif self.current_table and self.current_table.id:
            self._table_before_enlargement = self.current_table.id
            self._enlarge(self.current_table.id)

    def action_clear_filters_and_marks(self) -> bool:
        """Clear filters and marks, or without any, show all panels again. Return False if there was nothing to do."""
        if super().action_clear_filters_and_marks():
            return True
        was_enlarged = self._is_enlarged
        if was_enlarged:
            self._enlarge("")
        return was_enlarged

    def action_open_main_action(self, action: str) -> None:
        self._parts.open_main_action(action)

    def action_open_next_step(self) -> None:
        get_navigator(self.app).open_next_step()

    def action_open_logs(self) -> None:
        """Open the errors of all nodes while the card offers them, and otherwise the log of the selected node."""
        if self._parts.offers_errors:
            get_navigator(self.app).open_errors()
        else:
            self.action_open_page("logs")

    @property
    def key_titles(self) -> dict[str, str]:
        return self._parts.key_titles if self._is_built else {}

    @property
    def manual_topic(self) -> str:
        return self._parts.card_code if self._is_built else ""

    @property
    def selected_time(self) -> datetime | None:
        return next((event.at for event in self._feed.events), None)

    @property
    def _is_enlarged(self) -> bool:
        return self._is_built and bool(self._parts.enlarged_part)

    def _enlarge_neighbour(self, step: int) -> Widget | None:
        self._enlarge(find_neighbour(self._parts.enlarged_part, step))
        return self.focused

    def _enlarge(self, part: str) -> None:
        """Enlarge a part, or show all if none is given.

        The focus stays on a visible part: no key acts on a hidden row.
        """
        self._parts.enlarged_part = part
        self.query_one("#trends").can_focus = part == "trends"
        self._arrange()
        focused = self.query_one(f"#{part or self._table_before_enlargement}")
        self.set_focus(focused if focused.display else self.query_one("#app"))
        self._update_key_bar()

    def _update_key_bar(self) -> None:
        has_shell = self.check_action("open_shell", ())
        key_state = self._feed.run, self._feed.last_change_reversal, self.key_titles, has_shell
        if key_state != self._key_state or self._feed.is_replay:
            self._key_state = key_state
            self.query_one(KeyBar).redraw()

    async def _show_if_visible(self, snapshot: Snapshot) -> None:
        if self.is_current or not self._is_built:
            await self._show(snapshot)

    async def _show(self, snapshot: Snapshot) -> None:
        with self.app.batch_update():  # one frame, also when the parts have just been created
            if not self._is_built:
                await self._mount_parts()
            self._parts.fill_tables(snapshot)
            self._parts.update_history(snapshot)
            redraw_text_blocks(self, "standing")
            self._arrange()
            self._update_key_bar()
        lease_run = snapshot.lease.run if snapshot.lease else ""
        shared = (
            [work.summary for work in self._feed.session.team.list_unfinished_runs()] if self._feed.connected else []
        )
        if [lease_run, *shared] != self._other_runs:  # a run has continued, ended, or was interrupted
            self._other_runs = [lease_run, *shared]
            self._update_interrupted()

    def _update_wait_time(self) -> None:
        self._waited_s += LOADING_TIMER_INTERVAL_S
        redraw_text_blocks(self, "standing", "before")

    def _draw_placeholder(self, width: int) -> list[Content]:
        """Draw what is shown until the first snapshot: the last known state with its age, or an explanation."""
        if self._feed.is_replay:
            return []
        state = self._last_state
        return draw_last_state(state, width) if state else [draw_paragraph(" ", LOADING_MESSAGE, width, styles.MUTED)]

    async def _mount_parts(self) -> None:
        self._wait_timer.stop()
        await self.remove_children("#header, #before")
        await self.mount(self._parts.make_header(), before=0)
        await self.mount(*self._parts.make_widgets(), Prompt(), before=self.query_one(KeyBar))
        self._is_built = True
        self.query_one("#app").focus()

    def _update_interrupted(self) -> None:
        # Not a coroutine: that of a worker that is cancelled before its start would never be awaited.
        work: WorkType[None] = self._read_interrupted
        self.run_worker(work, exclusive=True, group="interrupted")

    async def _read_interrupted(self) -> None:
        with suppress(OperatorError):  # the console has shown the problem when it started
            self._feed.interrupted_notices = await describe_interrupted_runs(self._feed)

    def _arrange(self) -> None:
        if self._is_built:
            self._parts.arrange()

    def _draw_header(self, _: int) -> list[Content]:
        """Draw the header that is shown until the first snapshot brings the header of all screens."""
        return [draw_line(Cell(" Watchkeeper  ", styles.KEY_HINT), Cell(self._cluster, "bold"))]

    def _draw_status(self, width: int) -> list[Content]:
        if self._feed.snapshot is None:
            waited = f" for {self._waited_s:.0f} s" if self._waited_s >= SHOW_LOADING_TIME_AFTER_S else ""
            return [draw_line(Cell(f" {self._feed.loading_text}…{waited}", styles.CHANGING))]
        return [self._parts.draw_status(width)]
