"""The list of themes, with a preview of the selected one."""

from collections.abc import Iterator

from textual.app import ComposeResult
from textual.content import Content
from textual.theme import Theme

from console.cluster.snapshot import Admin, Health, Severity
from console.presentation.rows import Status
from console.presentation.states import SEVERITY_BY_MEMBER_STATE
from console.presentation.tiers import present_server_state
from console.tui.feed import SnapshotFeed
from console.tui.list_view import ListView
from console.tui.screens.dashboard.tables import make_cell
from console.tui.screens.title import compose_header, format_environment
from console.tui.themes import ThemeLibrary
from console.tui.view import get_navigator
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell, draw_line
from console.tui.widgets.symbols import CELL_BY_HEALTH, CELL_BY_SEVERITY, SPARE_NODE_CELL, format_status
from console.tui.widgets.table import Table
from console.tui.widgets.table_data import Column, Row, TableData

COLUMNS = (Column("theme", 12, 24), Column("for", 20, expands=True))


class ThemesScreen(ListView[Theme]):
    """The list of themes. Enter uses the selected one for this session, and `x` also saves it for this cluster."""

    key_scope = "themes"
    open_action = "use_theme(False)"

    def __init__(self, feed: SnapshotFeed, library: ThemeLibrary) -> None:
        super().__init__()
        self._feed = feed
        self.items = {theme.name: theme for theme in library.themes}
        self._previous_theme = ""
        self._is_chosen = False

    def compose(self) -> ComposeResult:
        """The list and the preview."""
        yield from compose_header(self._feed, "Themes")
        yield from self.compose_list()

    def on_mount(self) -> None:
        """Select the current theme."""
        rows = [Row(name, (Cell(name, styles.BOLD), Cell(_describe(theme)))) for name, theme in self.items.items()]
        self.show_table(TableData("THEMES", Cell(""), COLUMNS, rows, "no themes"))
        self._previous_theme = self.app.theme
        self.select_row(self._previous_theme)

    def on_unmount(self) -> None:
        """Restore the previous theme if none was selected."""
        if not self._is_chosen and self.app.theme != self._previous_theme:
            self.app.theme = self._previous_theme

    def on_table_cursor_moved(self) -> None:
        """Apply the selected theme as a preview."""
        super().on_table_cursor_moved()
        if (name := self.query_one(Table).selected_key) and self.app.theme != name and self._previous_theme:
            self.app.theme = name

    def action_use_theme(self, save: bool) -> None:
        if name := self.query_one(Table).selected_key:
            self._is_chosen = True
            get_navigator(self.app).use_theme(name, save)
            self.dismiss()

    def name_item(self, item: Theme) -> str:
        return "PREVIEW"

    def draw_item(self, item: Theme, width: int) -> list[Content]:
        """Every style of the screens with an example."""
        health = [CELL_BY_HEALTH[state] for state in Health]
        backends = [make_cell(present_server_state(admin, up)) for admin in Admin for up in (Health.UP, Health.DOWN)]
        severity = [CELL_BY_SEVERITY[level] for level in Severity]
        members = [format_status(Status(*state)) for state in SEVERITY_BY_MEMBER_STATE.items()]
        examples = {
            "health": [*health, SPARE_NODE_CELL],
            "backends": backends,
            "members": members,
            "findings": [*severity, format_environment("production"), format_environment("test")],
            "text": [Cell("► changing", styles.CHANGING), Cell("a key", styles.KEY_HINT)],
        }
        return [line for label, cells in examples.items() for line in _wrap_cells(label, cells, width)]


def _wrap_cells(label: str, cells: list[Cell], width: int) -> Iterator[Content]:
    line = draw_line(Cell(f"  {label:<8}", styles.MUTED))
    for cell in cells:
        if line.cell_length + 2 + len(cell.text) > width:
            yield line
            line = Content(" " * 10)
        line += draw_line("  ", cell)
    yield line


def _describe(theme: Theme) -> str:
    if theme.ansi:
        return "the terminal's own 16 colours"
    return "light text on dark" if theme.dark else "dark text on light"
