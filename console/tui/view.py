"""The base of all views: filter, command prompt and copying; `commands.py` has the keys."""

from collections.abc import Iterator
from typing import Any, ClassVar, Protocol, cast

from textual.app import ComposeResult
from textual.message import Message
from textual.screen import Screen, ScreenResultType
from textual.widgets import Input

from console.tui.widgets.common import KeyBar, Prompt
from console.tui.widgets.table import Table


class Completes(Protocol):
    """What the command prompt needs from the app."""

    def completions(self) -> list[str]:
        """All valid inputs in the current state."""
        ...


class View(Screen[ScreenResultType]):
    """A full screen that can be opened from any other; its own keys override those of all views."""

    where: ClassVar[str]

    class CommandEntered(Message):
        """The user entered a command."""

        def __init__(self, text: str) -> None:
            super().__init__()
            self.text = text

    def __init__(self) -> None:
        super().__init__()
        self._filtered: Table | None = None
        """The table that had the focus when the prompt was opened."""

    def foot(self) -> ComposeResult:
        """The last lines of the screen: the prompt and the key bar."""
        yield Prompt(self._names)
        yield KeyBar(self.where, "view")

    @property
    def tables(self) -> Iterator[Table]:
        """The visible tables that can have the focus."""
        return (table for table in self.query(Table) if table.can_focus and table.display)

    @property
    def table(self) -> Table | None:
        """The table with the focus, or the first one; None on a page of text."""
        return self.focused if isinstance(self.focused, Table) else next(self.tables, None)

    @property
    def copied(self) -> str:
        """The text for the clipboard; by default the selected name."""
        return (self.table.selected or "") if self.table else ""

    def action_filter(self) -> None:
        """Open the prompt for a filter of this table."""
        self._filtered = self.table
        if self._filtered is not None:
            self.query_one(Prompt).ask("/", self._filtered.words)

    def action_command(self) -> None:
        """Open the prompt for a command."""
        self._filtered = self.table
        self.query_one(Prompt).ask(":")

    def action_faults(self) -> None:
        """Show only rows with problems, or all rows again, in all tables, including those hidden for lack of room."""
        here = not any(table.faults for table in self.tables)
        for table in self.query(Table):
            table.faults = here

    def action_clear(self) -> bool:
        """Clear all filters and marks; returns False if there were none."""
        narrowed = [table for table in self.query(Table) if table.words or table.marks or table.faults]
        for table in narrowed:
            table.words, table.marks, table.faults = "", frozenset(), False
        return bool(narrowed)

    def action_back(self) -> None:
        """Clear filters and marks; if there are none, close the screen."""
        if not self.action_clear():
            self.dismiss()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Disable filters on pages of text, marks where there are no actions, and both prompts in an input field."""
        if action in ("filter", "command"):
            return not isinstance(self.focused, Input) and (action == "command" or self.table is not None)
        return action != "mark" or hasattr(self, "action_mark")

    def on_descendant_focus(self) -> None:
        """Update the key bar: other commands are possible in an input field."""
        for bar in self.query(KeyBar):
            bar.redraw()

    def on_input_changed(self, event: Input.Changed) -> None:
        """Apply a filter while it is typed."""
        if self._filtered is not None and event.input is self.query_one(Prompt) and self.query_one(Prompt).mode == "/":
            self._filtered.words = event.value

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Run a command; keep a filter."""
        mode = self.query_one(Prompt).mode
        self._leave_prompt()
        if mode == ":" and event.value.strip():
            self.post_message(self.CommandEntered(event.value.strip()))

    def on_prompt_cancelled(self) -> None:
        """Close the prompt, and clear the filter that was typed in it."""
        if self._filtered is not None and self.query_one(Prompt).mode == "/":
            self._filtered.words = ""
        self._leave_prompt()

    def _leave_prompt(self) -> None:
        self.query_one(Prompt).close()
        if here := self._filtered or self.table:
            here.focus()

    def _names(self) -> list[str]:
        return cast(Completes, cast(Any, self.app)).completions()
