"""Removes the values from queries, because they may be passwords. Whatever is not known to be a name is masked."""

import json
import re
from collections.abc import Mapping
from typing import Any

VALUE_MASK = "?"
QUERY_FIELDS = ("filter", "query", "q", "pipeline", "sort")
NESTING_OPERATORS = frozenset({"$and", "$or", "$nor", "$not", "$elemMatch", "$match", "$sort"})
"""They contain conditions. Below other operators, even the keys may be data."""
NAME_PATTERN = re.compile(r"\$?[A-Za-z_][A-Za-z0-9_.]{0,63}")
MAX_DEPTH = 12
COLLECTION_COMMANDS = ("find", "aggregate", "count", "distinct", "insert", "update", "delete", "findAndModify")
"""Their first value is the name of a collection."""
LOG_COMMAND_FIELDS = ("command", "originatingCommand", "cmd", "cmdObj", "commandArgs")
LOG_DATA_FIELDS = ("query", "filter", "pipeline", "stats", "CRUD", "oplogEntry", "keyValue")
LOG_ERROR_FIELDS = ("errMsg", "errmsg", "error")
"""Errors quote values, such as a duplicate key."""
DUPLICATE_KEY_PATTERN = re.compile("keyValue: |dup key: ")
LOGGED_QUERY_PATTERN = re.compile(
    f'"({"|".join(LOG_COMMAND_FIELDS + LOG_DATA_FIELDS)})": ?[\\[{{"]|{DUPLICATE_KEY_PATTERN.pattern}'
)


def format_query(command: Mapping[str, Any]) -> str:
    """For example `filter: {login: ?, age: {$gt: ?}}`."""
    if "$truncated" in command:
        return "too long to show"
    return json.dumps(_mask_parts(command))[1:-1].replace('"', "")


def mask_log_line(line: str) -> str:
    """A record such as "Slow query" without its values; any other line is unchanged."""
    if (found := LOGGED_QUERY_PATTERN.search(line)) is None:
        return line
    prefix, brace, rest = line.partition("{")
    try:
        record = json.loads(brace + rest)
        attributes = {name: _mask_attribute(name, value) for name, value in record["attr"].items()}
    except (ValueError, KeyError, AttributeError, RecursionError):  # a line that was cut
        return line[: found.end()] + VALUE_MASK
    if attributes == record["attr"]:
        return line
    record.pop("truncated", None)  # it repeats keys of the command
    return prefix + json.dumps(record | {"attr": attributes}, separators=(",", ":"))


def _mask_attribute(name: str, value: Any) -> Any:
    if name in LOG_COMMAND_FIELDS and isinstance(value, dict) and value:
        verb, target = next(iter(value.items()))
        return {verb: target if verb in COLLECTION_COMMANDS else VALUE_MASK, **_mask_parts(value)}
    if name in LOG_COMMAND_FIELDS:
        return value if isinstance(value, str) and value.isalpha() else VALUE_MASK
    if name in LOG_ERROR_FIELDS:
        return value.get("codeName", VALUE_MASK) if isinstance(value, dict) else VALUE_MASK
    return VALUE_MASK if name in LOG_DATA_FIELDS or DUPLICATE_KEY_PATTERN.search(str(value)) else value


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
