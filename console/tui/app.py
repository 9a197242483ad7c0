"""The console application: opens the session after the first frame, shows each snapshot, and quits safely.

For a fast first frame, other screens are imported when they are first opened.
"""

import asyncio
import gc
from collections.abc import Awaitable, Callable, Iterator
from contextlib import AbstractAsyncContextManager, aclosing
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from rich.text import Text
from textual.events import Event, InputEvent, Resize
from textual.screen import Screen

from console.cluster.text import clean
from console.ports.config.clusterfile import ClusterFile, ClusterFileError
from console.ports.system.error import OperatorError
from console.tui import last_state
from console.tui.commands import Command, bindings
from console.tui.failsafe import crash_line
from console.tui.navigation import NavigationApp
from console.tui.palette import Entry, Palette
from console.tui.screens.dashboard.screen import Dashboard
from console.tui.screens.text import Question, TooSmall, fits
from console.tui.shutdown import ShutdownHandler, end_run
from console.tui.themes import DEFAULT, ThemeLibrary, own_variables
from console.tui.view import View
from console.tui.widgets.common import TextBlock

if TYPE_CHECKING:
    from console.change.engine.run import Run
    from console.session import Session
    from console.tui.screens.fleet import FleetScreen
    from console.tui.tour import Tour

TOUR_S = 0.2
"""How often the progress of the tour is checked."""
RUNNING = 20_000
"""New objects before the garbage collector runs, after the start."""
TICK_S = 1.0
"""How often it is checked whether the numbers and ages on screen are due."""
TOGETHER_S = 0.5
"""Answers within this time are first shown together: each time, most of the screen is drawn."""
DRAWN_S = 0.3
"""After this time the first answers have been drawn, which further work would delay."""
KEPT_EVERY_S = 30.0
"""How often the last known state is written."""

Open = Callable[[], "AbstractAsyncContextManager[Session]"]


class Console(NavigationApp):
    """The interactive console of one cluster."""

    CSS_PATH = "console.tcss"
    COMMANDS: ClassVar = {Palette}
    BINDINGS = bindings("everywhere")

    def __init__(
        self,
        cluster: str,
        open_session: Open,
        journal: Path,
        shelf: ThemeLibrary,
        *,
        config_dir: Path,
        live: bool = True,
        tour: "Tour | None" = None,
    ):
        super().__init__(cluster, journal, config_dir, shelf)
        self.tour = tour
        self.opens = "dashboard"
        """The first view."""
        self.wanted: ClusterFile | None = None
        """The cluster to open after this console has ended; None to quit."""
        self._open_session = open_session
        self._live = live
        """Whether timers run and signals are handled; False in tests."""
        self._reported_run: object = None
        self._warned_run: object = None
        for theme in shelf.themes:
            self.register_theme(theme)
        if any(theme.name == DEFAULT for theme in shelf.themes):
            # An assignment would parse all styles twice before the first frame.
            self.set_reactive(Console.theme, DEFAULT)
            self.stylesheet.set_variables(self.get_css_variables())

    def get_default_screen(self) -> Screen[None]:
        """The dashboard; until there is a session, it shows `connecting` and the last known state."""
        last = last_state.read(self.journal_folder, self.cluster) if self._keeps_last_state else None
        return Dashboard(self.feed, self.guide, self.cluster, last)

    @property
    def _keeps_last_state(self) -> bool:
        return self._live and self.tour is None  # the cluster of the tour ends with the console

    def get_theme_variable_defaults(self) -> dict[str, str]:
        """Defaults for the theme variables that only this console has."""
        return own_variables(self.current_theme)

    def on_load(self) -> None:
        """Start to handle signals while the terminal still has its original settings, to restore them later."""
        if self._live:
            ShutdownHandler(self, lambda: self.going, self.end).watch()

    def on_ready(self) -> None:
        """Open the session after the first frame."""
        if self._live:
            self.set_interval(TICK_S, self._tick)
        if self._keeps_last_state:
            self.set_interval(KEPT_EVERY_S, self._keep_last_state)
        if self.tour is not None:
            self.set_interval(TOUR_S, self._advance_tour)
        self.run_worker(self._follow(), name="follow")
        self.feed.changed.subscribe(self, lambda _: self._show_verdict())
        self.set_keymap(self.keymap.keys)
        if self.opens != "dashboard":
            self.action_view(self.opens)
        for failure in (*self.shelf.failures, *self.keymap.mistakes):
            self.tell(failure, "warning")

    async def on_event(self, event: Event) -> None:
        """Note each key and mouse event before it is handled."""
        if isinstance(event, InputEvent):
            self.feed.use()
        await super().on_event(event)

    def on_resize(self, event: Resize) -> None:
        """Cover the screen while the terminal is too small."""
        if not fits(event.size) and not isinstance(self.screen, TooSmall):
            self.push_screen(TooSmall())

    def offers(self) -> Iterator[Entry]:
        """Entries of the palette: each action for each target, and the themes."""
        from console.change.members.step_down_to import successors

        if self.feed.connected and self.feed.snapshot is not None:
            for name in successors(self.feed.snapshot):
                make = partial(self.open_plan, "step-down", "", {"to": name})
                yield f"make {name} Primary (step-down)", f"Step down the Primary in favour of {name}", make
            for action in self.feed.session.actions:
                for target in action.targets(self.feed.snapshot):
                    yield f"{action.name} {target}", action.does, partial(self.open_plan, action.name, target)
        for theme in self.shelf.themes:
            yield f"theme {theme.name}", "Use this colour theme", partial(setattr, self, "theme", theme.name)

    async def on_view_command_entered(self, message: View.CommandEntered) -> None:
        """Run a typed command."""
        from console.tui.commandline import arguments, understand

        try:
            understood = understand(message.text, self.feed.session, self.faults)
            if isinstance(understood, Command):
                if understood.where == "dashboard":
                    self.action_view("dashboard")
                await self.screen.run_action(understood.action)
                return
            verb, target = understood
            if self.tour is not None and verb in self.tour.faults:
                self.tour.used.add(verb)
                await asyncio.to_thread(self.tour.faults[verb], target)
                self.tell(f"{verb} {target}: done")
            elif verb == "cluster":
                await self.go_to_cluster(target)
            elif verb == "theme":
                self.theme = self.shelf.find(target).name
            else:
                self.open_plans(verb, *arguments(target))
        except (OperatorError, ValueError) as error:
            self.tell(str(error), "error")

    @property
    def faults(self) -> tuple[str, ...]:
        """The commands that break and heal nodes in the demo."""
        return tuple(self.tour.faults) if self.tour is not None else ()

    async def on_fleet_screen_chosen(self, message: "FleetScreen.Chosen") -> None:
        """Open the selected cluster."""
        await self.go_to_cluster(message.name)

    async def go_to_cluster(self, name: str) -> None:
        """Close this cluster and open another, unless its cluster file has an error."""
        fleet = self.fleet() if self.fleet is not None else None
        if fleet is None or name not in fleet.paths:
            there = ", ".join(fleet.paths) if fleet else "none"
            self.tell(f"No cluster '{name}'; available: {there}", "error")
            return
        try:
            self._leave(await asyncio.to_thread(fleet.read, fleet.paths[name]))
        except ClusterFileError as mistake:
            self.tell(str(mistake), "error")

    def action_leave(self) -> None:
        """Quit; ask first if a change or a runbook is running, or if this operator has left something changed."""
        self._leave(None)

    def _leave(self, wanted: ClusterFile | None) -> None:
        self.run_worker(self._ask_to_leave(wanted), group="leave", exclusive=True)

    async def _ask_to_leave(self, wanted: ClusterFile | None) -> None:
        from console.tui.leaving import if_left, left_changed

        # The cluster of the tour ends with the console.
        left = () if self.tour is not None else await left_changed(self.feed, self.journal_folder)
        run = self.going
        if run is None and not self.guide.going and not left:
            self.wanted = wanted
            self.exit(0)
            return

        async def end() -> None:
            self.tell("Finishing the current step before leaving")
            remains = await self.end("quit")
            self.wanted = wanted
            self.exit(0, message=Text(remains))

        def answered(yes: bool | None) -> None:
            if yes:
                self.run_worker(end())

        def asks() -> str:
            runbook = f"{self.guide.title} is not finished. If you leave, it stops and can be resumed later."
            change = [] if run is None else [if_left(run), *filter(None, [self._left_by(run)])]
            return "\n".join([*([runbook] if self.guide.going else []), *change, *left])

        self.push_screen(Question(asks, "Leave", "Stay"), answered)

    async def end(self, why: str) -> str:
        """Stop the running change in a verified state, then its runbook; return what the change leaves."""
        self.guide.end("stop", why)
        if run := self.going:
            await end_run(run, why)
        await self.guide.ended()
        if run is None:
            return ""
        if self.tour is not None:
            from console.tui.leaving import end_demo

            return await end_demo(self.feed.session, run)
        title, says = run.plan.title, run.events[-1].says if run.events else ""
        return "\n".join(filter(None, [says if says.startswith(title) else f"{title}: {says}", self._left_by(run)]))

    def _left_by(self, run: "Run") -> str:
        from console.change.reports.remaining import left_by

        return left_by(run) if self.tour is None else "The cluster of the demo ends with the console."

    @property
    def going(self) -> "Run | None":
        """The running change, if any."""
        run = self.feed.session.run if self.feed.connected else None
        return run if run is not None and run.outcome is None else None

    def completions(self) -> list[str]:
        """All valid inputs for the command prompt."""
        from console.tui.commandline import completions

        if self.feed.snapshot is None:
            return []
        return completions(self.feed.session, self.feed.snapshot, [theme.name for theme in self.shelf.themes])

    async def _follow(self) -> None:
        try:
            async with self._open_session() as session:
                self.feed.noting = False
                looking = asyncio.ensure_future(session.watch.look(background=False))
                await asyncio.wait((looking,), timeout=TOGETHER_S)
                self.feed.open(session)
                self.run_worker(self._first_look(session, looking))
                while True:  # the session must stay open: closing it would end a running change
                    with self.surviving():
                        async with aclosing(session.follow()) as snapshots:
                            async for snapshot in snapshots:
                                self.feed.show(snapshot)
                    await asyncio.sleep(TICK_S)
        except ClusterFileError as error:
            self.exit(2, 2, Text(f"watchkeeper: {clean(str(error), limit=400)}"))
        except Exception as error:  # noqa: BLE001 - without a session there is nothing to continue with
            self.exit(1, 1, Text(f"watchkeeper: {crash_line(error)}"))

    async def _first_look(self, session: "Session", looking: Awaitable[object]) -> None:
        """Read all sources once, the hosts last; only changes after that are events."""
        await looking
        await asyncio.sleep(DRAWN_S)
        await asyncio.gather(session.look(), self._find_interrupted())
        self.feed.show(session.snapshot)
        self.feed.note()
        gc.set_threshold(RUNNING)
        if self._keeps_last_state:
            self._keep_last_state()
        if self.feed.interrupted and not isinstance(self.screen, Dashboard):  # which lists them
            self.tell(self.feed.interrupted[0], "warning")

    async def _find_interrupted(self) -> None:
        from console.tui.leaving import interrupted

        try:
            self.feed.interrupted = await interrupted(self.feed)
        except OperatorError as error:
            self.tell(str(error), "error")

    def _keep_last_state(self) -> None:
        """Write what this console shows at its next start until the cluster has been read."""
        if self.feed.connected:
            snapshot = self.feed.session.snapshot
            self.run_worker(partial(last_state.write, self.journal_folder, snapshot), thread=True, group="last-state")

    def _show_verdict(self) -> None:
        """Update the title of the current screen, which ends with the state of the cluster."""
        for title in self.screen.query("#title").results(TextBlock):
            title.draw_again()

    def _advance_tour(self) -> None:
        run = self.feed.session.run if self.feed.connected else None
        if self.tour is not None and self.tour.advance(getattr(self.screen, "where", ""), run):
            self.redraw_keys()

    def _tick(self) -> None:
        self.feed.tick_if_due()
        run = self.feed.session.run if self.feed.connected else None
        if run is not None and run.outcome is not None and run.id != self._reported_run:
            self._reported_run = run.id
            if getattr(self.screen, "where", "") not in ("progress", "guided"):
                self.tell(run.events[-1].says if run.events else str(run.outcome))
        if run is not None and run.id != self._warned_run and self.feed.worse:
            self._warned_run = run.id
            way = self.feed.reversal
            self.tell(f"{self.feed.worse}.{f' To reverse the change: {way}' if way else ''}", "warning")
