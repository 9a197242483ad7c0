"""Matches the members of the replica set's configuration to nodes and connections."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from msgspec import field

from console.base.values.address import normalize_host, split, suggest_alias_setting
from console.base.values.immutable import Immutable
from console.cluster.identity.nodes import NodeIndex
from console.cluster.layout import NodeLine
from console.cluster.snapshot import Health
from console.cluster.views import MemberConfig, MemberView

_AddressKey = tuple[str, int | None]
_NodesByMember = dict[str, dict[str, NodeLine]]
"""For each member, the nodes whose connections lead to it, by name."""


class MemberDirectory(Immutable, kw_only=True):
    """The identified members of a configuration; each is named by its address in that configuration."""

    nodes: Mapping[str, NodeLine] = field(default_factory=dict)
    """The node of each member; members that could not be matched are missing."""
    member_by_connection_address: Mapping[str, str] = field(default_factory=dict)
    """The member behind each connection's address; other processes are missing."""
    identity_problems: Mapping[str, str] = field(default_factory=dict)
    """Why the member of a node is unknown, by the name of the node."""
    addresses_by_alias: Mapping[_AddressKey, str] = field(default_factory=dict)

    def find_address(self, address: str) -> str | None:
        """The member that has this address or this other name in the configuration."""
        return self.addresses_by_alias.get(_make_key(address))


def make_member_directory(
    nodes: NodeIndex, config: Sequence[MemberConfig], views: Iterable[MemberView]
) -> MemberDirectory:
    """Match the members of the configuration to nodes and connections.

    They are matched by what each reports about itself, then by address, and by short name last.
    """
    views = tuple(views)
    names = {_make_key(entry.address): entry.address for entry in config}
    for view in views:
        for address, alias in view.names:
            names.setdefault(_make_key(alias), names.get(_make_key(address), address))
    connections = _match_connections(names, views)
    member_nodes = _match_nodes(nodes, config, _group_nodes_by_member(nodes, views, connections))
    members: dict[str, str] = {}
    for member, matched_node in member_nodes.items():
        members.setdefault(matched_node.name, member)
    for view in views:  # a member that never answered, and has another name in the configuration
        node = None if view.address in connections else nodes.find_by_address(view.address)
        if node and node.name in members:
            connections[view.address] = members[node.name]
    return MemberDirectory(
        nodes=member_nodes,
        member_by_connection_address=connections,
        identity_problems=_find_identity_problems(nodes, config, views, connections, member_nodes),
        addresses_by_alias=names,
    )


def _match_connections(names: Mapping[_AddressKey, str], views: Sequence[MemberView]) -> dict[str, str]:
    """Return the member behind the address of each connection, by what it reports.

    Two addresses of one process belong to one member.
    """
    members = {}
    processes: dict[str, str] = {}
    for view in views:
        member = names.get(_make_key(view.itself.address)) or names.get(_make_key(view.address))
        if member is not None:
            members[view.address] = member
            processes.setdefault(view.itself.process_id, member)
    for view in views:
        if view.itself.process_id in processes and view.itself.process_id:
            members.setdefault(view.address, processes[view.itself.process_id])
    return members


def _group_nodes_by_member(
    nodes: NodeIndex, views: Sequence[MemberView], connections: Mapping[str, str]
) -> _NodesByMember:
    groups: _NodesByMember = {}
    for view in views:
        if (node := nodes.find_by_address(view.address)) and (member := connections.get(view.address)):
            groups.setdefault(member, {})[node.name] = node
    return groups


def _match_nodes(nodes: NodeIndex, config: Sequence[MemberConfig], opened_for: _NodesByMember) -> dict[str, NodeLine]:
    """Return the node of each member: the one whose connection leads to it, or else the only one that fits."""
    member_nodes = {member: next(iter(group.values())) for member, group in opened_for.items()}
    for find in (nodes.find_by_address, nodes.find_by_short_name):
        taken = {node.name for group in (*opened_for.values(), member_nodes) for node in group.values()}
        guesses: defaultdict[str, list[tuple[str, NodeLine]]] = defaultdict(list)
        for entry in config:
            node = None if entry.address in member_nodes else find(entry.address)
            if node and node.name not in taken:
                guesses[node.name].append((entry.address, node))
        member_nodes |= dict(guess[0] for guess in guesses.values() if len(guess) == 1)
    return member_nodes


def _find_identity_problems(
    nodes: NodeIndex,
    config: Sequence[MemberConfig],
    views: Sequence[MemberView],
    connections: Mapping[str, str],
    member_nodes: Mapping[str, NodeLine],
) -> dict[str, str]:
    problems: dict[str, str] = {}
    for member, names in _group_nodes_by_member(nodes, views, connections).items():
        if len(names) > 1:
            problem = f"{' and '.join(names)} are the same process, {member}"
            problems |= dict.fromkeys(names, f"{problem}. Correct `address` in their [[nodes]] tables")
    unmatched = [entry.address for entry in config if entry.address not in member_nodes]
    answered = {
        node.name for view in views if view.itself.health is Health.UP and (node := nodes.find_by_address(view.address))
    }
    could_be = f"it could be {' or '.join(unmatched)} in the replica set's configuration"
    message = f"{could_be}. If so, add {suggest_alias_setting(unmatched)} to its [[nodes]] table"
    matched = {node.name for node in member_nodes.values()} | problems.keys() | answered
    for node in nodes if unmatched else ():
        if node.name not in matched and not node.spare:
            problems[node.name] = message
    return problems


def _make_key(address: str) -> _AddressKey:
    host, port = split(address)
    return normalize_host(host), port
