"""The load balancer under test, and the servers that the tests may change."""

from collections.abc import Callable, Mapping
from contextlib import AbstractAsyncContextManager, nullcontext
from typing import cast

from msgspec import field
from msgspec.structs import replace

from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Admin, Backend, Health, PoolMember
from console.cluster.views import BalancerView
from console.contract.behaviour import expect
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

Place = tuple[str, str]
"""(backend, server)."""


class _Able(BalancerPort, SetsAdmin, EndsSessions, AddsServers, SetsWeight, Persists):
    """A load balancer with every capability; a behaviour declares those that it uses."""


class BalancerSubject(Immutable, kw_only=True):
    """A load balancer, a server that may be changed, and one that may be added."""

    port: BalancerPort
    name: str
    backend: str
    server: str
    new: str
    """A server that is in no backend."""
    new_address: str
    """`host:port` of a service that answers."""
    elsewhere: str = ""
    """Another backend with the same server, if any, which must not change."""
    sticky: frozenset[str] = frozenset()
    """The backends with sticky sessions."""
    pins_added: bool = True
    """Sticky sessions work for a server that is added at run time."""
    counts: bool = True
    """It reports the sessions of a server."""
    least_weight: int = 0
    open_session: Callable[["BalancerSubject"], AbstractAsyncContextManager[object]] = nullcontext
    """Keeps a session to the server open; by default, the tests depend on those of other clients."""
    before: Mapping[Place, PoolMember] = field(default_factory=dict)
    """All servers before the first test, by backend and server."""

    async def known(self) -> "BalancerSubject":
        """The same load balancer with its current servers in `before`. Raises Broken if there are none."""
        view = await self.look()
        expect(view.servers, f"expected servers in the backends of {self.name}: {view.reason}")
        return replace(self, before={(server.backend, server.server): server for server in view.servers})

    @property
    def able(self) -> _Able:
        """The plugin, typed with all capabilities."""
        return cast(_Able, self.port)

    async def look(self) -> BalancerView:
        """Read the load balancer, which must be up."""
        view = await self.port.look()
        expect(view.health is Health.UP, f"expected {self.name} to be up, got {view.health}: {view.reason}")
        return view

    async def places(self) -> dict[Place, PoolMember]:
        """All servers, by backend and server."""
        return {(server.backend, server.server): server for server in (await self.look()).servers}

    async def at(self, backend: str = "", server: str = "") -> PoolMember:
        """The current state of the server, by default in the first backend."""
        place, places = (backend or self.backend, server or self.server), await self.places()
        expect(place in places, f"expected {place} in the backends, got {sorted(places)}")
        return places[place]

    async def pool(self) -> Backend:
        """The details of the first backend."""
        if isinstance(self.port, LooksAtConfiguration):
            await self.port.look_at_configuration()
        pools = {pool.name: pool for pool in (await self.look()).pools}
        expect(self.backend in pools, f"expected details of backend {self.backend}, got {sorted(pools)}")
        return pools[self.backend]

    async def takes_servers(self) -> bool:
        """Whether its backend allows adding and deleting servers at run time."""
        return not (await self.pool()).refuses_servers

    async def restore(self) -> None:
        """Restore the original state."""
        servers = await self.places()
        for (backend, server), was in self.before.items():
            if isinstance(self.port, AddsServers) and (backend, server) not in servers:
                await self.port.add_server(backend, server, address=was.address, weight=was.weight, options=was.options)
                if was.checked:
                    await self.port.enable_check(backend, server)
            is_now = servers.get((backend, server)) or await self.at(backend, server)
            if isinstance(self.port, SetsAdmin) and is_now.admin is not was.admin:
                await self.port.set_admin(backend, server, was.admin)
            if isinstance(self.port, SetsWeight) and is_now.weight != was.weight:
                await self.port.set_weight(backend, server, was.weight)
        if isinstance(self.port, Persists) and (line := (await self.pool()).line_written(self.new)):
            await self.port.write_lines([LineChange(self.backend, self.new, line.line, None)])
        if (self.backend, self.new) in await self.places():
            await self.able.set_admin(self.backend, self.new, Admin.MAINT)
            await self.able.delete_server(self.backend, self.new)
