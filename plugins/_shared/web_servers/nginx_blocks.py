"""The one reader of nginx's configuration: its blocks with their included files, and the directives that forward.

It gets the texts by path, the main file first. Where they come from does not matter: `nginx -T`, or the files.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from pathlib import PurePosixPath
from posixpath import normpath

import msgspec

from plugins._shared.web_servers.nginx_statements import Statement, parse_statements

MAX_INCLUDE_DEPTH = 10
ANY_TEXT_PATTERN = re.compile("")


class Block(msgspec.Struct):
    """A block of the configuration, such as `server` or `location`."""

    name: str = ""
    parent: Block | None = None
    argument: str = ""
    """Its last word, such as the path of a location."""
    directives: list[list[str]] = []
    statements: list[Statement] = []
    """The same directives, with their positions."""
    files: list[str] = []
    """The file that opens it, and those that it includes."""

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


def list_blocks(texts: Mapping[str, str], relevant: re.Pattern[str] = ANY_TEXT_PATTERN) -> list[Block]:
    """All blocks in the order in which nginx reads them; the first is the main file. Raises ParseError.

    Outside of an `upstream`, only files whose text has `relevant` are parsed. That skips long lists of addresses.
    """
    reader = _BlockReader(texts, relevant)
    for file in texts:  # nginx has loaded them all, also if the `include` of one is not understood
        if file not in reader.reached:
            reader.read(file, reader.blocks[0], ())
    return reader.blocks


def resolve_include(main: str, pattern: str) -> str:
    """Return the files that an `include` names. A relative path begins at the folder of the main file."""
    return str(PurePosixPath(main).parent / pattern)


def list_passes(blocks: Sequence[Block]) -> Iterator[Pass]:
    for block in blocks:
        for name, *arguments in block.directives:
            if name.endswith("_pass") and arguments:
                yield Pass(name, arguments[0], block)


class _BlockReader:
    """Follows the includes of one configuration. It parses each file once, however many blocks include it."""

    def __init__(self, texts: Mapping[str, str], relevant: re.Pattern[str]) -> None:
        self._texts = texts
        self._main = next(iter(texts))
        self._parse = cache(lambda file: list(parse_statements(file, texts[file])))
        self._is_relevant = cache(lambda file: file == self._main or relevant.search(texts[file]) is not None)
        self._match = cache(self._list_matching_files)
        self.blocks = [Block(files=[self._main])]
        self.reached: set[str] = set()

    def read(self, file: str, block: Block, including: tuple[str, ...]) -> None:
        """Add the directives of a file to a block. `including` are the files that have led to it."""
        self.reached.add(file)
        if block.name != "upstream" and not self._is_relevant(file):
            return
        for statement in self._parse(file):
            if statement.terminator == "{":
                argument = statement.words[-1][0] if statement.words else ""
                block = Block(statement.name, block, argument, files=[file])
                self.blocks.append(block)
            elif statement.terminator == "}":
                block = block.parent or block
            elif statement.words:
                block.statements.append(statement)
                block.directives.append([word for word, _, _ in statement.words])
            if statement.include_pattern and len(including) < MAX_INCLUDE_DEPTH:
                self._include(statement.include_pattern, block, (*including, file))

    def _include(self, pattern: str, block: Block, including: tuple[str, ...]) -> None:
        for file in self._match(pattern):
            if file not in including and file not in block.files:
                block.files.append(file)
                self.read(file, block, including)

    def _list_matching_files(self, pattern: str) -> list[str]:
        full_pattern = normpath(resolve_include(self._main, pattern))
        return sorted(file for file in self._texts if PurePosixPath(normpath(file)).full_match(full_pattern))
