"""Decides which nodes share a machine, and names it. Nothing else may decide that.

Two nodes are on one machine if

1. SSH has the same destination for both, whatever the user;
2. they have the same address, one of them has no shell, and nothing suggests a gateway: no role occurs twice at that
   address, and it has at most one SSH destination;
3. SSH has once reached the same running system for both, whatever their addresses;
4. they have a common address, and once had the same boot ID; or
5. one virtual machine is the service of both.

The address alone is no evidence, because a gateway may forward its ports to several machines. Neither is the boot ID
alone, because containers share it. Loopback addresses are no evidence at all: tunnels and test clusters use them.
Nodes that no rule joins need not be apart: `is_same_machine` in snapshot/machines.py also answers "unknown".

Example: pw1, pw1-app and pw1-db have `ssh = "pw1"`, so they are on the machine pw1 by rule 1, also while it is off.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from console.base.values.address import is_ip, is_loopback, is_simulated_host, normalize_host, split
from console.cluster.identity.machines import Machine
from console.cluster.layout import Layout, NodeLine, ServiceIdentity
lazy from console.cluster.views import HostView

DEFAULT_SSH_PORT = 22
ROLE_SUFFIX_PATTERN = re.compile(r"-(lb|app|db)$")


class _Destination(NamedTuple):
    jump_hosts: str
    host: str
    port: int


def assign_machines(nodes: Sequence[NodeLine], shell_name_by_node: Mapping[str, str]) -> tuple[NodeLine, ...]:
    """Return the nodes with `machine` set where a machine has several roles.

    Only the cluster file is used: the same SSH destination, or the same address (rules 1 and 2).
    """
    destinations = {name: _parse_destination(shell_name) for name, shell_name in shell_name_by_node.items()}
    links: defaultdict[Hashable, list[str]] = defaultdict(list)
    for name, destination in destinations.items():
        if destination.jump_hosts or not _is_local(destination.host):
            links[destination].append(name)
    for host, hosted in _group_by_address(nodes).items():
        if _is_address_enough(hosted, destinations):
            links[host] = [node.name for node in hosted]
    return _join_nodes(nodes, links.values(), {name: destination.host for name, destination in destinations.items()})


class MachineTracker:
    """Finds further nodes that share a machine, from their hosts and services (rules 3 to 5).

    It remembers what SSH has reached, so a machine that is off keeps its nodes.
    """

    def __init__(self) -> None:
        self._links: set[frozenset[str]] = set()
        self._system_by_node: dict[str, str] = {}
        self._system_by_instance: dict[str, str] = {}
        self._services: Mapping[str, ServiceIdentity] = {}
        self._layout: Layout | None = None
        self._result: Layout | None = None
        self._candidates: list[list[str]] = []
        """Nodes with a common address that the cluster file does not put on one machine."""

    def set_services(self, identity_by_node: Mapping[str, ServiceIdentity]) -> None:
        self._services = identity_by_node
        self._result = None

    def add_machines(self, layout: Layout, hosts: Collection[HostView]) -> Layout:
        """Return the layout with all that is known about shared machines.

        It is the same object as before, unless the layout is new or more is known.
        """
        if layout is not self._layout:
            self._switch_layout(layout)
        for host in hosts:
            if host.instance_id:
                self._note_instance(host.node, host.instance_id)
        self._note_boot_ids({host.node: host.boot_id for host in hosts})
        if self._result is None:
            self._result = self._apply_links(layout)
        return self._result

    def _note_instance(self, node: str, instance_id: str) -> None:
        """Remember which running system a node has reached.

        A new instance is the same system after a reboot, whose other nodes may not have been read again yet.
        """
        known = self._system_by_node.get(node)
        system = self._system_by_instance.setdefault(instance_id, known or instance_id)
        if system != known:
            self._system_by_node[node] = system
            self._result = None

    def _note_boot_ids(self, boot_id_by_node: Mapping[str, str]) -> None:
        for names in self._candidates:
            for boot_id in {boot_id_by_node.get(name, "") for name in names} - {""}:
                link = frozenset(name for name in names if boot_id_by_node.get(name) == boot_id)
                if len(link) > 1 and link not in self._links:
                    self._links.add(link)
                    self._result = None

    def _switch_layout(self, layout: Layout) -> None:
        """Use a new layout, and forget what is known about each node whose table in the cluster file has changed."""
        unchanged = {node.name for node in {*layout.nodes} & {*self._layout.nodes}} if self._layout else set()
        self._links = {link & unchanged for link in self._links if len(link & unchanged) > 1}
        self._system_by_node = {name: system for name, system in self._system_by_node.items() if name in unchanged}
        self._layout = layout
        self._result = None
        self._candidates = [
            [node.name for node in hosted]
            for hosted in _group_by_address(layout.nodes, with_aliases=True).values()
            if len({node.machine_name for node in hosted}) > 1
        ]

    def _apply_links(self, layout: Layout) -> Layout:
        nodes = tuple(
            replace(
                node,
                system_id=self._system_by_node.get(node.name, ""),
                service_identity=self._services.get(node.name, node.service_identity),
            )
            for node in layout.nodes
        )
        links = (
            *_list_links({node.name: node.machine for node in nodes}),
            *_list_links({node.name: node.system_id for node in nodes}),
            *_list_links({node.name: node.service_identity.virtual_machine for node in nodes}),
            *self._links,
        )
        nodes = _join_nodes(nodes, links, {})
        return layout if nodes == layout.nodes else replace(layout, nodes=nodes)


def make_instance_id(machine: Machine, address: str) -> str:
    """Return the ID of the running system that the node with this address has reached; empty if unknown.

    It includes the host name, because a new container may get the namespace number of one that has ended.
    """
    if not machine.instance_id:
        return ""
    simulated = filter(is_simulated_host, (address, machine.connected_ip))
    return f"{machine.instance_id} {next(simulated, machine.hostname)}"


def _list_links(value_by_node: Mapping[str, str]) -> list[list[str]]:
    """Return the groups of nodes that have the same value. Empty values are left out."""
    links: defaultdict[str, list[str]] = defaultdict(list)
    for name, value in value_by_node.items():
        if value:
            links[value].append(name)
    return list(links.values())


def _parse_destination(shell_name: str) -> _Destination:
    jump_hosts, _, login = shell_name.rpartition(",")
    host, port = split(login.removeprefix("ssh://").rpartition("@")[2])
    return _Destination(jump_hosts, normalize_host(host), port or DEFAULT_SSH_PORT)


def _group_by_address(nodes: Iterable[NodeLine], *, with_aliases: bool = False) -> dict[str, list[NodeLine]]:
    """The nodes at each address that has several."""
    by_host: defaultdict[str, list[NodeLine]] = defaultdict(list)
    for node in nodes:
        addresses = (node.address, *node.also) if with_aliases else (node.address,)
        for host in {normalize_host(split(address)[0]) for address in addresses}:
            by_host[host].append(node)
    return {host: hosted for host, hosted in by_host.items() if len(hosted) > 1 and not _is_local(host)}


def _is_address_enough(hosted: Sequence[NodeLine], destinations: Mapping[str, _Destination]) -> bool:
    """Whether their common address proves that these nodes share a machine (rule 2)."""
    roles = [role for node in hosted for role in node.roles]
    reached = {destinations[node.name] for node in hosted if node.name in destinations}
    return len(roles) == len(set(roles)) and len(reached) <= 1


def _is_local(host: str) -> bool:
    return not host or is_loopback(host)


def _join_nodes(
    nodes: Sequence[NodeLine], links: Iterable[Iterable[str]], ssh_host_by_node: Mapping[str, str]
) -> tuple[NodeLine, ...]:
    """Return the nodes with the name of their machine set, where links join them or they have several roles.

    A node without a `domain` gets that of another node of its machine.
    """
    groups = [group for group in _group_linked_nodes(nodes, links) if len(group) > 1 or len(group[0].roles) > 1]
    proposals = [_propose_name(group, ssh_host_by_node) for group in groups]
    uses = Counter(proposals)
    node_names = {node.name for node in nodes}
    joined: dict[str, NodeLine] = {}
    for group, proposal in zip(groups, proposals, strict=True):
        names = [node.name for node in group]
        is_free = proposal and uses[proposal] == 1 and proposal not in node_names
        machine = proposal if is_free or proposal in names else min(names, key=len)
        domain = next((node.domain for node in group if node.domain), "")
        joined |= {node.name: replace(node, machine=machine, domain=node.domain or domain) for node in group}
    return tuple(joined.get(node.name, node) for node in nodes)


def _group_linked_nodes(nodes: Sequence[NodeLine], links: Iterable[Iterable[str]]) -> Iterator[list[NodeLine]]:
    """Return the groups of nodes that the links connect, each in the order of the cluster file."""
    linked = {node.name: frozenset({node.name}) for node in nodes}
    for link in links:
        group = frozenset[str]().union(*{linked[name] for name in link})
        linked |= dict.fromkeys(group, group)
    groups: defaultdict[frozenset[str], list[NodeLine]] = defaultdict(list)
    for node in nodes:
        groups[linked[node.name]].append(node)
    return iter(groups.values())


def _propose_name(group: Sequence[NodeLine], ssh_host_by_node: Mapping[str, str]) -> str:
    """Return a name for the machine of these nodes: the one it already has, or else the short name of its host.

    If it only has IP addresses, that is what its nodes share before the suffixes of their roles, or else empty.
    """
    if len(group) == 1:
        return group[0].name
    if known := next((node.machine for node in group if node.machine), ""):
        return known
    hosts = [ssh_host_by_node[node.name] for node in group if node.name in ssh_host_by_node]
    hosts += [normalize_host(split(node.address)[0]) for node in group]
    host = next((host for host in hosts if not is_ip(host) and not _is_local(host)), "")
    if not host:
        stems = {ROLE_SUFFIX_PATTERN.sub("", node.name) for node in group}
        return stems.pop() if len(stems) == 1 else ""
    short_name = host.partition(".")[0]
    return next((node.name for node in group if normalize_host(node.name) in (host, short_name)), short_name)
