"""Decides whether a machine that SSH has reached is the machine of a node."""

from collections.abc import Collection
from enum import IntEnum

from msgspec import field

from console.base.values.address import ResolvedHosts, get_ips, is_ip, is_loopback, normalize_host, split
from console.base.values.immutable import Immutable
from console.cluster.layout import NodeLine


class Machine(Immutable, kw_only=True):
    """What a machine reports about itself. IP addresses are in their shortest form."""

    hostname: str
    instance_id: str
    """An ID that differs between any two running machines, also between clones, and between containers of one host."""
    ips: frozenset[str]
    container_ips: frozenset[str] = frozenset()
    """The addresses of the containers that run on it, if they were asked for."""
    connected_ip: str = ""
    """The address at which it has accepted this connection; empty if that is unknown."""
    ips_by_name: ResolvedHosts = field(default_factory=dict)
    """The requested host names, as it resolves them."""


class Evidence(IntEnum):
    """Why a machine is taken for that of a node, the weakest first."""

    NONE = 0
    NAME = 1
    """It calls itself by the node's host name; a clone may have kept that name."""
    ADDRESS = 2
    """It has the node's IP address."""


def list_host_names(node: NodeLine) -> set[str]:
    """The names of a node that need to be resolved."""
    return {host for host in _list_hosts(node) if not is_ip(host)}


def find_evidence(node: NodeLine, machine: Machine, resolved: ResolvedHosts, virtual_ips: Collection[str]) -> Evidence:
    """Return the strongest evidence that this machine is that of the node.

    A virtual address is no evidence, because it moves between machines.
    """
    if machine.ips.difference(virtual_ips) & list_node_ips(node, machine, resolved):
        return Evidence.ADDRESS
    for name in list_host_names(node):
        # Debian resolves the own name of a machine to 127.0.1.1.
        if has_hostname(machine, name) or any(map(is_loopback, get_ips(name, machine.ips_by_name))):
            return Evidence.NAME
    return Evidence.NONE


def list_node_ips(node: NodeLine, machine: Machine, resolved: ResolvedHosts) -> set[str]:
    """Return the IP addresses of a node, as the machine or the console resolves its names.

    Loopback addresses are left out, because every machine has them.
    """
    ips = (ip for host in _list_hosts(node) for known in (machine.ips_by_name, resolved) for ip in get_ips(host, known))
    return {ip for ip in ips if not is_loopback(ip)}


def has_hostname(machine: Machine, name: str) -> bool:
    """Whether the machine calls itself by this name.

    Domains are compared only if both names have one, so `db.east` and `db.west` are two machines.
    """
    own = normalize_host(machine.hostname)
    name = normalize_host(name)
    return own in (name, name.partition(".")[0]) or name == own.partition(".")[0]


def have_common_address(node: NodeLine, other: NodeLine) -> bool:
    """Whether the cluster file says that both are on one machine, or behind one gateway."""
    return node.address == other.address or bool(_list_hosts(node) & _list_hosts(other))


def have_same_role_and_port(node: NodeLine, other: NodeLine) -> bool:
    """Whether two nodes have a role and their port in common, so that each needs an address of its own."""
    return node.port == other.port and bool(set(node.roles) & set(other.roles))


def _list_hosts(node: NodeLine) -> set[str]:
    return {normalize_host(split(address)[0]) for address in (node.address, *node.also)} - {"localhost", ""}
