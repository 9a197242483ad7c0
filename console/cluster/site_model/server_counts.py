"""How many servers work in the backends of the load balancers that can be read. An unknown server does not count."""

from collections.abc import Sequence

from console.base.values.immutable import Immutable
from console.cluster.routing.serving import ServerEntry, group_by_backend
from console.cluster.site_model.backends import Backends, Pool
from console.cluster.site_model.readings import World
from console.cluster.snapshot import AppServer, Health, Snapshot


class ServerCounts(Immutable, kw_only=True):
    """The servers of the backend in which fewest work."""

    working_count: int
    regular_count: int
    """The number of servers that are no backups, whether or not they work."""
    weakest_backend: str
    """The name of that backend; empty if all backends have the same servers."""
    heaviest_server: str
    """The working server with the most weight, whose loss matters most; empty if none works."""
    weight_fraction: float
    """The share of the configured weight that works, in the backend that has least."""
    backup_count: int
    """The working servers that are backups wherever they are listed."""
    is_known: bool


def count_servers(snapshot: Snapshot, backends: Backends, world: World) -> ServerCounts:
    entries = group_by_backend(snapshot)
    pools = {key: backends.serve(world, key) for key in entries}
    regular = {key: {server.name for server, entry in own if not entry.backup} for key, own in entries.items()}
    weakest = min(pools, key=lambda key: len(pools[key].working), default=("", ""))
    working = pools[weakest].working if pools else frozenset()
    weights = ((entry.weight, server.name) for server, entry in entries.get(weakest, ()) if server.name in working)
    backups = {server.name for server in snapshot.app_servers if _is_backup(server)}
    return ServerCounts(
        working_count=len(working),
        regular_count=len(regular.get(weakest, ())) or len(snapshot.app_servers) - len(backups),
        weakest_backend="" if all(names == regular[weakest] for names in regular.values()) else weakest[1],
        heaviest_server=max(weights, default=(0, ""))[1],
        weight_fraction=min((_compute_weight_fraction(entries[key], pools[key]) for key in pools), default=0.0),
        backup_count=len(backups & {name for pool in pools.values() for name in pool.backups}),
        is_known=bool(pools) or all(balancer.health is Health.DOWN for balancer in snapshot.balancers),
    )


def _is_backup(server: AppServer) -> bool:
    return bool(server.entries) and all(entry.backup for entry in server.entries)


def _compute_weight_fraction(entries: Sequence[ServerEntry], pool: Pool) -> float:
    regular = [(server, entry) for server, entry in entries if not entry.backup]
    configured = sum(entry.weight for _, entry in regular)
    working = sum(entry.weight for server, entry in regular if server.name in pool.working and entry.serving)
    return working / configured if configured else 0.0
