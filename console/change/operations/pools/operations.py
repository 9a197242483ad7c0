"""Changes of the pools of the load balancers."""

import asyncio
from abc import abstractmethod
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import suppress
from functools import reduce
from operator import is_
from typing import ClassVar

from msgspec import field
from msgspec.structs import replace

from console.base.values.identity_cache import cache_by_identity
from console.base.values.immutable import Immutable, Uncompared
from console.base.values.text import join_names
from console.change.values.operation import Operation
from console.cluster.prediction import follow_ready_source, simulate_server_added
from console.cluster.snapshot import Admin, AppServer, Backend, Health, PoolMember, Snapshot
from console.ports.protocols import (
    AddsServers,
    EndsSessions,
    Refused,
    SavesStates,
    SetsAdmin,
    SetsAgentCheck,
    SetsWeight,
    Unclear,
)
from console.watch.instances.plugin_instances import PluginInstances


class BackendServer(Immutable, tag="Place"):
    """One server in one backend of one load balancer."""

    balancer: str
    backend: str
    server: str

    def __str__(self) -> str:
        return f"{self.balancer}: {self.backend}/{self.server}"


AgentStates = tuple[tuple[BackendServer, bool], ...]
"""Whether the agent check of each entry is on."""


class ServerSpec(Immutable, kw_only=True, tag="Entry"):
    """The settings of a server in one backend."""

    location: BackendServer = field(name="place")
    address: str
    """host:port, as the load balancer reaches it."""
    weight: int
    options: str
    """Further parameters in the syntax of the load balancer."""
    has_health_check: bool = field(name="checked", default=True)

    def make_pool_member(self) -> PoolMember:
        """The entry as its load balancer reports it right after it was added."""
        return PoolMember(
            balancer=self.location.balancer,
            backend=self.location.backend,
            server=self.location.server,
            admin=Admin.MAINT,
            check=Health.UP if self.has_health_check else Health.UNKNOWN,
            check_says="",
            weight=self.weight,
            sessions=0,
            queue=0,
            address=self.address,
            checked=self.has_health_check,
            options=self.options,
            dynamic=True,
        )


class _PoolChange:
    """A change that consists of commands for single servers in backends."""

    __slots__ = ()
    causes_election: ClassVar[bool] = False

    def format_command(self, plugins: PluginInstances) -> str:
        return "\n".join(f"{entry.balancer}: {command}" for entry, command in self._list_commands(plugins))

    @abstractmethod
    def _list_commands(self, plugins: PluginInstances) -> Iterator[tuple[BackendServer, str]]: ...


class SetAdminState(Immutable, _PoolChange, Operation, tag="SetAdmin"):
    """Set the administrative state of a server in each backend."""

    states: tuple[tuple[BackendServer, Admin], ...]
    best_effort: bool = field(name="thorough", default=False)
    """Whether it continues after a refusal, as a rollback must."""
    agents: Uncompared[AgentStates] = ()
    """The exceptions to the rule that an agent check is on while its server is ready."""

    @property
    def new_admin_state(self) -> Admin:
        return self.states[-1][1]

    @property
    def changed_balancers(self) -> tuple[str, ...]:
        return tuple(entry.balancer for entry, _ in self.states)

    async def apply(self, plugins: PluginInstances) -> None:
        sequences = [self._list_changes(plugins, balancer) for balancer in dict.fromkeys(self.changed_balancers)]
        await _apply_side_by_side(sequences, self.best_effort)

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        admins = dict(self.states)
        agents = dict(self.agents)
        sources = {(each.balancer, f"{each.backend}/{each.server}") for each in admins if admins[each] is Admin.READY}

        def set_state(entry: BackendServer, pool: PoolMember) -> PoolMember:
            if (pool.balancer, pool.state_source) in sources:
                pool = follow_ready_source(pool)
            if entry not in admins:
                return pool
            agent = None if pool.agent is None else agents.get(entry, admins[entry] is Admin.READY)
            saved = pool.saved.predict_save(admins[entry]) if pool.saved else None
            return replace(pool, admin=admins[entry], agent=agent, saved=saved)

        return update_pool_members(snapshot, set_state)

    def _list_changes(self, plugins: PluginInstances, balancer: str) -> Iterator[Awaitable[None]]:
        agents = dict(self.agents)
        for entry, admin in self.states:
            if entry.balancer != balancer:
                continue
            plugin = plugins.require_capability(SetsAdmin, entry.balancer)
            yield plugin.set_admin(entry.backend, entry.server, admin)
            if entry in agents and isinstance(plugin, SetsAgentCheck):
                yield plugin.set_agent_check(entry.backend, entry.server, enabled=agents[entry])

    def _list_commands(self, plugins: PluginInstances) -> Iterator[tuple[BackendServer, str]]:
        agents = dict(self.agents)
        for entry, admin in self.states:
            plugin = plugins.require_capability(SetsAdmin, entry.balancer)
            yield entry, plugin.admin_command(entry.backend, entry.server, admin)
            if entry in agents and isinstance(plugin, SetsAgentCheck):
                yield entry, plugin.agent_check_command(entry.backend, entry.server, enabled=agents[entry])


class EndSessions(Immutable, _PoolChange, Operation, tag="EndSessions"):
    """End all sessions of a server; requests in flight fail."""

    backend_servers: tuple[BackendServer, ...] = field(name="places")

    @property
    def changed_balancers(self) -> tuple[str, ...]:
        return tuple(entry.balancer for entry in self.backend_servers)

    async def apply(self, plugins: PluginInstances) -> None:
        for entry in self.backend_servers:
            await plugins.require_capability(EndsSessions, entry.balancer).end_sessions(entry.backend, entry.server)

    def _list_commands(self, plugins: PluginInstances) -> Iterator[tuple[BackendServer, str]]:
        for entry in self.backend_servers:
            plugin = plugins.require_capability(EndsSessions, entry.balancer)
            yield entry, plugin.end_sessions_command(entry.backend, entry.server)

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        return snapshot


class SetWeights(Immutable, _PoolChange, Operation, tag="SetWeights"):
    """Set the weight of a server in each backend."""

    weights: tuple[tuple[BackendServer, int], ...]
    best_effort: bool = field(name="thorough", default=False)

    @property
    def changed_balancers(self) -> tuple[str, ...]:
        return tuple(entry.balancer for entry, _ in self.weights)

    async def apply(self, plugins: PluginInstances) -> None:
        changes = (
            plugins.require_capability(SetsWeight, entry.balancer).set_weight(entry.backend, entry.server, weight)
            for entry, weight in self.weights
        )
        await apply_in_order(changes, self.best_effort)

    def _list_commands(self, plugins: PluginInstances) -> Iterator[tuple[BackendServer, str]]:
        for entry, weight in self.weights:
            plugin = plugins.require_capability(SetsWeight, entry.balancer)
            yield entry, plugin.weight_command(entry.backend, entry.server, weight)

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        weights = dict(self.weights)
        return update_pool_members(snapshot, lambda entry, pool: replace(pool, weight=weights.get(entry, pool.weight)))


class AddServers(Immutable, _PoolChange, Operation, tag="AddServers"):
    """Add a server in maintenance, with its health check enabled."""

    server_specs: tuple[ServerSpec, ...] = field(name="entries")
    best_effort: bool = field(name="thorough", default=False)

    @property
    def changed_balancers(self) -> tuple[str, ...]:
        return tuple(spec.location.balancer for spec in self.server_specs)

    async def apply(self, plugins: PluginInstances) -> None:
        await apply_in_order((_add_server(plugins, entry) for entry in self.server_specs), self.best_effort)

    def _list_commands(self, plugins: PluginInstances) -> Iterator[tuple[BackendServer, str]]:
        for spec in self.server_specs:
            entry = spec.location
            plugin = plugins.require_capability(AddsServers, entry.balancer)
            command = plugin.add_server_command(
                entry.backend, entry.server, address=spec.address, weight=spec.weight, options=spec.options
            )
            yield entry, command
            if spec.has_health_check:
                yield entry, plugin.enable_check_command(entry.backend, entry.server)

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        return reduce(_predict_entry, self.server_specs, snapshot)


class DeleteServers(Immutable, _PoolChange, Operation, tag="DeleteServers"):
    """Delete a server that is in maintenance."""

    backend_servers: tuple[BackendServer, ...] = field(name="places")

    @property
    def changed_balancers(self) -> tuple[str, ...]:
        return tuple(entry.balancer for entry in self.backend_servers)

    async def apply(self, plugins: PluginInstances) -> None:
        """Delete the server in all backends at once, because each command waits for its last connection to close."""

        async def delete(entry: BackendServer) -> None:
            await plugins.require_capability(AddsServers, entry.balancer).delete_server(entry.backend, entry.server)

        _raise_first(await asyncio.gather(*map(delete, self.backend_servers), return_exceptions=True))  # noqa: TID251

    def _list_commands(self, plugins: PluginInstances) -> Iterator[tuple[BackendServer, str]]:
        for entry in self.backend_servers:
            plugin = plugins.require_capability(AddsServers, entry.balancer)
            yield entry, plugin.delete_server_command(entry.backend, entry.server)

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        """Return the snapshot without these entries.

        A server stays in the configuration files; a prepared one without any backend is a spare again.
        """
        for pool in (pool for server in snapshot.app_servers for pool in server.entries if pool.dynamic is False):
            if (entry := BackendServer(pool.balancer, pool.backend, pool.server)) in self.backend_servers:
                snapshot = mark_server_missing(snapshot, entry, missing=True)
        snapshot = update_pool_members(snapshot, lambda entry, pool: None if entry in self.backend_servers else pool)
        spare = {node.name for node in snapshot.nodes if node.is_spare}
        removed = tuple(server for server in snapshot.app_servers if not server.entries and server.name in spare)
        kept = tuple(server for server in snapshot.app_servers if server not in removed)
        return replace(snapshot, app_servers=kept, spare_servers=(*snapshot.spare_servers, *removed))


async def apply_in_order(changes: Iterator[Awaitable[None]], best_effort: bool) -> None:
    """Await the changes one by one, up to the first refusal unless `best_effort`.

    Raises Refused rather than Unclear.
    """
    await _apply_side_by_side([changes], best_effort)


async def _apply_side_by_side(sequences: Iterable[Iterator[Awaitable[None]]], best_effort: bool) -> None:
    """Await the sequences side by side, each as in `apply_in_order`. A refusal stops all of them.

    Every change that was begun has ended when this raises, so that a rollback cannot overtake it.
    """
    failures: list[BaseException] = []

    def may_continue() -> bool:
        # After Unclear, the change may have been made: the proof decides from the state of all backends.
        return best_effort or all(isinstance(failure, Unclear) for failure in failures)

    async def apply(changes: Iterator[Awaitable[None]]) -> None:
        while may_continue() and (change := next(changes, None)):
            try:
                await change
            except (Refused, Unclear) as failure:
                failures.append(failure)

    errors = await asyncio.gather(*map(apply, sequences), return_exceptions=True)  # noqa: TID251
    _raise_first([*errors, *failures])


def _raise_first(results: Iterable[BaseException | None]) -> None:
    failures = [result for result in results if result is not None]
    for failure in sorted(failures, key=lambda failed: isinstance(failed, Unclear)):
        raise failure


async def _add_server(plugins: PluginInstances, entry: ServerSpec) -> None:
    plugin = plugins.require_capability(AddsServers, entry.location.balancer)
    backend = entry.location.backend
    server = entry.location.server
    try:
        await plugin.add_server(backend, server, address=entry.address, weight=entry.weight, options=entry.options)
    except Unclear:
        with suppress(Refused):  # the server may have been added, and then it needs its health check
            if entry.has_health_check:
                await plugin.enable_check(backend, server)
        raise
    except Refused:
        if not await _is_added(plugins, entry):
            raise
    if entry.has_health_check:
        await plugin.enable_check(backend, server)


async def _is_added(plugins: PluginInstances, spec: ServerSpec) -> bool:
    """Whether the server is already there as this operation adds it, as after a run that was killed in it."""
    location = spec.location
    view = await plugins.get_balancer(location.balancer).look()
    expected = (location.backend, location.server, spec.address, Admin.MAINT)
    return any((entry.backend, entry.server, entry.address, entry.admin) == expected for entry in view.servers)


class RemoveSavedStates(Immutable, Operation, tag="RemoveSavedStates"):
    """Let a stopped load balancer start with these servers in service."""

    causes_election = False
    balancer: str
    servers: tuple[tuple[str, str], ...]
    """The names of backend and server."""

    async def apply(self, plugins: PluginInstances) -> None:
        if isinstance(plugin := plugins.get_balancer(self.balancer), SavesStates):
            await plugin.remove_saved_states(self.servers)

    def format_command(self, plugins: PluginInstances) -> str:
        return f"{self.balancer}: remove {join_names(map('/'.join, self.servers))} from the state file"

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        return snapshot


def find_pool_member(snapshot: Snapshot, entry: BackendServer) -> PoolMember | None:
    """The latest data on a server in a backend; None if it is not there."""
    return _index_pool_members(snapshot.app_servers).get((entry.balancer, entry.backend, entry.server))


@cache_by_identity
def _index_pool_members(servers: tuple[AppServer, ...]) -> dict[tuple[str, str, str], PoolMember]:
    """Return the entries by their place. Of several in one place, the first counts."""
    entries = [entry for server in servers for entry in server.entries]
    return {(entry.balancer, entry.backend, entry.server): entry for entry in reversed(entries)}


def update_pool_members(
    snapshot: Snapshot, change: Callable[[BackendServer, PoolMember], PoolMember | None]
) -> Snapshot:
    """The snapshot with `change` applied to each pool entry; None removes the entry."""

    def update(server: AppServer) -> AppServer:
        pools = (change(BackendServer(pool.balancer, pool.backend, pool.server), pool) for pool in server.entries)
        entries = [pool for pool in pools if pool is not None]
        is_unchanged = len(entries) == len(server.entries) and all(map(is_, entries, server.entries, strict=True))
        return server if is_unchanged else replace(server, entries=tuple(entries))

    return replace(snapshot, app_servers=tuple(map(update, snapshot.app_servers)))


def _predict_entry(snapshot: Snapshot, entry: ServerSpec) -> Snapshot:
    servers = {server.name: server for server in (*snapshot.spare_servers, *snapshot.app_servers)}
    server = servers.get(entry.location.server, AppServer(name=entry.location.server, address=entry.address))
    joined = replace(server, entries=(*server.entries, entry.make_pool_member()))
    return simulate_server_added(snapshot, joined)


def mark_server_missing(snapshot: Snapshot, entry: BackendServer, *, missing: bool) -> Snapshot:
    """Note whether a server is only in the configuration file: deleted at run time, while its line remains."""

    def mark(balancer: str, pool: Backend) -> Backend:
        if (balancer, pool.name) != (entry.balancer, entry.backend):
            return pool
        others = tuple(name for name in pool.missing if name != entry.server)
        return replace(pool, missing=(*others, entry.server) if missing else others)

    balancers = (replace(b, pools=tuple(mark(b.name, pool) for pool in b.pools)) for b in snapshot.balancers)
    return replace(snapshot, balancers=tuple(balancers))


def to_backend_server(pool: PoolMember) -> BackendServer:
    """The load balancer, backend and server name of a pool entry."""
    return BackendServer(pool.balancer, pool.backend, pool.server)
