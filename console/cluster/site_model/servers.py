"""The servers in groups of the same state and the same routes, so that a thousand cost no more than three."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from console.base.values.immutable import Immutable
from console.base.values.reason import ReasonCode
from console.cluster.routing.serving import BackendKey, group_by_backend, group_by_state
from console.cluster.site_model.failed_nodes import may_answer_clients
from console.cluster.site_model.readings import Reading, State, list_failing_backends, read_node
from console.cluster.snapshot import Admin, AppServer, Health, PoolMember, Snapshot


class Route(Immutable, kw_only=True):
    """The way from one backend of a load balancer to a server. Behind one that cannot be read, it is the last known."""

    backend: BackendKey
    weight: int
    is_backup: bool
    is_enabled: bool
    """Whether its state and its weight let new clients in."""
    fails_check: bool
    """Whether the load balancer's check fails on it, although the server seems to work."""
    is_failing: bool
    """Whether requests fail on it, although the server works in another backend."""
    is_full: bool
    answered_clients: tuple[str, ...]
    """Which clients may get an answer on it now: `new`, `sticky`, or none."""


class ServerGroup(Immutable):
    """Servers that are equal for their clients."""

    names: frozenset[str]
    reading: Reading
    routes: tuple[Route, ...]


def group_servers(snapshot: Snapshot) -> list[ServerGroup]:
    names_by_state: defaultdict[tuple[Reading, tuple[Route, ...]], list[str]] = defaultdict(list)
    for servers in _list_equal_servers(snapshot):
        reading = read_node(snapshot, servers[0])
        routes = tuple(_list_routes(snapshot, servers[0], reading))
        names_by_state[reading, routes] += [server.name for server in servers]
    return [ServerGroup(frozenset(names), *state) for state, names in names_by_state.items()]


def _list_equal_servers(snapshot: Snapshot) -> Iterator[Sequence[AppServer]]:
    """Yield the servers in groups of the same state.

    A server with a fault stands alone, because its service and its counters decide about its state.
    """
    for servers in group_by_state(snapshot.app_servers):
        is_plain = servers[0].health is Health.UP or all(_is_only_in_pools(snapshot, server) for server in servers)
        if is_plain and not any(entry.fault for entry in servers[0].entries):
            yield servers
        else:
            yield from ([server] for server in servers)


def _is_only_in_pools(snapshot: Snapshot, server: AppServer) -> bool:
    """Whether it has neither a health check nor a service of its own."""
    return server.reason.code is ReasonCode.UNLISTED and snapshot.find_node(server.name) is None


def _list_routes(snapshot: Snapshot, server: AppServer, reading: Reading) -> Iterator[Route]:
    """Yield the routes to a server, except those of a dormant backend.

    The faults of a server that does not work are no faults of its routes.
    """
    works = reading.possible_states[0] is State.WORKS
    failing_backends = list_failing_backends(server) if works else set()
    for entry in server.entries:
        key = entry.balancer, entry.backend
        if entry.known and key not in group_by_backend(snapshot):
            continue
        is_enabled = entry.admin is Admin.READY and entry.weight > 0 and not (entry.unpublished or entry.stopping)
        yield Route(
            backend=key,
            weight=entry.weight,
            is_backup=entry.backup,
            is_enabled=is_enabled,
            fails_check=works and entry.known and entry.check is Health.DOWN,
            is_failing=entry.backend in failing_backends,
            is_full=entry.saturated,
            answered_clients=_list_answered_clients(snapshot, server, entry),
        )


def _list_answered_clients(snapshot: Snapshot, server: AppServer, entry: PoolMember) -> tuple[str, ...]:
    if not (entry.known and may_answer_clients(snapshot, server, entry)):
        return ()
    return ("new", "sticky") if entry.serving else ("sticky",)
