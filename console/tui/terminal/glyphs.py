"""The non-ASCII characters of the screens, and their ASCII replacements for terminals without them."""

import sys
from collections.abc import Mapping

from rich.cells import cell_len

from console.cluster.base.immutable import Immutable

TWINS = {
    "●": "+",
    "■": "#",
    "▲": "^",
    "○": "o",
    "◆": "@",
    "◎": "~",
    "·": "-",
    "►": ">",
    "◄": "<",
    "▼": "v",
    "▌": "|",
    "…": "~",
    "�": "?",
    "─": "-",
    "━": "-",
    "▁": "_",
    "▔": "-",
    "│": "|",
    "┃": "|",
    "┤": "|",
    **dict.fromkeys("╭╮╰╯┌┐└┘", "+"),
    **dict.fromkeys("█▉▊▋▇▆▅▐▀", "#"),
    **dict.fromkeys("▄▃▂▍▎▏▕░", "."),
    "⣿": "#",  # also for all other braille patterns
    "🔎": "/ ",
}
"""Replacements have the same width. Those of states differ from each other; those of scroll bars need not."""
CONSOLE = frozenset("■▲▼·─│┤█┌┐└┘")
"""
Characters in all fonts of a Linux console: the kernel's own (drivers/tty/vt/cp437.uni) and those of Debian's
console-setup. The kernel's font draws ■ for missing characters such as ●: `up` would look like `down`.
"""


class CharacterSet(Immutable):
    """The characters that a terminal can show."""

    lacks: frozenset[str] = frozenset()
    ascii: bool = False
    """Whether only ASCII is shown, also in names."""

    @classmethod
    def of(cls, environment: Mapping[str, str], coerced: bool = bool(sys.flags.utf8_mode)) -> "CharacterSet":
        """The character set according to the environment: ASCII if the locale is not UTF-8 (POSIX, 8.2).

        `coerced` means that Python found the locale C, and may have set LC_CTYPE itself (PEP 538).
        """
        given = dict(environment)
        if coerced and given.get("LC_CTYPE") == "C.UTF-8":
            del given["LC_CTYPE"]
        locale = given.get("LC_ALL") or given.get("LC_CTYPE") or given.get("LANG") or "C"
        if "utf8" not in locale.lower().replace("-", ""):
            return ASCII
        return cls(frozenset(TWINS) - CONSOLE) if given.get("TERM") == "linux" else cls()

    def shown(self, text: str) -> str:
        """The text with unsupported characters replaced; its width stays the same."""
        if text.isascii() or not self.lacks:
            return text
        return "".join(map(self._shown, text))

    def _shown(self, character: str) -> str:
        if character in self.lacks:
            return TWINS[character]
        return "?" * cell_len(character) if self.ascii and not character.isascii() else character


ASCII = CharacterSet(frozenset(TWINS), ascii=True)
