"""The base of views that list items in one table, and describe the selected one below it."""

from collections.abc import Mapping
from typing import ClassVar, Generic, TypeVar

from textual.app import ComposeResult
from textual.content import Content

from console.tui.view import View
from console.tui.widgets.common import KeyBar, TextBlock, redraw_text_blocks
from console.tui.widgets.table import Table
from console.tui.widgets.table_data import TableData

ItemT = TypeVar("ItemT")


class ListView(View[None], Generic[ItemT]):
    """A table of `items`, by the keys of their rows."""

    items: Mapping[str, ItemT] = {}
    open_action: ClassVar[str] = "detail"
    """The action for a click on the selected row."""
    hides_open_key: ClassVar[bool] = False
    """Whether that action is disabled while no row is selected."""

    @property
    def selected_item(self) -> ItemT | None:
        return self.items.get(self.query_one(Table).selected_key or "") if self.is_mounted else None

    def compose_list(self) -> ComposeResult:
        """The table, the description, and the last lines of the screen."""
        yield Table("records")
        yield TextBlock(self._draw_selected, id="whole")
        yield from self.compose_footer()

    def show_table(self, data: TableData) -> None:
        """Show the rows of the current `items`."""
        self.query_one(Table).show(data)
        self.on_table_cursor_moved()

    def select_row(self, key: str | None) -> None:
        """Select the row with this key, or else the first one."""
        self.query_one(Table).cursor = list(self.items).index(key) if key and key in self.items else 0

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action == self.open_action and self.hides_open_key:
            return self.selected_item is not None
        return super().check_action(action, parameters)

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

    def _draw_selected(self, width: int) -> list[Content]:
        # A block without lines has no width, which the first item needs.
        return [Content("")] if self.selected_item is None else self.draw_item(self.selected_item, width)
