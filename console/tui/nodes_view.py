"""The base of views that list nodes: selected and marked rows, and the commands for them."""

from textual.message import Message

from console.tui.view import View
from console.tui.widgets.common import RowActionRequested


class NodesView(View[None]):
    """A view with one table for each tier; the id of a table is the tier."""

    class Chosen(Message):
        """The user requests the actions for one or more rows."""

        def __init__(self, names: tuple[str, ...]) -> None:
            super().__init__()
            self.names = names

    @property
    def selected(self) -> tuple[str, str] | None:
        """Tier and name of the selected row."""
        table = self.table
        return (table.id or "", table.selected) if table is not None and table.selected is not None else None

    @property
    def marked(self) -> tuple[str, ...]:
        """The names of the marked rows of all tables, in the order of the screen."""
        return tuple(name for table in self.tables for name in table.marked)

    def action_actions(self) -> None:
        """Request the actions for the marked rows, or for the selected one."""
        if names := self.marked or (self.selected[1:] if self.selected else ()):
            self.post_message(self.Chosen(names))

    def action_mark(self) -> None:
        """Mark or unmark the selected row."""
        if self.table is not None:
            self.table.toggle_mark()

    def action_detail(self) -> None:
        """Request the details of the selected row."""
        self.action_wanted("detail")

    def action_wanted(self, what: str) -> None:
        """Request a screen for the selected row: `detail`, `raw` or `logs`."""
        if self.selected:
            self.post_message(RowActionRequested(what, *self.selected))

    def on_table_opened(self) -> None:
        """Open the details when a selected row is clicked."""
        self.action_detail()
