"""Host names as this machine or a host resolves them: for new nodes, and those that no other fact identifies."""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress

from console.base.system.tasks import run_together
from console.base.values.address import is_ip, normalize_host, split
from console.cluster.snapshot import Snapshot
from console.cluster.views import ResolvedHostsView
from console.ports.host_commands import ReadingShell
from console.ports.protocols import Shell

DNS_TIMEOUT_S = 2.0
HOST_LOOKUP_TIMEOUT_S = 5.0
ATTEMPTS_HERE = 3
"""How often a lookup is tried.

Together the attempts outlast the 5 s after which a resolver asks its second name server.
"""
ATTEMPTS_ON_HOST = 2


class LookupUnanswered(Exception):
    """A lookup was too slow or has failed temporarily, so it is unknown whether the name exists."""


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
    results = await run_together(*map(_resolve_if_answered, names))
    return ResolvedHostsView(addresses=tuple((name, ips) for name, ips in zip(names, results, strict=True) if ips))


async def resolve_here(host: str) -> str:
    """Return one address of a host, as this machine resolves it; empty for an unknown name. Raises LookupUnanswered."""
    ips = await _repeat_lookup(lambda: _look_up_here(host), ATTEMPTS_HERE)
    return ips[0] if ips else ""


async def resolve_on_host(shell: Shell, host: str) -> str:
    """Return the address of a name that programs on a host prefer; empty for an unknown name.

    Raises ShellError or LookupUnanswered.
    """
    ips = await _repeat_lookup(lambda: _look_up_on_host(shell, host), ATTEMPTS_ON_HOST)
    return ips[0] if ips else ""


async def _repeat_lookup(look_up: Callable[[], Awaitable[tuple[str, ...]]], attempts: int) -> tuple[str, ...]:
    """The first answer. Raises LookupUnanswered."""
    for _ in range(attempts - 1):
        with suppress(LookupUnanswered):
            return await look_up()
    return await look_up()


async def _resolve_if_answered(host: str) -> tuple[str, ...]:
    try:
        return await _look_up_here(host)
    except LookupUnanswered:
        return ()


async def _look_up_here(host: str) -> tuple[str, ...]:
    """The addresses; none for an unknown name. Raises LookupUnanswered."""
    try:
        async with asyncio.timeout(DNS_TIMEOUT_S):
            results = await asyncio.get_running_loop().getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except TimeoutError:
        raise LookupUnanswered(host) from None
    except OSError as error:
        if error.errno == socket.EAI_AGAIN:
            raise LookupUnanswered(host) from None
        return ()
    except UnicodeError:
        return ()
    return tuple(sorted({normalize_host(str(address[0])) for *_, address in results}))


async def _look_up_on_host(shell: Shell, host: str) -> tuple[str, ...]:
    """The addresses, the preferred one first; none for an unknown name. Raises ShellError or LookupUnanswered."""
    try:
        async with asyncio.timeout(HOST_LOOKUP_TIMEOUT_S):
            result = await ReadingShell(shell).run(["getent", "ahosts", host])
    except TimeoutError:
        raise LookupUnanswered(host) from None
    return tuple(filter(is_ip, result.stdout.split()))
