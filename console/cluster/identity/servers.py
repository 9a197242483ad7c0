"""Which application server each entry of the load balancers' pools is."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from console.cluster.base.immutable import Immutable
from console.cluster.identity.address import LOCAL, canonical, split, to_add
from console.cluster.identity.nodes import Nodes
from console.cluster.snapshot import AppServer, PoolMember
from console.cluster.text import count

NAMED = 5
"""The most servers that are named as possible matches of a node."""
TWIN = "it has the same address and port as {} in the cluster file. Correct `address` or `port` of one of them"


class Pools(Immutable, kw_only=True):
    """The entries of every pool by application server."""

    entries: Mapping[str, Sequence[PoolMember]]
    """By name of node; entries without a node have a name of their own."""
    unclear: Mapping[str, str]
    """By name of node: why its server in the pools is unknown."""


def pools(nodes: Nodes, entries: Iterable[PoolMember]) -> Pools:
    """Matched by the address that the load balancer uses; by name only where that can mean one machine."""
    entries = tuple(entries)
    by_node: dict[str, list[PoolMember]] = {node.name: [] for node in nodes}
    rest: defaultdict[str, list[PoolMember]] = defaultdict(list)
    matched: dict[str, list[PoolMember]] = {}  # the entries of its node, by address

    for entry in entries:
        its = matched.get(entry.address)
        if its is None:
            node = nodes.at(entry.address) or nodes.alone_on(entry.address) if entry.address else None
            if node is None:
                rest[entry.server].append(entry)
                continue
            its = matched[entry.address] = by_node[node.name]
        its.append(entry)
    machines: defaultdict[str, set[str]] = defaultdict(set)
    for entry in entries if rest else ():
        if entry.address and entry.server in rest:
            machines[entry.server].add(nodes.machine(entry.address))
    others: dict[str, list[PoolMember]] = {}
    for server, left in rest.items():
        node = nodes.named(server)
        if node and _one_machine(nodes, machines[server], by_node[node.name]):
            by_node[node.name] += left
        else:
            others |= _apart(nodes, server, left, taken=by_node)
    named = list(others.items())[:NAMED]
    more = f" or {count(len(others) - NAMED, 'other')}" if len(others) > NAMED else ""
    could_be = ", ".join(f"{name} ({its[0].address or 'no address'})" for name, its in named) + more
    line = to_add(its[0].address or its[0].server for _, its in named)
    unclear = {
        node.name: f"no server in the pools has its address {node.address}. It could be {could_be}. If so, add {line} "
        "to its [[nodes]] table; if it is in no pool, set `spare = true` there"
        for node in nodes
        if others and not by_node[node.name] and not node.spare
    }
    unclear |= {node.name: TWIN.format(node.twin) for node in nodes if node.twin}
    return Pools(entries={**by_node, **others}, unclear=unclear)


def find_neighbours(server: AppServer, servers: Iterable[AppServer]) -> list[AppServer]:
    """The other application servers on the machine of this one."""
    hosts = _hosts(server)
    return [other for other in servers if other.name != server.name and not hosts.isdisjoint(_hosts(other))]


def _hosts(server: AppServer) -> set[str]:
    """Its host in the cluster file and in the pools, where a loopback address differs for each load balancer."""
    in_pools = {canonical(split(address)[0]) for address in {entry.address for entry in server.pools}}
    return ({canonical(split(server.address)[0])} | (in_pools - LOCAL["localhost"])) - {""}


def _one_machine(nodes: Nodes, machines: set[str], matched: Iterable[PoolMember]) -> bool:
    """The name means one machine, and the node was not found on another."""
    return len(machines | {nodes.machine(entry.address) for entry in matched if entry.address}) <= 1


def _apart(
    nodes: Nodes, server: str, entries: Iterable[PoolMember], taken: Mapping[str, object]
) -> dict[str, list[PoolMember]]:
    """One server per machine, with the shortest unique name: `web1`, `wiki/web1`, `lb1/wiki/web1`."""
    machines: defaultdict[str, list[PoolMember]] = defaultdict(list)
    for entry in entries:
        machines[nodes.machine(entry.address)].append(entry)
    groups = list(machines.values())
    first = [min(group, key=lambda e: (e.backend, e.balancer)) for group in groups]
    for names in (
        [server for _ in first],
        [f"{e.backend}/{server}" for e in first],
        [f"{e.balancer}/{e.backend}/{server}" for e in first],
    ):
        if len(set(names)) == len(names) and taken.keys().isdisjoint(names):
            break
    return dict(zip(names, groups, strict=True))
