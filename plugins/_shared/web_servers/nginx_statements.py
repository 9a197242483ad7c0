"""The directives of one file of nginx's configuration, with their positions."""

import re
from collections.abc import Iterator

from console.api import Immutable

SPACE_OR_COMMENT_PATTERN = re.compile(r"\s+|#.*")
"""White space or a comment."""
LUA_TOKEN_PATTERN = re.compile(
    r"""--\[\[.*?\]\]|--[^\n]*|\[\[.*?\]\]|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[{}]""", re.DOTALL
)
"""Comments, strings and braces of Lua."""

Token = tuple[str, int, int]
"""A word, and its start and end in the file."""


class ParseError(Exception):
    """Invalid nginx configuration; the message has the position."""


class Statement(Immutable):
    """A directive, or the end of a block."""

    file: str
    words: tuple[Token, ...]
    end_offset: int
    """The position after its terminator."""
    terminator: str
    """`;`, `{` or `}`."""

    @property
    def name(self) -> str:
        """The directive; empty for the end of a block."""
        return self.words[0][0] if self.words else ""

    @property
    def include_pattern(self) -> str | None:
        """The files that an `include` names; None for any other directive."""
        return self.words[1][0] if self.name == "include" and len(self.words) > 1 else None


def parse_statements(file: str, text: str) -> Iterator[Statement]:
    """Every directive and every end of a block. Raises ParseError."""
    words: list[Token] = []
    pos = 0
    while pos < len(text):
        if blank := SPACE_OR_COMMENT_PATTERN.match(text, pos):
            pos = blank.end()
            continue
        if text[pos] not in ";{}":
            word, end = _read_word(file, text, pos)
            words.append((word, pos, end))
            pos = end
            continue
        pos += 1
        yield Statement(file, tuple(words), pos, text[pos - 1])
        if text[pos - 1] == "{" and words and words[0][0].endswith("_by_lua_block"):
            pos = _find_lua_end(text, pos)  # code in another language; only its braces are parsed
        words = []


def check_syntax(file: str, text: str) -> None:
    """Raise ParseError where nginx rejects the file and servers would be overlooked, as in a template."""

    def make_error(offset: int, cause: str) -> ParseError:
        return ParseError(f"{file}: line {text.count(chr(10), 0, offset) + 1}: {cause}; nginx does not accept this")

    blocks: list[Statement] = []
    end_offset = 0
    for statement in parse_statements(file, text):
        end_offset = statement.end_offset
        is_end = statement.terminator == "}"
        if is_end == bool(statement.words) or (is_end and not blocks):
            raise make_error(end_offset, f"unexpected `{statement.terminator}`")
        later_servers = [start for word, start, _ in statement.words[1:] if word == "server"]
        if later_servers and blocks and blocks[-1].name == "upstream":
            raise make_error(later_servers[0], "`;` is missing before `server`")
        if is_end:
            blocks.pop()
        elif statement.terminator == "{":
            blocks.append(statement)
    if blocks:
        raise make_error(blocks[-1].end_offset, "the block is not closed")
    if SPACE_OR_COMMENT_PATTERN.sub("", text[end_offset:]):
        raise make_error(len(text.rstrip()), "the last directive has no `;`")


def _read_word(file: str, text: str, pos: int) -> tuple[str, int]:
    start = pos
    quote = text[pos] if text[pos] in "'\"" else ""
    pos += bool(quote)
    while pos < len(text):
        char = text[pos]
        if char == "\\":
            pos += 1
        elif quote and char == quote:
            return text[start + 1 : pos], pos + 1
        elif char == "$" and text[pos + 1 : pos + 2] == "{":
            pos = max(pos, text.find("}", pos))
        elif not quote and (char.isspace() or char in ";{"):
            return text[start:pos], pos
        pos += 1
    if quote:
        raise ParseError(f"{file}: unclosed quote in line {text.count(chr(10), 0, start) + 1}")
    return text[start:], len(text)


def _find_lua_end(text: str, pos: int) -> int:
    """The position of the brace that ends a block of Lua, whose strings and comments may contain braces."""
    level = 1
    for match in LUA_TOKEN_PATTERN.finditer(text, pos):
        level += {"{": 1, "}": -1}.get(match[0], 0)
        if not level:
            return match.start()
    return len(text)
