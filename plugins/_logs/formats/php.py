"""PHP's own messages: in its own file, on stderr, and inside the entry of a web server."""

import re
from collections.abc import Iterator

from console.api import Level, LogEntry

from . import json_lines, monolog
from .exceptions import format_exception
from .general import split_level
from .records import Format, Record
from .times import DAY_FIRST_TIME

SOURCE = "PHP"
LEVEL_BY_KIND: dict[str, Level] = {
    "Fatal error": "fatal",
    "Parse error": "fatal",
    "Recoverable fatal error": "error",
    "Warning": "warning",
    "Notice": "warning",  # a failed write to a full disk is only a notice
    "Deprecated": "info",
    "Strict Standards": "info",
}
KIND_PATTERN = re.compile(rf"PHP ({'|'.join(LEVEL_BY_KIND)}): *+")
HEAD_PATTERN = re.compile(
    rf"\[(?P<time>{DAY_FIRST_TIME} [\w/+:-]{{1,40}})\] |(?:NOTICE: )?PHP message: |(?={KIND_PATTERN.pattern})"
)
SEPARATOR_PATTERN = re.compile(r"(?:; )?PHP message: ")
EXCEPTION_PATTERN = re.compile(r"Uncaught ([\w\\]++)(?:: |$)")
PLACE_PATTERN = re.compile(r" in (\S+?)(?::| on line )(\d++)$")
REST_PATTERN = re.compile(r"(?m)^#\d++ |on line \d++$")
NO_MESSAGE_PATTERN = re.compile(r"PHP Stack trace:|PHP ++\d++\. |P?H?P?(?: [A-Z][a-z]*+(?: [a-z]*+)?)?$")
"""A frame from Xdebug, or a message that was cut before the end of its kind."""
MAX_CONTEXT_LENGTH = 1000


def parse_stderr(record: Record, output: str, *, context: str = "", request: str = "") -> Iterator[LogEntry]:
    """Yield one entry for each PHP message of a request, so that a steady notice cannot hide a new exception."""
    first, *messages = SEPARATOR_PATTERN.split(output)
    if exception := EXCEPTION_PATTERN.search(first):
        messages.insert(0, f"PHP Fatal error:  {first[exception.start() :]}")
    elif first.strip() and (messages or REST_PATTERN.search(first)):
        # The output was split, perhaps inside a secret, so the first line of its rest is not shown.
        frames = first.partition("\n")[2]
        yield record.make_entry("info", "(the rest of a message)", source=SOURCE, text=f"…\n{frames}", request=request)
    elif first.strip():
        messages = [first]
    for output_part in filter(None, map(str.strip, messages)):
        level, message = _parse_message(output_part)
        text = f"{record.head.group()}{output_part}\n{context[:MAX_CONTEXT_LENGTH]}".rstrip()
        yield record.make_entry(level, message, source=SOURCE, text=text, request=request)


def _parse_message(text: str) -> tuple[Level, str]:
    """Return the level and the short text of one message.

    Of a chain of exceptions, PHP prints the original cause first.
    """
    kind = KIND_PATTERN.match(text)
    if not kind:
        return _parse_application_message(text)
    message = text[kind.end() :].partition("\nStack trace:")[0]
    place = ""
    if found := PLACE_PATTERN.search(message):
        place = f"{found[1]}:{found[2]}"
        message = message[: found.start()]
    if exception := EXCEPTION_PATTERN.match(message):
        return LEVEL_BY_KIND[kind[1]], format_exception(exception[1], message[exception.end() :], place)
    return LEVEL_BY_KIND[kind[1]], format_exception("", message, place)


def _parse_application_message(text: str) -> tuple[Level, str]:
    """Return level and text of what an application has passed to `error_log()`: a warning, unless it states a level."""
    if NO_MESSAGE_PATTERN.match(text):
        return "info", text
    if head := monolog.HEAD_PATTERN.match(text):
        return monolog.parse_message(head["level"], text[head.end() :])
    if fields := json_lines.decode(text):
        return json_lines.parse_message(fields)
    level, message = split_level(text.partition("\n")[0])
    return level or "warning", message


def _parse(record: Record) -> Iterator[LogEntry]:
    yield record.make_entry(*_parse_message(record.body), source=SOURCE)


MESSAGE = Format(HEAD_PATTERN, _parse, is_multiline=True)
