"""Counts "can lose": how many nodes of a role, or machines, may fail now, whichever they are.

Invariant: after that many losses, the model serves clients in every present world.

1. A node takes the others of its service with it. Its host keeps running, which is the harder case for an address.
2. A server is not spare if the others have no room for the peak, or while a backend has none.
3. The other roles do not answer for a backend that is down, but they do for one whose servers may recover.
4. A member is not spare if a server could not follow to the next Primary.
5. A load balancer that is not managed is never lost, because nothing is known about its redundancy.

Example: app1 and app2 share their nginx with the two load balancers, so only one of three servers can be lost.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import combinations
from math import comb

from console.base.values.identity_cache import cache_by_identity
from console.base.values.immutable import Immutable
from console.cluster.fault_tolerance.capacity import count_losses_within_limits, limit_by_load
from console.cluster.fault_tolerance.database_takeover import count_followed_losses
from console.cluster.replication.quorum import measure_quorum
from console.cluster.site_model.backends import Pool
from console.cluster.site_model.readings import State, World, list_untested_servers
from console.cluster.site_model.site import Site, read_site
from console.cluster.site_model.worlds import MAX_WORLDS, find_recovered_servers, find_worst_members, list_worst_worlds
from console.cluster.snapshot import FaultTolerance, Node, Snapshot
from console.cluster.snapshot.machines import list_shared_machines
from console.cluster.snapshot.services import is_stopped_with, list_service_nodes

Unit = frozenset[str]
"""Nodes that fail together."""


class Losses(Immutable, kw_only=True):
    """The nodes that can fail, and which of them fail together, for one number of "can lose"."""

    role: str
    """The role whose nodes can fail, or `machine` for all of them."""
    shared_units: Sequence[Unit] = ()
    """The groups of nodes that fail together. Every other node that can fail does so alone."""
    possible_units: Sequence[Unit] = ()
    """Nodes that may fail together, because their hosts have never answered."""

    @property
    def state(self) -> State:
        return State.DOWN if self.role == "machine" else State.STOPPED

    def includes(self, role: str) -> bool:
        return self.role in (role, "machine")

    def list_units(self, role: str, names: Iterable[str]) -> list[Unit]:
        """The units with any of these nodes, which all have this role."""
        nodes = set(names)
        shared = [unit for unit in (*self.shared_units, *self.possible_units) if unit & nodes]
        single = nodes.difference(*self.shared_units) if self.includes(role) else ()
        return [*shared, *(frozenset([name]) for name in sorted(single))]


def measure_fault_tolerance(snapshot: Snapshot) -> FaultTolerance:
    """How many load balancers, servers, members and machines may be lost; 0 if unknown."""
    site = read_site(snapshot)
    within_limits = count_losses_within_limits(snapshot)
    machines = None
    if list_shared_machines(snapshot.nodes):
        machines = limit_by_load(count_tolerated_losses(site, "machine"), within_limits)
    balancers = count_tolerated_losses(site, "balancer")
    return FaultTolerance(
        balancers=balancers,
        are_balancers_known=snapshot.unmanaged_balancer is None,
        app_servers=limit_by_load(count_tolerated_losses(site, "app"), within_limits),
        members=count_tolerated_losses(site, "member"),
        machines=machines,
        must_clients_switch=bool(balancers) and not all(entrance.address for entrance in site.entrances),
    )


def count_tolerated_losses(site: Site, role: str) -> int:
    """Return how many nodes of one role, or machines, may be lost. A tier that they do not touch sets no limit."""
    losses = _describe_losses(site.snapshot.nodes, role)
    untested = dict.fromkeys(list_untested_servers(site.snapshot), State.DOWN)
    worlds = [{**world, **untested} for world in list_worst_worlds(site)]
    if not losses.includes("app") and (recovered := find_recovered_servers(site)):
        worlds += [{**world, **recovered} for world in worlds]
    limits = [limit for world in worlds for limit in _list_request_limits(site, world, losses)]
    return max(0, min([*limits, *_list_write_limits(site, losses)], default=0))


def would_address_move(snapshot: Snapshot, address: str) -> bool:
    """Whether a load balancer that works would get this address if that of its holder stopped."""
    site = read_site(snapshot)
    holders = (name for entrance in site.entrances if entrance.address == address for name in entrance.holders)
    stopped = dict.fromkeys(holders, State.STOPPED)
    return all(address not in site.serve({**world, **stopped}).closed_addresses for world in list_worst_worlds(site))


def _list_request_limits(site: Site, world: World, losses: Losses) -> Iterator[int]:
    """Yield the limits that the path of the requests sets for the number of losses.

    Each choice of lost load balancers is tried. Each backend behind the remaining ones then needs one server.
    """
    units = losses.list_units("balancer", () if site.snapshot.unmanaged_balancer else site.balancers)
    has_servers = losses.includes("app") or any(unit & site.servers.keys() for unit in losses.shared_units)
    if not (units or has_servers) or not (site.balancers or site.server_groups):
        return
    present = site.serve(world)
    if not present.pools or (units and not all(entrance.is_holder_known for entrance in site.entrances)):
        yield 0
        return
    ignored = set() if losses.includes("app") else present.stopped_backends
    if units and all(len(unit) == 1 for unit in units) and (fronts := present.fronts.get("")):
        units = []  # without an election, the loss of one load balancer changes nothing for another
        yield len(fronts) - 1
    for count in range(len(units) + 1):
        if comb(len(units), count) > MAX_WORLDS:
            yield count - 1
            return
        for lost in combinations(units, count):
            service = (
                site.serve({**world, **dict.fromkeys(frozenset().union(*lost), losses.state)}) if lost else present
            )
            if service.closed_addresses:
                yield count - 1
                return
            needed = (_count_losses_until_empty(pool, losses) for pool in service.pools if pool.backend not in ignored)
            yield from (count + each - 1 for each in needed if each is not None)


def _count_losses_until_empty(pool: Pool, losses: Losses) -> int | None:
    """Return how many losses leave a pool without a server, or None if these losses always leave it one.

    Backups do not count, because they are no capacity.
    """
    single = pool.working.difference(*losses.shared_units) if losses.shared_units else pool.working
    if single and not losses.includes("app"):
        return None
    return len(single) + sum(not unit.isdisjoint(pool.working) for unit in losses.shared_units)


def _list_write_limits(site: Site, losses: Losses) -> Iterator[int]:
    replica_set = site.snapshot.replica_set
    if not replica_set.members:
        return
    running = {member.name for member in replica_set.members if member.up}
    units = losses.list_units("member", running)
    spare_count = measure_quorum(replica_set).tolerated_losses
    if not losses.includes("member") and sum(len(unit & running) for unit in units) <= spare_count:
        return
    if any(len(unit & running) > 1 for unit in units):
        spare_count = _count_shared_write_losses(site, units, spare_count)
    yield count_followed_losses(site.snapshot, units, spare_count)


def _count_shared_write_losses(site: Site, units: Sequence[Unit], limit: int) -> int:
    world = find_worst_members(site)
    for count in range(limit):
        if comb(len(units), count + 1) > MAX_WORLDS:
            return count
        worlds = (dict.fromkeys(frozenset().union(*lost), State.DOWN) for lost in combinations(units, count + 1))
        if any(site.serve({**world, **lost}).stopped_writes for lost in worlds):
            return count
    return limit


def _describe_losses(nodes: tuple[Node, ...], role: str) -> Losses:
    if role == "machine":
        return Losses(role=role, shared_units=[frozenset(each.node_names) for each in list_shared_machines(nodes)])
    shared = [unit for unit, roles in _find_shared_services(nodes).items() if role in roles]
    possible = _list_possible_services(nodes) if role in ("app", "balancer") else ()
    return Losses(role=role, shared_units=shared, possible_units=possible)


@cache_by_identity
def _find_shared_services(nodes: tuple[Node, ...]) -> dict[Unit, set[str]]:
    """The nodes of each service that runs several, with the roles whose stop takes them all."""
    roles_by_unit: dict[Unit, set[str]] = {}
    for node in (node for machine in list_shared_machines(nodes) for node in machine.nodes):
        if len(unit := frozenset(list_service_nodes(nodes, node.name))) > 1:
            roles_by_unit.setdefault(unit, set()).update(node.roles)
    return roles_by_unit


@cache_by_identity
def _list_possible_services(nodes: tuple[Node, ...]) -> list[Unit]:
    """The pairs of a server and a load balancer that may have one service.

    Two hosts that have never answered may be one machine. Where machines are shared, one such host may be any of them.
    """
    silent = {node.name for node in nodes if node.has_never_answered}
    is_sharing_usual = bool(silent and list_shared_machines(nodes))
    candidates = [node for node in nodes if not node.is_spare and (is_sharing_usual or node.name in silent)]
    return [
        frozenset((server.name, balancer.name))
        for balancer in candidates
        if "balancer" in balancer.roles
        for server in candidates
        if "app" in server.roles
        and any(node.name in silent and not node.machine for node in (server, balancer))
        and is_stopped_with(server, balancer) is None
    ]
