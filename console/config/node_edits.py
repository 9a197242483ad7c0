"""Changes and removes single tables in the text of a cluster file. Each function raises ValueError."""

from collections.abc import Mapping
from typing import Any

from console.config.tables import NodeTable
from console.config.text_edits import parse_text, set_value

TABLES_WITH_UNIT = ("service", "size")


def set_node_value(text: str, name: str, key: str, value: Mapping[str, Any] | None) -> str:
    """Return the text with a new value for one setting of a node. None removes the setting."""
    return set_value(text, ("nodes", _find_index(text, name), key), value)


def remove_node(text: str, name: str) -> str:
    return set_value(text, ("nodes", _find_index(text, name)), None)


def remove_tables(text: str, array: str, key: str, value: str) -> str:
    """Return the text without the `[[array]]` tables in which `key` has this value. There need not be any."""
    indexes = [index for index, table in enumerate(parse_text(text).get(array, [])) if table.get(key) == value]
    for index in reversed(indexes):
        text = set_value(text, (array, index), None)
    return text


def rename_units(text: str, node: NodeTable, new_names: Mapping[str, str]) -> str:
    """Return the text with new names for the units in the `service` and `size` of a node.

    A table that the node takes from its role is copied to the node: the other nodes of the role may have the old unit.
    """
    renamed = {key: _rename(getattr(node, key) or {}, new_names) for key in TABLES_WITH_UNIT}
    tables = {key: table for key, table in renamed.items() if table != (getattr(node, key) or {})}
    if not tables:
        raise ValueError("its `service` names no such unit")
    for key, table in tables.items():
        text = set_node_value(text, node.name, key, table)
    return text


def _rename(table: Mapping[str, Any], new_names: Mapping[str, str]) -> Mapping[str, Any]:
    units = table.get("unit", "")
    if isinstance(units, list):
        return {**table, "unit": [new_names.get(unit, unit) for unit in units]}
    return {**table, "unit": new_names[units]} if units in new_names else table


def _find_index(text: str, name: str) -> int:
    names = [table.get("name") for table in parse_text(text).get("nodes", [])]
    if name not in names:
        raise ValueError(f"it has no node {name}")
    return names.index(name)
