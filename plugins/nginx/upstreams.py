"""The upstream blocks of nginx's configuration, with the position of each server line in its file."""

import re
from collections.abc import Iterator, Mapping
from pathlib import PurePosixPath

import msgspec

from console.api import Immutable, parse_digits

MARK = "# configuration file "
"""Begins the line that `nginx -T` writes before each file."""
INCLUDES_DEEP = 10
HASHING = frozenset({"ip_hash", "hash"})
"""Directives that choose a client's server by a hash, and move the client when that server is drained."""
PINNING = HASHING | {"sticky"}
"""Directives that send a client to the same server again."""
STATES = frozenset({"down", "drain"})
"""Parameters that keep new clients away from a server."""
DEFAULT_PORT = 80
LUA = re.compile(r"""--\[\[.*?\]\]|--[^\n]*|\[\[.*?\]\]|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[{}]""", re.DOTALL)
"""Comments, strings and braces of Lua."""

Word = tuple[str, int, int]
"""A word, and its start and end in the file."""


class ParseError(Exception):
    """The text is no nginx configuration; the message says where."""


class Statement(Immutable):
    """A directive, or the end of a block."""

    words: tuple[Word, ...]
    end: int
    """The position after its last character, `closes`."""
    closes: str
    """`;`, `{` or `}`."""

    @property
    def name(self) -> str:
        """The directive; empty for the end of a block."""
        return self.words[0][0] if self.words else ""


class ServerLine(Immutable):
    """One `server` of an upstream."""

    file: str
    words: tuple[Word, ...]
    end: int
    """The position after its semicolon."""

    @property
    def start(self) -> int:
        """Its position in the file."""
        return self.words[0][1]

    @property
    def address(self) -> str:
        """host:port; port 80 if none is written."""
        written = self.words[1][0]
        if written.startswith("unix:") or parse_digits(written.rpartition(":")[2]) is not None:
            return written
        return f"{written}:{DEFAULT_PORT}"

    @property
    def down(self) -> bool:
        """It gets no requests."""
        return "down" in self._parameters

    @property
    def drained(self) -> bool:
        """It gets only requests of clients that `sticky` has bound to it."""
        return "drain" in self._parameters and not self.down

    @property
    def backup(self) -> bool:
        """It gets requests when all regular servers are unavailable."""
        return "backup" in self._parameters

    @property
    def weight(self) -> int:
        """1 where none is written."""
        return self._number("weight") or 1

    @property
    def limit(self) -> int | None:
        """Most connections at once; None where there is no limit."""
        return self._number("max_conns") or None

    @property
    def options(self) -> str:
        """Its other parameters, as they are written."""
        return " ".join(word for word in self._parameters if word not in STATES and not word.startswith("weight="))

    @property
    def _parameters(self) -> list[str]:
        return [word for word, _, _ in self.words[2:]]

    def _number(self, name: str) -> int | None:
        values = [word.partition("=")[2] for word in self._parameters if word.startswith(f"{name}=")]
        return parse_digits(values[-1]) if values else None


class Upstream(msgspec.Struct):
    """One block."""

    name: str
    servers: list[ServerLine] = msgspec.field(default_factory=list)
    files: list[str] = msgspec.field(default_factory=list)
    """The files that contain it."""
    sticky: bool = False
    hashed_by: str = ""
    """`ip_hash` or `hash`, where one of them chooses the server."""


def files_of(dump: str) -> dict[str, str]:
    """The files that `nginx -T` prints, the main one first. Raises ParseError."""
    files: dict[str, str] = {}
    name, lines = "", list[str]()
    for line in dump.split("\n"):
        if line.startswith(MARK) and line.endswith(":"):
            if name:
                files[name] = "\n".join(lines)
            name, lines = line.removeprefix(MARK)[:-1], []
        else:
            lines.append(line)
    if not name:
        raise ParseError("nginx -T printed no configuration file")
    return {**files, name: "\n".join(lines)}


def upstreams_of(files: Mapping[str, str]) -> dict[str, Upstream]:
    """Every upstream block with its servers, what it includes among them. Raises ParseError."""
    main = next(iter(files))
    folder = PurePosixPath(main).parent
    found: dict[str, Upstream] = {}

    def read(file: str, inside: Upstream | None, deep: int) -> None:
        upstream, level = inside, 0
        for statement in statements(file, files[file]):
            level += {"{": 1, "}": -1}.get(statement.closes, 0)
            if upstream is None:
                if statement.closes == "{" and statement.name == "upstream" and len(statement.words) > 1:
                    name, level = statement.words[1][0], 0
                    upstream = found.setdefault(name, Upstream(name))
                    upstream.files.append(file)
            elif statement.closes == "}" and level < 0:
                upstream = None
            elif statement.name == "include" and len(statement.words) > 1 and deep < INCLUDES_DEEP:
                pattern = str(folder / statement.words[1][0])
                for included in sorted(name for name in files if PurePosixPath(name).match(pattern)):
                    upstream.files.append(included)
                    read(included, upstream, deep + 1)
            else:
                _directive(upstream, file, statement)

    for file in files:
        if file == main or "upstream" in files[file]:  # skips long lists of addresses or redirects
            read(file, None, 0)
    return found


def _directive(upstream: Upstream, file: str, statement: Statement) -> None:
    if statement.name == "server" and statement.closes == ";" and len(statement.words) > 1:
        upstream.servers.append(ServerLine(file, statement.words, statement.end))
    elif statement.name in PINNING:
        upstream.sticky = True
        if statement.name in HASHING:
            upstream.hashed_by = statement.name


def statements(file: str, text: str) -> Iterator[Statement]:
    """Every directive and every end of a block. Raises ParseError."""
    words: list[Word] = []
    at = 0
    while (at := _next(text, at)) < len(text):
        if text[at] not in ";{}":
            word, end = _word(file, text, at)
            words.append((word, at, end))
            at = end
            continue
        at += 1
        yield Statement(tuple(words), at, text[at - 1])
        if text[at - 1] == "{" and words and words[0][0].endswith("_by_lua_block"):
            at = _balanced(text, at)  # code in another language; only its braces are parsed
        words = []


def _next(text: str, at: int) -> int:
    """The position of the next word or mark after blanks and comments."""
    while at < len(text):
        if text[at] == "#":
            end = text.find("\n", at)
            at = len(text) if end < 0 else end
        elif not text[at].isspace():
            break
        else:
            at += 1
    return at


def _word(file: str, text: str, at: int) -> tuple[str, int]:
    start, quote = at, text[at] if text[at] in "'\"" else ""
    at += bool(quote)
    while at < len(text):
        letter = text[at]
        if letter == "\\":
            at += 1
        elif quote and letter == quote:
            return text[start + 1 : at], at + 1
        elif letter == "$" and text[at + 1 : at + 2] == "{":
            at = max(at, text.find("}", at))
        elif not quote and (letter.isspace() or letter in ";{}"):
            return text[start:at], at
        at += 1
    if quote:
        raise ParseError(f"{file}: unclosed quote in line {text.count(chr(10), 0, start) + 1}")
    return text[start:], len(text)


def _balanced(text: str, at: int) -> int:
    """The position of the brace that ends a block of Lua, whose strings and comments may contain braces."""
    level = 1
    for found in LUA.finditer(text, at):
        level += {"{": 1, "}": -1}.get(found[0], 0)
        if not level:
            return found.start()
    return len(text)
