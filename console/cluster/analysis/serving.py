"""Which servers take traffic, for each backend.

Only regular servers count: a backup gets clients only when no regular server is usable, and adds no capacity.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence

from console.cluster.base.freshness import awaited
from console.cluster.base.once import once
from console.cluster.snapshot import AppServer, Health, PoolMember, Snapshot, state_of

Entry = tuple[AppServer, PoolMember]
"""A server, and its entry in one backend of one load balancer."""
Where = tuple[str, str]
"""A load balancer, and one of its backends."""


def serves(server: AppServer, pool: PoolMember) -> bool:
    """It passes its own health check, and answers clients of this backend as a regular server, with room for more."""
    return server.health is Health.UP and pool.serving and not pool.backup and not pool.impaired


def standby(snapshot: Snapshot, where: Where, entries: Iterable[Entry]) -> list[Entry]:
    """The backups that get the clients of a backend when no regular server is usable: the first one, or all of them."""
    usable = [entry for entry in entries if entry[1].backup and entry[1].serving and entry[0].health is not Health.DOWN]
    usable.sort(key=lambda entry: entry[1].position)
    backend = snapshot.backend(*where)
    return usable if backend and backend.all_backups else usable[:1]


def pools_known(snapshot: Snapshot) -> Mapping[Where, list[Entry]]:
    """The entries of every (balancer, backend) whose load balancer answers."""
    return _pools_known(snapshot.app_servers)


def serving_in(snapshot: Snapshot, without: str = "") -> Mapping[Where, int]:
    """How many servers serve in each of these backends; when the failure domain `without` is lost."""
    whole = _serving_in(snapshot.app_servers)
    if not without:
        return whole
    lost = _by_domain(snapshot.app_servers)
    return {where: count - lost[where][without] for where, count in whole.items()}


@once
def alike(servers: tuple[AppServer, ...]) -> Sequence[Sequence[AppServer]]:
    """The servers in groups of the same state and failure domain."""
    groups: dict[object, list[AppServer]] = {}
    for server in servers:
        key = server.health, awaited(server), server.domain, state_of(server.pools)
        groups.setdefault(key, []).append(server)
    return tuple(groups.values())


@once
def _pools_known(servers: tuple[AppServer, ...]) -> dict[Where, list[Entry]]:
    # The pools of a load balancer that does not answer are unknown, so they are not counted.
    pools: dict[Where, list[Entry]] = {}
    for server in servers:
        for pool in server.pools:
            if pool.known:
                pools.setdefault((pool.balancer, pool.backend), []).append((server, pool))
    return pools


@once
def _serving_in(servers: tuple[AppServer, ...]) -> dict[Where, int]:
    return {where: sum(by_domain.values()) for where, by_domain in _by_domain(servers).items()}


@once
def _by_domain(servers: tuple[AppServer, ...]) -> dict[Where, Counter[str]]:
    """How many servers of each failure domain serve in each backend."""
    counts: defaultdict[Where, Counter[str]] = defaultdict(Counter)
    for group in alike(servers):
        server = group[0]
        for pool in server.pools:
            if pool.known:
                counts[pool.balancer, pool.backend][server.domain] += serves(server, pool) * len(group)
    return counts
