"""The line format of Monolog, which Symfony and Laravel use: `[TIME] CHANNEL.LEVEL: TEXT CONTEXT EXTRA`."""

import re
from collections.abc import Iterator

from console.api import Level, LogEntry

from .exceptions import LoggedException, add_exceptions
from .levels import parse_level
from .records import Format, Record
from .times import ISO_TIME

HEAD_PATTERN = re.compile(rf"\[(?P<time>{ISO_TIME})\] (?>(?:[\w-]++\.)+)(?P<level>[A-Z]++): ")
CONTEXT_PATTERN = re.compile(r' (?:\{"|\["|\[\{|\[\](?= |$))')
EXCEPTION = r'\[object\] \(([\w\\]++)\(code: -?\w++\): ((?>(?:(?!\\n\[previous exception\])(?:\\.|[^"\n]))*))'
EXCEPTION_PATTERN = re.compile(f'"exception":"{EXCEPTION}')
CAUSE_PATTERN = re.compile(rf"\[previous exception\] {EXCEPTION}")
PLACE_PATTERN = re.compile(r" at ([^\s:]++:\d++)[),]")
ESCAPE_PATTERN = re.compile(r'\\(["\\/])')


def parse_message(level_name: str, text: str) -> tuple[Level, str]:
    """Return the level and the message of an entry. Of its context, only the exception is used."""
    message = CONTEXT_PATTERN.split(text.partition("\n")[0], maxsplit=1)[0]
    if exception := EXCEPTION_PATTERN.search(text):
        causes = CAUSE_PATTERN.finditer(text, exception.start())
        message = add_exceptions(message, [_read_exception(found) for found in (exception, *causes)])
    return parse_level(level_name), message


def _read_exception(found: re.Match[str]) -> LoggedException:
    reason, *rest = PLACE_PATTERN.split(ESCAPE_PATTERN.sub(r"\1", found[2]), maxsplit=1)
    return LoggedException(found[1], reason, rest[0] if rest else "")


def _parse(record: Record) -> Iterator[LogEntry]:
    level, message = parse_message(record.head["level"], record.body)
    frames = [line for line in record.lines[1:] if line.startswith("#")]
    context = " {***}" if '{"' in record.summary else ""
    yield record.make_entry(level, message, text="\n".join([record.head.group() + message + context, *frames]))


LINE = Format(HEAD_PATTERN, _parse, is_multiline=True)
