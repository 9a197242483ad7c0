"""The finder: one line of input above everything that matches it."""

import re
from collections.abc import Sequence

from textual.app import ComposeResult
from textual.containers import Vertical
from textual.content import Content
from textual.events import Click
from textual.screen import ModalScreen

from console.base.values.text import clean
from console.presentation.search import Entry, find_entries
from console.tui.commandline import PASSWORD_VERBS, InvalidCommandError, parse_command
from console.tui.commands import COMMANDS_BY_ID, Command, make_bindings
from console.tui.view import get_navigator
from console.tui.widgets import styles
from console.tui.widgets.common import KeyBar, TextBlock
from console.tui.widgets.fields import TextField
from console.tui.widgets.styled_text import Cell, draw_line, draw_paragraph, pad_to_width
from console.tui.widgets.table import CURSOR_SYMBOL

PLACEHOLDER = "a task, a name or a command: slow query · who changed · drain app2"
EXACT_ARGUMENTS_PATTERN = re.compile(r"\S*\d\S*|.*--.*")
"""Arguments that a similar entry must not replace: a name with a number, or options."""
MAX_ROWS = 12
TAG_WIDTH = 9


class Finder(ModalScreen[None]):
    """A field above the entries that match it; Enter runs the selected one.

    The application gives this screen its keys in the order in which they were typed.
    """

    BINDINGS = make_bindings("finder", "everywhere")
    key_scope = "finder"

    def __init__(self, text: str, entries: Sequence[Entry], verbs: Sequence[str]) -> None:
        super().__init__()
        self._entries = entries
        self._verbs = verbs
        self._field = TextField(text, PLACEHOLDER, compact=True, select_on_focus=False)
        self._list = TextBlock(self._draw_matches, id="matches")
        self._matches: list[Entry] = []
        self._problem = ""
        self._cursor = 0
        self._top = 0

    def compose(self) -> ComposeResult:
        yield Vertical(self._field, self._list, id="finder")
        yield KeyBar("finder")

    def on_mount(self) -> None:
        self.query_one("#finder").border_title = "Find"
        self.set_focus(self._field)
        self.watch(self._field, "value", self._search)

    def action_move(self, rows: int) -> None:
        self._cursor = max(0, min(len(self._matches) - 1, self._cursor + rows))
        self._top = max(min(self._top, self._cursor), self._cursor - MAX_ROWS + 1)
        self._list.redraw_text()
        position = f"{self._cursor + 1} of {len(self._matches)}" if self._matches else ""
        self.query_one("#finder").border_subtitle = position

    def action_complete(self) -> None:
        """Put the selected name into the field, so that options can be added."""
        if self._matches:
            self._field.value = self._matches[self._cursor].name
            self._field.action_end()

    async def action_open_match(self) -> None:
        """Run the selected row; without any, the text stays, so that it can be corrected."""
        if self._matches:
            entry = self._matches[self._cursor]
            self.dismiss()
            await get_navigator(self.app).run_command(entry.command or entry.name)

    def on_click(self, event: Click) -> None:
        if event.widget is self._list and self._top + event.y < len(self._matches):
            self._cursor = self._top + event.y
            self.app.call_later(self.action_open_match)

    def _search(self, text: str) -> None:
        """List the matches of a text. If it is a valid command, that comes first."""
        self._matches = find_entries(text, self._entries)
        try:
            first = self._find_typed_entry(text.strip())
        except InvalidCommandError as error:
            self._problem = str(error)
        else:
            self._matches = [first, *(entry for entry in self._matches if entry is not first)]
        self.action_move(-self._cursor)

    def _find_typed_entry(self, text: str) -> Entry:
        """Return the entry for a typed command. Raises InvalidCommandError.

        Words after a verb may also be a search, as in `step down`; the best match is then returned.
        """
        typed = parse_command(text, self._verbs)
        if isinstance(typed, Command):
            listed = (entry for entry in self._entries if entry.command == typed.id)
            return next(listed, Entry(typed.title, typed.help, "", typed.id))
        name = " ".join(typed).strip()
        is_exact = EXACT_ARGUMENTS_PATTERN.fullmatch(typed[1]) or typed[0] in ("replay", *PASSWORD_VERBS)
        if self._matches and not is_exact:
            return self._matches[0]
        return next((e for e in self._matches if e.name == name and not e.command), Entry(name, "Run this command", ""))

    def _draw_matches(self, width: int) -> list[Content]:
        if not self._matches:
            return [draw_paragraph("  ", self._problem, width, styles.MUTED)]
        rows = list(enumerate(self._matches))[self._top : self._top + MAX_ROWS]
        name_width = min(width - TAG_WIDTH - 6, max(len(entry.name) for entry in self._matches)) + 2
        lines = [_draw_entry(entry, name_width, width, index == self._cursor) for index, entry in rows]
        return [*lines, Content(""), draw_paragraph("  ", self._matches[self._cursor].description, width)]


def _draw_entry(entry: Entry, name_width: int, width: int, is_selected: bool) -> Content:
    room = width - name_width - TAG_WIDTH - 3
    line = draw_line(
        Cell(f"{CURSOR_SYMBOL if is_selected else ' '} ", "$accent"),
        Cell(pad_to_width(clean(entry.name, name_width - 2), name_width), styles.BOLD),
        Cell(pad_to_width(clean(entry.description, room), room), styles.MUTED),
        Cell(f"{entry.tag:>{TAG_WIDTH}} ", styles.KEY_HINT if entry.command in COMMANDS_BY_ID else styles.MUTED),
    )
    return line.stylize_before("on $cursor") if is_selected else line
