"""The site as far as it decides whether clients are served, and the one function that says what they get.

Example: db1 is off, an operator has stopped db2, and db3 gives no answer. No world has writes. With db2 started, the
world in which db3 works has them.
"""

from collections.abc import Iterable, Iterator, Mapping, Set
from functools import cached_property, partial
from statistics import fmean

from msgspec.structs import replace

from console.base.values.identity_cache import cache_by_identity
from console.cluster.prediction import make_caught_up, simulate_member_absence
from console.cluster.replication.elections import list_needed_locked_voters
from console.cluster.replication.quorum import Quorum, measure_quorum
from console.cluster.site_model.backends import Backends, Pool
from console.cluster.site_model.entrances import UNLISTED_BALANCER, Entrance, list_entrances
from console.cluster.site_model.readings import Reading, State, World, read_node
from console.cluster.site_model.server_counts import ServerCounts, count_servers
from console.cluster.site_model.servers import ServerGroup, group_servers
from console.cluster.snapshot import Health, Member, ReplicaSet, Snapshot

WRITES = "writes"
MAJORITY_WRITES = "majority writes"


@cache_by_identity
def read_site(snapshot: Snapshot) -> Site:
    return Site(snapshot)


def count_serving_servers(snapshot: Snapshot) -> int:
    """The servers that work, in the backend that has fewest."""
    return read_site(snapshot).server_counts.working_count


class Site:
    """The model of an observed or a predicted snapshot. Each tier is read when it is first needed."""

    def __init__(self, snapshot: Snapshot) -> None:
        self.snapshot = snapshot
        self._quorums: dict[tuple[State, ...], Quorum] = {}

    def serve(self, world: World, backends: Set[str] | None = None) -> Service:
        """What clients get in this world: from all backends, or only from these."""
        return Service(self, world, backends)

    @cached_property
    def members(self) -> dict[str, Reading]:
        return {m.name: read_node(self.snapshot, m) for m in self.snapshot.replica_set.members if m.configured}

    @cached_property
    def balancers(self) -> dict[str, Reading]:
        readings = {balancer.name: read_node(self.snapshot, balancer) for balancer in self.snapshot.balancers}
        if any(UNLISTED_BALANCER in entrance.holders for entrance in self.entrances):
            readings[UNLISTED_BALANCER] = Reading((State.WORKS, State.FAILING))
        return readings

    @cached_property
    def server_groups(self) -> list[ServerGroup]:
        return group_servers(self.snapshot)

    @cached_property
    def servers(self) -> Mapping[str, Reading]:
        return {name: group.reading for group in self.server_groups for name in group.names}

    @cached_property
    def backends_by_server(self) -> Mapping[str, frozenset[str]]:
        """The names of the backends that list each server, on any load balancer."""
        backends: dict[str, frozenset[str]] = {}
        for group in self.server_groups:
            backends |= dict.fromkeys(group.names, frozenset(route.backend[1] for route in group.routes))
        return backends

    @cached_property
    def stopped_servers(self) -> set[str]:
        return {name for group in self.server_groups if group.reading.state is State.STOPPED for name in group.names}

    @cached_property
    def unknown_servers(self) -> set[str]:
        return {name for group in self.server_groups if group.reading.state is State.UNKNOWN for name in group.names}

    @cached_property
    def server_counts(self) -> ServerCounts:
        return count_servers(self.snapshot, self.backends, dict.fromkeys(self.unknown_servers, State.DOWN))

    @cached_property
    def backends(self) -> Backends:
        return Backends(self.snapshot, self.server_groups)

    @cached_property
    def entrances(self) -> list[Entrance]:
        balancers = self.snapshot.balancers
        used = [each for each in balancers if self.backends.has_servers(each.name) or each.health is not Health.UP]
        return list(list_entrances(self.snapshot, tuple(each.name for each in used or balancers)))

    @property
    def present_quorum(self) -> Quorum:
        """The numbers of the members that are seen to work, before any election that may follow."""
        return measure_quorum(self.snapshot.replica_set)

    def get_balancer_state(self, world: World, name: str) -> State:
        return world.get(name) or self.balancers[name].possible_states[0]

    def measure_quorum(self, world: World) -> Quorum:
        states = {name: world.get(name) or reading.possible_states[0] for name, reading in self.members.items()}
        observed = self.snapshot.replica_set
        if observed.primary and all(states[name] is each.state is State.WORKS for name, each in self.members.items()):
            return measure_quorum(observed)
        if (key := tuple(states.values())) not in self._quorums:
            self._quorums[key] = elect(observed, states)
        return self._quorums[key]


class Service:
    """What clients get in one world, once elections and health checks have settled.

    The path of the requests and the replica set are judged separately, so one outage never hides another.
    """

    def __init__(self, site: Site, world: World, backends: Set[str] | None) -> None:
        self._site = site
        self._world = world
        self._backends = backends
        self._get_state = partial(site.get_balancer_state, world)

    @cached_property
    def fronts(self) -> Mapping[str, tuple[str, ...]]:
        """The load balancers that get the clients, by virtual address."""
        return {entrance.address: entrance.list_fronts(self._get_state) for entrance in self._site.entrances}

    @cached_property
    def closed_addresses(self) -> set[str]:
        """The addresses whose clients reach no load balancer, or one that does not work."""
        return {address for address, names in self.fronts.items() if set(map(self._get_state, names)) != {State.WORKS}}

    @cached_property
    def pools(self) -> list[Pool]:
        return [pool for entrance in self._site.entrances for pool in self._list_pools(entrance)]

    @cached_property
    def quorum(self) -> Quorum | None:
        """The numbers of the replica set in this world; None without a replica set."""
        return self._site.measure_quorum(self._world) if self._site.members else None

    @property
    def success_ratios(self) -> dict[str, float]:
        """The share of requests that succeed in each backend, if the database works."""
        ratios: dict[str, list[float]] = {}
        for pool in self.pools:
            ratios.setdefault(pool.backend, []).append(pool.success_ratio)
        return {name: fmean(own) for name, own in ratios.items()}

    @property
    def stopped_backends(self) -> set[str]:
        """The backends of which some clients get nothing, even if the database works."""
        return {pool.backend for pool in self.pools if not pool.success_ratio}

    @property
    def stopped_writes(self) -> set[str]:
        """Which of WRITES and MAJORITY_WRITES fail. They differ if the default write concern is not a majority."""
        if self.quorum is None:
            return set()
        has_writes = self.quorum.has_primary and self.quorum.can_acknowledge_writes is not False
        works = {WRITES: has_writes, MAJORITY_WRITES: self.quorum.has_primary and self.quorum.can_write}
        return {name for name, does_work in works.items() if not does_work}

    @property
    def has_database(self) -> bool:
        """Whether the servers can answer requests at all."""
        return self.quorum is None or self.quorum.has_primary

    def _list_pools(self, entrance: Entrance) -> Iterator[Pool]:
        fronts = self.fronts[entrance.address]
        for name in fronts:
            for backend in self._list_backends(name):
                if self._get_state(name) is State.WORKS:
                    yield self._site.backends.serve(self._world, (name, backend))
                else:
                    yield Pool(balancer=name, backend=backend)
        if not fronts:
            names = {backend for name in entrance.balancers for backend in self._list_backends(name)}
            yield from (Pool(balancer="", backend=backend) for backend in names)

    def _list_backends(self, balancer: str) -> Iterable[str]:
        names = self._site.backends.list_names(balancer)
        return names if self._backends is None else filter(self._backends.__contains__, names)


def elect(observed: ReplicaSet, states: World) -> Quorum:
    """The numbers of the replica set after an election, if each of its members has this state."""
    members = tuple(_put_into_state(member, states.get(member.name), observed) for member in observed.members)
    absent = {name for name, state in states.items() if state in (State.DOWN, State.STOPPED)}
    elected = simulate_member_absence(replace(observed, members=members, is_known=True), absent)
    quorum = measure_quorum(elected)
    needs_election = observed.primary is None or observed.primary.name in absent
    return replace(quorum, has_primary=False) if needs_election and list_needed_locked_voters(elected) else quorum


def _put_into_state(member: Member, state: State | None, observed: ReplicaSet) -> Member:
    """Return the member as it would be in this state.

    Without a Primary, no lag can be measured, so none keeps a member from being elected.
    """
    if state not in (State.WORKS, State.FAILING):
        return member
    if member.health is not Health.UP:
        member = make_caught_up(member, observed)
    if observed.primary is None or (member.backup_lock and state is State.WORKS):
        member = replace(member, lag_s=0.0)
    return replace(member, backup_lock=state is State.FAILING)
