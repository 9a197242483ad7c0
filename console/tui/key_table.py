"""The table of all keys, for the docs and for `watchkeeper keys`."""

from collections.abc import Iterator

from console.base.values.markdown import format_table, join_blocks
from console.tui.commands import SCREEN_TITLES, list_commands
from console.tui.keymap import DEFAULT_KEYMAP, Keymap


def list_keys_by_screen(keymap: Keymap) -> Iterator[tuple[str, list[dict[str, str]]]]:
    """Yield the title of each screen, with the keys, id, title and help of its commands."""
    for scope, title in SCREEN_TITLES.items():
        rows = [(keymap.format_keys(cmd), cmd) for cmd in list_commands(scope)]
        yield title, [{"keys": keys, "id": cmd.id, "title": cmd.title, "help": cmd.help} for keys, cmd in rows]


def format_default_keys() -> str:
    """The default keys as Markdown, with one table for each screen."""
    blocks = []
    for scope, title in SCREEN_TITLES.items():
        rows = [(f"`{keys}`", cmd.title, cmd.help) for keys, cmd in DEFAULT_KEYMAP.list_commands(scope)]
        blocks += [f"**{title}**", format_table(("key", "", ""), rows)]
    return join_blocks(blocks)
