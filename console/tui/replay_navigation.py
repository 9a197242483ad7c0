"""Starts and moves a replay. Its screens lie on top of the live ones, which continue underneath."""

import asyncio
import shlex
from collections.abc import Callable
from datetime import datetime

from textual.content import Content

from console.base.system.error import OperatorError
from console.base.system.files import expand_home
from console.base.values.times import format_time, format_time_of_day
from console.presentation.replay.archive import EXPORT_TIME_MARGIN, make_file_stem
from console.presentation.replay.player import Player, ReplayPosition
from console.presentation.replay.typed_time import parse_time
from console.tui.app import Console
from console.tui.replay.bar import draw_replay_bar
from console.tui.replay.feed import ReplayFeed
from console.tui.screens.dashboard.screen import Dashboard
from console.tui.screens.report import ReportScreen, read_report
from console.tui.view import show_errors


class ReplayNavigator:
    """The commands that show the past; during a replay, the application's `feed` is that of the recording."""

    def __init__(self, app: Console) -> None:
        self._app = app

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Whether the application enables an action. Textual calls this before each one."""
        return self._app.check_action(action, parameters)

    def draw_replay_bar(self, width: int) -> list[Content]:
        if self._app.replay is None:
            return []
        return draw_replay_bar(self._app.replay, self._app.live_feed, self._app.keymap, width, self._app.has_live_view)

    async def open_replay(self, at: datetime) -> None:
        """Show the dashboard at the time of a row, unless that time was not recorded."""
        with show_errors(self._app):
            player, moment = await self._find_moment(at, later=True)
            if moment.seek_note:
                nearest = format_time(moment.at, now=at)
                raise OperatorError(f"{format_time(at)} is not in the recording; a snapshot of {nearest} is")
            await self._show_moment(player, moment)
            self._app.action_open_view("dashboard")

    async def open_report(self, id: str) -> None:
        """Show the report of an incident."""
        with show_errors(self._app):
            report = await read_report(self._app.feed, id, with_quotes=True)
            saved_report = await read_report(self._app.feed, id)
            await self._app.push_screen(ReportScreen(self._app.feed, report, saved_report, self._app.journal_folder))

    async def _run_replay_command(self, verb: str, rest: str) -> None:
        """Run `replay TIME`, `live`, or `save FROM TO [FILE]`, also named `export`. Raises OperatorError."""
        if verb == "replay":
            typed = rest.removeprefix("--at") or "0s"
            at = parse_time(typed, self._app.feed.newest_snapshot_time, in_past=self._app.replay is None)
            await self._show_moment(*await self._find_moment(at, later=typed.startswith("+")))
        elif verb == "live":
            self._app.action_replay_end()
        else:
            sentences = await asyncio.to_thread(self._export, shlex.split(rest))
            self._app.show_notice(". ".join(sentences), "warning" if sentences[1:] else "information")

    async def action_replay_step(self, direction: int) -> None:
        await self._move(lambda player, moment: player.step(moment, direction))

    async def action_replay_skip(self, seconds: int) -> None:
        await self._move(lambda player, moment: player.skip(moment, seconds))

    async def action_replay_event(self, direction: int) -> None:
        await self._move(lambda player, moment: player.seek_event(moment, direction))

    async def action_replay_seek(self) -> None:
        await self._app.run_action("navigator.open_finder('replay ')")

    async def action_replay_export(self) -> None:
        """Suggest the period around this moment in the finder."""
        times = (self._app.feed.newest_snapshot_time + EXPORT_TIME_MARGIN * side for side in (-1, 1))
        period = " ".join(format_time_of_day(at, "minutes", zone=False) for at in times)
        await self._app.run_action(f"navigator.open_finder('save {period}')")

    async def action_next_chart_period(self) -> None:
        """Show the next longer period in all charts."""
        self._app.feed.charts.select_next_span()
        with show_errors(self._app):
            await self._app.feed.load_charts()

    async def _find_moment(self, at: datetime, *, later: bool) -> tuple[Player, ReplayPosition]:
        player = Player(self._app.feed.require_archive())
        return player, await asyncio.to_thread(player.seek, at, later=later)

    async def _show_moment(self, player: Player, moment: ReplayPosition) -> None:
        if self._app.replay is None:
            self._app.replay = ReplayFeed(self._app, player, moment)
            self._app.feed = self._app.replay
            self._app.dashboard_depth = len(self._app.screen_stack) + 1
            self._app.live_feed.change_signal.subscribe(self._app, lambda _: self._app.redraw_key_bar())
            await self._app.push_screen(Dashboard(self._app.replay, self._app.cluster, self._app.journal_folder))
            await self.begin_replay()
        else:
            await self._move(lambda *_: moment)

    async def begin_replay(self) -> None:
        """Show the first moment, then search the recording for damage."""
        if (replay := self._app.replay) is None:
            return

        async def report_damage() -> None:
            await replay.load_timeline_and_read_errors()
            if replay.damage and replay is self._app.replay:
                self._app.show_notice(". ".join(replay.damage), "warning")

        await self._move(lambda _, first: first)
        self._app.run_worker(report_damage())

    async def _move(self, find: Callable[[Player, ReplayPosition], ReplayPosition]) -> None:
        if self._app.replay is not None:
            with show_errors(self._app):
                await self._app.replay.move_position(find)
            self._app.redraw_key_bar()

    def _export(self, arguments: list[str]) -> list[str]:
        if len(arguments) not in (2, 3):
            raise OperatorError("Type: save FROM TO [FILE], for example: save 03:00 03:20")
        start, end = (
            parse_time(text, self._app.feed.newest_snapshot_time, in_past=self._app.replay is None)
            for text in arguments[:2]
        )
        if end < start:  # a time of day that has not come yet
            end = parse_time(arguments[1], self._app.feed.newest_snapshot_time)
        default = self._app.journal_folder / f"{make_file_stem('replay', self._app.cluster, start, end)}.sqlite3"
        target = expand_home(arguments[2]).absolute() if arguments[2:] else default
        return self._app.feed.require_archive().export(target, start, end)
