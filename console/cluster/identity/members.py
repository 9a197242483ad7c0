"""Which node and which connections each member of the replica set's configuration is."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from msgspec import field

from console.cluster.base.immutable import Immutable
from console.cluster.identity.address import canonical, split, to_add
from console.cluster.identity.nodes import Nodes
from console.cluster.layout import NodeLine
from console.cluster.snapshot import Health
from console.cluster.views import MemberConfig, MemberView

_Key = tuple[str, int | None]


class Roster(Immutable, kw_only=True):
    """The identified members of a configuration; each is named by its address in that configuration."""

    nodes: Mapping[str, NodeLine] = field(default_factory=dict)
    """The node of each member; members that could not be matched are missing."""
    connections: Mapping[str, str] = field(default_factory=dict)
    """The member behind each connection's address; other processes are missing."""
    unclear: Mapping[str, str] = field(default_factory=dict)
    """By name of node: why its member is unknown."""
    names: Mapping[_Key, str] = field(default_factory=dict)

    def member(self, address: str) -> str | None:
        """The member that has this address or this other name in the configuration."""
        return self.names.get(_key(address))


def roster(nodes: Nodes, config: Sequence[MemberConfig], views: Iterable[MemberView]) -> Roster:
    """Members are matched by what each reports about itself, then by address, and by short name last."""
    views = tuple(views)
    names = {_key(line.address): line.address for line in config}
    for view in views:
        for address, other in view.names:
            names.setdefault(_key(other), names.get(_key(address), address))
    connections = _connections(names, views)
    found = _matched(nodes, config, views, connections)
    members: dict[str, str] = {}
    for member, its in found.items():
        members.setdefault(its.name, member)
    for view in views:  # a member that never answered, and has another name in the configuration
        node = None if view.address in connections else nodes.at(view.address)
        if node and node.name in members:
            connections[view.address] = members[node.name]
    return Roster(
        nodes=found,
        connections=connections,
        unclear=_unclear(nodes, config, views, connections, found),
        names=names,
    )


def _connections(names: Mapping[_Key, str], views: Sequence[MemberView]) -> dict[str, str]:
    """By what each member reports; two addresses of one process belong to one member."""
    found = {}
    processes: dict[str, str] = {}
    for view in views:
        member = names.get(_key(view.itself.address)) or names.get(_key(view.address))
        if member is not None:
            found[view.address] = member
            processes.setdefault(view.itself.process_id, member)
    for view in views:
        if view.itself.process_id in processes and view.itself.process_id:
            found.setdefault(view.address, processes[view.itself.process_id])
    return found


def _matched(
    nodes: Nodes, config: Sequence[MemberConfig], views: Sequence[MemberView], connections: Mapping[str, str]
) -> dict[str, NodeLine]:
    opened_for: defaultdict[str, dict[str, NodeLine]] = defaultdict(dict)
    for view in views:
        node = nodes.at(view.address)
        if node and (member := connections.get(view.address)):
            opened_for[member][node.name] = node
    found = {member: next(iter(its.values())) for member, its in opened_for.items()}
    for look in (nodes.at, nodes.near):
        taken = {node.name for its in opened_for.values() for node in its.values()} | {n.name for n in found.values()}
        guesses: defaultdict[str, list[tuple[str, NodeLine]]] = defaultdict(list)
        for line in config:
            node = None if line.address in found else look(line.address)
            if node and node.name not in taken:
                guesses[node.name].append((line.address, node))
        found |= dict(only[0] for only in guesses.values() if len(only) == 1)
    return found


def _unclear(
    nodes: Nodes,
    config: Sequence[MemberConfig],
    views: Sequence[MemberView],
    connections: Mapping[str, str],
    found: Mapping[str, NodeLine],
) -> dict[str, str]:
    unclear: dict[str, str] = {}
    same: defaultdict[str, list[str]] = defaultdict(list)
    for view in views:
        if (node := nodes.at(view.address)) and (member := connections.get(view.address)):
            same[member] += [node.name] * (node.name not in same[member])
    for member, names in same.items():
        if len(names) > 1:
            says = f"{' and '.join(names)} are the same process, {member}. Correct `address` in their [[nodes]] tables"
            unclear |= dict.fromkeys(names, says)
    left = [line.address for line in config if line.address not in found]
    answered = {node.name for view in views if view.itself.health is Health.UP and (node := nodes.at(view.address))}
    could_be = f"it could be {' or '.join(left)} in the replica set's configuration"
    says = f"{could_be}. If so, add {to_add(left)} to its [[nodes]] table"
    matched = {its.name for its in found.values()} | unclear.keys() | answered
    for node in nodes if left else ():
        if node.name not in matched and not node.spare:
            unclear[node.name] = says
    return unclear


def _key(address: str) -> _Key:
    host, port = split(address)
    return canonical(host), port
