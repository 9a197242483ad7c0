"""Where a read of a log has ended, by the content of the log.

An offset would not do: a rule for sudo, a container and a site's command can only print the last lines. The content
is also the same after every kind of rotation.
"""

import hashlib
import re
from collections.abc import Sequence

import msgspec

from console.api import Immutable

TIME_PATTERN = re.compile(r"\d\d:\d\d:\d\d")


class Position(Immutable, kw_only=True):
    """An anchor, which is the first line with a certain text, and the number of lines that were read from it on."""

    anchor_digest: str = ""
    line_count: int = 0
    overlap_bytes: int = 0
    """The size of those lines."""
    file_identity: str = ""
    """The `LogFile.identity`, which changes when the file is rotated."""
    file_bytes: int = 0
    modified_s: float = 0.0

    @classmethod
    def decode(cls, text: str) -> Position | None:
        try:
            return msgspec.json.decode(text, type=cls)
        except msgspec.DecodeError:
            return None

    def encode(self) -> str:
        return msgspec.json.encode(self).decode()

    def count_known_lines(self, lines: Sequence[str]) -> int:
        """How many of the first lines were read before; 0 if the anchor is not among them."""
        ends = (index + self.line_count for index, line in enumerate(lines) if _hash(line) == self.anchor_digest)
        return next(ends, 0)


def find_end(lines: Sequence[str]) -> Position:
    """Return the position after the last of these lines.

    The anchor has a time if any line has one, because a line such as `#1 {main}` also occurs in earlier entries.
    """
    distinct = list(dict.fromkeys(lines))
    if not distinct:
        return Position()
    anchor = next(filter(TIME_PATTERN.search, reversed(distinct)), distinct[-1])
    overlap = lines[lines.index(anchor) :]
    return Position(anchor_digest=_hash(anchor), line_count=len(overlap), overlap_bytes=count_bytes(overlap))


def count_bytes(lines: Sequence[str]) -> int:
    return sum(len(line.encode(errors="replace")) + 1 for line in lines)


def _hash(line: str) -> str:
    return hashlib.blake2b(line.encode(errors="replace"), digest_size=8).hexdigest()
