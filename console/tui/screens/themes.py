"""The list of themes, with a preview of the selected one."""

from collections.abc import Iterator

from textual.app import ComposeResult
from textual.content import Content
from textual.theme import Theme

from console.cluster.snapshot import Admin, Health, Severity
from console.cluster.text import pluralize
from console.presentation.rows import Status
from console.presentation.states import SEVERITY_BY_MEMBER_STATE
from console.presentation.tiers import present_server_state
from console.tui.feed import SnapshotFeed
from console.tui.screens.dashboard.tables import make_cell
from console.tui.screens.title import format_environment
from console.tui.screens.verdict import VerdictLine
from console.tui.themes import ThemeLibrary
from console.tui.view import View, get_navigator
from console.tui.widgets import styles
from console.tui.widgets.common import TextBlock, make_label
from console.tui.widgets.styled_text import Cell, draw_heading, draw_line
from console.tui.widgets.symbols import (
    CELL_BY_HEALTH,
    CELL_BY_SEVERITY,
    SPARE_NODE_CELL,
    format_status,
)
from console.tui.widgets.table import Table
from console.tui.widgets.table_data import Column, Row, TableData

COLUMNS = (Column("theme", 12, 24), Column("for", 20, expands=True))


class ThemesScreen(View[None]):
    """Enter applies the selected theme to this session, `x` also to later sessions of this cluster."""

    key_scope = "themes"

    def __init__(self, feed: SnapshotFeed, library: ThemeLibrary, cluster: str) -> None:
        super().__init__()
        self._feed = feed
        self._library = library
        self._cluster = cluster
        self._previous_theme = ""
        self._is_chosen = False

    def compose(self) -> ComposeResult:
        """The list and the preview."""
        yield make_label(f" Themes   {self._cluster}", id="title")
        yield VerdictLine(self._feed)
        yield Table("records")
        yield TextBlock(self._draw_preview, id="whole")
        yield from self.compose_footer()

    def on_mount(self) -> None:
        """Select the current theme."""
        self._previous_theme = self.app.theme
        rows = [
            Row(theme.name, (Cell(theme.name, styles.BOLD), Cell(_describe(theme)))) for theme in self._library.themes
        ]
        table = self.query_one(Table)
        table.show(TableData("THEMES", Cell(pluralize(len(rows), "theme"), styles.MUTED), COLUMNS, rows, "no themes"))
        names = [row.key for row in rows]
        table.cursor = names.index(self._previous_theme) if self._previous_theme in names else 0

    def on_unmount(self) -> None:
        """Restore the previous theme if none was selected."""
        if not self._is_chosen and self.app.theme != self._previous_theme:
            self.app.theme = self._previous_theme

    def on_table_cursor_moved(self) -> None:
        """Apply the selected theme as a preview."""
        if (name := self.query_one(Table).selected_key) and self.app.theme != name and self._previous_theme:
            self.app.theme = name

    def action_use_theme(self, save: bool) -> None:
        if name := self.query_one(Table).selected_key:
            self._is_chosen = True
            get_navigator(self.app).use_theme(name, save)
            self.dismiss()

    def _draw_preview(self, width: int) -> list[Content]:
        """Every style of the screens with an example."""
        health = [CELL_BY_HEALTH[state] for state in Health]
        backends = [make_cell(present_server_state(admin, up)) for admin in Admin for up in (Health.UP, Health.DOWN)]
        severity = [CELL_BY_SEVERITY[level] for level in Severity]
        members = [format_status(Status(*state)) for state in SEVERITY_BY_MEMBER_STATE.items()]
        examples = {
            "health": [*_add_gaps(health), SPARE_NODE_CELL],
            "backends": _add_gaps(backends),
            "members": _add_gaps(members),
            "findings": [*_add_gaps([*severity, format_environment("production")]), format_environment("test")],
            "text": [
                Cell("► changing  ", styles.CHANGING),
                Cell("warning  ", styles.WARNING),
                Cell("a key", styles.KEY_HINT),
            ],
        }
        rows = [[Cell(f"  {label:<10}", styles.MUTED), *cells] for label, cells in examples.items()]
        return [draw_heading("PREVIEW", width), *(part for row in rows for part in _wrap_cells(row, width))]


def _wrap_cells(row: list[Cell], width: int) -> Iterator[Content]:
    """Wrap the cells of a row to the width; the first cell is the margin."""
    margin = len(row[0].text)
    cells = row[:1]
    for cell in row[1:]:
        if sum(len(part.text) for part in cells) + len(cell.text.rstrip()) > width:
            yield draw_line(*cells)
            cells = [Cell(" " * margin)]
        cells.append(cell)
    yield draw_line(*cells)


def _add_gaps(cells: list[Cell]) -> list[Cell]:
    return [part for cell in cells for part in (cell, Cell("  "))]


def _describe(theme: Theme) -> str:
    if theme.ansi:
        return "the terminal's own 16 colours"
    return "light text on dark" if theme.dark else "dark text on light"
