"""Host names as this machine or a host resolves them: for new nodes, and those that no other fact identifies."""

import asyncio
import socket
from collections.abc import Iterable

from console.cluster.identity.address import is_ip, normalize_host, split
from console.cluster.snapshot import Snapshot
from console.cluster.views import ResolvedHostsView
from console.ports.host_commands import ReadingShell
from console.ports.protocols import Shell
from console.system.tasks import run_together

DNS_TIMEOUT_S = 2.0
HOST_LOOKUP_TIMEOUT_S = 5.0


def list_hosts_to_resolve(snapshot: Snapshot) -> set[str]:
    """Every host name that could identify a node; empty when each node is identified already."""
    if not any(node.identity_problem for node in snapshot.nodes):
        return set()
    addresses = [
        *(node.address for node in snapshot.nodes),
        *(member.address for member in snapshot.replica_set.members),
        *(entry.address for server in snapshot.app_servers for entry in server.entries),
    ]
    hosts = {normalize_host(split(address)[0]) for address in addresses if address}
    return {host for host in hosts if not is_ip(host) and "/" not in host}


async def resolve_hosts(hosts: Iterable[str]) -> ResolvedHostsView:
    """The addresses of these hosts; names that do not resolve within DNS_TIMEOUT_S are left out."""
    names = sorted(hosts)
    results = await run_together(*map(_resolve, names))
    return ResolvedHostsView(addresses=tuple((name, ips) for name, ips in zip(names, results, strict=True) if ips))


async def resolve_here(host: str) -> str:
    """One address; empty for an unknown name."""
    return next((ips[0] for _, ips in (await resolve_hosts([host])).addresses), "")


async def resolve_on_host(shell: Shell, host: str) -> str:
    """The address that programs there prefer; empty for an unknown name. Raises ShellError or TimeoutError."""
    async with asyncio.timeout(HOST_LOOKUP_TIMEOUT_S):
        return next(filter(is_ip, (await ReadingShell(shell).run(["getent", "ahosts", host])).stdout.split()), "")


async def _resolve(host: str) -> tuple[str, ...]:
    try:
        async with asyncio.timeout(DNS_TIMEOUT_S):
            results = await asyncio.get_running_loop().getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except (OSError, TimeoutError, UnicodeError):
        return ()
    return tuple(sorted({normalize_host(str(address[0])) for *_, address in results}))
