"""The `[[nodes]]` table for a host that is not in the cluster file yet."""

import re
from collections.abc import Collection
from contextlib import suppress
from typing import Any

from console.base.system.files import find_unwritable_reason
from console.base.values.address import get_dns_domain, is_ip, join_address, normalize_host, split
from console.base.values.text import clean
from console.cluster.identity.nodes import NodeIndex
from console.config.addresses import MAX_PORT
from console.config.clusterfile import ClusterFile, ClusterFileError
from console.config.editing import NewNode
from console.config.tables import NodeSettings, NodeTable
from console.config.text_edits import format_table
from console.ports.capabilities import supports
from console.ports.protocols import ShellError, Shells, TrustsHosts
from console.watch.inspection.name_lookup import NameLookup, UnansweredNameError

HOST_SYNTAX = "[NAME=]HOST[:PORT]"
NAME_PATTERN = re.compile(r"\w[\w.-]{0,252}", re.ASCII)
SUFFIX_BY_ROLE = {"balancer": "lb", "app": "app", "member": "db"}


def parse_host(text: str) -> tuple[str, str, int | None]:
    """The name (empty if none is given), host and port. Raises ClusterFileError."""
    name, _, address = text.strip().rpartition("=")
    host, port = split(address)
    is_host = NAME_PATTERN.fullmatch(host) or (is_ip(host) and "%" not in host)
    if not is_host or (name and not NAME_PATTERN.fullmatch(name)) or not (port is None or 0 < port <= MAX_PORT):
        raise ClusterFileError(f"expected {HOST_SYNTAX}, such as db4 or db4=10.0.1.24:27017")
    return name, host, port


def choose_machine_name(text: str) -> str:
    """The given name, or else the short name of the host. Raises ClusterFileError."""
    name, host, _ = parse_host(text)
    return name or (host.replace(":", "_") if is_ip(host) else host.partition(".")[0])


def choose_node_name(machine: str, role: str, taken: Collection[str]) -> str:
    """Return the name for a new node of a machine, as `init` chooses it.

    The first node has the name of the machine, and the others add their role.
    """
    return f"{machine}-{SUFFIX_BY_ROLE[role]}" if machine in taken else machine


def find_configured_node(file: ClusterFile, role: str, text: str) -> str | None:
    """The name of the node of this role at that host and port; None if there is none. Raises ClusterFileError."""
    name, host, port = parse_host(text)
    node = NodeIndex(file.layout.role(role)).find_by_address(join_address(host, port))
    return node.name if node and name in ("", node.name) else None


def guess_role(file: ClusterFile, name: str) -> str:
    """The one role of the nodes whose names differ only by their numbers, as db1 and db4 do; else empty."""
    stem = _remove_numbers(name)
    roles = {role for node in file.table.nodes if _remove_numbers(node.name) == stem for role in node.roles}
    return roles.pop() if stem and len(roles) == 1 else ""


def _remove_numbers(name: str) -> str:
    return re.sub(r"\d", "", name.partition(".")[0])


async def resolve_host(file: ClusterFile, shells: Shells | None, role: str, text: str) -> str:
    """The host with the address that the cluster must use for it; empty for an unknown name. Raises ClusterFileError.

    A name is replaced by its IP address if the other nodes have one, or if only the SSH configuration knows the name.
    A short name gets the domain of the other nodes, if that is a name of the same host.
    """
    name, host, port = parse_host(text)
    if name or is_ip(host):
        return text
    lookup = NameLookup(file, shells)
    ip = await lookup.resolve(host)
    domains = {get_dns_domain(node.address) for node in file.layout.role(role)}
    if len(domains) == 1 and all(domains) and "." not in host:
        full_name = f"{host}.{domains.pop()}"
        if (full_ip := await lookup.resolve(full_name)) and ip in ("", full_ip):
            return f"{host}={join_address(full_name, port)}"
    if ip:
        uses_ips = all(is_ip(node.address) for node in file.layout.role(role))
        return f"{host}={join_address(ip, port)}" if uses_ips else text
    with suppress(ShellError):
        if supports(shells, TrustsHosts) and (address := (await shells.route(host)).address) != host.lower():
            return f"{host}={join_address(address, port)}"
    lookup.require_answers()
    return ""


async def require_address(file: ClusterFile, shells: Shells | None, role: str, text: str) -> str:
    """Return `HOST[:PORT]` for a new node on this host, which may be a machine of the file. Raises ClusterFileError."""
    listed = [node.address for node in file.layout.nodes if node.machine_name == text]
    try:
        resolved = (await resolve_host(file, shells, role, text)).rpartition("=")[2]
    except UnansweredNameError:
        if not listed:
            raise
        return listed[0]
    if not listed and not resolved:
        raise ClusterFileError(f"The name {text} does not resolve. Check it, or give NAME=ADDRESS")
    if not listed:
        return resolved
    # The name of a node may mean another host in DNS.
    lookup = NameLookup(file, shells)
    ips = {await lookup.resolve(host) or host for host in (listed[0], resolved or listed[0])}
    return resolved if resolved and len(ips) == 1 else listed[0]


def draft_node_table(file: ClusterFile, role: str, text: str, domain: str, *, machine: str = "") -> NewNode:
    """The table for a host, with the settings that all other nodes of its role have. Raises ClusterFileError.

    With `machine`, the node shares the shell of that machine's other nodes, whatever their addresses are.
    """
    name, host, port = parse_host(text)
    nodes = file.table.nodes
    neighbours = [
        node
        for node in file.layout.nodes
        if normalize_host(node.address) == normalize_host(host) or node.machine_name == machine
    ]
    name = name or join_address(host.replace(":", "_"), port if neighbours else None).replace(":", "-")
    if any(node.name == name for node in nodes):
        raise ClusterFileError(f"{name} is already the name of a node: give another one, as in NAME={host}")
    if same := NodeIndex(file.layout.role(role)).find_by_address(join_address(host, port)):
        raise ClusterFileError(f"{join_address(host, port)} is already in the cluster file, as {same.name}")
    if clean(domain) != domain:
        raise ClusterFileError("failure domain: expected a short name, such as rack-a")
    defaults = getattr(file.table.roles, role) or NodeSettings()
    settings = _find_shared_settings(file, role, name)
    checks = [peer.health for peer in nodes if port and role in peer.roles and peer.port == port]
    if checks and all(check == checks[0] for check in checks):  # the port decides, for example, whether it speaks TLS
        settings.setdefault("health", checks[0])
    if any(role in node.roles for node in neighbours):  # the service of its role is that of another node there
        settings = {"port": settings.get("port"), "service": {}, "size": {}}
        settings |= dict.fromkeys(("data_path", "log_path", "config_path"), "")
    if neighbours:
        settings["ssh"] = file.shell_hosts_by_node.get(neighbours[0].name, "") if file.table.shell else None
    if role == "balancer":
        settings["failover"] = {}  # not allowed before it has a [[balancers]] table
    settings["port"] = port or settings.get("port")
    table: dict[str, Any] = {"name": name, "address": host, "roles": [role]}
    table |= {"domain": domain} if domain else {}
    for key, value in settings.items():
        if value is not None and (key in ("ssh", "health") or (value or None) != (getattr(defaults, key) or None)):
            table[key] = value
    return NewNode(
        name=name,
        address=join_address(host, port),
        domain=domain,
        toml_text=format_table("nodes", table),
        cluster_file_path=str(file.path),
        unwritable_file_reason=find_unwritable_reason(file.path) or "",
    )


def _find_shared_settings(file: ClusterFile, role: str, name: str) -> dict[str, Any]:
    """Return the settings that all nodes of a role have in common.

    Those of a single peer are not copied, except its port, because they may name its own virtual machine.
    """
    peers = [node for node in file.table.nodes if role in node.roles]
    machines = {node.name: node.machine_name for node in file.layout.nodes}
    values = {key: [getattr(peer, key) for peer in peers] for key in (*NodeSettings.__struct_fields__, "health")}
    values["ssh"] = [_adapt_shell_name(peer, machines.get(peer.name, peer.name), name) for peer in peers]
    return {
        key: found[0]
        for key, found in values.items()
        if len(found) > (0 if key == "port" else 1) and all(value == found[0] for value in found)
    }


def _adapt_shell_name(peer: NodeTable, machine: str, name: str) -> str | None:
    """Return a peer's `ssh` for a new name, as `ops@db4` for `ops@db1`; None if it does not follow from the name."""
    if not peer.ssh:
        return peer.ssh
    return peer.ssh.replace(machine, name) if machine in peer.ssh else None
