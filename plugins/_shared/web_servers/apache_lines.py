"""The lines of Apache's configuration, in the order in which it reads them."""

import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import PurePosixPath
from posixpath import join

WORD_PATTERN = re.compile(r""""((?:\\.|[^"\\])*)"|'([^']*)'|([^\s>]+)""")


def expand_includes(texts: Mapping[str, str], root: str) -> Iterator[list[str]]:
    """The words of each line, with those of included files and folders in their place. The main file is the first."""
    return _expand(texts, root, next(iter(texts)), ())


def _expand(texts: Mapping[str, str], root: str, file: str, parents: Sequence[str]) -> Iterator[list[str]]:
    for line in texts[file].splitlines():
        directive, *values = map("".join, WORD_PATTERN.findall(line))
        if directive.lower() not in ("include", "includeoptional") or not values or "$" in values[0]:
            yield [directive.lower(), *values]
            continue
        for other in sorted(texts.keys() - {file, *parents}):
            path = PurePosixPath(other)
            if any(each.match(join(root, values[0])) for each in (path, *path.parents)):
                yield from _expand(texts, root, other, (*parents, file))
