"""Removes a node from the text of a cluster file, or renames its units. Each function raises ValueError.

Only the lines of that node change, and lines with only a comment always stay. A result counts only if it has exactly
the intended values. If the lines cannot be told apart, as in `nodes = [{…}, …]`, tomlkit makes the edit.
"""

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from console.config.editing import make_inline_table
from console.config.tables import NodeTable
from console.system.imports import load_tomlkit
from console.toml.textfile import TextError, decode_text, parse_toml

NODE_HEADER_PATTERN = re.compile(r"\s*\[\[\s*nodes\s*\]\]")
OTHER_HEADER_PATTERN = re.compile(r"\s*\[(?!\[?\s*nodes\s*\.)")
NAME_LINE_PATTERN = re.compile(r"\s*name\s*=")
TABLES_WITH_UNIT = ("service", "size")


def parse_text(text: str) -> dict[str, Any]:
    """The values of a text whose comments may be in an older encoding."""
    return parse_toml(decode_text(text.encode("utf-8", "surrogateescape")))


def remove_node(text: str, name: str) -> str:
    values = parse_text(text)
    index = _find_index(values, name)
    del values["nodes"][index]
    before, own, after = _split_lines(text, index)
    kept = [line for line in own if _is_comment(line) or not line.strip()]
    if before and not before[-1].strip():
        while kept and not kept[0].strip():
            del kept[0]
    if _has_values(edited := "".join([*before, *kept, *after]), values):
        return edited
    document = load_tomlkit().parse(text)
    del document["nodes"][index]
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


def _split_lines(text: str, index: int) -> tuple[list[str], list[str], list[str]]:
    """The lines before, of, and after the table of a node; it has none if it has no header."""
    lines = re.findall(r"[^\n]*\n|[^\n]+", text)
    starts = [number for number, line in enumerate(lines) if NODE_HEADER_PATTERN.match(line)]
    start = starts[index] if index < len(starts) else len(lines)
    end = next((n for n in range(start + 1, len(lines)) if OTHER_HEADER_PATTERN.match(lines[n])), len(lines))
    return lines[:start], lines[start:end], lines[end:]


def _is_comment(line: str) -> bool:
    return line.lstrip().startswith("#")


def _has_values(text: str, values: Mapping[str, Any]) -> bool:
    with suppress(TextError):
        return {"nodes": [], **parse_text(text)} == values
    return False


def _require_values(text: str, values: Mapping[str, Any]) -> str:
    if not _has_values(text, values):
        raise ValueError("the edit would also change other settings")
    return text
