"""Turns the text of a log into entries. A parser knows a format, and never a particular error.

Each line loses the prefix of its log service. The lines are then joined to records, and the format that matches the
first line of a record parses it. The entries are not masked yet, apart from what only their format can recognize.
"""

from datetime import UTC, datetime, tzinfo

from console.api import LogEntry

from .assembly import parse_lines
from .journal import list_journal_lines
from .prefixes import remove_prefixes
from .times import HostClock


def parse_log(text: str, *, source: str, zone: tzinfo, now: datetime) -> list[LogEntry]:
    """The entries of a file or of a command's output, by the host's clock. `source` is for lines that name none."""
    clock = HostClock(zone, now)
    return parse_lines((remove_prefixes(line.rstrip("\r"), source, clock) for line in text.split("\n")), clock)


def parse_journal(text: str, *, source: str) -> list[LogEntry]:
    """The entries in the output of `journalctl -o json`, by the host's clock."""
    return parse_lines(list_journal_lines(text, source), HostClock(UTC, datetime.now(UTC)))
