"""The load balancer under test, and the servers that the tests may change."""

from collections.abc import Callable, Mapping
from contextlib import AbstractAsyncContextManager, nullcontext
from typing import cast

from msgspec import field

from console.cli.contract.behaviour import PluginFixture, expect
from console.cluster.snapshot import Admin, Backend, Health, PoolMember
from console.cluster.views import BalancerView
from console.ports.protocols import (
    AddsServers,
    BalancerPort,
    EndsSessions,
    LineChange,
    LooksAtConfiguration,
    Persists,
    SetsAdmin,
    SetsWeight,
)

BackendServerKey = tuple[str, str]
"""The names of a backend and of one of its servers."""


class _FullBalancer(BalancerPort, SetsAdmin, EndsSessions, AddsServers, SetsWeight, Persists):
    """A load balancer with every capability; a behaviour declares those that it uses."""


class BalancerFixture(PluginFixture, kw_only=True):
    """A load balancer, a server that may be changed, and one that may be added."""

    tested_plugin: BalancerPort
    name: str
    backend: str
    server: str
    new_server: str
    """A server that is in no backend."""
    new_address: str
    """`host:port` of a service that answers."""
    other_backend: str = ""
    """Another backend with the same server, if any, which must not change."""
    sticky_backends: frozenset[str] = frozenset()
    are_added_servers_sticky: bool = True
    """Whether sticky sessions work for a server that is added at run time."""
    counts_sessions: bool = True
    min_weight: int = 0
    open_session: Callable[[BalancerFixture], AbstractAsyncContextManager[object]] = nullcontext
    """Keeps a session to the server open; by default, the tests depend on those of other clients."""
    initial_servers: Mapping[BackendServerKey, PoolMember] = field(default_factory=dict)
    """All servers before the first test, by backend and server."""

    @property
    def plugin(self) -> _FullBalancer:
        """The plugin, typed with all capabilities."""
        return cast(_FullBalancer, self.tested_plugin)

    async def read_view(self) -> BalancerView:
        """Read the load balancer, which must be up."""
        view = await self.tested_plugin.look()
        expect(view.health is Health.UP, f"expected {self.name} to be up, got {view.health}: {view.reason}")
        return view

    async def read_servers(self) -> dict[BackendServerKey, PoolMember]:
        return {(server.backend, server.server): server for server in (await self.read_view()).servers}

    async def read_server(self, backend: str = "", server: str = "") -> PoolMember:
        """The current state of the server, by default in the first backend."""
        key = (backend or self.backend, server or self.server)
        entries = await self.read_servers()
        expect(key in entries, f"expected {key} in the backends, got {sorted(entries)}")
        return entries[key]

    async def read_backend(self) -> Backend:
        """The details of the first backend."""
        if isinstance(self.tested_plugin, LooksAtConfiguration):
            await self.tested_plugin.look_at_configuration()
        pools = {pool.name: pool for pool in (await self.read_view()).pools}
        expect(self.backend in pools, f"expected details of backend {self.backend}, got {sorted(pools)}")
        return pools[self.backend]

    async def can_add_servers(self) -> bool:
        """Whether its backend allows adding and deleting servers at run time."""
        return not (await self.read_backend()).refuses_servers

    async def add_again(self, old: PoolMember) -> None:
        """Add a deleted server as it was, but in maintenance."""
        backend = old.backend
        await self.plugin.add_server(backend, old.server, address=old.address, weight=old.weight, options=old.options)
        if old.checked:
            await self.plugin.enable_check(backend, old.server)

    async def restore(self) -> None:
        plugin = self.tested_plugin
        servers = await self.read_servers()
        for (backend, server), old in self.initial_servers.items():
            if isinstance(plugin, AddsServers) and (backend, server) not in servers:
                await self.add_again(old)
            current = servers.get((backend, server)) or await self.read_server(backend, server)
            if isinstance(plugin, SetsAdmin) and current.admin is not old.admin:
                await plugin.set_admin(backend, server, old.admin)
            if isinstance(plugin, SetsWeight) and current.weight != old.weight:
                await plugin.set_weight(backend, server, old.weight)
        if isinstance(plugin, Persists) and (line := (await self.read_backend()).line_written(self.new_server)):
            await plugin.write_lines([LineChange(self.backend, self.new_server, line.line, None)])
        if (self.backend, self.new_server) in await self.read_servers():
            await self.plugin.set_admin(self.backend, self.new_server, Admin.MAINT)
            await self.plugin.delete_server(self.backend, self.new_server)
