"""The help: the keys of the screen below it, then all others."""

from collections.abc import Collection, Sequence

from textual.content import Content

from console.presentation.search import rank_match
from console.tui.commands import SCREEN_TITLES
from console.tui.feed import SnapshotFeed
from console.tui.keymap import Keymap
from console.tui.screens.text import TextScreen
from console.tui.widgets import styles
from console.tui.widgets.common import Prompt, redraw_text_blocks
from console.tui.widgets.styled_text import Cell, draw_heading, draw_paragraph
from console.tui.widgets.table import CHANGED_ROW_SYMBOL, CURSOR_SYMBOL, MARKED_ROW_SYMBOL

LEGEND = f"Before a row: {CURSOR_SYMBOL} selected, {MARKED_ROW_SYMBOL} marked, {CHANGED_ROW_SYMBOL} just changed."


class HelpScreen(TextScreen):
    """Every key of this console's keymap; the filter searches as the finder does."""

    def __init__(self, keymap: Keymap, feed: SnapshotFeed, scopes: Sequence[str]) -> None:
        hidden = () if feed.connected and not feed.session.shell_refusal else ("view.shell",)
        super().__init__("Help", lambda width: draw_help(width, keymap, scopes, self._query, hidden), feed)
        self.key_titles = {"view.filter": "search"}
        self._query = ""

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return action == "filter" or super().check_action(action, parameters)

    def action_filter(self) -> None:
        self.query_one(Prompt).open(self._query, "words to find")

    def apply_filter(self, text: str) -> None:
        self._query = text
        redraw_text_blocks(self, "text")

    def action_back(self) -> None:
        if self._query:
            self.apply_filter("")
        else:
            self.dismiss()


def draw_help(
    width: int, keymap: Keymap, first_scopes: Sequence[str] = (), query: str = "", hidden: Collection[str] = ()
) -> list[Content]:
    """The signs in tables, and the commands that match, by screen and without the `hidden` ids."""
    lines = []
    for scope in dict.fromkeys(scope for scope in (*first_scopes, "table", *SCREEN_TITLES) if scope):
        rows = [
            draw_paragraph((Cell(f"  {keys:<12}", styles.KEY_HINT), Cell(f"{c.title:<16}", "bold")), c.help, width)
            for keys, c in keymap.list_commands(scope)
            if c.id not in hidden
            if query in keys.split() or rank_match(query, c.title, f"{c.help} {SCREEN_TITLES[scope]}") is not None
        ]
        lines += [draw_heading(SCREEN_TITLES[scope], width), *rows, Content("")] if rows else []
    if not query:
        return [draw_paragraph("  ", LEGEND, width), Content(""), *lines]
    note = f"{'Only these' if lines else 'No'} keys match '{query}'. Esc shows all."
    return [*lines, draw_paragraph("  ", note, width, styles.MUTED)]
