"""What the clients of one backend get from its servers in a world."""

from collections.abc import Iterable
from functools import reduce
from operator import or_
from typing import NamedTuple

from console.base.values.immutable import Immutable
from console.cluster.routing.serving import BackendKey
from console.cluster.site_model.readings import State, World
from console.cluster.site_model.servers import Route, ServerGroup
from console.cluster.snapshot import Snapshot

RoutesByBackend = dict[str, list[tuple[ServerGroup, Route]]]
FAILED_CHECKS = "a failed health check"
"""In a world, this name stands for all routes that fail their check or their requests, although their servers work."""


class Pool(Immutable, kw_only=True):
    """What the clients of one backend get from one load balancer."""

    balancer: str
    """The name of the load balancer; empty if none gets these clients."""
    backend: str
    success_ratio: float = 0.0
    working: frozenset[str] = frozenset()
    """The regular servers that answer them, with room for more."""
    failing: frozenset[str] = frozenset()
    """The servers that get their requests, and fail them."""
    backups: frozenset[str] = frozenset()
    """The backups that work, whether or not they are needed."""


class Backends:
    """The backends of all load balancers, with the routes to their servers."""

    def __init__(self, snapshot: Snapshot, groups: Iterable[ServerGroup]) -> None:
        self._routes = _index_routes(snapshot, groups)
        self._pools: dict[tuple[BackendKey, tuple[tuple[str, State], ...]], Pool] = {}

    def has_servers(self, balancer: str) -> bool:
        return any(self._routes.get(balancer, {}).values())

    def list_names(self, balancer: str) -> Iterable[str]:
        return self._get_routes(balancer).keys()

    def find_differences(self, other: Backends, balancer: str) -> set[str]:
        """The backends of this load balancer whose routes or servers differ."""
        own = self._get_routes(balancer)
        others = other._get_routes(balancer)
        return {name for name in own.keys() | others.keys() if _summarize(own, name) != _summarize(others, name)}

    def serve(self, world: World, key: BackendKey) -> Pool:
        """What the clients of one backend would get if they came through this load balancer, and it worked.

        Each pool is computed once for each state of its own servers.
        """
        balancer, backend = key
        states = _list_unlikely_states(self._get_routes(balancer).get(backend, ()), world)
        if (key, states) not in self._pools:
            self._pools[key, states] = self._compute_pool(dict(states), key)
        return self._pools[key, states]

    def _compute_pool(self, world: World, key: BackendKey) -> Pool:
        balancer, backend = key
        do_checks_pass = world.get(FAILED_CHECKS) is State.WORKS
        shares = [
            _divide_clients(group, route, world)
            for group, route in self._get_routes(balancer).get(backend, ())
            if route.is_enabled and (do_checks_pass or not route.fails_check)
        ]
        regular = [share for share in shares if not share.route.is_backup]
        backups = [share for share in shares if share.route.is_backup]
        used = regular if any(share.working or share.failing for share in regular) else backups
        working_weight = sum(share.route.weight * len(share.working) for share in used)
        failing_weight = sum(share.route.weight * len(share.failing) for share in used)
        return Pool(
            balancer=balancer,
            backend=backend,
            success_ratio=working_weight / max(1, working_weight + failing_weight),
            working=_unite(share.working for share in regular if not share.route.is_full),
            failing=_unite(share.failing for share in used),
            backups=_unite(share.working for share in backups),
        )

    def _get_routes(self, balancer: str) -> RoutesByBackend:
        """Return the routes of a load balancer. One that was never read probably has the servers of its peers."""
        return self._routes.get(balancer) or max(self._routes.values(), key=len, default={})


def _index_routes(snapshot: Snapshot, groups: Iterable[ServerGroup]) -> dict[str, RoutesByBackend]:
    """Return the routes by load balancer and backend.

    A backend without any server is included if it has some on another load balancer.
    """
    routes: dict[str, RoutesByBackend] = {}
    for group in groups:
        for route in group.routes:
            balancer, backend = route.backend
            routes.setdefault(balancer, {}).setdefault(backend, []).append((group, route))
    used = {backend for own in routes.values() for backend in own}
    for each in snapshot.balancers:
        if each.name in routes:
            for backend in sorted(used.intersection(each.backend_names)):
                routes[each.name].setdefault(backend, [])
        elif each.backend_names:
            routes[each.name] = {backend: [] for backend in sorted(used)}
    return routes


def _summarize(routes: RoutesByBackend, backend: str) -> object:
    """Return all that decides about one pool. The routes of its servers in other backends do not."""
    return [(group.names, group.reading, route) for group, route in routes[backend]] if backend in routes else None


def _list_unlikely_states(routes: Iterable[tuple[ServerGroup, Route]], world: World) -> tuple[tuple[str, State], ...]:
    """Return the states of a world that concern the pool with these routes, and are not the likeliest ones."""
    states = [(FAILED_CHECKS, State.WORKS)] if world.get(FAILED_CHECKS) is State.WORKS else []
    for group, _ in routes:
        likeliest = group.reading.possible_states[0]
        for name in group.names if len(group.names) < len(world) else group.names.intersection(world):
            if (state := world.get(name, likeliest)) is not likeliest:
                states.append((name, state))
    return tuple(states)


class _Share(NamedTuple):
    """The servers of one group that get clients on one route."""

    route: Route
    working: frozenset[str]
    failing: frozenset[str]


def _divide_clients(group: ServerGroup, route: Route, world: World) -> _Share:
    working = _select(group, State.WORKS, world)
    failing = _select(group, State.FAILING, world)
    if route.is_failing and world.get(FAILED_CHECKS) is not State.WORKS:
        return _Share(route, frozenset(), working | failing)
    return _Share(route, working, failing)


def _select(group: ServerGroup, state: State, world: World) -> frozenset[str]:
    """The servers of a group that have this state in a world."""
    if group.reading.possible_states[0] is not state:
        return frozenset(name for name in world if world[name] is state and name in group.names)
    others = [name for name in world if world[name] is not state and name in group.names]
    return group.names.difference(others) if others else group.names


def _unite(sets: Iterable[frozenset[str]]) -> frozenset[str]:
    """Return the union of these sets, without copying a single one."""
    filled = [names for names in sets if names]
    return reduce(or_, filled) if filled else frozenset()
