"""The structured log of mongod. Its attributes are masked here, because only their names show which are data."""

import json
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

import msgspec

from console.api import Level, LogEntry
from plugins._shared.mongod_masking import LOG_COMMAND_FIELDS, VALUE_MASK, format_query, mask_attributes
from plugins._shared.system_errors import find_system_error

from .levels import guess_level
from .records import Format, Line, Record

HEAD_PATTERN = re.compile(
    r'\{"t": ?\{"\$date": ?"(?P<time>[^"]{1,40})"\}, *+"s": ?"(?P<severity>\w++)", *+"c": ?"(?P<component>[^"]*+)"'
    r'(?:, *+"id": ?(?P<id>\d++))?(?:, *+"svc": ?"[^"]*+")?(?:, *+"ctx": ?"(?P<thread>[^"]*+)")?'
    r'(?:, *+"msg": ?"(?P<title>(?>(?:\\.|[^"])*)))?'
)
"""The first fields of a record. They are all that is used of a record that was cut."""
FRAME_PATTERN = re.compile(r'"attr":\{"(?:bt|frame)":')
FUNCTION_PATTERN = re.compile(r'"frame":\{[^{}]*"[Cs]":"([^"]*+)"')
LEVEL_BY_SEVERITY: Mapping[str, Level] = {"F": "fatal", "E": "error", "W": "warning", "I": "info"}
ERROR_ATTRIBUTES = ("error", "errmsg", "errMsg", "errorMessage", "errorMsg", "exception", "errName")
EXPLAINING_ATTRIBUTES = ("message", "reason", "result", "what", "status")
PEER_ATTRIBUTES = ("target", "hostAndPort", "syncSource", "host", "remote", "client")
MEMBERSHIP_COMPONENTS = ("REPL", "REPL_HB", "ELECTION", "CONNPOOL", "ASIO")
BACKGROUND_THREADS = (
    "ReplicaSetMonitor",
    "LogicalSessionCache",
    "SignalHandler",
    "ftdc",
    "monitoring-keys",
    "QueryAnalysis",
)
"""The threads that report errors after every start, stop and election."""
CANCELLATION_ERRORS = ("AuthenticationAbandoned", "ClientDisconnect")
"""The errors of a client that no longer wants the answer.

PHP's driver abandons a login each time that it looks for the Primary.
"""
FATAL_OUTPUT_IDS = ("6384300", "4757800", "31430", "31431")
"""The records that wrap what a process prints while it ends, and while it collects its backtrace."""
WIREDTIGER_PANIC = -31804
WIREDTIGER_PLACE_PATTERN = re.compile(r"\A.{0,300}?\b__\w++(?:\([^:]{0,200}\))?(?::|, )\d++: ?")
PLACEHOLDER_PATTERN = re.compile(r"\{(\w++)\}")
"""A `{name}` in an older title, which stands for the value of that attribute."""
CAUSE_SEPARATOR = " :: caused by :: "
MIN_SLOW_MS = 100
"""mongod's default for a slow operation. It also logs some faster ones, such as those that the profiler samples."""
MIN_SCANNED_DOCUMENTS = 10_000
"""A logged scan of this many documents is a warning whatever its duration, which matters where `slowms` is lower."""
MAX_SHOWN_DEPTH = 2


class _Document(msgspec.Struct):
    msg: str
    attr: dict[str, Any] = {}
    tags: list[str] = []


def _parse(record: Record) -> Iterator[LogEntry]:
    head = record.head.groupdict("")
    document = _Document(head["title"])
    attributes = {}
    with suppress(msgspec.MsgspecError, ValueError, RecursionError):
        text = "".join(line for line in record.lines if line is record.lines[0] or not FRAME_PATTERN.search(line))
        document = msgspec.convert(json.JSONDecoder().raw_decode(text)[0], _Document)
        attributes = mask_attributes(head["component"], document.attr)
    title = document.msg.strip("\n* ")
    error = _find_error(attributes)
    if "durationMillis" in attributes and "command" in attributes:
        message = _describe_operation(title, attributes, error)
        is_own = str(document.attr.get("appName")).startswith("watchkeeper")
        is_problem = (_is_slow(document.attr) and not is_own) or bool(find_system_error(error))
    else:
        message = _describe_event(title, attributes, error)
        is_problem = "signal" not in attributes and _is_failure(head, title, error)
    level = LEVEL_BY_SEVERITY.get(head["severity"], "debug")
    if level == "info" and title.startswith("ERROR: "):  # older titles have their real level in the text
        level = "error"
    heading = f"{head['time']} {head['severity']} {head['component']} [{head['thread']}] {title}"
    frames = [f"  at {found[1]}" for found in map(FUNCTION_PATTERN.search, record.lines[1:]) if found]
    yield record.make_entry(
        "warning" if level == "info" and is_problem else level,
        message,
        source="mongod",
        text="\n".join(["  ".join([heading, *_format_attributes(attributes)]), *frames]),
        code=head["id"],
        peer=_find_text(attributes, PEER_ATTRIBUTES),
        is_routine=_is_routine(head, document, error, message),
    )


def _find_text(attributes: Mapping[str, Any], names: tuple[str, ...]) -> str:
    for name in names:
        match attributes.get(name):
            case str(text) | {"errmsg": str(text)} if text not in ("", "OK", VALUE_MASK):
                return text.strip()
    return ""


def _find_error(attributes: Mapping[str, Any]) -> str:
    """Return the error text of a record, or an empty text.

    A `status` that is one plain word, such as `successful`, is a state and no error.
    """
    status = _find_text(attributes, ("status",))
    is_state = status.isidentifier() and status.islower() and guess_level(status) == "info"
    return _find_text(attributes, ERROR_ATTRIBUTES) or ("" if is_state else status)


def _is_failure(head: Mapping[str, str], title: str, error: str) -> bool:
    """Whether a record is a warning although mongod calls it information, as it does a refused connection.

    Background jobs fail until there is a Primary, and replication explains each choice with words such as `cannot`.
    They therefore need a stronger sign.
    """
    if error.startswith(CANCELLATION_ERRORS):
        return False
    if head["thread"].startswith(BACKGROUND_THREADS):
        return bool(find_system_error(error))
    return bool(error) or (head["component"] not in MEMBERSHIP_COMPONENTS and guess_level(title) != "info")


def _describe_event(title: str, attributes: Mapping[str, Any], error: str) -> str:
    """Return the message of a record that is no operation, with its original cause first.

    mongod puts the cause last, where a card would cut it off.
    """
    reason = error or _find_text(attributes, EXPLAINING_ATTRIBUTES)
    filled = PLACEHOLDER_PATTERN.sub(lambda found: str(attributes.get(found[1], found[0])), title)
    if filled != title:
        return filled if reason in filled else f"{filled}: {reason}"
    if not reason:
        subject = _find_text(attributes, ("newState", "namespace", "path"))
        return f"{title}: {subject}" if subject else title
    if title.startswith("WiredTiger"):
        message = WIREDTIGER_PLACE_PATTERN.sub("", reason)
    else:
        message = ": ".join([title.rstrip("."), *reversed(reason.split(CAUSE_SEPARATOR))])
    if system_error := find_system_error(reason):
        return f"{system_error}: {message.replace(f': {system_error}', '')}"
    return message


def _describe_operation(title: str, attributes: Mapping[str, Any], error: str) -> str:
    command = attributes["command"]
    verb = next(iter(command), "") if isinstance(command, dict) else ""
    plan = _find_text(attributes, ("planSummary",)).partition(" ")[0]
    parts = [f"{plan or verb or 'operation'} on {_find_text(attributes, ('ns',))}", error]
    if "docsExamined" in attributes:
        parts.append(f"{attributes['docsExamined']} documents examined")
    return f"{title}: {', '.join(filter(None, parts))}, {attributes['durationMillis']} ms"


def _is_slow(attributes: Mapping[str, Any]) -> bool:
    """Whether an operation was slow, or scanned many documents.

    Monitoring, replication and change streams wait on purpose.
    """
    match attributes:
        case {"command": {"maxAwaitTimeMS": _}} | {"ns": "local.oplog.rs", "command": {"getMore": _}}:
            return False
        case {"originatingCommand": {"awaitData": True} | {"pipeline": [{"$changeStream": _}, *_]}}:
            return False
        case {"docsExamined": int(count)} if count >= MIN_SCANNED_DOCUMENTS:
            return True
        case {"durationMillis": int(duration_ms)}:
            return duration_ms >= MIN_SLOW_MS
    return False


def _is_routine(head: Mapping[str, str], document: _Document, error: str, message: str) -> bool:
    """Whether a record is routine: about other members, part of every start, or only saying that the process ends."""
    if "startupWarnings" in document.tags or document.attr.get("error") == WIREDTIGER_PANIC:
        return True
    if head["severity"] in ("F", "E"):
        is_abort = (head["component"] in ("ASSERT", "-") and not error) or head["id"] in FATAL_OUTPUT_IDS
        return is_abort and not find_system_error(message)
    if head["severity"] == "W" and error:
        return head["thread"].startswith(BACKGROUND_THREADS) and not find_system_error(error)
    is_own_operation = str(document.attr.get("appName")).startswith("watchkeeper")
    return (
        is_own_operation or head["component"] in MEMBERSHIP_COMPONENTS or head["thread"].startswith(BACKGROUND_THREADS)
    )


def _format_attributes(attributes: Mapping[str, Any], parents: tuple[str, ...] = ()) -> Iterator[str]:
    """Yield each attribute as `NAME=VALUE`, because JSON would be masked as a document."""
    for name, value in attributes.items():
        path = (*parents, name)
        if not isinstance(value, dict):
            yield f"{'.'.join(path)}={value}"
        elif name in LOG_COMMAND_FIELDS:
            yield f"{name}={next(iter(value), '')} {format_query(value)}".rstrip()
        elif len(path) < MAX_SHOWN_DEPTH:
            yield from _format_attributes(value, path)


def _is_frame_or_rest(record: Record, line: Line) -> bool:
    """Whether a line continues this record.

    Each frame of a backtrace is a record of its own, and a log service splits a long record.
    """
    if head := HEAD_PATTERN.match(line.text):
        return bool(FRAME_PATTERN.match(line.text, head.end() + len('",')))
    return not record.lines[-1].endswith("}")


RECORD = Format(HEAD_PATTERN, _parse, is_continued_by=_is_frame_or_rest)
