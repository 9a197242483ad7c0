"""Changes of the pools of the load balancers."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from functools import partial

from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Admin
from console.ports.instances import PluginInstances
from console.ports.protocols import AddsServers, EndsSessions, Refused, SetsAdmin, SetsWeight, Unclear


class BackendServer(Immutable):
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


class SetAdmin(Immutable):
    """Set the administrative state of a server in each backend."""

    states: tuple[tuple[BackendServer, Admin], ...]
    thorough: bool = False
    """Continue after a refusal; for a rollback."""

    async def apply(self, reach: PluginInstances) -> None:
        """In order; stops at the first refusal, unless thorough. The engine then rolls back."""

        async def set_admin(place: BackendServer, admin: Admin) -> None:
            await _sets_admin(reach, place).set_admin(place.backend, place.server, admin)

        await in_order((partial(set_admin, *state) for state in self.states), self.thorough)

    def command(self, reach: PluginInstances) -> str:
        """One line for each backend."""
        return _lines(
            (place, _sets_admin(reach, place).admin_command(place.backend, place.server, admin))
            for place, admin in self.states
        )


class EndSessions(Immutable):
    """End all sessions of a server; requests in flight fail."""

    places: tuple[BackendServer, ...]

    async def apply(self, reach: PluginInstances) -> None:
        """One backend after another."""
        for place in self.places:
            await _ends_sessions(reach, place).end_sessions(place.backend, place.server)

    def command(self, reach: PluginInstances) -> str:
        """One line for each backend."""
        return _lines(
            (place, _ends_sessions(reach, place).end_sessions_command(place.backend, place.server))
            for place in self.places
        )


class SetWeights(Immutable):
    """Set the weight of a server in each backend."""

    weights: tuple[tuple[BackendServer, int], ...]
    thorough: bool = False

    async def apply(self, reach: PluginInstances) -> None:
        """In order; stops at the first refusal, unless thorough."""

        async def set_weight(place: BackendServer, weight: int) -> None:
            await _sets_weight(reach, place).set_weight(place.backend, place.server, weight)

        await in_order((partial(set_weight, *weight) for weight in self.weights), self.thorough)

    def command(self, reach: PluginInstances) -> str:
        """One line for each backend."""
        return _lines(
            (place, _sets_weight(reach, place).weight_command(place.backend, place.server, weight))
            for place, weight in self.weights
        )


class AddServers(Immutable):
    """Add a server in maintenance, with its health check enabled."""

    entries: tuple[Entry, ...]
    thorough: bool = False

    async def apply(self, reach: PluginInstances) -> None:
        """In order; stops at the first refusal, unless thorough."""
        await in_order((partial(_add, reach, entry) for entry in self.entries), self.thorough)

    def command(self, reach: PluginInstances) -> str:
        """One or two lines for each backend."""
        return _lines((entry.place, command) for entry in self.entries for command in _commands(reach, entry))


class DeleteServers(Immutable):
    """Delete a server that is in maintenance."""

    places: tuple[BackendServer, ...]

    async def apply(self, reach: PluginInstances) -> None:
        """In all backends at once, because each command waits until the last connection to the server has closed."""

        async def delete(place: BackendServer) -> None:
            await _adds_servers(reach, place).delete_server(place.backend, place.server)

        _raise_first(await asyncio.gather(*map(delete, self.places), return_exceptions=True))

    def command(self, reach: PluginInstances) -> str:
        """One line for each backend."""
        return _lines(
            (place, _adds_servers(reach, place).delete_server_command(place.backend, place.server))
            for place in self.places
        )


async def in_order(changes: Iterable[Callable[[], Awaitable[None]]], thorough: bool) -> None:
    """Run the changes in order, until the first refusal unless thorough. Raises Refused before Unclear."""
    failures: list[BaseException] = []
    for change in changes:
        try:
            await change()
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
    port, place = _adds_servers(reach, entry.place), entry.place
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
    port, place = _adds_servers(reach, entry.place), entry.place
    added = port.add_server_command(
        place.backend, place.server, address=entry.address, weight=entry.weight, options=entry.options
    )
    return [added, port.enable_check_command(place.backend, place.server)] if entry.checked else [added]


def _lines(commands: Iterable[tuple[BackendServer, str]]) -> str:
    return "\n".join(f"{place.balancer}: {command}" for place, command in commands)


def _sets_admin(reach: PluginInstances, place: BackendServer) -> SetsAdmin:
    port = reach.balancer(place.balancer)
    if not isinstance(port, SetsAdmin):
        raise Refused(f"Cannot change the state of a server on {place.balancer}: its plugin does not support it")
    return port


def _ends_sessions(reach: PluginInstances, place: BackendServer) -> EndsSessions:
    port = reach.balancer(place.balancer)
    if not isinstance(port, EndsSessions):
        raise Refused(f"Cannot end sessions on {place.balancer}: its plugin does not support it")
    return port


def _sets_weight(reach: PluginInstances, place: BackendServer) -> SetsWeight:
    port = reach.balancer(place.balancer)
    if not isinstance(port, SetsWeight):
        raise Refused(f"Cannot set weights on {place.balancer}: its plugin does not support it")
    return port


def _adds_servers(reach: PluginInstances, place: BackendServer) -> AddsServers:
    port = reach.balancer(place.balancer)
    if not isinstance(port, AddsServers):
        raise Refused(f"Cannot add or delete servers on {place.balancer}: its plugin does not support it")
    return port
