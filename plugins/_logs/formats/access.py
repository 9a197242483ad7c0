"""The common access log of web servers, which a container prints between its errors."""

import re
from collections.abc import Iterator

from console.api import LogEntry

from .records import Format, Record
from .times import DAY_FIRST_TIME

HEAD_PATTERN = re.compile(
    rf'\S++ - [^\["]{{0,200}}?\[?(?P<time>{DAY_FIRST_TIME} [+-]\d{{4}})\]? '
    r'"(?P<request>(?>(?:\\.|[^"])*))" (?P<status>\d{3})'
)


def _parse(record: Record) -> Iterator[LogEntry]:
    """Yield the entry of one request. Only the status decides the level, because the client writes most of the line."""
    status = record.head["status"]
    request = record.head["request"].partition("?")[0].partition(" HTTP/")[0]
    is_failure = status.startswith("5")
    yield record.make_entry(
        "warning" if is_failure else "info", f"HTTP {status}", code=status, request=request, is_routine=True
    )


REQUEST = Format(HEAD_PATTERN, _parse)
