"""Adds, changes and removes single tables in the text of a cluster file. Each function raises ValueError.

Only the lines of that table change, and lines with only a comment always stay. A result counts only if it has exactly
the intended values. If the lines cannot be told apart, as in `nodes = [{…}, …]`, tomlkit makes the edit.
"""

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from console.config.editing import format_table, make_inline_table
from console.config.tables import NodeTable
from console.system.imports import load_tomlkit
from console.toml.textfile import TextError, decode_text, parse_toml

EMPTY_ARRAYS: Mapping[str, Any] = {"nodes": [], "balancers": [], "probes": []}
NAME_LINE_PATTERN = re.compile(r"\s*name\s*=")
TABLES_WITH_UNIT = ("service", "size")


def parse_text(text: str) -> dict[str, Any]:
    """The values of a text whose comments may be in an older encoding."""
    return parse_toml(decode_text(text.encode("utf-8", "surrogateescape")))


def add_table(text: str, array: str, settings: Mapping[str, Any]) -> str:
    """It follows the last table of this array, which must have one."""
    values = parse_text(text)
    before, last, after = _split_lines(text, len(values[array]) - 1, array)
    values[array].append(settings)
    if _has_values(edited := "".join([*before, _extend(last, f"\n{format_table(array, settings)}"), *after]), values):
        return edited
    document = load_tomlkit().parse(text)
    document[array].append(make_inline_table(settings))
    return _require_values(document.as_string(), values)


def set_node_value(text: str, name: str, key: str, value: Mapping[str, Any] | None) -> str:
    """None removes the setting."""
    values = parse_text(text)
    index = _find_index(values, name)
    values["nodes"][index].pop(key, None)
    before, own, after = _split_lines(text, index)
    own = [line for line in own if line.partition("=")[0].strip() != key]
    if value is not None:
        values["nodes"][index][key] = value
        own = [_extend(own, f"{key} = {make_inline_table(value).as_string()}\n")]
    if _has_values(edited := "".join([*before, *own, *after]), values):
        return edited
    document = load_tomlkit().parse(text)
    document["nodes"][index].pop(key, None)
    if value is not None:
        document["nodes"][index][key] = make_inline_table(value)
    return _require_values(document.as_string(), values)


def remove_node(text: str, name: str) -> str:
    return _remove_table(text, "nodes", _find_index(parse_text(text), name))


def remove_tables(text: str, array: str, key: str, value: str) -> str:
    """Remove those that have this value, if there are any."""
    indexes = [index for index, table in enumerate(parse_text(text).get(array, [])) if table.get(key) == value]
    for index in reversed(indexes):
        text = _remove_table(text, array, index)
    return text


def _remove_table(text: str, array: str, index: int) -> str:
    values = parse_text(text)
    del values[array][index]
    before, own, after = _split_lines(text, index, array)
    kept = [line for line in own if _is_comment(line) or not line.strip()]
    if before and not before[-1].strip():
        while kept and not kept[0].strip():
            del kept[0]
    if _has_values(edited := "".join([*before, *kept, *after]), values):
        return edited
    document = load_tomlkit().parse(text)
    del document[array][index]
    return _require_values(document.as_string(), values)


def rename_units(text: str, node: NodeTable, new_names: Mapping[str, str]) -> str:
    """A table that the node takes from its role is copied to it: the other nodes of the role may have the old unit."""
    values = parse_text(text)
    index = _find_index(values, node.name)
    written = values["nodes"][index]
    renamed = {key: _rename(getattr(node, key) or {}, new_names) for key in TABLES_WITH_UNIT}
    tables = {key: table for key, table in renamed.items() if table != (getattr(node, key) or {})}
    if not tables:
        raise ValueError("its `service` names no such unit")
    before, own, after = _split_lines(text, index)
    newline = "\r\n" if "\r\n" in text else "\n"
    copies = [f"{key} = {make_inline_table(tables[key]).as_string()}{newline}" for key in tables if key not in written]
    position = next((number for number, line in enumerate(own, 1) if NAME_LINE_PATTERN.match(line)), 1)
    own = [line if _is_comment(line) else _replace_names(line, new_names) for line in own]
    written.update(tables)
    if _has_values(edited := "".join([*before, *own[:position], *copies, *own[position:], *after]), values):
        return edited
    document = load_tomlkit().parse(text)
    for key, table in tables.items():
        document["nodes"][index][key] = make_inline_table(table)
    return _require_values(document.as_string(), values)


def _rename(table: Mapping[str, Any], new_names: Mapping[str, str]) -> Mapping[str, Any]:
    units = table.get("unit", "")
    if isinstance(units, list):
        return {**table, "unit": [new_names.get(unit, unit) for unit in units]}
    return {**table, "unit": new_names[units]} if units in new_names else table


def _replace_names(line: str, new_names: Mapping[str, str]) -> str:
    for old, new in new_names.items():
        line = line.replace(f'"{old}"', f'"{new}"').replace(f"'{old}'", f"'{new}'")
    return line


def _find_index(values: Mapping[str, Any], name: str) -> int:
    names = [table.get("name") for table in values.get("nodes", [])]
    if name not in names:
        raise ValueError(f"it has no node {name}")
    return names.index(name)


def _split_lines(text: str, index: int, array: str = "nodes") -> tuple[list[str], list[str], list[str]]:
    """The lines before, of, and after one table of an array; it has none if it has no header."""
    lines = re.findall(r"[^\n]*\n|[^\n]+", text)
    header = re.compile(rf"\s*\[\[\s*{array}\s*\]\]")
    other_header = re.compile(rf"\s*\[(?!\[?\s*{array}\s*\.)")
    starts = [number for number, line in enumerate(lines) if header.match(line)]
    start = starts[index] if index < len(starts) else len(lines)
    end = next((n for n in range(start + 1, len(lines)) if other_header.match(lines[n])), len(lines))
    return lines[:start], lines[start:end], lines[end:]


def _extend(lines: list[str], addition: str) -> str:
    """The addition follows the last setting, because the comments after that may be about the next table."""
    end = max((number for number, line in enumerate(lines, 1) if line.strip() and not _is_comment(line)), default=0)
    settings = "".join(lines[:end])
    newline = "\r\n" if "\r\n" in settings else "\n"
    return "".join([settings.removesuffix(newline), newline, addition.replace("\n", newline), *lines[end:]])


def _is_comment(line: str) -> bool:
    return line.lstrip().startswith("#")


def _has_values(text: str, values: Mapping[str, Any]) -> bool:
    with suppress(TextError):
        return {**EMPTY_ARRAYS, **parse_text(text)} == {**EMPTY_ARRAYS, **values}
    return False


def _require_values(text: str, values: Mapping[str, Any]) -> str:
    if not _has_values(text, values):
        raise ValueError("the edit would also change other settings")
    return text
