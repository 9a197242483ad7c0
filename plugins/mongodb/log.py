"""The structured log of mongod (since 4.4): one JSON document a line."""

import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

import msgspec

from console.api import MALFORMED, Level, LogRecord, Rollback

LEVELS: Mapping[str, Level] = {"F": "fatal", "E": "error", "W": "warning", "I": "info"}
"""By MongoDB's severity; all others, D and D1 to D5, are for debugging."""
USEFUL = (
    *("durationMillis", "error", "errmsg", "codeName", "reason", "ns", "command", "planSummary"),
    *("docsExamined", "nreturned", "newState", "oldState", "primary", "term", "target", "syncSource", "remote"),
    *(
        "hostAndPort",
        "host",
        "user",
        "db",
        "client",
        "namespace",
        "index",
        "connectionCount",
        "address",
        "port",
        "signal",
        "exitCode",
        "type",
    ),
)
"""The attributes that explain a message, in this order; the others follow."""
NOISE = {
    *("uuid", "connectionId", "session", "opId", "lsid", "numYields", "reslen", "protocol", "locks", "storage"),
    *("queryHash", "planCacheKey", "queryShapeHash", "queryFramework", "cpuNanos", "flowControl", "workingMillis"),
    *("planCacheShapeHash", "writeConcern", "readConcern", "replanned", "isFromUserConnection", "appName"),
    *("isSpeculative", "isClusterMember", "uuidDisposition", "ident", "collectionIdent"),
}
"""Attributes that only the complete record shows."""
MOST = 6
"""Attributes shown of one record."""
LONGEST = 120
"""Characters shown of one value."""
ROLLBACK_SUMMARY = '"id":21612,'


class _Time(msgspec.Struct):
    at: datetime = msgspec.field(name="$date")


class _Line(msgspec.Struct):
    """One document of the log."""

    t: _Time
    s: str
    c: str
    msg: str
    attr: dict[str, Any] = {}


def log_record(text: str) -> LogRecord | None:
    """The record in a line, also behind the time and the host that a log service adds; None for any other line."""
    start = text.find("{")
    if start < 0:
        return None
    try:
        line = msgspec.json.decode(text[start:].encode(errors="replace"), type=_Line)
        at = line.t.at.astimezone(UTC)
    except (msgspec.MsgspecError, ValueError, OverflowError, RecursionError):
        return None
    details = "  ".join(_details(line.attr))
    component = "" if line.c == "-" else line.c
    return LogRecord(at=at, level=LEVELS.get(line.s, "debug"), component=component, message=line.msg, details=details)


def _details(attributes: Mapping[str, Any]) -> Iterator[str]:
    """`NAME=VALUE` of the most useful attributes."""
    known = [name for name in USEFUL if name in attributes]
    others = [name for name in attributes if name not in USEFUL and name not in NOISE]
    found = ((name, _value(name, attributes[name])) for name in (*known, *others))
    shown = [(name, value[:LONGEST]) for name, value in found if value]
    for name, value in shown[:MOST]:
        yield f"{value} ms" if name == "durationMillis" else f"{name}={value}"


def _value(name: str, value: Any) -> str:
    """A short text for a value; empty for one that only the complete record shows."""
    match value:
        case bool():
            return str(value).lower()
        case str() | int() | float():
            return str(value)
        case {"errmsg": str(says)}:
            return says
        case {"$date": at} | {"$oid": at} | {"$numberLong": at}:
            return str(at)
        case {**members} if name == "command" and members:
            verb, on = next(iter(members.items()))
            return f"{verb} {on}" if isinstance(on, str) else str(verb)
    return ""


def logged_rollback(lines: Sequence[str]) -> Rollback | None:
    """The latest rollback in these lines, if any."""
    for line in reversed(lines):
        if ROLLBACK_SUMMARY in line:
            with suppress(*MALFORMED):
                return _parse_rollback(line)
    return None


def _parse_rollback(line: str) -> Rollback:
    record = json.loads(line)
    summary = record["attr"]
    return Rollback(
        at=datetime.fromisoformat(record["t"]["$date"]).astimezone(UTC),
        writes=sum(map(int, summary["rollbackCommandCounts"].values())),
        collections=tuple(map(str, summary["affectedNamespaces"])),
        directory=str(summary.get("rollbackDataFileDirectory", "")),
    )
