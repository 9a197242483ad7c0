"""Reads from nginx.conf the addresses at which clients send HTTP requests."""

import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import PurePosixPath

from console.cluster.identity import split
from console.cluster.text import whole
from console.ports.protocols.written import WrittenFrontend
from plugins.nginx.upstreams import DEFAULT_PORT, INCLUDES_DEEP, Statement, statements

EXACT_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9.-]*")
"""Not `_`, a wildcard, a regular expression or a variable."""


def find_frontends(texts: Mapping[str, str]) -> Iterator[WrittenFrontend]:
    """The `listen` addresses of HTTP servers that forward requests; the main file is first. Raises ParseError."""
    blocks: list[str] = []
    directives: list[list[str]] = []
    for statement in _expand(texts, next(iter(texts)), set(), 0):
        if statement.closes == "{":
            blocks.append(statement.name)
        elif statement.closes == ";" and statement.words and "server" in blocks:
            directives.append([word for word, _, _ in statement.words])
        elif statement.closes == "}" and blocks and blocks.pop() == "server":
            if blocks in ([], ["http"]):
                yield from _read_server(directives)
            directives = []


def _expand(texts: Mapping[str, str], file: str, seen: set[str], depth: int) -> Iterator[Statement]:
    """The statements of a file with those of its included files, each file once for a `server` block."""
    folder = PurePosixPath(next(iter(texts))).parent
    seen.add(file)
    included = seen
    for statement in statements(file, texts[file]):
        yield statement
        if statement.name == "server" and statement.closes == "{":
            included = set(seen)
        if statement.name == "include" and len(statement.words) > 1 and statement.words[1][0] and depth < INCLUDES_DEEP:
            pattern = str(folder / statement.words[1][0])
            for name in texts:
                if name not in included and PurePosixPath(name).match(pattern):
                    yield from _expand(texts, name, included, depth + 1)


def _read_server(directives: Sequence[list[str]]) -> Iterator[WrittenFrontend]:
    if not any(words[0].endswith("_pass") for words in directives):
        return
    names = (name.removeprefix(".") for words in directives if words[0] == "server_name" for name in words[1:])
    name = next(filter(EXACT_NAME.fullmatch, names), "")
    listens = [words[1:] for words in directives if words[0] == "listen" and len(words) > 1]
    for address, *options in listens or [["*"]]:
        if not address.startswith("unix:") and not {"quic", "proxy_protocol"} & set(options):
            host, port = split(f":{address}" if whole(address) else address)
            yield WrittenFrontend(address=host, port=port or DEFAULT_PORT, tls="ssl" in options, host=name)
