"""The kernel's messages, from the journal, syslog or dmesg."""

import re
from collections.abc import Iterator

from console.api import LogEntry

from .levels import LEVEL_BY_PRIORITY, guess_level
from .records import Format, Line, Record

HEAD_PATTERN = re.compile(r"(?:<(?P<priority>[0-7])>)?(?:\[ *+\d++\.\d++\] )?")
DUMP_START_PATTERN = re.compile(HEAD_PATTERN.pattern + r"(?:CPU: \d|Call Trace:|Mem-Info:)")
COUNTERS_PATTERN = re.compile(r",? [a-z-]++:\d++kB.*")


def _parse(record: Record) -> Iterator[LogEntry]:
    priority = record.head["priority"]
    stated = LEVEL_BY_PRIORITY[int(priority)] if priority else record.first.level
    yield record.make_entry(guess_level(record.summary, stated), COUNTERS_PATTERN.sub("", record.summary))


def _is_dump(record: Record, line: Line) -> bool:
    """Whether a line belongs to the stack, registers and memory that follow a message as dozens of warnings."""
    is_in_dump = len(record.lines) > 1 and line.level == "warning" and guess_level(line.text) == "info"
    return is_in_dump or bool(DUMP_START_PATTERN.match(line.text))


MESSAGE = Format(HEAD_PATTERN, _parse, is_continued_by=_is_dump)
