"""Adds a load balancer to the text of a cluster file, with the tables of another one. Raises ValueError."""

import re
from collections.abc import Mapping
from typing import Any

from console.config.clusterfile import ClusterFile
from console.config.node_edits import set_node_value
from console.config.text_edits import add_table, parse_text

HOST_KEYS = ("socket", "host", "url")
"""The settings of load balancers and probes that say where one is."""
HOST_IN_SETTING_PATTERN = re.compile(r"((?:\w+://)?(?:[^/]*[@,])?)(\[[^\]]+\]|[^:/]+)(.*)")
"""What precedes the host, such as a scheme, jump hosts and a user; the host; and its port and path."""


def add_balancer(text: str, file: ClusterFile, name: str, *, like: str) -> str:
    """Return the text with the load balancer `name`, set up like the load balancer `like`.

    Both must have a node already. The new one gets a `[[balancers]]` table, the virtual addresses, and probes.
    """
    values = parse_text(text)
    nodes = {table["name"]: table for table in values["nodes"]}
    model = next((table for table in file.table.balancers if table["name"] == like), None)
    if model is None or like not in nodes:
        raise ValueError(f"{like} needs a [[balancers]] table and a node, from which those of {name} are made")
    table = _move_to_host(model, file, like, name)
    if table == model and model.keys() & HOST_KEYS:  # both tables would control the same process
        raise ValueError(f"the [[balancers]] table of {like} does not name its host, so it cannot be adapted")
    text = add_table(text, "balancers", {**table, "name": name})
    for probe in file.table.probes:
        moved = _move_to_host(probe, file, like, name)
        if probe.get("balancer") == like and moved.get("url") != probe.get("url"):
            moved.pop("name", None)
            text = add_table(text, "probes", {**moved, "balancer": name})
    return set_node_value(text, name, "failover", nodes[like].get("failover"))


def _move_to_host(table: Mapping[str, Any], file: ClusterFile, old: str, new: str) -> dict[str, Any]:
    """Return a copy of a table whose settings name the host of the node `new` instead of that of `old`.

    Only SSH knows the names of nodes, so any other URL gets the address.
    """
    old_hosts = (old, _get_address(file, old), _get_shell_host(file, old))
    moved = dict(table)
    for key in HOST_KEYS:
        if parts := HOST_IN_SETTING_PATTERN.fullmatch(str(table.get(key, ""))):
            prefix, host, rest = parts.groups()
            uses_ssh = prefix.startswith("ssh://") or "://" not in prefix
            if host in old_hosts:
                moved[key] = prefix + (_get_shell_host(file, new) if uses_ssh else _get_address(file, new)) + rest
    return moved


def _get_address(file: ClusterFile, name: str) -> str:
    address = next(node.address for node in file.table.nodes if node.name == name)
    return f"[{address}]" if ":" in address else address


def _get_shell_host(file: ClusterFile, name: str) -> str:
    return HOST_IN_SETTING_PATTERN.sub(r"\2", file.shell_hosts_by_node.get(name, name))
