"""The blocks of nginx's configuration with their included files, and the directives that forward requests."""

import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import PurePosixPath

import msgspec

from plugins._shared.web_servers.nginx_statements import MAX_INCLUDE_DEPTH, Statement, parse_statements


class Block(msgspec.Struct):
    """A block of the configuration, such as `server` or `location`."""

    name: str = ""
    parent: Block | None = None
    argument: str = ""
    """Its last word, such as the path of a location."""
    directives: list[list[str]] = []

    def walk_outwards(self) -> Iterator[Block]:
        block: Block | None = self
        while block:
            yield block
            block = block.parent

    @property
    def server(self) -> Block:
        """The `server` block around it."""
        return next((block for block in self.walk_outwards() if block.name == "server"), self)

    def is_inside(self, name: str) -> bool:
        return any(block.name == name for block in self.walk_outwards())

    def find_arguments(self, name: str) -> list[list[str]]:
        """The arguments of each directive with this name, from the nearest block that has one."""
        for block in self.walk_outwards():
            if arguments := [words[1:] for words in block.directives if words[0] == name and words[1:]]:
                return arguments
        return []

    def find_value(self, name: str) -> str:
        return next((arguments[0] for arguments in self.find_arguments(name)), "")


class Pass(msgspec.Struct):
    """A directive that forwards requests, such as `proxy_pass`."""

    directive: str
    target: str
    block: Block

    @property
    def scheme(self) -> str:
        return self.target.rpartition("://")[0]

    @property
    def pool(self) -> str:
        """An upstream or an address; empty if a variable selects it."""
        return re.split("[/$]", self.target.rpartition("://")[2])[0]


def list_blocks(texts: Mapping[str, str]) -> list[Block]:
    """All blocks in their order; the first is the main file."""
    blocks = [current := Block()]
    for statement in _expand(texts, next(iter(texts)), set(), 0):
        if statement.terminator == "{":
            argument = statement.words[-1][0] if statement.words else ""
            blocks.append(current := Block(statement.name, current, argument))
        elif statement.terminator == "}":
            current = current.parent or current
        elif statement.words:
            current.directives.append([word for word, _, _ in statement.words])
    return blocks


def list_passes(blocks: Sequence[Block]) -> Iterator[Pass]:
    for block in blocks:
        for name, *arguments in block.directives:
            if name.endswith("_pass") and arguments:
                yield Pass(name, arguments[0], block)


def _expand(texts: Mapping[str, str], file: str, seen: set[str], depth: int) -> Iterator[Statement]:
    """The statements of a file with those of its included files, each file once for a `server` block."""
    folder = PurePosixPath(next(iter(texts))).parent
    seen.add(file)
    included = seen
    for statement in parse_statements(file, texts[file]):
        yield statement
        if statement.name == "server" and statement.terminator == "{":
            included = set(seen)
        if statement.include_pattern and depth < MAX_INCLUDE_DEPTH:
            pattern = str(folder / statement.include_pattern)
            for name in texts:
                if name not in included and PurePosixPath(name).match(pattern):
                    yield from _expand(texts, name, included, depth + 1)
