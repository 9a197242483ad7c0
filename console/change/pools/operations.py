"""Changes of the pools of the load balancers."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import suppress
from functools import reduce

from msgspec.structs import replace

from console.change.model.operation import Op
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Admin, AppServer, Backend, Health, PoolMember, Snapshot
from console.ports.instances import PluginInstances
from console.ports.protocols import AddsServers, EndsSessions, Refused, SetsAdmin, SetsWeight, Unclear


class BackendServer(Immutable, tag="Place"):
    """One server in one backend of one load balancer."""

    balancer: str
    backend: str
    server: str

    def __str__(self) -> str:
        return f"{self.balancer}: {self.backend}/{self.server}"


class Entry(Immutable, kw_only=True):
    """The settings of a server in one backend."""

    place: BackendServer
    address: str
    """host:port, as the load balancer reaches it."""
    weight: int
    options: str
    """Further parameters in the syntax of the load balancer."""
    checked: bool = True
    """Whether the options configure a health check."""

    def make_pool_member(self) -> PoolMember:
        """The entry as its load balancer reports it right after it was added."""
        return PoolMember(
            balancer=self.place.balancer,
            backend=self.place.backend,
            server=self.place.server,
            admin=Admin.MAINT,
            check=Health.UP if self.checked else Health.UNKNOWN,
            check_says="",
            weight=self.weight,
            sessions=0,
            queue=0,
            address=self.address,
            checked=self.checked,
            options=self.options,
            dynamic=True,
        )


class SetAdmin(Immutable, Op, tag="SetAdmin"):
    """Set the administrative state of a server in each backend."""

    causes_election = False
    states: tuple[tuple[BackendServer, Admin], ...]
    thorough: bool = False
    """Continue after a refusal; for a rollback."""

    async def apply(self, reach: PluginInstances) -> None:
        changes = (
            reach.require(SetsAdmin, place.balancer).set_admin(place.backend, place.server, admin)
            for place, admin in self.states
        )
        await in_order(changes, self.thorough)

    def command(self, reach: PluginInstances) -> str:
        return _lines(
            (place, reach.require(SetsAdmin, place.balancer).admin_command(place.backend, place.server, admin))
            for place, admin in self.states
        )

    def predict(self, snapshot: Snapshot) -> Snapshot:
        admins = dict(self.states)
        return _change_pools(snapshot, lambda place, pool: _set_state(pool, admins[place]) if place in admins else pool)


class EndSessions(Immutable, Op, tag="EndSessions"):
    """End all sessions of a server; requests in flight fail."""

    causes_election = False
    places: tuple[BackendServer, ...]

    async def apply(self, reach: PluginInstances) -> None:
        for place in self.places:
            await reach.require(EndsSessions, place.balancer).end_sessions(place.backend, place.server)

    def command(self, reach: PluginInstances) -> str:
        return _lines(
            (place, reach.require(EndsSessions, place.balancer).end_sessions_command(place.backend, place.server))
            for place in self.places
        )

    def predict(self, snapshot: Snapshot) -> Snapshot:
        return snapshot


class SetWeights(Immutable, Op, tag="SetWeights"):
    """Set the weight of a server in each backend."""

    causes_election = False
    weights: tuple[tuple[BackendServer, int], ...]
    thorough: bool = False

    async def apply(self, reach: PluginInstances) -> None:
        changes = (
            reach.require(SetsWeight, place.balancer).set_weight(place.backend, place.server, weight)
            for place, weight in self.weights
        )
        await in_order(changes, self.thorough)

    def command(self, reach: PluginInstances) -> str:
        return _lines(
            (place, reach.require(SetsWeight, place.balancer).weight_command(place.backend, place.server, weight))
            for place, weight in self.weights
        )

    def predict(self, snapshot: Snapshot) -> Snapshot:
        weights = dict(self.weights)
        return _change_pools(snapshot, lambda place, pool: replace(pool, weight=weights.get(place, pool.weight)))


class AddServers(Immutable, Op, tag="AddServers"):
    """Add a server in maintenance, with its health check enabled."""

    causes_election = False
    entries: tuple[Entry, ...]
    thorough: bool = False

    async def apply(self, reach: PluginInstances) -> None:
        await in_order((_add(reach, entry) for entry in self.entries), self.thorough)

    def command(self, reach: PluginInstances) -> str:
        return _lines((entry.place, command) for entry in self.entries for command in _commands(reach, entry))

    def predict(self, snapshot: Snapshot) -> Snapshot:
        return reduce(_predict_entry, self.entries, snapshot)


class DeleteServers(Immutable, Op, tag="DeleteServers"):
    """Delete a server that is in maintenance."""

    causes_election = False
    places: tuple[BackendServer, ...]

    async def apply(self, reach: PluginInstances) -> None:
        """In all backends at once, because each command waits until the last connection to the server has closed."""

        async def delete(place: BackendServer) -> None:
            await reach.require(AddsServers, place.balancer).delete_server(place.backend, place.server)

        _raise_first(await asyncio.gather(*map(delete, self.places), return_exceptions=True))

    def command(self, reach: PluginInstances) -> str:
        return _lines(
            (place, reach.require(AddsServers, place.balancer).delete_server_command(place.backend, place.server))
            for place in self.places
        )

    def predict(self, snapshot: Snapshot) -> Snapshot:
        """A server stays in the configuration files; a prepared one without any backend is a spare again."""
        for pool in (pool for server in snapshot.app_servers for pool in server.pools if pool.dynamic is False):
            if (place := BackendServer(pool.balancer, pool.backend, pool.server)) in self.places:
                snapshot = mark_missing(snapshot, place, missing=True)
        snapshot = _change_pools(snapshot, lambda place, pool: None if place in self.places else pool)
        spare = {node.name for node in snapshot.nodes if node.spare}
        gone = tuple(server for server in snapshot.app_servers if not server.pools and server.name in spare)
        left = tuple(server for server in snapshot.app_servers if server not in gone)
        return replace(snapshot, app_servers=left, spare_servers=(*snapshot.spare_servers, *gone))


async def in_order(changes: Iterator[Awaitable[None]], thorough: bool) -> None:
    """Run the changes in order, until the first refusal unless thorough. Raises Refused before Unclear."""
    failures: list[BaseException] = []
    for change in changes:
        try:
            await change
        except Unclear as unclear:
            # The change may have been made: continue, and let the proof decide from the state of all backends.
            failures.append(unclear)
        except Refused as refusal:
            failures.append(refusal)
            if not thorough:
                break
    _raise_first(failures)


def _raise_first(results: Iterable[BaseException | None]) -> None:
    failures = [result for result in results if result is not None]
    for failure in sorted(failures, key=lambda failed: isinstance(failed, Unclear)):
        raise failure


async def _add(reach: PluginInstances, entry: Entry) -> None:
    port, place = reach.require(AddsServers, entry.place.balancer), entry.place
    try:
        await port.add_server(
            place.backend, place.server, address=entry.address, weight=entry.weight, options=entry.options
        )
    except Unclear:
        with suppress(Refused):  # the server may have been added, and then it needs its health check
            if entry.checked:
                await port.enable_check(place.backend, place.server)
        raise
    if entry.checked:
        await port.enable_check(place.backend, place.server)


def _commands(reach: PluginInstances, entry: Entry) -> list[str]:
    port, place = reach.require(AddsServers, entry.place.balancer), entry.place
    added = port.add_server_command(
        place.backend, place.server, address=entry.address, weight=entry.weight, options=entry.options
    )
    return [added, port.enable_check_command(place.backend, place.server)] if entry.checked else [added]


def _lines(commands: Iterable[tuple[BackendServer, str]]) -> str:
    return "\n".join(f"{place.balancer}: {command}" for place, command in commands)


def _set_state(pool: PoolMember, admin: Admin) -> PoolMember:
    """An agent check is on while its server is ready."""
    return replace(pool, admin=admin, agent=None if pool.agent is None else admin is Admin.READY)


def _change_pools(snapshot: Snapshot, change: Callable[[BackendServer, PoolMember], PoolMember | None]) -> Snapshot:
    def changed(server: AppServer) -> AppServer:
        pools = (change(BackendServer(pool.balancer, pool.backend, pool.server), pool) for pool in server.pools)
        return replace(server, pools=tuple(pool for pool in pools if pool is not None))

    return replace(snapshot, app_servers=tuple(map(changed, snapshot.app_servers)))


def _predict_entry(snapshot: Snapshot, entry: Entry) -> Snapshot:
    there = {server.name: server for server in (*snapshot.spare_servers, *snapshot.app_servers)}
    server = there.get(entry.place.server, AppServer(name=entry.place.server, address=entry.address))
    joined = replace(server, pools=(*server.pools, entry.make_pool_member()))
    return replace(
        snapshot,
        app_servers=(*(s for s in snapshot.app_servers if s.name != server.name), joined),
        spare_servers=tuple(s for s in snapshot.spare_servers if s.name != server.name),
    )


def mark_missing(snapshot: Snapshot, place: BackendServer, *, missing: bool) -> Snapshot:
    """Note whether a server is only in the configuration file: deleted at run time, while its line remains."""

    def mark(balancer: str, pool: Backend) -> Backend:
        if (balancer, pool.name) != (place.balancer, place.backend):
            return pool
        others = tuple(name for name in pool.missing if name != place.server)
        return replace(pool, missing=(*others, place.server) if missing else others)

    balancers = (replace(b, pools=tuple(mark(b.name, pool) for pool in b.pools)) for b in snapshot.balancers)
    return replace(snapshot, balancers=tuple(balancers))
