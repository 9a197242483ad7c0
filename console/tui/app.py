"""The console application: opens the session after the first frame, shows each snapshot, and switches views.

It imports only what the first frame needs; its `navigator` has the other screens.
"""

import asyncio
import gc
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractAsyncContextManager, suppress
from functools import cached_property, partial
from pathlib import Path
from typing import Any, ClassVar, cast

from rich.text import Text
from textual.actions import SkipAction
from textual.binding import Binding, BindingType
from textual.containers import ScrollableContainer
from textual.content import Content
from textual.events import Event, InputEvent, Key, Resize
from textual.screen import ModalScreen, Screen
from textual.timer import Timer
from textual.widget import Widget
from textual.widgets import Button, Input

from console.base.system.error import OperatorError
from console.base.system.tasks import TaskOwner, run_together
from console.base.values.text import clean
from console.config.clusterfile import ClusterFile, ClusterFileError
from console.tui import create_fleet_view, create_navigator, last_state, open_archive
from console.tui.commands import make_bindings
from console.tui.failsafe import FailSafeApp, describe_crash
from console.tui.feed import SnapshotFeed
from console.tui.keymap import Keymap
from console.tui.screens.dashboard.screen import Dashboard
from console.tui.screens.too_small import TooSmallScreen, is_terminal_large_enough
from console.tui.shutdown import ShutdownHandler
from console.tui.themes import DEFAULT_THEME, ThemeLibrary, get_variable_defaults
from console.tui.unfinished_work import describe_interrupted_runs
from console.tui.view import Navigation, View, show_errors
from console.tui.widgets.common import KeyBar
lazy from console.change.engine.run import Run
lazy from console.cluster.snapshot import Snapshot
lazy from console.session import Session
lazy from console.tui.replay.feed import ReplayFeed
lazy from console.tui.tour import Tour
lazy from console.watch.fleet import Fleet
lazy from console.watch.monitor import Events
lazy from console.watch.polling.polling import Poller

TOUR_CHECK_INTERVAL_S = 0.2
GC_THRESHOLD = 20_000
"""How many new objects make the garbage collector run, once the console has started."""
TICK_INTERVAL_S = 1.0
"""How often the charts and the end of a change are checked."""
FIRST_READ_WAIT_S = 0.5
"""How long the first answers are collected, to be shown together: each drawing covers most of the screen."""
FIRST_DRAW_WAIT_S = 0.3
"""How long the drawing of the first answers may delay the opening of the session."""
SAVE_STATE_INTERVAL_S = 30.0
MAX_VIEW_HISTORY = 20
"""How many visited views are remembered for `[` and `]`."""
MAX_CLIPBOARD_LENGTH = 70_000
"""The most characters that are copied; terminals do not accept more."""
CLIPBOARD_PREVIEW_LENGTH = 60
LIVE_ONLY_ACTIONS = ("open_menu", "mark", "open_page", "open_logs", "open_next_step", "open_main_action", "pause")
"""The actions that need the cluster, so the key bar of a replay leaves them out."""

FirstReadHandler = Callable[["Poller"], Awaitable[None]]
SessionOpener = Callable[[FirstReadHandler], "AbstractAsyncContextManager[Session]"]


class Console(FailSafeApp):
    """The interactive console of one cluster."""

    CSS_PATH = "console.tcss"
    ENABLE_COMMAND_PALETTE = False
    BINDINGS: ClassVar[list[BindingType]] = [
        *make_bindings("everywhere", "replay", "page"),
        # With priority, because text that is typed after the key belongs to the next field.
        Binding("down", "move_focus(1)", show=False, priority=True),
        Binding("up", "move_focus(-1)", show=False, priority=True),
    ]

    def __init__(
        self,
        cluster: str,
        open_session: SessionOpener,
        state_dir: Path,
        themes: ThemeLibrary,
        *,
        config_dir: Path,
        live: bool = True,
        tour: Tour | None = None,
    ):
        super().__init__()
        self._action_targets.add("navigator")
        self.theme_library = themes
        self.live_feed = SnapshotFeed(self)
        self.feed = self.live_feed
        """The feed that new screens show. During a replay, it has no session."""
        self.dashboard_depth = 1
        """The number of screens up to the dashboard of that feed."""
        self.replay: ReplayFeed | None = None
        """The feed of the replay, which is then also `feed`; None outside a replay."""
        self.cluster = cluster
        self.keymap = Keymap.read(config_dir)
        self.load_fleet: Callable[[], Fleet] | None = None
        """Reads the other clusters that can be opened."""
        self.tour = tour
        """The tour of the demo; None in any other console."""
        self._notice_timer: Timer | None = None
        """The timer that removes the next notice."""
        self._view_history = ["dashboard"]
        self._view_index = 0
        """Index of the current view in `_view_history`."""
        self.journal_folder = state_dir
        self.config_dir = config_dir
        """The folder of the user's own runbooks, themes and keys."""
        self.first_view = "dashboard"
        self.next_cluster: ClusterFile | None = None
        """The cluster to open after this console has ended; None to quit."""
        self._open_session = open_session
        self._is_live = live
        """Whether timers run and signals are handled; False in tests."""
        self._session_opened = asyncio.Event()
        self._tasks = TaskOwner()
        self._first_read: asyncio.Task[object] | None = None
        self._reported_run: object = None
        self._has_asked_for_secrets = False
        for theme in themes.themes:
            self.register_theme(theme)
        if any(theme.name == DEFAULT_THEME for theme in themes.themes):
            # An assignment would parse all styles twice before the first frame.
            self.set_reactive(Console.theme, DEFAULT_THEME)
            self.stylesheet.set_variables(self.get_css_variables())

    @cached_property
    def navigator(self) -> Navigation:
        return create_navigator(self)

    @property
    def dashboard(self) -> Dashboard:
        """The lowest screen."""
        return cast(Dashboard, self.screen_stack[0])

    @property
    def has_live_view(self) -> bool:
        return True

    def get_default_screen(self) -> Screen[None]:
        """The dashboard; until there is a session, it shows `connecting` and the last known state."""
        state = last_state.read(self.journal_folder, self.cluster) if self._saves_last_state else None
        return Dashboard(self.feed, self.cluster, self.journal_folder, state)

    @property
    def _saves_last_state(self) -> bool:
        return self._is_live and self.tour is None  # the cluster of the tour ends with the console

    def get_theme_variable_defaults(self) -> dict[str, str]:
        """Defaults for the theme variables that only this console has."""
        return get_variable_defaults(self.current_theme)

    def on_load(self) -> None:
        """Start to handle signals while the terminal still has its original settings, to restore them later."""
        if self._is_live:
            ShutdownHandler(self, lambda: self.open_runs, self.stop_runs).install()

    def on_ready(self) -> None:
        """Open the session after the first frame."""
        if self._is_live:
            self.set_interval(TICK_INTERVAL_S, self._tick)
        if self._saves_last_state:
            self.set_interval(SAVE_STATE_INTERVAL_S, self._save_last_state)
        if self.tour is not None:
            self.set_interval(TOUR_CHECK_INTERVAL_S, self._advance_tour)
        self.run_worker(self._follow_session(), name="follow")
        self.set_keymap(self.keymap.keys)
        if self.first_view != "dashboard":
            self.action_open_view(self.first_view)
        for failure in (*self.theme_library.errors, *self.keymap.errors):
            self.show_notice(failure, "warning")

    async def on_event(self, event: Event) -> None:
        """Note each key and mouse event before it is handled; once the cluster is on screen, it needs the session."""
        if isinstance(event, InputEvent):
            if self.live_feed.snapshot is not None:
                await self._session_opened.wait()
            self.live_feed.record_user_activity()
        # In views and in the finder, run each key at once: a key with priority must not overtake those before it.
        if isinstance(event, Key) and not event.is_forwarded and self._needs_ordered_keys:
            if isinstance(self.focused, Input) and event.character and event.is_printable:
                self.focused.insert_text_at_cursor(event.character)
                return
            for priority in (True, False):
                if await self._check_bindings(event.key, priority):
                    return
        await super().on_event(event)

    @property
    def _needs_ordered_keys(self) -> bool:
        return "finder" in self.key_scopes or (isinstance(self.screen, View) and not isinstance(self.focused, Input))

    @property
    def key_scopes(self) -> tuple[str, ...]:
        """The groups of the commands that work on the current screen, the most specific first."""
        shared = {"replay": self.replay is not None, "view": isinstance(self.screen, View), "everywhere": True}
        own = getattr(self.screen, "key_scope", ""), *getattr(self.screen, "further_key_scopes", ())
        return *own, *(scope for scope, applies in shared.items() if applies)

    def on_resize(self, event: Resize) -> None:
        """Cover the screen while the terminal is too small."""
        if not is_terminal_large_enough(event.size) and not isinstance(self.screen, TooSmallScreen):
            self.push_screen(TooSmallScreen())

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Whether an action is enabled. The keys of a replay work only during one, and not in a field.

        The finder does not open over a dialog.
        """
        if action == "open_finder":
            return not isinstance(self.screen, ModalScreen)
        if action == "replay_export" and hasattr(self.screen, "action_save"):
            return False  # the screen has something of its own to save
        return not action.startswith("replay_") or (self.replay is not None and not isinstance(self.focused, Input))

    def is_action_offered(self, action: str, parameters: tuple[object, ...]) -> bool:
        if action == "open_shell":
            return self.feed.connected and not self.feed.session.shell_refusal
        if self.replay is None:
            return action != "leave_dashboard"
        if action == "open_view":
            return not self.replay.find_view_problem(str(parameters[0]))
        return action not in LIVE_ONLY_ACTIONS

    def draw_guide(self, width: int) -> list[Content]:
        """The lines above the key bar: the bar of a replay, or the tour."""
        if self.replay is not None:
            return self.navigator.draw_replay_bar(width)
        return self.tour.draw_instruction(self.screen, self.live_feed) if self.tour is not None else []

    def action_leave_dashboard(self) -> None:
        """Handle Esc on a dashboard: clear its filters and marks, or without any, end the replay."""
        if isinstance(self.screen, Dashboard) and not self.screen.action_clear_filters_and_marks():
            self.action_replay_end()

    def action_scroll_page(self, lines: int) -> None:
        """Scroll the page with the focus, or else the first one that is longer than the screen."""
        focused = self.focused.ancestors_with_self if self.focused else []
        for page in (*focused, *self.screen.query(ScrollableContainer)):
            if isinstance(page, ScrollableContainer) and page.max_scroll_y:
                page.scroll_relative(y=lines, animate=False, immediate=True)
                return

    def action_replay_end(self) -> None:
        """Return to the screen from which the replay was started."""
        if self.replay is None:
            return
        self.live_feed.change_signal.unsubscribe(self)
        while len(self.screen_stack) >= self.dashboard_depth:
            self.pop_screen()
        self.replay = None
        self.feed = self.live_feed
        self.dashboard_depth = 1
        for bar in (bar for screen in self.screen_stack for bar in screen.query(KeyBar)):
            bar.redraw()

    def action_open_view(self, name: str) -> None:
        """Go to a view, and remember the current one for `[`."""
        if self.show_view(name) and self._view_history[self._view_index] != name:
            self._view_history = [*self._view_history[: self._view_index + 1], name][-MAX_VIEW_HISTORY:]
            self._view_index = len(self._view_history) - 1

    def action_step_view(self, step: int) -> None:
        """Go back or forward through the visited views."""
        index = self._view_index + step
        if 0 <= index < len(self._view_history) and self.show_view(self._view_history[index]):
            self._view_index = index

    def action_pause(self) -> None:
        self.feed.set_paused(not self.feed.paused)

    def action_read_sources(self) -> None:
        """Read all sources again."""
        if self.feed.connected:
            self.run_worker(self._read_sources(), group="read_sources", exclusive=True)

    async def _read_sources(self) -> None:
        await self.feed.session.refresh()
        self.feed.refresh()
        self.show_notice("All sources were read again")

    def action_copy(self) -> None:
        """Copy the text that the screen offers to the clipboard of the user's terminal, also over SSH and tmux."""
        text: str = getattr(self.screen, "clipboard_text", "")
        if not text:
            self.show_notice("Nothing to copy here")
        elif len(text) > MAX_CLIPBOARD_LENGTH:
            size = f"{len(text)} characters (limit: {MAX_CLIPBOARD_LENGTH})"
            self.show_notice(f"Too long for the terminal's clipboard: {size}", "warning")
        else:
            self.copy_to_clipboard(text)  # terminals do not report whether they accepted it
            preview = text.splitlines()[0][:CLIPBOARD_PREVIEW_LENGTH]
            self.show_notice(f"Sent to your terminal's clipboard: {preview}{'' if preview == text else '…'}")

    def show_view(self, name: str) -> bool:
        """Show a view; returns False, and leaves the screen as it is, if the view is not available now."""
        try:
            screens = [] if name == "dashboard" else [self._create_view(name)]
        except OperatorError as error:
            self.show_notice(str(error))
            return False
        while len(self.screen_stack) > self.dashboard_depth:
            self.pop_screen()
        for screen in screens:
            self.push_screen(screen)
        return True

    def action_tour(self) -> None:
        """Show or hide the tour."""
        if self.tour is not None:
            self.tour.hidden = not self.tour.hidden
            self.redraw_key_bar()

    def redraw_key_bar(self) -> None:
        """Redraw the key bar, and the notices and the tour above it."""
        for bar in self.screen.query(KeyBar):
            bar.redraw()

    def _refresh_notifications(self) -> None:
        """Show the notices in the key bar, because textual's own boxes cover text.

        Textual calls this for each change.
        """
        if self._notice_timer is not None:
            self._notice_timer.stop()
            self._notice_timer = None
        if remaining_s := [notice.time_left for notice in self._notifications]:
            self._notice_timer = self.set_timer(max(0.0, min(remaining_s)) + 0.01, self._refresh_notifications)
        if self.screen_stack:
            self.redraw_key_bar()

    def _create_view(self, name: str) -> Screen[Any]:
        """Return the screen of a view. Raises OperatorError if the view is not available now."""
        if problem := self.feed.find_view_problem(name):
            raise OperatorError(problem)
        if name != "fleet":
            return self.navigator.create_view(name)
        if self.load_fleet is None:
            raise OperatorError("No other clusters are available here")
        return create_fleet_view(self.load_fleet(), self.cluster)

    def check_connected(self) -> bool:
        """Whether the feed has a session; if not, a notice says why."""
        if not self.feed.connected:
            self.show_notice(self.feed.no_session_text)
        return self.feed.connected

    def action_move_focus(self, step: int) -> None:
        """Go to the next or previous field. Raises SkipAction outside a form, so that the key keeps its meaning."""
        fields = [widget for widget in self.screen.focus_chain if isinstance(widget, Input | Button)]
        if self.focused not in fields or len(fields) == 1:
            raise SkipAction
        self._move_focus_within(fields, step)

    def _move_focus_within(self, widgets: Sequence[Widget], step: int) -> None:
        """Move the focus by a step among these widgets. It stops at the first and the last one."""
        if self.focused in widgets and 0 <= (index := widgets.index(self.focused) + step) < len(widgets):
            self.screen.set_focus(widgets[index])

    def on_key(self, event: Key) -> None:
        """Go from button to button with the arrow keys."""
        if isinstance(self.focused, Button) and event.key in ("left", "right"):
            buttons = [widget for widget in self.screen.focus_chain if isinstance(widget, Button)]
            self._move_focus_within(buttons, 1 if event.key == "right" else -1)

    def action_request_quit(self) -> None:
        self.request_quit(None)

    def request_quit(self, next_cluster: ClusterFile | None) -> None:
        """Quit, if necessary after a question; without a session, nothing can be running."""
        if self.live_feed.connected:
            self.run_worker(self.navigator.confirm_quit(next_cluster), group="leave", exclusive=True)
        else:
            self.leave(next_cluster)

    def leave(self, next_cluster: ClusterFile | None, message: Text | None = None) -> None:
        self.next_cluster = next_cluster
        self.exit(0, message=message)

    async def stop_runs(self, reason: str) -> str:
        return await self.navigator.stop_runs(reason) if self.live_feed.connected else ""

    @property
    def open_runs(self) -> list[Run]:
        return self.live_feed.session.open_runs if self.live_feed.connected else []

    async def _follow_session(self) -> None:
        self.live_feed.is_recording = False
        try:
            async with self._open_session(self._show_first_read) as session, self._tasks:
                self.live_feed.attach_session(session)
                self._session_opened.set()
                self.run_worker(self._finish_first_read(session))
                # The session must stay open after an error: closing it would end a running change.
                with session.subscribe(self._show_snapshot):
                    await asyncio.Event().wait()
        except ClusterFileError as error:
            self.exit(2, 2, Text(f"watchkeeper: {clean(str(error), limit=400)}"))
        except Exception as error:  # noqa: BLE001 - without a session there is nothing to continue with
            self.exit(1, 1, Text(f"watchkeeper: {describe_crash(error)}"))
        finally:
            self._session_opened.set()

    def _show_snapshot(self, snapshot: Snapshot, events: Events) -> None:
        with self.catch_errors():
            self.live_feed.show(snapshot, events)
            self._ask_for_refused_secrets(snapshot)

    def _ask_for_refused_secrets(self, snapshot: Snapshot) -> None:
        """Ask again for the typed secrets that the cluster has refused.

        This happens only once, and only on the dashboard, so that it interrupts no other work.
        """
        if self._has_asked_for_secrets or len(self.screen_stack) != 1:
            return
        if refusals := self.live_feed.session.reloader.find_refused_questions(snapshot):
            self._has_asked_for_secrets = True
            self.navigator.ask_for_secrets(refusals)

    async def _show_first_read(self, poller: Poller) -> None:
        """Draw the first answers before the session is opened, whose imports would delay them."""
        self._first_read = self._tasks.start("reading the cluster", poller.refresh(background=False))
        await asyncio.wait([self._first_read], timeout=FIRST_READ_WAIT_S)
        self.live_feed.publish(poller.snapshot())
        drawn = asyncio.Event()
        self.screen.call_after_refresh(drawn.set)
        with suppress(TimeoutError):
            await asyncio.wait_for(drawn.wait(), FIRST_DRAW_WAIT_S)

    async def _finish_first_read(self, session: Session) -> None:
        """Read all sources once, the hosts last; only changes after that are events."""
        if self._first_read:
            await asyncio.wait([self._first_read])
        self.live_feed.archive = open_archive(session.file, self.journal_folder)
        await run_together(session.refresh(), self._find_interrupted(), self.live_feed.load_charts())
        self.live_feed.publish(session.snapshot)
        self.live_feed.start_recording()
        self._ask_for_refused_secrets(session.snapshot)
        gc.set_threshold(GC_THRESHOLD)
        if not self.is_headless:
            gc.freeze()  # later collections then leave out the modules, and take far less time
        if self._saves_last_state:
            self._save_last_state()
        if self.live_feed.interrupted_notices and not isinstance(self.screen, Dashboard):  # which lists them
            self.show_notice(self.live_feed.interrupted_notices[0].text, "warning")

    async def _find_interrupted(self) -> None:
        with show_errors(self):
            self.live_feed.interrupted_notices = await describe_interrupted_runs(self.live_feed)

    def _save_last_state(self) -> None:
        """Write what this console shows at its next start until the cluster has been read."""
        if self.live_feed.connected and (snapshot := self.live_feed.newest_snapshot):
            self.run_worker(partial(last_state.write, self.journal_folder, snapshot), thread=True, group="last-state")

    def _advance_tour(self) -> None:
        if self.tour is not None and self.tour.advance(self.screen, self.live_feed):
            for bar in (bar for screen in self.screen_stack for bar in screen.query(KeyBar)):  # also below a dialog
                bar.redraw()

    def _tick(self) -> None:
        if self.live_feed.charts.is_outdated:
            self.run_worker(self.live_feed.load_charts())
        if self.is_terminal_lent:  # notices would expire unseen
            return
        run = self.live_feed.run
        if run is not None and run.outcome is not None and run.id != self._reported_run:
            self._reported_run = run.id
            if getattr(self.screen, "key_scope", "") not in ("progress", "guided"):
                self.show_notice(run.events[-1].full_message if run.events else str(run.outcome))
                if run.remaining_clients_note:
                    self.show_notice(run.remaining_clients_note, "warning")
        if run is not None and (warning := self.live_feed.session.take_regression_warning()):
            hint = f" To roll back: {reversal}" if (reversal := self.live_feed.last_change_reversal) else ""
            self.show_notice(f"{warning}.{hint}", "warning")
