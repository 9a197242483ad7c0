"""The error log of nginx, and what it prints when it starts."""

import re
from collections.abc import Iterator
from urllib.parse import unquote

from console.api import LogEntry

from .levels import parse_level
from .php import parse_stderr
from .records import Format, Line, Record

HEAD_PATTERN = re.compile(
    r"(?:(?P<time>\d{4}/\d\d/\d\d \d\d:\d\d:\d\d)|nginx:) \[(?P<level>[a-z]++)\] "
    r"(?:\d++#\d++: )?(?P<connection>\*\d++ )?"
)
CONTEXT_START = ", client: "
CONTEXT_PATTERN = re.compile(
    r'(?P<client>[^\s,]++), server: [^\s,]*+(?:, request: "(?P<method>[A-Z]++) (?P<path>[^\s?]++)\S*+ HTTP/[\d.]++")?'
    r'(?:, subrequest: "[^"]*+")?(?:, upstream: "(?:\w++://)?(?P<upstream>unix:[^:"]++|[^/"]++))?'
)
"""The fields after a message. They match only in this order, so that the Host and the referrer cannot add one."""
STDERR_START = 'FastCGI sent in stderr: "'
STDERR_END_PATTERN = re.compile(r'"(?: while [a-z ]*+)?$')
CUT_ENTRY_BYTES = 2040
"""The size from which an entry may have been cut. nginx cuts at 2,048 bytes."""


def _parse(record: Record) -> Iterator[LogEntry]:
    message, separator, context = record.body.partition(CONTEXT_START)
    # Of two contexts, a client has written one.
    found = None if CONTEXT_START in context else CONTEXT_PATTERN.match(context)
    fields = found.groupdict("") if found else {}
    path = fields.get("path", "")
    request = f"{fields['method']} {path}" if path else ""
    if message.startswith(STDERR_START):
        output = STDERR_END_PATTERN.sub("", message.removeprefix(STDERR_START))
        yield from parse_stderr(record, output, context=(separator + context).lstrip(", "), request=request)
        return
    if len(path) > 1:  # otherwise every path that a scanner tries would be a new error
        message = message.replace(f'{unquote(path)}"', '/…"')
    if not record.head["connection"]:  # the following lines are those of other programs
        message = message.partition("\n")[0]
    if message.startswith("connect()"):
        message = message.partition(" while ")[0]
    level = parse_level(record.head["level"])
    yield record.make_entry(
        level,
        message,
        source="nginx",
        peer=fields.get("upstream", ""),
        request=request,
        client=fields.get("client", ""),
    )


def _is_inside_quotation(record: Record, line: Line) -> bool:
    """Whether a line continues an open quotation of this record.

    nginx quotes the decoded path, in which a client can put a line break and the head of an entry.
    """
    if not record.head["connection"] or CONTEXT_START in record.lines[-1] or record.summary.startswith(STDERR_START):
        return False
    size = len("\n".join(record.lines).encode(errors="replace"))
    return record.lines[0].count('"') % 2 == 1 and size < CUT_ENTRY_BYTES


ERROR = Format(HEAD_PATTERN, _parse, is_multiline=True, is_continued_by=_is_inside_quotation)
