"""Creates a view by its name; its module is imported when it is first opened."""

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

from textual.screen import Screen

from console.ports.system.error import OperatorError
from console.tui.feed import Feed
from console.tui.runbook_driver import RunbookDriver
from console.tui.themes import ThemeLibrary

if TYPE_CHECKING:
    from console.fleet import Fleet

AT_ONCE = ("topology", "timeline", "journal", "fleet", "themes")
"""Views that can be opened before there is a session."""


class NotNow(OperatorError):
    """The view has nothing to show yet."""


class ViewContext(Protocol):
    """The part of the app that the views need."""

    feed: Feed
    guide: RunbookDriver
    cluster: str
    journal_folder: Path
    config_dir: Path
    shelf: ThemeLibrary
    fleet: "Callable[[], Fleet] | None"


def create_view(name: str, app: ViewContext) -> Screen[Any]:  # noqa: C901 - one case for each view
    """Create the screen of a view. Raises NotNow."""
    feed = app.feed
    if name not in AT_ONCE and (not feed.connected or feed.snapshot is None):
        raise NotNow("Cannot open this view yet: still connecting to the cluster")
    match name:
        case "topology":
            from console.tui.screens.topology.screen import TopologyScreen

            return TopologyScreen(feed)
        case "timeline":
            from console.tui.screens.timeline import TimelineScreen

            return TimelineScreen(feed, app.journal_folder, app.cluster)
        case "findings":
            from console.tui.screens.findings import FindingsScreen

            return FindingsScreen(feed)
        case "runbooks" if app.guide.going:
            from console.tui.screens.runbooks.run import RunbookRunScreen

            return RunbookRunScreen(feed, app.guide)
        case "runbooks":
            from console.tui.screens.runbooks.library import RunbooksScreen

            return RunbooksScreen(feed, app.config_dir)
        case "journal":
            from console.tui.screens.journal import JournalScreen

            return JournalScreen(feed, app.journal_folder, app.cluster)
        case "headroom":
            from console.tui.screens.headroom import advice
            from console.tui.screens.text import TextScreen

            return TextScreen("Headroom and scaling", lambda width: advice(feed, width), feed)
        case "unfinished":
            from console.tui.screens.interrupted import InterruptedRunsScreen

            return InterruptedRunsScreen(feed)
        case "fleet" if app.fleet is not None:
            from console.tui.screens.fleet import FleetScreen

            return FleetScreen(app.fleet(), app.cluster)
        case "connections":
            from console.tui.screens.connections import ConnectionsScreen

            return ConnectionsScreen(feed, app.journal_folder)
        case "themes":
            from console.tui.screens.themes import ThemesScreen

            return ThemesScreen(feed, app.shelf, app.cluster)
    raise NotNow("No other clusters are available here")
