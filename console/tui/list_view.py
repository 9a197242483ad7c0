"""The base of views that list items in one table, and describe the selected one below it."""

from collections.abc import Mapping
from typing import ClassVar

from textual.app import ComposeResult
from textual.content import Content

from console.presentation.rows import Row
from console.tui.view import View
from console.tui.widgets.common import KeyBar, redraw_text_blocks
from console.tui.widgets.panel import Panel, PanelContent
from console.tui.widgets.rows import draw_rows
from console.tui.widgets.table import Table
from console.tui.widgets.table_data import TableData

MIN_LIST_HEIGHT = 6
"""The lines for three rows with their headings and frame."""


class ListView[ItemT](View[None]):
    """A table of `items`, by the keys of their rows."""

    items: Mapping[str, ItemT] = {}
    open_action: ClassVar[str] = "detail"
    """The action for a click on the selected row."""
    hides_open_key: ClassVar[bool] = False
    """Whether that action is disabled while no row is selected."""
    max_list_share: ClassVar[float] = 0.6
    """The part of the terminal's height that the table may take."""
    future_items: ClassVar[Mapping[str, str]] = {}
    """The kinds of items, each with an explanation. They are shown below an empty list."""
    _list_height = MIN_LIST_HEIGHT

    @property
    def selected_item(self) -> ItemT | None:
        return self.items.get(self.query_one(Table).selected_key or "") if self.is_mounted else None

    def compose_list(self) -> ComposeResult:
        """The table, the description, and the last lines of the screen."""
        yield Table("records").add_class("framed")
        yield Panel(self._draw_selected, id="whole").add_class("framed")
        yield from self.compose_footer()

    def show_table(self, data: TableData) -> None:
        """Show the rows of the current `items`."""
        self.query_one(Table).show(data)
        self._list_height = max(self._list_height, data.measure_height(is_framed=True))
        self.on_resize()
        self.on_table_cursor_moved()

    def on_resize(self) -> None:
        """Set the height of the table, so that the description follows directly below its rows.

        The table never shrinks, so that the description moves rarely.
        """
        self.query_one(Table).styles.height = min(self._list_height, int(self.app.size.height * self.max_list_share))

    def select_row(self, key: str | None) -> None:
        """Select the row with this key, or else the first one."""
        self.query_one(Table).cursor = list(self.items).index(key) if key and key in self.items else 0

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action == self.open_action and self.hides_open_key:
            return self.selected_item is not None
        return super().check_action(action, parameters)

    def name_item(self, item: ItemT) -> str:
        """Return the title for the description of an item."""
        return ""

    def draw_item(self, item: ItemT, width: int) -> list[Content]:
        """The description of an item."""
        raise NotImplementedError

    def on_table_cursor_moved(self) -> None:
        """Describe the selected item, and offer its keys."""
        redraw_text_blocks(self, "whole")
        self.query_one(KeyBar).redraw()

    async def on_table_row_opened(self) -> None:
        """Open the item on a second click."""
        await self.run_action(self.open_action)

    def _draw_selected(self, width: int) -> PanelContent:
        if self.future_items and not self.items:
            return "WHAT WILL APPEAR HERE", draw_rows([Row(*kind) for kind in self.future_items.items()], width - 1, 1)
        item = self.selected_item
        return ("", [Content("")]) if item is None else (self.name_item(item), self.draw_item(item, width))
