"""The upstream blocks of nginx's configuration, with the position of each server line in its file."""

import re
from collections.abc import Mapping
from pathlib import PurePosixPath

import msgspec

from console.api import Admin, Immutable, parse_digits
from plugins._shared.web_servers.nginx_statements import (
    MAX_INCLUDE_DEPTH,
    SPACE_OR_COMMENT_PATTERN,
    ParseError,
    Statement,
    Token,
    parse_statements,
)

DUMP_FILE_HEADER_PREFIX = "# configuration file "
"""Begins the line that `nginx -T` writes before each file."""
HASH_DIRECTIVES = frozenset({"ip_hash", "hash"})
"""Directives that choose a client's server by a hash, and move the client when that server is drained."""
STICKY_DIRECTIVES = HASH_DIRECTIVES | {"sticky"}
"""Directives that send a client to the same server again."""
STATE_PARAMETERS = frozenset({"down", "drain"})
"""Parameters that keep new clients away from a server."""
DEFAULT_PORT = 80
HTTPS_PORT = 443
DEFAULT_FAIL_TIMEOUT = "10s"
TIME_PART_PATTERN = re.compile(r"([0-9]{1,19})([yMwdhms]?)")
SECONDS_PER_UNIT = {"y": 365 * 86400, "M": 30 * 86400, "w": 7 * 86400, "d": 86400, "h": 3600, "m": 60, "s": 1, "": 1}


class ServerLine(Immutable):
    """One `server` of an upstream."""

    file: str
    words: tuple[Token, ...]
    end_offset: int
    """The position after its semicolon."""

    @property
    def start_offset(self) -> int:
        """Its position in the file."""
        return self.words[0][1]

    @property
    def address(self) -> str:
        """host:port; port 80 if none is written."""
        text = self.words[1][0]
        if text.startswith("unix:") or parse_digits(text.rpartition(":")[2]) is not None:
            return text
        return f"{text}:{DEFAULT_PORT}"

    @property
    def is_down(self) -> bool:
        """It gets no requests."""
        return "down" in self._parameters

    @property
    def admin_state(self) -> Admin:
        """With `drain`, it gets only requests of clients that `sticky` has bound to it."""
        if self.is_down:
            return Admin.MAINT
        return Admin.DRAIN if "drain" in self._parameters else Admin.READY

    @property
    def is_backup(self) -> bool:
        """It gets requests when all regular servers are unavailable."""
        return "backup" in self._parameters

    @property
    def weight(self) -> int:
        return self._get_int("weight") or 1

    @property
    def max_connections(self) -> int | None:
        """None: no limit."""
        return self._get_int("max_conns") or None

    @property
    def fail_timeout_s(self) -> int | None:
        """For how long it is skipped after failed connections; None if these are not counted."""
        if self._get_int("max_fails") == 0:
            return None
        parts = TIME_PART_PATTERN.findall(self._get_value("fail_timeout") or DEFAULT_FAIL_TIMEOUT)
        return sum(int(amount) * SECONDS_PER_UNIT[unit] for amount, unit in parts)

    @property
    def options(self) -> str:
        """Its other parameters, as they are written."""
        return " ".join(
            word for word in self._parameters if word not in STATE_PARAMETERS and not word.startswith("weight=")
        )

    @property
    def _parameters(self) -> list[str]:
        return [word for word, _, _ in self.words[2:]]

    def _get_int(self, name: str) -> int | None:
        return parse_digits(self._get_value(name))

    def _get_value(self, name: str) -> str:
        values = [word.partition("=")[2] for word in self._parameters if word.startswith(f"{name}=")]
        return values[-1] if values else ""


class Upstream(msgspec.Struct):
    """One `upstream` block."""

    name: str
    servers: list[ServerLine] = []
    files: list[str] = []
    """The files that contain it."""
    sticky: bool = False
    hash_directive: str = ""
    """`ip_hash` or `hash`, where one of them chooses the server."""
    has_consistent_hash: bool = False


def split_config_dump(dump: str) -> dict[str, str]:
    """The files that `nginx -T` prints, the main one first. Raises ParseError."""
    files: dict[str, str] = {}
    name = ""
    lines = list[str]()
    for line in dump.split("\n"):
        if line.startswith(DUMP_FILE_HEADER_PREFIX) and line.endswith(":"):
            if name:
                files[name] = "\n".join(lines)
            name = line.removeprefix(DUMP_FILE_HEADER_PREFIX)[:-1]
            lines = []
        else:
            lines.append(line)
    if not name:
        raise ParseError("nginx -T printed no configuration file")
    return {**files, name: "\n".join(lines)}


def parse_upstreams(files: Mapping[str, str]) -> dict[str, Upstream]:
    """Every upstream block with its servers, also those in included files. Raises ParseError."""
    main = next(iter(files))
    folder = PurePosixPath(main).parent
    upstreams: dict[str, Upstream] = {}

    def read(file: str, parent: Upstream | None, depth: int) -> None:
        upstream = parent
        level = 0
        for statement in parse_statements(file, files[file]):
            level += {"{": 1, "}": -1}.get(statement.terminator, 0)
            if upstream is None:
                if statement.terminator == "{" and statement.name == "upstream" and len(statement.words) > 1:
                    name = statement.words[1][0]
                    level = 0
                    upstream = upstreams.setdefault(name, Upstream(name))
                    upstream.files.append(file)
            elif statement.terminator == "}" and level < 0:
                upstream = None
            elif statement.include_pattern and depth < MAX_INCLUDE_DEPTH:
                pattern = str(folder / statement.include_pattern)
                for included in sorted(name for name in files if PurePosixPath(name).match(pattern)):
                    upstream.files.append(included)
                    read(included, upstream, depth + 1)
            else:
                _apply_directive(upstream, file, statement)

    for file in files:
        if file == main or "upstream" in files[file]:  # skips long lists of addresses or redirects
            read(file, None, 0)
    return upstreams


def _apply_directive(upstream: Upstream, file: str, statement: Statement) -> None:
    if statement.name == "server" and statement.terminator == ";" and len(statement.words) > 1:
        upstream.servers.append(ServerLine(file, statement.words, statement.end_offset))
    elif statement.name in STICKY_DIRECTIVES:
        upstream.sticky = True
        if statement.name in HASH_DIRECTIVES:
            upstream.hash_directive = statement.name
            upstream.has_consistent_hash = statement.words[-1][0] == "consistent"


def check_syntax(file: str, text: str) -> None:
    """Raises ParseError where nginx rejects the file and servers would be overlooked, as in a template."""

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
