"""The upstream blocks of nginx's configuration, with the position of each server line in its file."""

import re
from collections import defaultdict
from collections.abc import Collection, Mapping
from itertools import groupby

import msgspec

from console.api import Admin, Immutable, Reason, ReasonCode, parse_digits
from plugins._shared.host.managing_tools import find_managing_tool
from plugins._shared.web_servers.nginx_blocks import list_blocks
from plugins._shared.web_servers.nginx_statements import Statement, Token

RELEVANT_FILE_PATTERN = re.compile("upstream|include")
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
        """The position of the statement in the file."""
        return self.words[0][1]

    @property
    def address(self) -> str:
        """The server's address as `host:port`, with port 80 if none is written."""
        text = self.words[1][0]
        if text.startswith("unix:") or parse_digits(text.rpartition(":")[2]) is not None:
            return text
        return f"{text}:{DEFAULT_PORT}"

    @property
    def text(self) -> str:
        """The statement, with single spaces between its words."""
        return f"{' '.join(word for word, _, _ in self.words)};"

    @property
    def is_down(self) -> bool:
        """Whether it is marked `down`, and so gets no requests."""
        return "down" in self._parameters

    @property
    def admin_state(self) -> Admin:
        """The server's state. With `drain`, it gets only requests of clients that `sticky` has bound to it."""
        if self.is_down:
            return Admin.MAINT
        return Admin.DRAIN if "drain" in self._parameters else Admin.READY

    @property
    def is_backup(self) -> bool:
        """Whether it gets requests only when all regular servers are unavailable."""
        return "backup" in self._parameters

    @property
    def weight(self) -> int:
        return self._get_int("weight") or 1

    @property
    def max_connections(self) -> int | None:
        """The server's `max_conns`, or None for no limit."""
        return self._get_int("max_conns") or None

    @property
    def fail_timeout_s(self) -> int | None:
        """The seconds for which the server is skipped after failed connections; None if these are not counted."""
        if self._get_int("max_fails") == 0:
            return None
        parts = TIME_PART_PATTERN.findall(self._get_value("fail_timeout") or DEFAULT_FAIL_TIMEOUT)
        return sum(int(amount) * SECONDS_PER_UNIT[unit] for amount, unit in parts)

    @property
    def options(self) -> str:
        """The parameters other than state and weight, as they are written."""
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
    shares_lines_with: list[str] = []
    """The other upstreams that include a file with its servers, so that one edit changes them too."""


def parse_upstreams(files: Mapping[str, str]) -> dict[str, Upstream]:
    """Every upstream block with its servers, also those in included files. Raises ParseError."""
    upstreams: dict[str, Upstream] = {}
    for block in list_blocks(files, RELEVANT_FILE_PATTERN):
        if block.name == "upstream":
            upstream = upstreams.setdefault(block.argument, Upstream(block.argument))
            upstream.files += block.files
            for statement in block.statements:
                _apply_directive(upstream, statement)
    _note_shared_lines(upstreams.values())
    return upstreams


def _note_shared_lines(upstreams: Collection[Upstream]) -> None:
    names_by_line: defaultdict[ServerLine, set[str]] = defaultdict(set)
    for upstream in upstreams:
        for line in upstream.servers:
            names_by_line[line].add(upstream.name)
    for upstream in upstreams:
        names = {name for line in upstream.servers for name in names_by_line[line]}
        upstream.shares_lines_with = sorted(names - {upstream.name})


def _apply_directive(upstream: Upstream, statement: Statement) -> None:
    if statement.name == "server" and len(statement.words) > 1:
        upstream.servers.append(ServerLine(statement.file, statement.words, statement.end_offset))
    elif statement.name in STICKY_DIRECTIVES:
        upstream.sticky = True
        if statement.name in HASH_DIRECTIVES:
            upstream.hash_directive = statement.name
            upstream.has_consistent_hash = statement.words[-1][0] == "consistent"


def explain_managed_file(files: Mapping[str, str], upstream: Upstream) -> str | None:
    """Why its servers are left to the tool that writes them, with the way on; None if they may be edited."""
    for file, group in groupby(upstream.servers, lambda line: line.file):
        lines = list(group)
        first, last = (files[file].count("\n", 0, line.start_offset) + 1 for line in (lines[0], lines[-1]))
        if tool := find_managing_tool(files[file], first, last):
            fix = f"move the servers of {upstream.name} to an included file that {tool} creates only if it is missing"
            return Reason(f"{tool} manages {file}, so it is not edited", ReasonCode.CONFIGURATION, fix=fix)
    return None
