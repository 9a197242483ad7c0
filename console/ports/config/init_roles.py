"""Moves the settings that nodes share into the table of their role."""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any

from console.ports.config.tables import NodeSettings


def find_majority_settings(nodes: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """The values that most of these nodes have. A node cannot unset `port`, so all must have one."""
    shared = {}
    for key in NodeSettings.__struct_fields__:
        values = {str(node[key]): node[key] for node in nodes if key in node}
        counts = Counter(str(node[key]) for node in nodes if key in node)
        for text, count in counts.most_common(1):
            if 2 * count > len(nodes) and (key != "port" or counts.total() == len(nodes)):
                shared[key] = values[text]
    return shared


def subtract_role_settings(node: Mapping[str, Any], role: Mapping[str, Any]) -> dict[str, Any]:
    """What the node's own table needs; what was not found on its host is set to an empty value."""
    own = {key: value for key, value in node.items() if value != role.get(key)}
    return own | {key: type(value)() for key, value in role.items() if key not in node}
