"""Finds the unit or the container that listens at an address.

Without root, Linux does not show who listens on a Unix socket. Its owner is then the one unit that has the socket in
its arguments or its configuration, or else in its `RuntimeDirectory`. A unit that only has the user of the socket is a
candidate.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import PurePosixPath

from console import api
from console.internal_api import is_loopback
from plugins._shared.host.facts import InterfaceAddresses, ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.port_owners import SHARED_UNIT_PATTERN
from plugins._shared.host.service_processes import Listener, Listeners
from plugins._shared.host.services import Service

from . import sockets
from .configurations import is_socket_configured
from .forwarding import Address

ANY_ADDRESS = ("", "*", "0.0.0.0", "::")
HOST_NAMES_IN_CONTAINERS = ("host.docker.internal", "host.containers.internal")


class Owner(api.Immutable, kw_only=True):
    """Who gets the connections to one address of this host."""

    services: Sequence[Service] = ()
    listener: Address
    """The address as these services know it."""
    is_listening: bool = True
    candidates: Sequence[Service] = ()
    """The services that may be the owner. There are some only if `services` is empty."""
    socket_unit: str = ""


class HostSockets(api.Immutable, kw_only=True):
    """The sockets of one host. Its methods raise ReadError."""

    commands: CommandRunner
    services: Sequence[Service]
    listeners: Sequence[Listener]
    pids_by_path: Mapping[str, frozenset[int]]
    socket_units: Mapping[Address, sockets.SocketUnit]
    own_ips: frozenset[str]

    @classmethod
    async def read(cls, commands: CommandRunner, services: Sequence[Service]) -> HostSockets:
        """Read the sockets of a host. Without `ss`, no listener is known."""
        listeners, pids_by_path, socket_units, own_ips = await api.run_together(
            _read_listeners(commands),
            commands.read_fact(sockets.UnixListeners()),
            sockets.read_socket_units(commands),
            _read_own_ips(commands),
        )
        return cls(
            commands=commands,
            services=[service for service in services if not SHARED_UNIT_PATTERN.fullmatch(service.name)],
            listeners=listeners,
            pids_by_path=pids_by_path,
            socket_units=socket_units,
            own_ips=own_ips,
        )

    def list_cgroup_owners(self, cgroups: Iterable[str]) -> list[Service]:
        """Return the services that have these control groups. Both engines name that of a container after its ID."""
        owners = []
        for cgroup in cgroups:
            containers = [each for each in self.services if each.container_id and each.container_id in cgroup]
            units = [each for each in self.services if f"/{each.name}/" in f"{cgroup}/" and each.plugin == "systemd"]
            owners += containers or ([] if "/user@" in cgroup else units)
        return list(dict.fromkeys(owners))

    async def find_owner(self, address: Address, client: Service | None = None) -> Owner | None:
        """Return who listens at an address as `client` sees it, or None if it is the address of another host."""
        if address.path:
            return await self._find_path_owner(address, client)
        if client and client.ips and is_loopback(address.host):  # a container with a network of its own
            return Owner(services=[client], listener=address)
        if containers := self._list_containers_at(address.host, client):
            return Owner(services=containers, listener=address)
        return await self._find_port_owner(address) if await self._is_own_host(address.host) else None

    def _list_containers_at(self, host: str, client: Service | None) -> list[Service]:
        """Return the containers with this name or IP address.

        A name such as `app` can be in several projects of Compose, so the client's own project is preferred.
        """
        named = [each for each in self.services if client and client.ips and host in each.host_names]
        own = [each for each in named if client and each.compose_project == client.compose_project]
        return own or named or [each for each in self.services if host in each.ips]

    async def _is_own_host(self, host: str) -> bool:
        ips = {host}
        if host not in (*ANY_ADDRESS, *HOST_NAMES_IN_CONTAINERS, "localhost") and not api.is_ip(host):
            lines = (await self.commands.run(["timeout", "2", "getent", "ahosts", "--", host])).stdout.splitlines()
            ips = {line.partition(" ")[0] for line in lines}
        return any(ip in (*ANY_ADDRESS, *HOST_NAMES_IN_CONTAINERS, *self.own_ips) or is_loopback(ip) for ip in ips)

    async def _find_port_owner(self, address: Address) -> Owner:
        for service in self.services:
            if inner_port := dict(service.ports).get(address.port):
                return Owner(services=[service], listener=Address(port=inner_port))
        if owner := self._find_socket_unit(Address(port=address.port)):
            return owner
        on_port = [each for each in self.listeners if each.port == address.port]
        listeners = [each for each in on_port if each.ip.strip("[]") == address.host] or on_port
        cgroups = [each.cgroup for each in listeners if each.cgroup]
        cgroups = cgroups or await sockets.read_cgroups(self.commands, {pid for each in listeners for pid in each.pids})
        return Owner(
            services=self.list_cgroup_owners(cgroups),
            listener=address,
            is_listening=bool(listeners),
            candidates=() if cgroups else self._list_units_of_users({each.user_id for each in listeners}),
        )

    async def _find_path_owner(self, address: Address, client: Service | None) -> Owner:
        if not (host_path := client.to_host_path(address.path) if client else address.path):
            return Owner(services=[client] if client else [], listener=address)
        path, user_id = await sockets.read_socket_file(self.commands, host_path)
        listener = Address(path=path)
        if owner := self._find_socket_unit(listener):
            return owner
        if pids := self.pids_by_path.get(path):
            services = self.list_cgroup_owners(await sockets.read_cgroups(self.commands, pids))
            return Owner(services=services, listener=listener)
        others = [each for each in self.services if each != client]
        services = await self._list_units_with_path(others, path) or _list_containers_with_path(others, host_path)
        candidates = [each for each in self._list_units_of_users({user_id}) if each != client]
        return Owner(
            services=services,
            listener=listener,
            is_listening=path in self.pids_by_path,
            candidates=() if services else candidates,
        )

    async def _list_units_with_path(self, services: Sequence[Service], path: str) -> list[Service]:
        units = [each for each in services if each.plugin == "systemd"]
        results = await api.run_together(*(is_socket_configured(self.commands, each, path) for each in units))
        configured = [each for each, is_configured in zip(units, results, strict=True) if is_configured]
        with_folder = [each for each in units if any(map(PurePosixPath(path).is_relative_to, each.runtime_folders))]
        return next((found for found in (configured, with_folder) if len(found) == 1), [])

    def _find_socket_unit(self, listener: Address) -> Owner | None:
        """Return the owner if a socket unit of systemd listens at this address. Its service need not run yet."""
        if (unit := self.socket_units.get(listener)) is None:
            return None
        idle = Service(plugin="systemd", name=unit.service, program="")
        service = next((each for each in self.services if each.name == unit.service), idle)
        return Owner(services=[service], listener=listener, socket_unit=unit.name)

    def _list_units_of_users(self, user_ids: Collection[int]) -> list[Service]:
        return [each for each in self.services if each.user_id and each.user_id in user_ids]


def _list_containers_with_path(services: Sequence[Service], path: str) -> list[Service]:
    """Return the containers that mount the nearest folder of a socket.

    A container for cron is left out: it shares the folder, but does not listen.
    """
    for folder in PurePosixPath(path).parents[:-2]:
        if found := [each for each in services if str(folder) in dict(each.mounts).values() and not each.runs_cron]:
            return found
    return []


async def _read_listeners(commands: CommandRunner) -> list[Listener]:
    with suppress(ReadError):
        return await commands.read_fact(Listeners())
    return []


async def _read_own_ips(commands: CommandRunner) -> frozenset[str]:
    with suppress(ReadError):  # the loopback addresses remain
        return frozenset(address.ip for address in await commands.read_fact(InterfaceAddresses()))
    return frozenset()
