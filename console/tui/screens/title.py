"""The first two lines of every screen: the header with the cluster, the views and the time, and the verdict."""

from collections.abc import Callable, Iterator, Sequence
from itertools import product
from typing import NamedTuple

from rich.cells import cell_len
from textual import events
from textual.app import ComposeResult
from textual.content import Content

from console.base.values.text import clean
from console.base.values.times import format_time, format_time_of_day
from console.tui.commands import COMMANDS_BY_ID, Command
from console.tui.feed import SnapshotFeed
from console.tui.keymap import get_keymap
from console.tui.screens.verdict import AutoRefreshLine, VerdictLine
from console.tui.view import View
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell, draw_line

PRODUCT_NAME = "Watchkeeper"
TAB_VIEWS = ("dashboard", "topology", "timeline", "findings", "runbooks")
"""The views that the header lists."""
MIN_WIDTH_FOR_DETAILS = 100
"""The width from which the header has the ID of a run, and the reason why the console is read-only."""
MIN_TITLE_WIDTH = 10


class Tab(NamedTuple):
    """A view in the header."""

    key: str
    command: Command
    is_current: bool


def compose_header(feed: SnapshotFeed, title: str = "", run: str = "", *, view: str = "") -> ComposeResult:
    """Yield the header and the verdict line. One of `TAB_VIEWS` passes its name as `view`, any other screen a title."""
    yield Header(feed, lambda: title, view=view, run=run)
    yield VerdictLine(feed)


class Header(AutoRefreshLine):
    """The first line, which is drawn again with each snapshot. A click on a view opens it."""

    def __init__(
        self,
        feed: SnapshotFeed,
        get_title: Callable[[], str] = str,
        *,
        view: str = "",
        run: str = "",
        list_notes: Callable[[], Sequence[Cell]] = tuple,
        id: str = "title",
    ) -> None:
        super().__init__(feed, self._draw_header, id)
        self._get_title = get_title
        self._view = view
        self._run = run
        self._list_notes = list_notes
        self._text = ""

    def on_click(self, event: events.Click) -> None:
        for tab in self._list_tabs():
            start = self._text.find(f" {_label_tab(tab)} ")
            if start >= 0 and 0 <= event.x - cell_len(self._text[:start]) < len(_label_tab(tab)) + 2:
                self.app.call_later(self.screen.run_action, tab.command.action)

    def _draw_header(self, width: int) -> Content:
        title = self._get_title()
        names = _list_names(self._feed, title, self._run, width, getattr(self.app, "cluster", ""))
        line = _fit_header([*names, *self._list_notes()], self._list_tabs(), self._feed, width, has_title=bool(title))
        self._text = line.plain
        return line

    def _list_tabs(self) -> list[Tab]:
        """Return the views to list; none on a screen on which their keys do not work, such as a plan."""
        if not isinstance(self.screen, View):
            return []
        keymap = get_keymap(self.app)
        tabs = []
        for view in TAB_VIEWS:
            command = COMMANDS_BY_ID[f"view.{view}"]
            keys = keymap.format_keys(command).split()
            if not self._feed.is_replay or view == self._view or not self._feed.find_view_problem(view):
                tabs.append(Tab(next(filter(str.isdigit, keys), keys[0]), command, view == self._view))
        return tabs


def draw_title(title: str, feed: SnapshotFeed, width: int, run: str = "") -> Content:
    """Draw the header without the views, for a screen that does not use `Header`."""
    return _fit_header(_list_names(feed, title, run, width), (), feed, width, has_title=True)


def format_environment(name: str, cluster: str = "") -> Cell:
    """Return the badge of an environment.

    Production is highlighted; another is left out if it is the cluster's name.
    """
    production = name.lower().startswith(("prod", "live"))
    if name == cluster and not production:
        return Cell("")
    return Cell(f" {name.upper()} " if production else name, styles.ALERT if production else styles.KEY_HINT)


def _list_names(feed: SnapshotFeed, title: str, run: str, width: int, cluster: str = "") -> list[Cell]:
    """Return what the header always shows: the title, cut if necessary, and the cluster with its environment."""
    snapshot = feed.snapshot
    cells = [Cell(f" REPLAY {format_time(snapshot.at)} ", styles.ALERT)] if feed.is_replay and snapshot else []
    cluster = snapshot.cluster if snapshot else cluster
    names = [Cell(f" {cluster}", "" if title else styles.BOLD)]
    if snapshot and (badge := format_environment(snapshot.environment, cluster)).text:
        names += [Cell("  "), badge]
    if feed.connected and feed.session.read_only:
        reason = feed.session.journal_problem if width >= MIN_WIDTH_FOR_DETAILS and not title else ""
        names += [Cell("  READ-ONLY", f"{styles.WARNING} bold"), Cell(reason and f": {reason}", styles.WARNING)]
    if run and width >= MIN_WIDTH_FOR_DETAILS:
        names.append(Cell(f"   run {run}", styles.MUTED))
    if title:
        room = max(MIN_TITLE_WIDTH, width - _measure([*cells, *names]) - 4)
        cells.append(Cell(f" {clean(title, room)}  ", styles.BOLD))
    return [*cells, *names]


def _fit_header(
    names: Sequence[Cell], tabs: Sequence[Tab], feed: SnapshotFeed, width: int, *, has_title: bool
) -> Content:
    """Draw the fullest form of the header that fits.

    The date is left out first, then the product's name, the views and the time.
    """
    product_name = Cell("" if has_title or feed.is_replay else f" {PRODUCT_NAME} ", styles.KEY_HINT)
    clocks = _list_clocks(feed)
    margins = [*((product_name, clock) for clock in clocks), (Cell(""), clocks[-1])]
    for views, (name, clock) in product(_list_tab_forms(tabs), margins):
        free = width - _measure([name, *names, *views, clock])
        if free >= 1:
            return draw_line(name, *names, " " * free, *views, clock)
    return draw_line(*names)


def _list_clocks(feed: SnapshotFeed) -> list[Cell]:
    """Return the forms of the clock: with the date, then without. A replay has none: its time is at the left."""
    if feed.snapshot is None or feed.is_replay:
        return [Cell("")]
    return [Cell(f" {format_time(feed.snapshot.at)} "), Cell(f" {format_time_of_day(feed.snapshot.at)} ")]


def _list_tab_forms(tabs: Sequence[Tab]) -> Iterator[list[Cell]]:
    """Yield the forms of the list of views, the longest first.

    First, all have their names. If a view is open, only the others have them next, and then only the open one. The last
    form is empty.
    """
    yield [cell for tab in tabs for cell in _draw_tab(tab, is_named=True)]
    if any(tab.is_current for tab in tabs):
        yield [cell for tab in tabs for cell in _draw_tab(tab, is_named=not tab.is_current)]
        yield [cell for tab in tabs for cell in _draw_tab(tab, is_named=tab.is_current)]
    yield []


def _draw_tab(tab: Tab, *, is_named: bool) -> list[Cell]:
    """Draw the key of a view, perhaps with its name. The open one has brackets, so that not only its colour differs."""
    if tab.is_current:
        return [Cell(f"[{_label_tab(tab) if is_named else tab.key}]", styles.KEY_HINT)]
    return [Cell(f" {tab.key} ", styles.KEY_HINT), Cell(f"{tab.command.title} " if is_named else "", styles.MUTED)]


def _label_tab(tab: Tab) -> str:
    return f"{tab.key} {tab.command.title}"


def _measure(cells: Sequence[Cell]) -> int:
    return sum(cell_len(cell.text) for cell in cells)
