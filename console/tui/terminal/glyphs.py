"""The non-ASCII characters of the screens, and their ASCII replacements for terminals without them."""

import sys
from collections.abc import Mapping

from rich.cells import cell_len

from console.base.values.immutable import Immutable

BRAILLE_BLANK = 0x2800
BRAILLE_DOTS = ((0x40, 0x04, 0x02, 0x01), (0x80, 0x20, 0x10, 0x08))
"""What each dot adds to BRAILLE_BLANK: the dots of the left and of the right column, from the bottom."""


def _replace_braille(bits: int) -> str:
    """Return an ASCII character for these dots: a piece of a line at about the same height, or a steep one."""
    levels = [level for level, (left, right) in enumerate(zip(*BRAILLE_DOTS, strict=True)) if bits & (left | right)]
    return "|" if levels[-1] - levels[0] > 1 else "_.-'"[levels[-1]]


ASCII_FALLBACKS = {
    "●": "+",
    "■": "#",
    "▲": "^",
    "○": "o",
    "◆": "@",
    "◎": "~",
    "·": "-",
    "►": ">",
    "◄": "<",
    "→": ">",
    "•": "*",
    "▼": "v",
    "▌": "|",
    "…": "~",
    "�": "?",
    "─": "-",
    "━": "=",
    "▁": "_",
    "▔": "-",
    "│": "|",
    "┃": "|",
    "┤": "|",
    **dict.fromkeys("╭╮╰╯┌┐└┘├┬┴┼", "+"),
    **dict.fromkeys("█▉▊▋▇▆▅▐▀", "#"),
    "▄": "=",
    "▃": ":",
    **dict.fromkeys("▂▍▎▏▕░", "."),
    **{chr(BRAILLE_BLANK + bits): _replace_braille(bits) for bits in range(1, 256)},
    "🔎": "/ ",
}
"""A replacement of the same width for each character. Those of states differ; those of scroll bars need not."""
LINUX_CONSOLE_GLYPHS = frozenset("■▲▼·─│┤█┌┐└┘├┬┴┼")
"""
Characters in all fonts of a Linux console: the kernel's own (drivers/tty/vt/cp437.uni) and those of Debian's
console-setup. The kernel's font draws ■ for missing characters such as ●: `up` would look like `down`.
"""


class CharacterSet(Immutable):
    """The characters that a terminal can show."""

    unsupported: frozenset[str] = frozenset()
    ascii_only: bool = False
    """Whether only ASCII is shown, also in names."""

    @classmethod
    def from_environment(
        cls, environment: Mapping[str, str], coerced: bool = bool(sys.flags.utf8_mode)
    ) -> CharacterSet:
        """The character set according to the environment: ASCII if the locale is not UTF-8 (POSIX, 8.2).

        `coerced` means that Python found the locale C, and may have set LC_CTYPE itself (PEP 538).
        """
        env = dict(environment)
        if coerced and env.get("LC_CTYPE") == "C.UTF-8":
            del env["LC_CTYPE"]
        locale = env.get("LC_ALL") or env.get("LC_CTYPE") or env.get("LANG") or "C"
        if "utf8" not in locale.lower().replace("-", ""):
            return ASCII_CHARSET
        return cls(frozenset(ASCII_FALLBACKS) - LINUX_CONSOLE_GLYPHS) if env.get("TERM") == "linux" else cls()

    def replace_unsupported(self, text: str) -> str:
        """The text with unsupported characters replaced; its width stays the same."""
        if text.isascii() or not self.unsupported:
            return text
        if "→" in self.unsupported:
            text = text.replace(" → ", "-->")  # `votes up 2 > 3` would be read as a comparison
        return "".join(map(self._replace_character, text))

    def _replace_character(self, character: str) -> str:
        if character in self.unsupported:
            return ASCII_FALLBACKS[character]
        return "?" * cell_len(character) if self.ascii_only and not character.isascii() else character


ASCII_CHARSET = CharacterSet(frozenset(ASCII_FALLBACKS), ascii_only=True)
