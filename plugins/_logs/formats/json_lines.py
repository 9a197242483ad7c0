"""One JSON object for each line, as Monolog and most other logging libraries write it."""

import json
import re
from collections.abc import Iterator, Mapping
from datetime import datetime
from typing import Any

from console.api import Level, LogEntry

from .exceptions import LoggedException, add_exceptions
from .levels import guess_level, parse_level
from .records import Format, Line, Record
from .times import HostClock

TIME_KEYS = ("datetime", "time", "timestamp", "@timestamp", "ts")
CUT_MESSAGE_PATTERN = re.compile(r'\{"(?:message|msg)": ?"((?>(?:\\.|[^"])*))')


def decode(text: str) -> dict[str, Any]:
    """Return the fields of a JSON line. Of a line that was cut, return only a message at its beginning."""
    try:
        return dict(json.loads(text)) if text.startswith("{") else {}
    except ValueError, RecursionError:
        found = CUT_MESSAGE_PATTERN.match(text)
        return {"message": found[1]} if found else {}


def find_time(text: str, clock: HostClock) -> datetime | None:
    return clock.parse(_get_text(decode(text), *TIME_KEYS))


def parse_message(fields: Mapping[str, Any]) -> tuple[Level, str]:
    """Return the level and the message.

    Of the other fields, only an exception or an error is used, because they may contain data.
    """
    message = _get_text(fields, "message", "msg")
    match fields:
        case {"context": {"exception": {"class": str(), "message": str()} as exception}}:
            message = add_exceptions(message, list(_list_exceptions(exception)))
        case {"error": str(reason)} | {"err": {"message": str(reason)}} if reason not in message:
            message = f"{message}: {reason}" if message else reason
    level_name = _get_text(fields, "level_name", "level", "levelname", "severity")
    return parse_level(level_name) if level_name else guess_level(message), message


def _list_exceptions(exception: object) -> Iterator[LoggedException]:
    """The exception, and then each that it wraps."""
    while isinstance(exception, dict) and _get_text(exception, "class"):
        yield LoggedException(*(_get_text(exception, key) for key in ("class", "message", "file")))
        exception = exception.get("previous")


def _get_text(fields: Mapping[str, Any], *keys: str) -> str:
    return next((fields[key] for key in keys if isinstance(fields.get(key), str)), "")


def _parse(record: Record) -> Iterator[LogEntry]:
    fields = decode(record.lines[0] if _is_closed(record.lines[0]) else "".join(record.lines))
    level, message = parse_message(fields)
    words = (_get_text(fields, *TIME_KEYS), _get_text(fields, "channel", "logger"), message, "{***}")
    lines = [" ".join(filter(None, words))]
    match fields:
        case {"context": {"exception": {"trace": [*frames]}}}:
            lines += [frame for frame in frames if isinstance(frame, str)]
    yield record.make_entry(level, message, text="\n".join(lines))


def _is_closed(text: str) -> bool:
    if not text.rstrip().endswith("}"):
        return False
    try:
        json.loads(text)
    except ValueError, RecursionError:
        return False
    return True


def _is_rest(record: Record, line: Line) -> bool:
    """Whether a line is the rest of this record.

    PHP-FPM and log services split a long line. Only with a process ID is it known whose rest a line is.
    """
    return bool(line.process) and not _is_closed("".join(record.lines)) and not CUT_MESSAGE_PATTERN.match(line.text)


OBJECT = Format(re.compile(r'(?=\{")'), _parse, is_continued_by=_is_rest)
