"""Hosts in the connection test: the route, the host key, the login, the clock, and the user's rights there."""

import asyncio
import socket
import time
from collections.abc import Mapping
from functools import partial

from console.base.system.resolver import open_connection
from console.base.system.tasks import run_together
from console.base.values.reason import Reason, ReasonCode, classify
from console.base.values.text import parse_digits
from console.ports.host_commands import ReadingShell
from console.ports.protocols import FailoverPort, Route, Shell, ShellError, Shells, TrustsHosts
from console.watch.connections.row import (
    DEFAULT_FIX_HINT,
    CheckFailed,
    CheckSkipped,
    ConnectionCheck,
    ConnectionTestCoroutine,
    ConnectionTester,
)
from console.watch.inspection.hosts import (
    HostList,
    describe_route,
    find_missing_rights,
    measure_round_trip_ms,
)
from console.watch.instances.plugin_instances import PluginInstances

MISSING_RIGHTS_FIX = (
    "Add exactly these lines to sudoers there, with visudo. "
    "To use your sudo password instead, turn on `ask_sudo_password` in [shell] and enter it"
)
MAX_CLOCK_SKEW_S = 3.0
"""The largest accepted difference between clocks. More makes logs hard to compare, and leases unreliable."""


def make_host_tests(
    runner: ConnectionTester, plugins: PluginInstances, hosts: HostList
) -> list[ConnectionTestCoroutine]:
    """One test for each host, jump hosts included."""
    if plugins.shells is None:
        return []
    return [_test_host(runner, plugins, plugins.shells, hosts, host) for host in hosts.connection_order]


async def _test_host(
    runner: ConnectionTester, plugins: PluginInstances, shells: Shells, hosts: HostList, host: str
) -> None:
    name = hosts.get_label(host)
    shell = shells.on(host)
    checks: dict[str, ConnectionCheck] = {}
    if isinstance(shells, TrustsHosts):
        route = await runner.read(name, "route", partial(_check_route, shells, host))
        if route is None:
            return
        if not route.jumps:
            direct = make_network_tests(route.address, route.port)
            checks |= {test: partial(_check_direct, route, check) for test, check in direct.items()}
        checks["host key"] = partial(_check_key, shells, host, name)
    checks["login"] = partial(_check_login, shell)
    checks["clock"] = partial(_check_clock, shell)
    checks["rights"] = partial(_check_rights, plugins, hosts.nodes_by_host.get(host, ()))
    for node in plugins.failover_plugins.keys() & hosts.nodes_by_host.get(host, ()):
        checks["failover"] = partial(_check_failover, plugins.failover_plugins[node])
    await runner.run_until_failure(name, checks)


def make_network_tests(address: str, port: int) -> Mapping[str, ConnectionCheck]:
    """The tests that the name resolves and the port answers."""
    return {"name": partial(_check_name, address), "port": partial(_check_port, address, port)}


async def _check_direct(route: Route, check: ConnectionCheck) -> str:
    if route.has_proxy:
        raise CheckSkipped("not tested: the SSH configuration reaches it through a proxy")
    return await check()


async def _check_route(shells: TrustsHosts, host: str) -> tuple[Route, str]:
    try:
        route = await shells.route(host)
    except ShellError as error:
        raise CheckFailed(str(error), "Correct the SSH configuration") from None
    return route, describe_route(route)


async def _check_name(address: str) -> str:
    try:
        results = await asyncio.get_running_loop().getaddrinfo(address, None, type=socket.SOCK_STREAM)
    except OSError, UnicodeError:
        raise CheckFailed(Reason(f"name {address} cannot be resolved", ReasonCode.UNRESOLVED_NAME)) from None
    return ", ".join(dict.fromkeys(str(result[4][0]) for result in results))


async def _check_port(address: str, port: int) -> str:
    try:
        _, writer = await open_connection(address, port)
    except OSError as error:
        refused = Reason("connection refused", ReasonCode.CONNECTION_REFUSED)
        cause = refused if isinstance(error, ConnectionRefusedError) else classify(error.strerror or str(error))
        reason = cause.add_context(f"port {port} of {address}")
        raise CheckFailed(reason, default_fix="Check the firewalls in between") from None
    writer.close()
    return f"port {port} answers"


async def _check_key(shells: TrustsHosts, host: str, name: str) -> str:
    try:
        key = await shells.shown(host)
    except ShellError as error:
        raise CheckFailed(str(error), default_fix=error.reason.fix or DEFAULT_FIX_HINT) from None
    if key.trust == "unknown":
        fix = f"watchkeeper hosts trust {name.split(',')[0]}"
        raise CheckFailed(f"not trusted yet: {key.kind} {key.fingerprint}", fix)
    if key.trust == "changed":
        problem = "the host key CHANGED: the host was reinstalled, it is another machine, or an attacker intercepts"
        raise CheckFailed(problem, key.says)
    return f"trusted: {key.kind} {key.fingerprint}"


async def _check_login(shell: Shell) -> str:
    try:
        return f"answers in {await measure_round_trip_ms(shell):.0f} ms"
    except ShellError as error:
        reason = error.reason
        default_fix = "Add this user's key there, or set another username in the [shell] table"
        raise CheckFailed(Reason(reason.problem, reason.code), reason.fix, default_fix) from None


async def _check_clock(shell: Shell) -> str:
    start_s = time.time()
    remote_s = parse_digits((await ReadingShell(shell).run(["date", "+%s"])).stdout.strip())
    if remote_s is None:
        raise CheckSkipped("not tested: `date +%s` prints no time there")
    skew_s = remote_s + 0.5 - (start_s + time.time()) / 2
    if abs(skew_s) > MAX_CLOCK_SKEW_S:
        problem = f"its clock is {abs(skew_s):.0f} s {'ahead of' if skew_s > 0 else 'behind'} this machine's"
        raise CheckFailed(problem, "Synchronize both with a time server (chrony, systemd-timesyncd)")
    return f"within {MAX_CLOCK_SKEW_S:g} s of this machine's"


async def _check_rights(plugins: PluginInstances, nodes: tuple[str, ...]) -> str:
    if not any(node in plugins.services or node in plugins.size_plugins for node in nodes):
        raise CheckSkipped("not needed: the cluster file has no `service` and no `size` for it")
    missing, _ = await run_together(find_missing_rights(plugins, nodes), _check_unit_names(plugins, nodes))
    if missing:
        raise CheckFailed("; ".join(missing), MISSING_RIGHTS_FIX)
    return "the user can run every command that plans need"


async def _check_unit_names(plugins: PluginInstances, nodes: tuple[str, ...]) -> None:
    """Raise CheckFailed if a unit has a new name. The rights for a unit that does not exist cannot be tested."""
    for view in await run_together(*(plugins.services[node].look() for node in nodes if node in plugins.services)):
        if names := "; ".join(f"unit {old} is now {new}" for old, new in view.renamed_units):
            raise CheckFailed(names, f"Run `watchkeeper config update {view.node}`")


async def _check_failover(port: FailoverPort) -> str:
    view = await port.look(thorough=True)
    if view.reason:
        raise CheckFailed(view.reason, "Check `failover` in the cluster file, and the rules of `config roles`")
    if unknown := [address for address in view.addresses if view.is_running and not view.find_router(address)]:
        raise CheckFailed(f"{unknown[0]} is no virtual address there", "Correct `addresses` in `failover`")
    return view.describe()
