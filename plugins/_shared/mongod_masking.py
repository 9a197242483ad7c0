"""Removes the values from queries and logs, because they may be passwords. What is not known to be a name is masked."""

import json
import re
from collections.abc import Mapping
from typing import Any

from plugins._shared.system_errors import find_system_error

VALUE_MASK = "?"
QUERY_FIELDS = ("filter", "query", "q", "pipeline", "sort")
NESTING_OPERATORS = frozenset({"$and", "$or", "$nor", "$not", "$elemMatch", "$match", "$sort"})
"""The operators that contain conditions. Below other operators, even the keys may be data."""
NAME_PATTERN = re.compile(r"\$?[A-Za-z_][A-Za-z0-9_.]{0,63}")
MAX_NAME_LENGTH = 64
MAX_DEPTH = 12
COLLECTION_COMMANDS = ("find", "aggregate", "count", "distinct", "insert", "update", "delete", "findAndModify")
"""The commands whose first value is the name of a collection."""
LOG_COMMAND_FIELDS = ("command", "originatingCommand", "cmd", "cmdObj", "commandArgs")
NAME_WORDS = frozenset(
    {"ns", "namespace", "namespaces", "db", "collection", "index", "name", "user", "mechanism", "ident", "uuid"}
    | {"host", "port", "address", "client", "remote", "target", "source", "candidate", "primary", "member", "from"}
    | {"path", "file", "directory", "dir", "version", "config", "state", "type", "phase", "method", "protocol"}
    | {"time", "timestamp", "date", "hash", "locks", "storage", "concern", "signal", "vote", "ssl"}
)
"""The last words of the attributes that mongod uses for names, times and its own state."""
NAME_ATTRIBUTES = frozenset({"planSummary", "buildInfo", "rollbackCommandCounts", "path_string"})
TEXT_WORDS = frozenset({"error", "errmsg", "msg", "message", "reason", "status", "exception", "result", "expr", "what"})
"""The last words of the attributes with sentences, which may quote values."""
SERVER_COMPONENTS = frozenset(
    {"-", "CONTROL", "NETWORK", "CONNPOOL", "ASIO", "ACCESS", "STORAGE", "RECOVERY", "WT", "WTRECOV", "WTCHKPT"}
    | {"REPL", "REPL_HB", "ELECTION", "INITSYNC", "ROLLBACK", "FTDC", "ASSERT", "WTEVICT", "WTWRTLOG"}
)
"""The components whose sentences are about the server, unless the record has one of COLLECTION_ATTRIBUTES."""
COLLECTION_ATTRIBUTES = frozenset({"ns", "namespace", "collectionUUID", "buildUUID", "oplogEntry", *LOG_COMMAND_FIELDS})
LAST_WORD_PATTERN = re.compile(r"(?:UUID|[A-Z]?[a-z]+)$")
QUOTATION_START_PATTERN = re.compile(r"""[{"`]|\[ |(?<![A-Za-z])'""")
QUOTED_PATH_PATTERN = re.compile(r"""["']((?>(?:/[\w.-]++){2,}))["']""")
ERROR_NAME_PATTERN = re.compile(r"[A-Z][a-z]+(?:[A-Z0-9][A-Za-z0-9]*)(?=[:{])")
ATTRIBUTES_START = '"attr":'
JSON_FRAGMENT_PATTERN = re.compile(r'"[:,]["{\[\w-]|"[}\]]|\\"')


def format_query(command: Mapping[str, Any]) -> str:
    """Return the query of a command without its values, such as `filter: {login: ?, age: {$gt: ?}}`."""
    if "$truncated" in command:
        return "too long to show"
    return json.dumps(_mask_parts(command))[1:-1].replace('"', "")


def mask_log_line(line: str) -> str:
    """A record with only those attributes that are known to contain no data; a line of another kind is unchanged."""
    if ATTRIBUTES_START not in line:
        is_fragment = '{"t":' not in line and JSON_FRAGMENT_PATTERN.search(line)  # a log service splits long records
        return VALUE_MASK if is_fragment else line
    prefix, brace, rest = line.partition("{")
    try:
        record = json.loads(brace + rest)
        attributes = record["attr"]
        masked = mask_attributes(record.get("c"), attributes)
    except ValueError, KeyError, TypeError, AttributeError, RecursionError:  # a line that was cut
        return line.partition(ATTRIBUTES_START)[0] + ATTRIBUTES_START + VALUE_MASK
    if masked == attributes and "truncated" not in record:
        return line
    record.pop("truncated", None)  # it repeats keys of the data
    return prefix + json.dumps(record | {"attr": masked}, separators=(",", ":"))


def mask_attributes(component: str, attributes: Mapping[str, Any]) -> dict[str, Any]:
    """The attributes of a record with only names, numbers, sentences about the server, and errors of the system."""
    shows_text = component in SERVER_COMPONENTS and COLLECTION_ATTRIBUTES.isdisjoint(attributes)
    return {name: _mask_attribute(name, value, shows_text) for name, value in attributes.items()}


def _mask_attribute(name: str, value: Any, shows_text: bool) -> Any:
    """Return the value of an attribute, masked unless its name shows that it is no data.

    A number is always kept: it is a measurement, because mongod writes data as a document or a text.
    """
    if not value or isinstance(value, int | float):
        return value
    if name in LOG_COMMAND_FIELDS:
        return _mask_command(value)
    word = found.group().lower() if (found := LAST_WORD_PATTERN.search(name[-MAX_NAME_LENGTH:])) else ""
    if word in TEXT_WORDS:
        return _keep_system_error(value, _mask_message(value, shows_text))
    return value if word in NAME_WORDS or name in NAME_ATTRIBUTES else _keep_system_error(value, VALUE_MASK)


def _keep_system_error(value: Any, masked: Any) -> Any:
    """Return the masked value, with the system's error text if the original has one.

    That text is no data, and is often the only cause that a record names.
    """
    if isinstance(value, dict):
        value = value.get("errmsg") or value.get("what") or value.get("msg")
    error = find_system_error(value) if isinstance(value, str) and value != masked else ""
    if not error or error in str(masked):
        return masked
    if isinstance(masked, dict):
        return masked | {"errmsg": f"{masked['errmsg']}: {error}"}
    return error if masked == VALUE_MASK else f"{masked}: {error}"


def _mask_command(command: Any) -> Any:
    if not isinstance(command, dict):
        return command if isinstance(command, str) and command.isalpha() else VALUE_MASK
    verb, target = next(iter(command.items()))
    return {verb: target if verb in COLLECTION_COMMANDS else VALUE_MASK, **_mask_parts(command)}


def _mask_message(message: Any, shows_text: bool) -> Any:
    """The text up to its first quotation, or only the name of its error."""
    match message:
        case str() if shows_text:
            message = QUOTED_PATH_PATTERN.sub(r"\1", message)
            quotation = QUOTATION_START_PATTERN.search(message)
            return message[: quotation.start()] + VALUE_MASK if quotation else message
        case str() if error_name := ERROR_NAME_PATTERN.match(message):
            return error_name.group()
        case {"codeName": str(code_name), "errmsg": str(text)} if shows_text:
            return {"code": message.get("code"), "codeName": code_name, "errmsg": _mask_message(text, shows_text)}
        case {"codeName": str(code_name)}:
            return code_name
        case {"msg": str(text), "error_str": str(error)}:  # of WiredTiger
            return f"{_mask_message(text, shows_text)}: {error}"
        case {"msg": str(text)} | {"what": str(text)}:
            return _mask_message(text, shows_text)
    return VALUE_MASK


def _mask_parts(command: Mapping[str, Any]) -> dict[str, Any]:
    return {part: _mask_conditions(command[part], MAX_DEPTH) for part in QUERY_FIELDS if part in command}


def _mask_conditions(conditions: object, depth: int) -> Any:
    if depth and isinstance(conditions, list):
        return [_mask_conditions(condition, depth - 1) for condition in conditions]
    if not depth or not isinstance(conditions, Mapping):
        return VALUE_MASK
    masked = {}
    for key, value in conditions.items():
        has_operators = isinstance(value, Mapping) and value and all(name.startswith("$") for name in value)
        is_nested = key in NESTING_OPERATORS if key.startswith("$") else has_operators
        masked[key if NAME_PATTERN.fullmatch(key) else VALUE_MASK] = (
            _mask_conditions(value, depth - 1) if is_nested else VALUE_MASK
        )
    return masked
