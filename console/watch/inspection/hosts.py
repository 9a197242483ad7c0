"""The SSH connection to each host: route, host key, round-trip time, and missing rights."""

import asyncio
import time
from typing import Any

from msgspec import field
from msgspec.structs import replace

from console.base.system.tasks import run_together
from console.base.values.immutable import Immutable
from console.cluster.identity.shell_names import strip_jump_hosts
from console.ports.capabilities import supports
from console.ports.protocols import HostKey, ProvidesTunnel, Route, Shell, ShellError, TrustsHosts
from console.watch.instances.plugin_instances import PluginInstances

HOST_TIMEOUT_S = 20.0
"""The longest that one host may take, its jump hosts included."""


class HostReport(Immutable, kw_only=True):
    """One host, a node of the cluster or one that others are reached through."""

    label: str
    nodes: tuple[str, ...] = ()
    """The nodes on this host; none for a jump host."""
    route: Route | None = None
    """How SSH reaches it; None if the shell's plugin does not report that."""
    key: HostKey | None = None
    """Its host key; None if it was not read yet, or if the plugin does not report it."""
    round_trip_ms: float | None = None
    problem: str = ""
    """Why it cannot be reached, with the fix; empty if it answers."""
    missing_rights: tuple[str, ...] = ()
    """Rights that the cluster's plugins need and the user does not have."""


class HostList(Immutable):
    """The hosts that a cluster needs, each after those that it is reached through."""

    connection_order: tuple[str, ...]
    nodes_by_host: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """The nodes on each host."""

    def get_label(self, host: str) -> str:
        """The names of its nodes, else the host name."""
        return ", ".join(self.nodes_by_host.get(host, ())) or strip_jump_hosts(host)


def list_jump_names(route: Route) -> list[str]:
    """The jump hosts, each without those that it is reached through."""
    return [strip_jump_hosts(jump) for jump in route.jumps]


def describe_route(route: Route) -> str:
    """Return a route as a text, such as `ops@10.0.0.5:22 through bastion`."""
    through = f" through {', '.join(list_jump_names(route))}" if route.jumps else ""
    proxy = " through a proxy" if route.has_proxy else ""
    return f"{route.user}@{route.address}:{route.port}{through}{proxy}"


async def list_hosts(plugins: PluginInstances) -> HostList:
    """Every host, jump hosts first; jump hosts of an unknown route are missing."""
    nodes: dict[str, tuple[str, ...]] = {}
    for node, host in plugins.shell_name_by_node.items():
        nodes[host] = (*nodes.get(host, ()), node)
    gateway = plugins.shells.tunnel_host if isinstance(plugins.shells, ProvidesTunnel) else ""
    order = [hop for host in (gateway, *nodes) if host for hop in (*await _list_jumps(plugins, host), host)]
    return HostList(tuple(dict.fromkeys(order)), nodes)


async def inspect_hosts(plugins: PluginInstances) -> tuple[HostReport, ...]:
    """Read all hosts concurrently; errors are in their reports."""
    hosts = await list_hosts(plugins)
    return await run_together(*(_inspect_host(plugins, hosts, host) for host in hosts.connection_order))


async def _inspect_host(plugins: PluginInstances, hosts: HostList, host: str) -> HostReport:
    report = HostReport(label=hosts.get_label(host), nodes=hosts.nodes_by_host.get(host, ()))
    try:
        async with asyncio.timeout(HOST_TIMEOUT_S):
            if supports(plugins.shells, TrustsHosts):
                report = replace(report, route=await plugins.shells.route(host))
            if plugins.shells is None:
                return replace(report, problem="the cluster file has no [shell] table")
            report = replace(report, round_trip_ms=await measure_round_trip_ms(plugins.shells.on(host)))
            report = replace(report, missing_rights=await find_missing_rights(plugins, report.nodes))
    except TimeoutError:
        report = replace(report, problem=f"{report.label} did not answer within {HOST_TIMEOUT_S:g} s")
    except ShellError as error:
        report = replace(report, problem=str(error))
    return replace(report, key=await _read_key(plugins, host))


async def measure_round_trip_ms(shell: Shell) -> float:
    """The time of one command, without the time to connect. Raises ShellError."""
    await shell.run(["true"])
    start_s = time.monotonic()
    await shell.run(["true"])
    return (time.monotonic() - start_s) * 1000


async def find_missing_rights(plugins: PluginInstances, nodes: tuple[str, ...]) -> tuple[str, ...]:
    """The missing rights for the service and the size of these nodes, as their plugins report them."""
    problems: list[str] = []
    for ports in (plugins.services, plugins.size_plugins, plugins.failover_plugins):
        views: tuple[Any, ...] = await run_together(*(ports[node].look() for node in nodes if node in ports))
        problems += [view.forbidden for view in views if view.forbidden]
    return tuple(dict.fromkeys(problems))


async def _read_key(plugins: PluginInstances, host: str) -> HostKey | None:
    if not supports(plugins.shells, TrustsHosts):
        return None
    try:
        async with asyncio.timeout(HOST_TIMEOUT_S):
            return await plugins.shells.shown(host)
    except ShellError, TimeoutError:
        return None  # `problem` has the reason already


async def _list_jumps(plugins: PluginInstances, host: str) -> tuple[str, ...]:
    if not supports(plugins.shells, TrustsHosts):
        return ()
    try:
        return (await plugins.shells.route(host)).jumps
    except ShellError:
        return ()  # reported when the host is read
