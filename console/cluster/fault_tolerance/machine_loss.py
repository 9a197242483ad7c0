"""What is left when whole machines or services are lost, where these have several roles."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence, Set
from itertools import product

from console.cluster.routing.serving import (
    BackendKey,
    count_serving_by_backend,
    find_failing_servers,
    group_by_backend,
    group_by_state,
    is_serving,
)
from console.cluster.snapshot import Fault, Health, Node, Snapshot
from console.cluster.snapshot.machines import get_machine_name, list_shared_machines
from console.cluster.snapshot.services import is_stopped_with, list_service_peers
from console.values.identity_cache import cache_by_identity


def count_spare_machines_for_service(snapshot: Snapshot) -> int:
    """How many machines may be lost, whichever they are, with a load balancer and a server in each backend left."""
    standbys = (b.name for b in snapshot.balancers if b.health is Health.UP and b.can_take_over)
    pools = list_working_servers(snapshot)
    counts = (len({get_machine_name(snapshot.nodes, name) for name in names}) for names in (standbys, *pools))
    return max(0, min(counts) - 1)


@cache_by_identity
def list_working_servers(snapshot: Snapshot) -> Sequence[Set[str]]:
    """For each backend of each load balancer. A standby has no traffic, so the errors that its peers count apply."""
    pools = group_by_backend(snapshot)
    failing_by_backend: defaultdict[str, set[str]] = defaultdict(set)
    for (_, backend), pool in pools.items():
        failing_by_backend[backend] |= find_failing_servers(pool)
    return [
        {server.name for server, entry in pool if is_serving(server, entry)} - failing_by_backend[backend]
        for (_, backend), pool in pools.items()
    ]


def limit_by_shared_services(nodes: tuple[Node, ...], spare_count_by_role: Mapping[str, int]) -> dict[str, int]:
    """A role can lose no more nodes than another role whose nodes would stop with them.

    Example: app1 and app2 share their nginx with the two load balancers, so only one of three servers can be lost.
    """
    counts = dict(spare_count_by_role)
    for (role, other_role), peers in _group_peers_by_roles(nodes).items():
        if len(peers) > spare_count_by_role[other_role]:
            counts[role] = min(counts[role], spare_count_by_role[other_role])
    return counts


@cache_by_identity
def _group_peers_by_roles(nodes: tuple[Node, ...]) -> Mapping[tuple[str, str], Set[str]]:
    peers_by_roles: defaultdict[tuple[str, str], set[str]] = defaultdict(set)
    for node, peer in _list_possible_peers(nodes):
        for roles in product(node.roles, peer.roles):
            peers_by_roles[roles].add(peer.name)
    return peers_by_roles


def _list_possible_peers(nodes: tuple[Node, ...]) -> Iterator[tuple[Node, Node]]:
    """Each node with those that stop with it.

    Two hosts that have never answered may be one machine. Where machines are shared, one such host may be any of them.
    """
    for node in (node for machine in list_shared_machines(nodes) for node in machine.nodes):
        yield from ((node, peer) for peer in list_service_peers(nodes, node.name))
    silent = {node.name for node in nodes if node.has_never_answered}
    is_sharing_usual = bool(silent and list_shared_machines(nodes))
    candidates = [node for node in nodes if not node.is_spare and (is_sharing_usual or node.name in silent)]
    for balancer in (node for node in candidates if "balancer" in node.roles):
        for server in (node for node in candidates if "app" in node.roles):
            is_unplaced = any(node.name in silent and not node.machine for node in (server, balancer))
            if is_unplaced and is_stopped_with(server, balancer) is None:
                yield from ((server, balancer), (balancer, server))


def group_running_members(snapshot: Snapshot) -> list[set[str]]:
    """The names of the members that are up, for each machine."""
    by_machine: defaultdict[str, set[str]] = defaultdict(set)
    for member in snapshot.replica_set.members:
        if member.up:
            by_machine[get_machine_name(snapshot.nodes, member.name)].add(member.name)
    return list(by_machine.values())


def does_service_survive(snapshot: Snapshot, lost_nodes: Set[str]) -> bool:
    """Whether each backend keeps a server on the load balancers that are left and can take clients."""
    lost_balancers = lost_nodes | {balancer.name for balancer in snapshot.balancers if not balancer.can_take_over}
    counts = count_servers_after_move(snapshot, lost_nodes, holders=lost_nodes)
    return min((count for (balancer, _), count in counts.items() if balancer not in lost_balancers), default=0) > 0


def count_servers_after_move(snapshot: Snapshot, lost_nodes: Set[str], holders: Set[str]) -> dict[BackendKey, int]:
    """How many servers would still serve in each known backend.

    A standby has no traffic, so the errors that a server gives one of these holders count there too.
    """
    groups = group_by_state(snapshot.app_servers)
    failing = (
        group for group in groups if any(e.balancer in holders and e.fault is Fault.ERRORS for e in group[0].entries)
    )
    unusable_nodes = lost_nodes | {server.name for group in failing for server in group}
    left = dict(count_serving_by_backend(snapshot))
    for server in filter(None, map(snapshot.find_app_server, unusable_nodes)):
        for entry in server.known_pool_entries:
            if (entry.balancer, entry.backend) in left and is_serving(server, entry):
                left[entry.balancer, entry.backend] -= 1
    return left
