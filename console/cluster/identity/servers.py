"""Matches the entries of the load balancers' pools to application servers."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import islice

from console.base.values.address import LOCALHOST_IPS, is_loopback, normalize_host, split, suggest_alias_setting
from console.base.values.immutable import Immutable
from console.base.values.text import join_names, pluralize
from console.cluster.identity.nodes import NodeIndex
from console.cluster.layout import NodeLine
from console.cluster.snapshot import AppServer, PoolMember

EntriesByServer = Mapping[str, Sequence[PoolMember]]
Groups = dict[str, list[PoolMember]]
Place = tuple[str, str]
"""A backend and its load balancer."""
MAX_SUGGESTIONS = 5
DUPLICATE_ADDRESS_MESSAGE = (
    "it has the same address and port as {} in the cluster file. Correct `address` or `port` of one of them"
)


class MatchedPoolMembers(Immutable, kw_only=True):
    """The entries of every pool by application server."""

    members_by_node: EntriesByServer
    """The entries of each server, by the name of its node. Entries without a node have a name of their own."""
    identity_problems: Mapping[str, str]
    """Why it is unknown which server in the backends a node is, by the name of the node."""


def match_pool_members(nodes: NodeIndex, entries: Iterable[PoolMember]) -> MatchedPoolMembers:
    """Assign the entries of all backends to the application servers.

    An entry is matched by the address that the load balancer uses, and by name only where that can mean one machine.
    """
    entries = tuple(entries)
    by_node: dict[str, list[PoolMember]] = {node.name: [] for node in nodes}
    unmatched: defaultdict[str, list[PoolMember]] = defaultdict(list)
    matched: dict[str, list[PoolMember]] = {}  # the entries of its node, by address

    resolved = _resolve_by_other_entries(entries)
    for entry in entries:
        group = matched.get(entry.address)
        if group is None:
            address = resolved.get(entry.address, entry.address)
            node = nodes.find_by_address(address) or nodes.find_by_host(address) if address else None
            if node is None:
                unmatched[entry.server].append(entry)
                continue
            group = by_node[node.name]
            matched[entry.address] = group
        group.append(entry)
    _match_by_name(nodes, entries, unmatched, by_node)
    _match_nameless(unmatched, by_node)
    others: dict[str, list[PoolMember]] = {}
    for server, remaining in unmatched.items():
        others |= _split_by_machine(nodes, server, remaining, taken=by_node)
    machines = {name: group for name, group in others.items() if not all(e.is_slot and e.unresolved for e in group)}
    problems = _find_identity_problems(nodes, by_node, machines) if machines else {}
    problems |= {node.name: DUPLICATE_ADDRESS_MESSAGE.format(node.twin) for node in nodes if node.twin}
    return MatchedPoolMembers(members_by_node={**by_node, **others}, identity_problems=problems)


def _match_by_name(nodes: NodeIndex, entries: Sequence[PoolMember], unmatched: Groups, by_node: Groups) -> None:
    """Move the entries that have the name of a node to that node."""
    machines: defaultdict[str, set[str]] = defaultdict(set)
    for entry in entries if unmatched else ():
        if entry.address and entry.server in unmatched:
            machines[entry.server].add(nodes.get_canonical_host(entry.address))
    for server in list(unmatched):
        node = nodes.find_by_name(server)
        if node and _is_one_machine(nodes, machines[server], by_node[node.name]):
            by_node[node.name] += unmatched.pop(server)


def _match_nameless(unmatched: Groups, by_node: Groups) -> None:
    """Move the entries that have only an address to the node that another load balancer has at this address.

    HAProxy names its servers and resolves their host names, and nginx does neither. So one explains the other.
    """
    owners = _index_nodes_by_address(by_node) if unmatched else {}
    for server, group in list(unmatched.items()):
        address = group[0].address
        is_nameless = split(server)[0] == split(address)[0]
        if is_nameless and address in owners and all(entry.address == address for entry in group):
            by_node[owners[address]] += unmatched.pop(server)


def _index_nodes_by_address(by_node: EntriesByServer) -> dict[str, str]:
    """The one node that the load balancers mean by an address, also in the form with its host name."""
    owners: defaultdict[str, set[str]] = defaultdict(set)
    for name, entries in by_node.items():
        for entry in entries:
            host, port = split(entry.address)
            # A socket or a loopback address means another machine on each load balancer.
            is_local = "/" in entry.address or is_loopback(normalize_host(host))
            if host and not is_local:
                owners[entry.address].add(name)
                if entry.host_name:
                    owners[f"{entry.host_name}:{port}"].add(name)
    return {address: names.pop() for address, names in owners.items() if len(names) == 1}


def _find_identity_problems(nodes: NodeIndex, by_node: EntriesByServer, others: EntriesByServer) -> dict[str, str]:
    """Return a problem for each node that could be one of the unmatched servers.

    A stop would not take it out of their backends, and clients would fail.
    """
    places = {(entry.backend, entry.balancer) for group in others.values() for entry in group}
    problems = {}
    for node in nodes:
        entries = by_node[node.name]
        if not entries and not node.spare:
            problem = _describe_candidates("no backend server", node, others)
            problems[node.name] = f"{problem}; if it is in no backend, set `spare = true` there"
        elif candidates := _find_candidates(nodes, node, _find_gaps(entries, places), others):
            balancers = join_names({entry.balancer for group in candidates.values() for entry in group})
            problems[node.name] = _describe_candidates(f"on {balancers}, no backend server", node, candidates)
    return problems


def _find_gaps(entries: Sequence[PoolMember], places: set[Place]) -> set[Place]:
    """Return the places where a server is missing: its backends on load balancers that do not have it at all."""
    backends = {entry.backend for entry in entries}
    balancers = {entry.balancer for entry in entries}
    return {(backend, balancer) for backend, balancer in places if backend in backends and balancer not in balancers}


def _find_candidates(nodes: NodeIndex, node: NodeLine, gaps: set[Place], others: EntriesByServer) -> Groups:
    """The other servers in these places, unless IP addresses show that they are not this node."""
    candidates: defaultdict[str, list[PoolMember]] = defaultdict(list)
    for name, group in others.items() if gaps else ():
        for entry in group:
            if (entry.backend, entry.balancer) not in gaps or not entry.address:
                continue
            is_other_machine = nodes.has_known_ip(node.address) and nodes.has_known_ip(entry.address)
            if not is_other_machine:
                candidates[name].append(entry)
    return candidates


def _describe_candidates(subject: str, node: NodeLine, candidates: EntriesByServer) -> str:
    suggested = list(islice(candidates.items(), MAX_SUGGESTIONS))
    could_be = ", ".join(f"{name} ({group[0].address or 'no address'})" for name, group in suggested)
    if len(candidates) > MAX_SUGGESTIONS:
        could_be += f" or {pluralize(len(candidates) - MAX_SUGGESTIONS, 'other')}"
    line = suggest_alias_setting(group[0].address or group[0].server for _, group in suggested)
    return f"{subject} has its address {node.address}. It could be {could_be}. If so, add {line} to its [[nodes]] table"


def find_servers_on_same_host(server: AppServer, servers: Iterable[AppServer]) -> list[AppServer]:
    """The other application servers on the machine of this one."""
    hosts = _collect_hosts(server)
    return [other for other in servers if other.name != server.name and not hosts.isdisjoint(_collect_hosts(other))]


def _collect_hosts(server: AppServer) -> set[str]:
    """Return the hosts of a server in the cluster file and in the backends.

    Loopback addresses in backends are left out, because they mean another machine on each load balancer.
    """
    in_pools = {normalize_host(split(address)[0]) for address in {entry.address for entry in server.entries}}
    return ({normalize_host(split(server.address)[0])} | (in_pools - LOCALHOST_IPS["localhost"])) - {""}


def _resolve_by_other_entries(entries: Sequence[PoolMember]) -> dict[str, str]:
    """Return the address that the other entries use for each `name:port` that a load balancer cannot resolve."""
    unresolved = {entry.address for entry in entries if entry.unresolved}
    addresses: defaultdict[str, set[str]] = defaultdict(set)
    for entry in entries if unresolved else ():
        if entry.host_name and not entry.unresolved:
            addresses[f"{entry.host_name}:{split(entry.address)[1]}"].add(entry.address)
    return {name: addresses[name].pop() for name in unresolved if len(addresses[name]) == 1}


def _is_one_machine(nodes: NodeIndex, machines: set[str], matched: Iterable[PoolMember]) -> bool:
    """Whether a name means one machine, and its node was not found on another."""
    return len(machines | {nodes.get_canonical_host(entry.address) for entry in matched if entry.address}) <= 1


def _split_by_machine(
    nodes: NodeIndex, server: str, entries: Iterable[PoolMember], taken: Mapping[str, object]
) -> dict[str, list[PoolMember]]:
    """Split the entries with one name into one server for each machine.

    Each gets the shortest unique name: `web1`, `wiki/web1` or `lb1/wiki/web1`.
    """
    machines: defaultdict[str, list[PoolMember]] = defaultdict(list)
    for entry in entries:
        machines[nodes.get_canonical_host(entry.address)].append(entry)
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
