"""The SSH connection to each host: route, host key, round-trip time, and missing rights."""

import asyncio
import time

from msgspec import field
from msgspec.structs import replace

from console.cluster.base.immutable import Immutable
from console.ports.instances import PluginInstances
from console.ports.protocols import HostKey, Route, Shell, ShellError, TrustsHosts

LOOK_DEADLINE_S = 20.0
"""The longest that one host may take, its jump hosts included."""


class HostLine(Immutable, kw_only=True):
    """One host, a node of the cluster or one that others are reached through."""

    name: str
    host: str
    """The name that its shell goes by."""
    nodes: tuple[str, ...] = ()
    """The nodes on this host; none for a jump host."""
    route: Route | None = None
    """None if the shell's plugin does not report it."""
    key: HostKey | None = None
    """None if it was not read yet, or if the plugin does not report it."""
    round_trip_ms: float | None = None
    problem: str = ""
    """Why it cannot be reached, with the fix; empty if it answers."""
    forbidden: tuple[str, ...] = ()
    """Rights that the cluster's plugins need and the user does not have."""


class Hops(Immutable):
    """The hosts that a cluster needs, each after those that it is reached through."""

    order: tuple[str, ...]
    nodes: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """The nodes that each host is."""

    def name(self, host: str) -> str:
        """The names of its nodes, else the host name."""
        return ", ".join(self.nodes.get(host, ())) or host.rpartition(",")[2]


async def hops(reach: PluginInstances) -> Hops:
    """Every host, jump hosts first; jump hosts of an unknown route are missing."""
    nodes: dict[str, tuple[str, ...]] = {}
    for node, host in reach.hosts.items():
        nodes[host] = (*nodes.get(host, ()), node)
    order: dict[str, None] = {}
    for host in nodes:
        for jump in await _jumps(reach, host):
            order.setdefault(jump)
        order.setdefault(host)
    return Hops(tuple(order), nodes)


async def look(reach: PluginInstances) -> tuple[HostLine, ...]:
    """Read every host once, all at the same time; errors are in their lines."""
    found = await hops(reach)
    return tuple(await asyncio.gather(*(_look(reach, found, host) for host in found.order)))


async def _look(reach: PluginInstances, found: Hops, host: str) -> HostLine:
    line = HostLine(name=found.name(host), host=host, nodes=found.nodes.get(host, ()))
    try:
        async with asyncio.timeout(LOOK_DEADLINE_S):
            if isinstance(reach.shells, TrustsHosts):
                line = replace(line, route=await reach.shells.route(host))
            if reach.shells is None:
                return replace(line, problem="the cluster file has no [shell] table")
            line = replace(line, round_trip_ms=await round_trip_ms(reach.shells.on(host)))
            line = replace(line, forbidden=await forbidden(reach, line.nodes))
    except TimeoutError:
        line = replace(line, problem=f"{line.name} did not answer within {LOOK_DEADLINE_S:g} s")
    except ShellError as problem:
        line = replace(line, problem=str(problem))
    return replace(line, key=await _key(reach, host))


async def round_trip_ms(shell: Shell) -> float:
    """Of one command, over a connection that is there by then. Raises ShellError."""
    await shell.run(["true"])
    began_s = time.monotonic()
    await shell.run(["true"])
    return (time.monotonic() - began_s) * 1000


async def forbidden(reach: PluginInstances, nodes: tuple[str, ...]) -> tuple[str, ...]:
    """The missing rights for the service and the size of these nodes, as their plugins report them."""
    services = await asyncio.gather(*(reach.services[node].look() for node in nodes if node in reach.services))
    sizes = await asyncio.gather(*(reach.sizes[node].look() for node in nodes if node in reach.sizes))
    problems = (*(view.forbidden for view in services), *(view.forbidden for view in sizes))
    return tuple(dict.fromkeys(what for what in problems if what))


async def _key(reach: PluginInstances, host: str) -> HostKey | None:
    if not isinstance(reach.shells, TrustsHosts):
        return None
    try:
        async with asyncio.timeout(LOOK_DEADLINE_S):
            return await reach.shells.shown(host)
    except (ShellError, TimeoutError):
        return None  # `problem` has the reason already


async def _jumps(reach: PluginInstances, host: str) -> tuple[str, ...]:
    if not isinstance(reach.shells, TrustsHosts):
        return ()
    try:
        return (await reach.shells.route(host)).jumps
    except ShellError:
        return ()  # reported when the host is read
