"""The structured log of mongod (since 4.4): one JSON document a line."""

import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

import msgspec

from console.api import MALFORMED, Level, LogRecord, Rollback

LEVEL_BY_SEVERITY: Mapping[str, Level] = {"F": "fatal", "E": "error", "W": "warning", "I": "info"}
"""The level for each severity of MongoDB; all others, D and D1 to D5, are for debugging."""
IMPORTANT_ATTRIBUTES = (
    *("durationMillis", "error", "errmsg", "codeName", "reason", "ns", "command", "planSummary"),
    *("docsExamined", "nreturned", "newState", "oldState", "primary", "term", "target", "syncSource", "remote"),
    *("hostAndPort", "host", "user", "db", "client", "namespace", "index", "connectionCount", "address", "port"),
    *("signal", "exitCode", "type"),
)
"""The attributes that explain a message, in this order; the others follow."""
HIDDEN_ATTRIBUTES = {
    *("uuid", "connectionId", "session", "opId", "lsid", "numYields", "reslen", "protocol", "locks", "storage"),
    *("queryHash", "planCacheKey", "queryShapeHash", "queryFramework", "cpuNanos", "flowControl", "workingMillis"),
    *("planCacheShapeHash", "writeConcern", "readConcern", "replanned", "isFromUserConnection", "appName"),
    *("isSpeculative", "isClusterMember", "uuidDisposition", "ident", "collectionIdent"),
}
"""Attributes that only the complete record shows."""
MAX_SHOWN_ATTRIBUTES = 6
MAX_VALUE_LENGTH = 120
ROLLBACK_SUMMARY_MARKER = '"id":21612,'


class _Time(msgspec.Struct):
    at: datetime = msgspec.field(name="$date")


class _Line(msgspec.Struct):
    """One document of the log."""

    t: _Time
    s: str
    c: str
    msg: str
    attr: dict[str, Any] = {}


def parse_log_line(text: str) -> LogRecord | None:
    """The record in a line, also behind the time and the host that a log service adds; None for any other line."""
    start = text.find("{")
    if start < 0:
        return None
    try:
        line = msgspec.json.decode(text[start:].encode(errors="replace"), type=_Line)
        at = line.t.at.astimezone(UTC)
    except msgspec.MsgspecError, ValueError, OverflowError, RecursionError:
        return None
    details = "  ".join(_format_details(line.attr))
    component = "" if line.c == "-" else line.c
    level = LEVEL_BY_SEVERITY.get(line.s, "debug")
    return LogRecord(at=at, level=level, component=component, message=line.msg, details=details)


def _format_details(attributes: Mapping[str, Any]) -> Iterator[str]:
    """`NAME=VALUE` of the most useful attributes."""
    known = [name for name in IMPORTANT_ATTRIBUTES if name in attributes]
    others = [name for name in attributes if name not in IMPORTANT_ATTRIBUTES and name not in HIDDEN_ATTRIBUTES]
    pairs = ((name, _format_value(name, attributes[name])) for name in (*known, *others))
    shown = [(name, value[:MAX_VALUE_LENGTH]) for name, value in pairs if value]
    for name, value in shown[:MAX_SHOWN_ATTRIBUTES]:
        yield f"{value} ms" if name == "durationMillis" else f"{name}={value}"


def _format_value(name: str, value: Any) -> str:
    """A short text for a value; empty for one that only the complete record shows."""
    match value:
        case bool():
            return str(value).lower()
        case str() | int() | float():
            return str(value)
        case {"errmsg": str(message)}:
            return message
        case {"$date": inner} | {"$oid": inner} | {"$numberLong": inner}:
            return str(inner)
        case {**members} if name == "command" and members:
            verb, target = next(iter(members.items()))
            return f"{verb} {target}" if isinstance(target, str) else str(verb)
    return ""


def find_last_rollback(lines: Sequence[str]) -> Rollback | None:
    for line in reversed(lines):
        if ROLLBACK_SUMMARY_MARKER in line:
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
