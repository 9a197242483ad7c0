"""Updates the other tables of a cluster file that name a node which leaves it. Raises ValueError."""

import re
from collections.abc import Iterator, Mapping

from console.base.values.address import join_address
from console.cluster.identity.nodes import NodeIndex
from console.config.clusterfile import ClusterFile
from console.config.editing import change_settings
from console.config.node_edits import remove_tables
from console.config.text_edits import parse_text

SEEDS_PATTERN = re.compile(r"(\w+://(?:[^/]*@)?)([^/?]+)(.*)")
"""What precedes the hosts in the address of a replica set, these hosts, and the rest."""
HOST_SETTINGS = ("ssh", "host", "tunnel")
"""The settings that can name a node, to use its address."""


def remove_references(text: str, file: ClusterFile, name: str, successor_by_role: Mapping[str, str]) -> str:
    """Return the text without the load balancer and the probes of a node, and without its name in other settings.

    A successor takes its place in the URI of the replica set, and among the servers with background tasks.
    """
    text = remove_tables(text, "balancers", "name", name)
    text = remove_tables(text, "probes", "balancer", name)
    settings: dict[str, object] = {}
    task_servers = (file.table.application or {}).get("task_servers", [])
    if name in task_servers:
        renamed = (successor_by_role.get("app") if server == name else server for server in task_servers)
        settings["application.task_servers"] = list(dict.fromkeys(filter(None, renamed)))
    if uri := _replace_seed(file, name, successor_by_role.get("member", "")):
        settings["replica_set.uri"] = uri
    return change_settings(text, settings) if settings else text


def is_used_as_host(text: str, name: str) -> bool:
    """Whether one of the HOST_SETTINGS anywhere in the text names this node."""
    return name in _list_host_names(parse_text(text))


def _replace_seed(file: ClusterFile, name: str, successor: str) -> str | None:
    """Return the URI of the replica set with the successor instead of this member; None if the URI stays.

    If none of its hosts is left, the other members are named.
    """
    parts = SEEDS_PATTERN.fullmatch(str((file.table.replica_set or {}).get("uri", "")))
    if parts is None:
        return None
    members = NodeIndex(file.layout.role("member"))
    name_by_seed = {seed: node.name if (node := members.find_by_address(seed)) else "" for seed in parts[2].split(",")}
    if name not in name_by_seed.values():
        return None
    seeds = [seed for seed, node_name in name_by_seed.items() if node_name != name]
    unnamed = [node for node in members if node.name not in name_by_seed.values() and not node.spare]
    added = [join_address(node.address, node.port) for node in unnamed if node.name == successor or not seeds]
    return parts[1] + ",".join([*seeds, *added]) + parts[3] if seeds or added else None


def _list_host_names(value: object, key: str = "") -> Iterator[str]:
    if isinstance(value, dict):
        for own_key, item in value.items():
            yield from _list_host_names(item, own_key)
    elif isinstance(value, list):
        for item in value:
            yield from _list_host_names(item, key)
    elif isinstance(value, str) and key in HOST_SETTINGS:
        yield from re.split(r"[\s,@:/]+", value)
