"""The commands that open other screens; each screen is imported when it is first opened."""

import asyncio
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from textual.events import Key
from textual.timer import Timer
from textual.widgets import Button

from console.ports.system.error import OperatorError
from console.tui.failsafe import FailSafeApp
from console.tui.feed import Feed
from console.tui.keymap import Keymap
from console.tui.runbook_driver import RunbookDriver
from console.tui.screens.text import Help
from console.tui.themes import ThemeLibrary, remember
from console.tui.view_factory import create_view
from console.tui.widgets.common import KeyBar, RowActionRequested
from console.tui.widgets.table import Table

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from console.change.engine.run import Run
    from console.change.model.action import Value
    from console.cluster.snapshot import Finding
    from console.fleet import Fleet
    from console.tui.nodes_view import NodesView
    from console.tui.screens.findings import FindingsScreen
    from console.tui.screens.runbooks.library import RunbooksScreen
    from console.tui.screens.runbooks.preview import RunbookPreviewScreen
    from console.tui.screens.themes import ThemesScreen
    from console.tui.tour import Tour

VISITS = 20
"""How many visited views are remembered for `[` and `]`."""
COPIED = 70_000
"""Characters; terminals do not accept more."""
SHOWN = 60
"""Characters of a copied text that its notice shows."""
SERVICE_S = 2.0
"""How long the next step of a finding waits for the state of a service."""


class NavigationApp(FailSafeApp):
    """Navigation between the screens of one cluster."""

    def __init__(self, cluster: str, journal: Path, config_dir: Path, shelf: ThemeLibrary) -> None:
        super().__init__()
        self.shelf = shelf
        self.feed = Feed(self)
        self.guide = RunbookDriver(self)
        self.cluster = cluster
        self.keymap = Keymap.read(config_dir)
        self.fleet: Callable[[], Fleet] | None = None
        """Reads the other clusters that can be opened."""
        self.tour: Tour | None = None
        """None except in the demo."""
        self._notices_end: Timer | None = None
        """The timer that removes the next notice."""
        self._visits = ["dashboard"]
        self._visit = 0
        """Index of the current view in `_visits`."""
        self.journal_folder = journal
        self.config_dir = config_dir
        """The folder of the user's own runbooks, themes and keys."""

    def open_plan(self, action: str, target: str, given: "Mapping[str, Value] | None" = None) -> None:
        """Show a plan; this changes nothing in the cluster."""
        from console.tui.screens.plan.screen import PlanScreen

        try:
            self.push_screen(PlanScreen(self.feed, action, target, given or {}), self._started)
        except OperatorError as error:
            self.tell(str(error), "error")

    def open_plans(self, action: str, targets: tuple[str, ...], given: "Mapping[str, Value] | None" = None) -> None:
        """Show the plan for one target, or a runbook that plans several targets one after the other."""
        if len(targets) < 2:
            self.open_plan(action, next(iter(targets), ""), given)
            return
        if given:
            self.tell("Options apply to one target only; for several targets, set them in the form", "warning")
        from console.change.runbook.batch import several
        from console.tui.screens.runbooks.preview import RunbookPreviewScreen

        try:
            runbook = several(self.feed.session.snapshot, action, targets)
            self.push_screen(RunbookPreviewScreen(self.feed, runbook))
        except OperatorError as error:
            self.tell(str(error), "error")

    def action_view(self, name: str) -> None:
        """Go to a view, and remember the current one for `[`."""
        if self._go_to(name) and self._visits[self._visit] != name:
            self._visits = [*self._visits[: self._visit + 1], name][-VISITS:]
            self._visit = len(self._visits) - 1

    def action_visit(self, step: int) -> None:
        """Go back or forward through the visited views."""
        if 0 <= self._visit + step < len(self._visits) and self._go_to(self._visits[self._visit + step]):
            self._visit += step

    def action_pause(self) -> None:
        """Pause or resume live updates."""
        self.feed.pause(not self.feed.paused)

    def action_look(self) -> None:
        """Read all sources again."""
        if self.feed.connected:
            self.run_worker(self._look(), group="look", exclusive=True)

    async def _look(self) -> None:
        await self.feed.session.look()
        self.feed.tick()
        self.tell("All sources were read again")

    def action_copy(self) -> None:
        """Copy the text that the screen offers to the clipboard of the user's terminal, also over SSH and tmux."""
        text: str = getattr(self.screen, "copied", "")
        if not text:
            self.tell("Nothing to copy here")
        elif len(text) > COPIED:
            self.tell(f"Too long for the terminal's clipboard: {len(text)} characters (limit: {COPIED})", "warning")
        else:
            self.copy(text)

    def copy(self, text: str) -> None:
        """Send a text to the terminal's clipboard; terminals do not report whether they accepted it."""
        self.copy_to_clipboard(text)
        first = text.splitlines()[0]
        shown = first if first == text and len(first) <= SHOWN else f"{first[:SHOWN]}…"
        self.tell(f"Sent to your terminal's clipboard: {shown}")

    def _go_to(self, name: str) -> bool:
        """Show a view; returns False, and leaves the screen as it is, if the view is not available now."""
        try:
            screens = [] if name == "dashboard" else [create_view(name, self)]
        except OperatorError as error:
            self.tell(str(error))
            return False
        while len(self.screen_stack) > 1:
            self.pop_screen()
        for screen in screens:
            self.push_screen(screen, self._started)
        return True

    def open_actions(self, names: tuple[str, ...]) -> None:
        """Show the actions for these rows, then the plan of the chosen action."""
        from console.tui.screens.node.actions import Menu

        def plan(action: str | None) -> None:
            if action is not None:
                self.open_plans(action, *menu.planned(action))

        if self.feed.connected:
            menu = Menu(self.feed, names)
            self.push_screen(menu, plan)

    def on_row_action_requested(self, message: RowActionRequested) -> None:
        """Open the screen that was requested for a row."""
        if message.what == "actions":
            self.open_actions((message.name,))
        elif message.what == "detail":
            from console.tui.screens.node.screen import DetailScreen

            self.push_screen(DetailScreen(self.feed, message.tier, message.name, self.journal_folder))
        else:
            from console.tui.screens.node.output import LogScreen, RawScreen

            screen = RawScreen if message.what == "raw" else LogScreen
            self.push_screen(screen(self.feed, message.tier, message.name))

    def action_tour(self) -> None:
        """Show or hide the tour."""
        if self.tour is not None:
            self.tour.away = not self.tour.away
            self.redraw_keys()

    def redraw_keys(self) -> None:
        """Redraw the key bar, and the notices and the tour above it."""
        for bar in self.screen.query(KeyBar):
            bar.redraw()

    def _refresh_notifications(self) -> None:
        """Called by textual for each change: the key bar shows the notices, as textual's own boxes cover text."""
        if self._notices_end is not None:
            self._notices_end.stop()
            self._notices_end = None
        if left_s := [notice.time_left for notice in self._notifications]:
            self._notices_end = self.set_timer(max(0.0, min(left_s)) + 0.01, self._refresh_notifications)
        if self.screen_stack:
            self.redraw_keys()

    def action_help(self) -> None:
        """Show all keys."""
        if not isinstance(self.screen, Help):
            self.push_screen(Help(self.keymap, self.feed))

    def on_nodes_view_chosen(self, message: "NodesView.Chosen") -> None:
        """Show the actions for these rows."""
        self.open_actions(message.names)

    def on_findings_screen_chosen(self, message: "FindingsScreen.Chosen") -> None:
        """Open the next step of a finding."""
        self.run_worker(self._open_next_step(message.finding), group="next step", exclusive=True)

    async def _open_next_step(self, finding: "Finding") -> None:
        """Show the plan or the runbook that is the next step, or else the details of the subject."""
        from console.change.nodes.service import is_down
        from console.change.runbook.library import runbook_named
        from console.cluster.assessment.next_step import details_of, next_step
        from console.tui.screens.runbooks.preview import RunbookPreviewScreen

        session, screen = self.feed.session, self.screen
        step, row = next_step(finding, session.snapshot), details_of(finding.subject, session.snapshot)
        if row and not step.action and not step.runbook and is_down(session.snapshot, row[1]):
            # Services are read rarely: this one may have stopped since, and can then be started.
            with suppress(TimeoutError):
                async with asyncio.timeout(SERVICE_S):
                    await session.watch.look(background=False, nodes=(row[1],))
            step = next_step(finding, session.snapshot)
            if self.screen is not screen:
                return
        if step.action:
            self.open_plan(step.action, step.target)
        elif step.runbook:
            self.push_screen(RunbookPreviewScreen(self.feed, runbook_named(step.runbook, self.config_dir)))
        elif row:
            self.on_row_action_requested(RowActionRequested("detail", *row))
        else:
            self.tell(f"Do this by hand: {step.says}")

    def action_way_back(self) -> None:
        """Show the plan of the action that reverses the last change."""
        if way := self.feed.reversal:
            self.open_plan(way.action, way.target, dict(way.parameters))
        else:
            self.tell("There is no change of this console that a single action reverses")

    def on_themes_screen_kept(self, message: "ThemesScreen.Kept") -> None:
        """Use a theme, and save it for this cluster if requested."""
        self.theme = message.name
        if not message.for_ever:
            return
        try:
            path = remember(self.config_dir, self.cluster, message.name)
        except OSError as error:
            self.tell(f"Cannot save the theme: {error.strerror} ({self.config_dir})", "error")
        else:
            self.tell(f"Theme {message.name} saved for {self.cluster} in {path}")

    def on_runbooks_screen_chosen(self, message: "RunbooksScreen.Chosen") -> None:
        """Show the preview of a runbook."""
        from console.tui.screens.runbooks.preview import RunbookPreviewScreen

        self.push_screen(RunbookPreviewScreen(self.feed, message.runbook, message.left))

    async def on_runbook_preview_screen_begun(self, message: "RunbookPreviewScreen.Begun") -> None:
        """Start or resume the runbook of the preview."""
        from console.tui.screens.runbooks.preview import RunbookPreviewScreen

        session = self.feed.session
        try:
            if message.left is None:
                await self.guide.begin(session, message.runbook, message.values, message.reason)
            else:
                await self.guide.resume(session, message.left.id)
        except OperatorError as error:
            self.tell(str(error), "error")
            if isinstance(self.screen, RunbookPreviewScreen):
                self.screen.begun = False
            return
        self._clear_marks()
        self._go_to("runbooks")

    def action_progress(self) -> None:
        """Show the running change, or the last one."""
        if self.feed.connected and (run := self.feed.session.run):
            self._follow_run(run)
        else:
            self.tell("No change is running, and none was made in this session")

    def _started(self, run: "Run | None") -> None:
        if run is not None:
            self._clear_marks()
            self._follow_run(run)  # another one may be running; then this one is refused

    def _follow_run(self, run: "Run") -> None:
        from console.tui.screens.plan.run import RunScreen

        self.push_screen(RunScreen(self.feed, run))

    def _clear_marks(self) -> None:
        """Remove the marks after an action has started, so that the next one does not apply to these rows again."""
        for table in (table for screen in self.screen_stack for table in screen.query(Table)):
            table.marks = frozenset()

    def on_key(self, event: Key) -> None:
        """Go from button to button with the arrow keys."""
        if isinstance(self.focused, Button) and event.key in ("left", "right"):
            self.screen.focus_next(Button) if event.key == "right" else self.screen.focus_previous(Button)
