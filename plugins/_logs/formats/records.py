"""What the parsers of all formats receive and provide."""

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from console.api import Immutable, Level, LogEntry


class Line(Immutable):
    """A line without its prefix, and what the log service says about it."""

    text: str
    source: str
    at: datetime | None = None
    level: Level = "info"
    process: str = ""


@dataclass(slots=True)
class Record:
    """The lines that a program has written at once."""

    format: Format
    head: re.Match[str]
    first: Line
    lines: list[str]
    at: datetime
    has_time: bool
    """Whether the record has a time of its own. Otherwise, `at` is taken from a neighbour."""

    @property
    def body(self) -> str:
        """All lines, after the head of the first."""
        return "\n".join(self.lines)[self.head.end() :]

    @property
    def summary(self) -> str:
        """The first line after its head."""
        return self.lines[0][self.head.end() :]

    def make_entry(self, level: Level, message: str, *, source: str = "", text: str = "", **fields: Any) -> LogEntry:
        text = text or "\n".join(self.lines)
        source = source or self.first.source
        return LogEntry(at=self.at, level=level, source=source, message=message.strip() or text, text=text, **fields)


class Format(Immutable):
    """How the records of one format begin and end, and their parser."""

    head: re.Pattern[str]
    """Matches the beginning of a record. Its group `time`, if it has one, is the time stamp."""
    parse: Callable[[Record], Iterable[LogEntry]]
    is_multiline: bool = False
    """Whether a following line without a head belongs to the record, even if it is no stack frame."""
    is_continued_by: Callable[[Record, Line], bool] | None = None
    """Whether a line belongs to the record, even if it has a head."""
