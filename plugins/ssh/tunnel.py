"""Chooses the host through which an address is reached. The destination is always the address itself."""

import asyncio
import socket
import time
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Collection
from contextlib import asynccontextmanager, nullcontext, suppress

from console.api import Context, NodeLine, ShellError, TunnelError, split
from console.internal_api import RefusedForwarding, is_loopback

lazy from .gateway import Gateway
lazy from .hosts import HostConnections

MAX_FALLBACK_GATEWAYS = 3
"""How many nodes are tried for an address that belongs to no node."""
RESOLVE_TIMEOUT_S = 0.3
DETOUR_TIMEOUT_S = 1.0
DETOUR_RETRY_S = 10.0
"""The pause after a failed detour. The machine of a member without SSH is often off, and few reads may wait for it."""


class SSHTunnel:
    """Opens connections through SSH: to a node through its own host, to other addresses through an application server.

    A member whose host has no SSH is reached through another host, but only once that has worked: a firewall in between
    must not make it look down.
    """

    def __init__(
        self,
        context: Context,
        host: str,
        direct_hosts: Collection[str],
        get_hosts: Callable[[], Awaitable[HostConnections]],
        *,
        only_nodes: bool = False,
    ) -> None:
        """Prepare the choice of hosts.

        If `host` is given, it carries all connections. With `only_nodes`, an address that is no node's or virtual
        address is reached directly.
        """
        names = (name for node in context.lines for name in (node.address, node.name, *node.also))
        self._allowed_hosts = set(map(_normalize, (*names, *context.virtual_addresses))) if only_nodes else None
        self._next_detour_s: dict[tuple[str, int], float] = {}
        self._fixed_host = host
        self._shell_names = context.hosts
        self._direct_hosts = set(map(_normalize, direct_hosts))
        self._get_hosts = get_hosts
        self._gateways: dict[tuple[str, int], Gateway] = {}
        """The gateway that was last used for each address."""
        nodes = [node for node in context.lines if node.name in context.hosts]
        nodes.sort(key=lambda node: (node.spare, "app" not in node.roles, "balancer" not in node.roles))
        self._shared_hosts = list(dict.fromkeys(context.hosts[node.name] for node in nodes))[:MAX_FALLBACK_GATEWAYS]
        self._nodes: defaultdict[str, list[NodeLine]] = defaultdict(list)
        for node in nodes:
            for name in (node.address, node.name, *node.also):
                self._nodes[_normalize(name)].append(node)

    @asynccontextmanager
    async def detect_tunnel_failure(self, host: str, port: int) -> AsyncIterator[None]:
        gateway = await self._choose_gateway(host, port)
        async with gateway.detect_tunnel_failure() if gateway else nullcontext():
            yield

    async def open_socket(self, host: str, port: int) -> socket.socket:
        if (gateway := await self._choose_gateway(host, port)) is None:
            return await _connect_directly(host, port)
        try:
            return await gateway.open_socket(host, port)
        except ConnectionRefusedError, socket.gaierror:
            # A host may not know its own name, or have it at 127.0.1.1, where the service does not listen.
            if address := await _resolve_here(host):
                with suppress(OSError):
                    return await gateway.open_socket(address, port)
            raise

    def get_failure(self, host: str, port: int) -> str:
        gateway = self._gateways.get((_normalize(host), port))
        return str(TunnelError(failure)) if gateway and (failure := gateway.get_failure()) else ""

    async def list_refusals(self) -> list[RefusedForwarding]:
        """Return the forwardings that sshd has refused, also with the IP addresses that may be tried for a name."""
        refusals = []
        for gateway in set(self._gateways.values()):
            for host, port in sorted(gateway.refused_addresses):
                user = (await (await self._get_hosts()).resolve_route(gateway.spec)).user
                names = filter(None, (host, await _resolve_here(host)))
                refusals += [RefusedForwarding(gateway.name, user, name, port) for name in names]
        return refusals

    async def _choose_gateway(self, host: str, port: int) -> Gateway | None:
        """Return the gateway for an address: the last one while it works, else the first that does.

        The result is None for a direct connection.
        """
        address = _normalize(host), port
        if not (names := self._list_hosts(*address)):
            return None
        chosen = self._gateways.get(address)
        if chosen is None or chosen.problem:
            try:
                hosts = await self._get_hosts()
            except ShellError as error:
                raise TunnelError(f"no SSH tunnel: {error}") from None
            gateways = sorted(map(hosts.get_gateway, names), key=_has_problem)
            chosen = await _find_working(gateways)
            if others := [hosts.get_gateway(name) for name in self._list_detour_hosts(*address) if name not in names]:
                chosen = await self._find_detour(chosen, others, address) or chosen
            self._gateways[address] = chosen
        return chosen

    async def _find_detour(self, own: Gateway, others: list[Gateway], address: tuple[str, int]) -> Gateway | None:
        if time.monotonic() < self._next_detour_s.get(address, 0.0):
            return None
        if (other := await _find_working([own, *sorted(others, key=_has_problem)])) is own:
            return None
        with suppress(OSError):
            await other.connect()
            async with asyncio.timeout(DETOUR_TIMEOUT_S):
                (await other.open_socket(*address)).close()
            return other
        self._next_detour_s[address] = time.monotonic() + DETOUR_RETRY_S
        return None

    def _list_detour_hosts(self, host: str, port: int) -> list[str]:
        is_member = any("member" in node.roles and node.port in (port, None) for node in self._find_nodes(host))
        return self._shared_hosts if is_member and not self._fixed_host and not is_loopback(host) else []

    def _find_nodes(self, host: str) -> list[NodeLine]:
        return self._nodes.get(host) or self._nodes.get(host.partition(".")[0], [])

    def _list_hosts(self, host: str, port: int) -> list[str]:
        if self._allowed_hosts is not None and self._allowed_hosts.isdisjoint((host, host.partition(".")[0])):
            return []
        if host in self._direct_hosts or (host not in self._nodes and is_loopback(host)):
            return []
        if self._fixed_host:
            return [self._fixed_host]
        if nodes := self._find_nodes(host):
            return [self._shell_names[max(nodes, key=lambda node: node.port == port).name]]
        return self._shared_hosts or [host]


def _has_problem(gateway: Gateway) -> bool:
    return bool(gateway.problem)


async def _find_working(gateways: list[Gateway]) -> Gateway:
    """Return the first gateway that works, or else the last one. That one is not tested: its caller gets its error."""
    for gateway in gateways[:-1]:
        with suppress(TunnelError):
            await gateway.connect()
            if not gateway.problem:
                return gateway
    return gateways[-1]


async def _resolve_here(host: str) -> str | None:
    """The IP address of a name, if it means the same machine on other hosts; otherwise None."""
    with suppress(OSError, UnicodeError):
        async with asyncio.timeout(RESOLVE_TIMEOUT_S):
            results = await asyncio.get_running_loop().getaddrinfo(host, None, type=socket.SOCK_STREAM)
        if (address := str(results[0][4][0])) != host and not is_loopback(address):
            return address
    return None


async def _connect_directly(host: str, port: int) -> socket.socket:
    loop = asyncio.get_running_loop()
    errors = []
    for family, *_, address in await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM):
        try:
            with socket.socket(family) as connection:
                connection.setblocking(False)
                await loop.sock_connect(connection, address)
                return connection.dup()
        except OSError as error:
            errors.append(error)
    raise errors[-1]


def _normalize(address: str) -> str:
    return split(address)[0].rstrip(".").lower()
