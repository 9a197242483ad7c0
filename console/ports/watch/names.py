"""Host names as this machine resolves them, for nodes that no other fact identifies."""

import asyncio
import socket
from collections.abc import Iterable

from console.cluster.identity import canonical, is_ip, split
from console.cluster.snapshot import Snapshot
from console.cluster.views import NamesView

DEADLINE_S = 2.0


def unresolved(snapshot: Snapshot) -> set[str]:
    """Every host name that could identify a node; empty when each node is identified already."""
    if not any(node.unclear for node in snapshot.nodes):
        return set()
    addresses = [
        *(node.address for node in snapshot.nodes),
        *(member.address for member in snapshot.replica_set.members),
        *(entry.address for server in snapshot.app_servers for entry in server.pools),
    ]
    hosts = {canonical(split(address)[0]) for address in addresses if address}
    return {host for host in hosts if not is_ip(host) and "/" not in host}


async def resolved(hosts: Iterable[str]) -> NamesView:
    """The addresses of these hosts, within DEADLINE_S; names that lead nowhere by then are left out."""
    names = sorted(hosts)
    found = await asyncio.gather(*map(_addresses, names))
    return NamesView(addresses=tuple((name, ips) for name, ips in zip(names, found, strict=True) if ips))


async def _addresses(host: str) -> tuple[str, ...]:
    try:
        async with asyncio.timeout(DEADLINE_S):
            found = await asyncio.get_running_loop().getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except (OSError, TimeoutError, UnicodeError):
        return ()
    return tuple(sorted({canonical(str(address[0])) for *_, address in found}))
