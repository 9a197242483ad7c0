"""The output of `journalctl -o json`, and the lines of systemd itself."""

import json
import re
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta

from console.api import LogEntry

from .levels import LEVEL_BY_PRIORITY, guess_level
from .prefixes import name_source
from .records import Format, Line, Record
from .times import PLAUSIBLE_YEARS

EPOCH = datetime.fromtimestamp(0, UTC)
OMITTED_MESSAGE = "(a message that journalctl prints only with --all)"
UNIT_STATE_PATTERN = re.compile(
    r"(?:Starting|Started|Stopping|Stopped|Reloading|Reloaded|Finished) |Failed to start |Reload failed "
    r"|\S++ (?:\w++ process exited|Failed with result|Scheduled restart|Start request|Deactivated|Consumed|Killing)"
)


def list_journal_lines(text: str, source: str) -> Iterator[Line]:
    """Yield the line of each JSON record. What is not a complete record, such as a hint of journalctl, is left out."""
    for row in text.split("\n"):
        try:
            fields = json.loads(row)
            at = EPOCH + timedelta(microseconds=int(fields["__REALTIME_TIMESTAMP"]))
            message = OMITTED_MESSAGE if fields["MESSAGE"] is None else _decode(fields["MESSAGE"])
            program = "kernel" if fields.get("_TRANSPORT") == "kernel" else _decode(fields.get("SYSLOG_IDENTIFIER"))
            level = LEVEL_BY_PRIORITY[int(_decode(fields.get("PRIORITY")) or 6)]
            process = _decode(fields.get("_PID"))
        except ValueError, LookupError, TypeError, OverflowError, RecursionError:
            continue
        if at.year in PLAUSIBLE_YEARS:
            yield Line(message.rstrip(), name_source(program) or source, at, level, process)


def _decode(value: object) -> str:
    """Return a field of the journal as text.

    A field is a text, a list of bytes if it is not printable, or a list of its values if it is repeated.
    """
    if isinstance(value, list) and value:
        return bytes(value).decode(errors="backslashreplace") if isinstance(value[0], int) else _decode(value[0])
    return "" if value is None else str(value)


def _parse_systemd(record: Record) -> Iterator[LogEntry]:
    message = record.summary
    is_routine = bool(UNIT_STATE_PATTERN.match(message))
    yield record.make_entry(guess_level(message, record.first.level), message, is_routine=is_routine)


SYSTEMD = Format(re.compile(""), _parse_systemd)
