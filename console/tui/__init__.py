"""Entry point of the interactive console, and the module of this package that decides when the others are loaded.

The console is loaded in stages, so that each is shown without waiting for the next: textual and the application for
the first frame; the parts of the dashboard for the first snapshot; the session; and all other screens for the first key
that opens one.
"""

import asyncio
import os
import sys
import threading
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import partial
from importlib import import_module
from pathlib import Path

from msgspec.structs import replace

from console.base.values.text import make_printable
from console.config.clusterfile import ClusterFile
from console.config.locations import select_state_dir
from console.ports.plugins import find_bundled_dir
from console.tui.cluster_options import set_cluster_cli_options
lazy from console.base.error_log import start_error_log
lazy from console.change.journal.opening import open_journal
lazy from console.cluster.snapshot import Snapshot
lazy from console.cluster.verdict.verdict import Verdict, assess_cluster
lazy from console.presentation.replay.archive import Archive
lazy from console.presentation.replay.player import ReplayStart
lazy from console.session import Session
lazy from console.tui.app import Console, FirstReadHandler
lazy from console.tui.feed import SnapshotFeed
lazy from console.tui.navigation import Navigator
lazy from console.tui.replay_console import ReplayConsole
lazy from console.tui.screens.dashboard.history import RecentHistory
lazy from console.tui.screens.dashboard.parts import DashboardParts
lazy from console.tui.screens.fleet import FleetScreen
lazy from console.tui.screens.manual import ManualScreen
lazy from console.tui.terminal.glyphs import ASCII_CHARSET, CharacterSet
lazy from console.tui.themes import ANSI_THEME, ThemeLibrary, read_saved_theme
lazy from console.tui.tour import Tour
lazy from console.tui.view import Navigation, NodesView, View
lazy from console.watch.fleet import Fleet
lazy from console.watch.monitor import create_plugins, start_polling

_IMPORT_LOCK = threading.Lock()
"""Held during imports: two threads that import the same packages in a different order can deadlock."""


def run_console(
    file: ClusterFile | ReplayStart,
    state_dir: Path,
    *,
    read_only: bool,
    theme: str | None,
    mouse: bool = True,
    ascii_only: bool = False,
    config_dir: Path,
    tour: Tour | None = None,
    load_fleet: Callable[[], Fleet] | None = None,
    first_view: str = "dashboard",
    prepare_cluster: Callable[[ClusterFile], None] | None = None,
) -> int:
    """Run the console for a cluster or a recording until the user quits, and return the exit code.

    An unknown `theme` ends it at once; an unknown theme from the cluster file or an earlier session is only reported.
    Only the demo has a `tour`. `load_fleet` reads the other clusters that can be opened.
    `prepare_cluster` may ask questions at the terminal before the screen of a cluster opens.
    """
    if "SSH_CONNECTION" in os.environ:
        # Textual reads these at import. Over a slow connection, fewer frames leave room for what the user types.
        os.environ.setdefault("TEXTUAL_FPS", "30")
        os.environ.setdefault("TEXTUAL_ANIMATIONS", "none")
    themes = ThemeLibrary.from_folders([find_bundled_dir("themes"), config_dir / "themes"])
    if theme:
        try:
            themes.find(theme)
        except ValueError as error:
            print(make_printable(f"watchkeeper: {error}"), file=sys.stderr)  # noqa: T201 - there is no screen yet
            return 2

    start_error_log(state_dir)
    next_file: ClusterFile | ReplayStart | None = file
    while next_file is not None:
        create_app: Callable[..., Console]
        cluster_file = next_file if isinstance(next_file, ClusterFile) else next_file.file
        own_state_dir = select_state_dir(state_dir, cluster_file.path) if cluster_file else state_dir
        if isinstance(next_file, ClusterFile):
            # When the fleet view is shown first, the user has not chosen this cluster yet.
            if prepare_cluster and first_view != "fleet":
                prepare_cluster(next_file)
            open_session = partial(_open_session, next_file, own_state_dir, read_only or first_view == "fleet")
            name = next_file.table.name
            create_app = partial(Console, name, open_session, tour=tour)
            set_cluster_cli_options(next_file.path, config_dir)
        else:
            name = next_file.player.archive.cluster
            create_app = partial(ReplayConsole, next_file)
        file_theme = cluster_file.table.theme if cluster_file else None
        theme_name, errors = themes.find_first_valid_name(theme, file_theme, read_saved_theme(config_dir, name))
        library = replace(themes, errors=(*themes.errors, *errors))
        app = create_app(own_state_dir, library, config_dir=config_dir)
        app.load_fleet = load_fleet
        app.first_view = first_view
        app.charset = ASCII_CHARSET if ascii_only else CharacterSet.from_environment(os.environ)
        if theme_name:
            app.theme = theme_name
        elif app.console.color_system == "standard":
            app.theme = ANSI_THEME
        # With the mouse on, GNU screen (STY) holds back esc until the next key is pressed.
        app.run(mouse=mouse and "STY" not in os.environ)
        next_file = app.next_cluster
        first_view = "dashboard"
    return app.return_code or 0


@asynccontextmanager
async def _open_session(
    file: ClusterFile, state_dir: Path, read_only: bool, show_first_read: FirstReadHandler
) -> AsyncIterator[Session]:
    """Open a session like `Session.open`, with its imports in stages.

    The first frame waits for no import, and the first read does not wait for the modules that make changes.
    """
    await asyncio.to_thread(_import_modules, "console.watch.monitor", "console.change.journal.opening")
    plugins = await create_plugins(file)
    async with (
        open_journal(file, state_dir, read_only=read_only) as (journal, problem),
        start_polling(file, plugins) as poller,
    ):
        await show_first_read(poller)
        await asyncio.to_thread(_import_modules, "console.session", "console.change.repair.advisor")
        async with Session(file, poller.plugins, poller, journal, problem, state_dir).keep_open(record=True) as session:
            yield session


def _import_modules(*names: str) -> None:
    with _IMPORT_LOCK:
        for name in names:
            import_module(name)


def create_dashboard_parts(screen: NodesView, feed: SnapshotFeed, journal_folder: Path) -> DashboardParts:
    return DashboardParts(screen, feed, journal_folder)


def create_recent_history(
    screen: NodesView, feed: SnapshotFeed, journal_folder: Path, cluster: str, redraw: Callable[[], None]
) -> RecentHistory:
    return RecentHistory(screen, feed, journal_folder, cluster, redraw)


def create_fleet_view(fleet: Fleet, current: str) -> View[None]:
    """Return the view of all clusters. It can be the first view, so it is loaded without the other screens."""
    return FleetScreen(fleet, current)


def find_verdict(snapshot: Snapshot) -> Verdict:
    return assess_cluster(snapshot)


def open_archive(file: ClusterFile, state_dir: Path) -> Archive:
    return Archive.from_cluster(file, state_dir)


def create_manual_screen(feed: SnapshotFeed, topic: str) -> View[None]:
    return ManualScreen(feed, topic)


def create_navigator(app: Console) -> Navigation:
    _import_modules("console.tui.navigation")
    return Navigator(app)
