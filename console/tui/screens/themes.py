"""The list of themes, with a preview of the selected one."""

from collections.abc import Iterator
from typing import ClassVar

from textual.app import ComposeResult
from textual.content import Content
from textual.message import Message
from textual.theme import Theme

from console.cluster.snapshot import Admin, Health, Severity
from console.cluster.text import count
from console.presentation.rows import Status
from console.presentation.states import MEMBER_LEVELS
from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.screens.head import environment
from console.tui.screens.verdict import VerdictLine
from console.tui.themes import ThemeLibrary
from console.tui.view import View
from console.tui.widgets.common import TextBlock
from console.tui.widgets.sheet import Column, Row, Sheet
from console.tui.widgets.styled_text import CHANGING, KEY, QUIET, STRONG, WARN, Cell, heading, line
from console.tui.widgets.symbols import HEALTH, SEVERITY, SPARE, admin_and_check, mark_status
from console.tui.widgets.table import Table

COLUMNS = (Column("theme", 12, 24), Column("for", 20, rest=True))


class ThemesScreen(View[None]):
    """Enter applies the selected theme to this session, `k` also to later sessions of this cluster."""

    BINDINGS = bindings("themes", "view")
    where: ClassVar[str] = "themes"

    class Kept(Message):
        """The operator selected a theme."""

        def __init__(self, name: str, *, for_ever: bool) -> None:
            super().__init__()
            self.name = name
            self.for_ever = for_ever
            """Save the theme for this cluster."""

    def __init__(self, feed: Feed, shelf: ThemeLibrary, cluster: str) -> None:
        super().__init__()
        self._feed = feed
        self._shelf = shelf
        self._cluster = cluster
        self._before = ""
        self._kept = False

    def compose(self) -> ComposeResult:
        """The list and the preview."""
        yield TextBlock(lambda _: [line(f" Themes   {self._cluster}")], id="title", fixed=True)
        yield VerdictLine(self._feed)
        yield Table("records")
        yield TextBlock(self._sample, id="whole")
        yield from self.foot()

    def on_mount(self) -> None:
        """Select the current theme."""
        self._before = self.app.theme
        rows = tuple(Row(theme.name, (Cell(theme.name, STRONG), Cell(_says(theme)))) for theme in self._shelf.themes)
        table = self.query_one(Table)
        table.show(Sheet("THEMES", Cell(count(len(rows), "theme"), QUIET), COLUMNS, rows, "no themes"))
        names = [row.key for row in rows]
        table.cursor = names.index(self._before) if self._before in names else 0

    def on_unmount(self) -> None:
        """Restore the previous theme if none was selected."""
        if not self._kept and self.app.theme != self._before:
            self.app.theme = self._before

    def on_table_moved(self) -> None:
        """Apply the selected theme as a preview."""
        if (name := self.query_one(Table).selected) and self.app.theme != name and self._before:
            self.app.theme = name

    def action_keep(self, for_ever: bool) -> None:
        """Keep the selected theme."""
        if name := self.query_one(Table).selected:
            self._kept = True
            self.post_message(self.Kept(name, for_ever=for_ever))
            self.dismiss()

    def _sample(self, width: int) -> list[Content]:
        """Every style of the screens with an example."""
        health = [HEALTH[one] for one in Health]
        pools = [admin_and_check(admin, check) for admin in Admin for check in (Health.UP, Health.DOWN)]
        severity = [SEVERITY[one] for one in Severity]
        rows = [
            [Cell("  health    ", QUIET), *_apart(health), SPARE],
            [Cell("  pools     ", QUIET), *_apart(pools)],
            [Cell("  members   ", QUIET), *_apart([mark_status(Status(*state)) for state in MEMBER_LEVELS.items()])],
            [
                Cell("  findings  ", QUIET),
                *_apart(severity),
                environment("production"),
                Cell("  "),
                environment("test"),
            ],
            [Cell("  text      ", QUIET), Cell("► changing  ", CHANGING), Cell("warning  ", WARN), Cell("a key", KEY)],
        ]
        return [heading("PREVIEW", width), *(one for row in rows for one in _folded(row, width))]


def _folded(row: list[Cell], width: int) -> Iterator[Content]:
    """Wrap the cells of a row to the width; the first cell is the margin."""
    margin, cells = len(row[0].text), row[:1]
    for cell in row[1:]:
        if sum(len(one.text) for one in cells) + len(cell.text.rstrip()) > width:
            yield line(*cells)
            cells = [Cell(" " * margin)]
        cells.append(cell)
    yield line(*cells)


def _apart(cells: list[Cell]) -> list[Cell]:
    return [one for cell in cells for one in (cell, Cell("  "))]


def _says(theme: Theme) -> str:
    if theme.ansi:
        return "the terminal's own 16 colours"
    return "light text on dark" if theme.dark else "dark text on light"
