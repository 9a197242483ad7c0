"""Hosts in the connection test: the route, the host key, the login, the clock, and the user's rights there."""

import asyncio
import socket
import time
from collections.abc import Mapping
from functools import partial

from console.cluster.base.reason import Reason, ReasonCode, classify
from console.cluster.text import parse_digits
from console.ports.connections.row import Attempt, Failed, Skipped, Trial, TrialResult, Tries
from console.ports.inspection.hosts import Hops, forbidden, hops, round_trip_ms
from console.ports.instances import PluginInstances
from console.ports.protocols import Route, Shell, ShellError, Shells, TrustsHosts
from console.ports.system.resolver import open_connection

CLOCK_LIMIT_S = 3.0
"""Clocks further apart make logs hard to compare and leases unreliable."""


async def hosts(trial: Trial, reach: PluginInstances) -> list[Tries]:
    """One test for each host, jump hosts included."""
    if reach.shells is None:
        return []
    found = await hops(reach)
    return [_host(trial, reach, reach.shells, found, host) for host in found.order]


async def _host(trial: Trial, reach: PluginInstances, shells: Shells, found: Hops, host: str) -> None:
    name, shell = found.name(host), shells.on(host)
    attempts: dict[str, Attempt] = {}
    if isinstance(shells, TrustsHosts):
        routes: list[Route] = []
        row = await trial.tried(name, "route", partial(_route, shells, host, routes))
        if row.verdict is TrialResult.FAILED:
            return
        if not routes[0].jumps:
            direct = reached(routes[0].address, routes[0].port)
            attempts |= {what: partial(_direct, shells, host, attempt) for what, attempt in direct.items()}
        attempts["host key"] = partial(_key, shells, host, name)
    attempts["login"] = partial(_login, shell)
    attempts["clock"] = partial(_clock, shell)
    attempts["rights"] = partial(_rights, reach, found.nodes.get(host, ()))
    await trial.one_by_one(name, attempts)


def reached(address: str, port: int) -> Mapping[str, Attempt]:
    """Whether a name resolves, and a port answers."""
    return {"name": partial(_resolves, address), "port": partial(_listens, address, port)}


async def _direct(shells: TrustsHosts, host: str, attempt: Attempt) -> str:
    """Test a direct connection; skip it if the shell's plugin reaches the host through a proxy."""
    try:
        return await attempt()
    except Failed as failure:
        try:
            await shells.shown(host)
        except ShellError:
            raise failure from None
        raise Skipped("not tested: the SSH configuration reaches it through a proxy") from None


async def _route(shells: TrustsHosts, host: str, routes: list[Route]) -> str:
    try:
        routes.append(await shells.route(host))
    except ShellError as problem:
        raise Failed(str(problem), "Correct the SSH configuration") from None
    route = routes[0]
    through = f" through {', '.join(jump.rpartition(',')[2] for jump in route.jumps)}" if route.jumps else ""
    return f"{route.user}@{route.address}:{route.port}{through}"


async def _resolves(address: str) -> str:
    try:
        found = await asyncio.get_running_loop().getaddrinfo(address, None, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError):
        raise Failed(Reason(f"name {address} cannot be resolved", ReasonCode.UNRESOLVED_NAME)) from None
    return ", ".join(dict.fromkeys(str(one[4][0]) for one in found))


async def _listens(address: str, port: int) -> str:
    try:
        _, writer = await open_connection(address, port)
    except OSError as error:
        refused = Reason("connection refused", ReasonCode.CONNECTION_REFUSED)
        cause = refused if isinstance(error, ConnectionRefusedError) else classify(error.strerror or str(error))
        reason = cause.add_context(f"port {port} of {address}")
        raise Failed(reason, otherwise="Check the firewalls in between") from None
    writer.close()
    return f"port {port} answers"


async def _key(shells: TrustsHosts, host: str, name: str) -> str:
    try:
        key = await shells.shown(host)
    except ShellError as problem:
        raise Failed(str(problem)) from None
    if key.trust == "unknown":
        raise Failed(f"not trusted yet: {key.kind} {key.fingerprint}", f"watchkeeper hosts trust {name.split(',')[0]}")
    if key.trust == "changed":
        raise Failed(
            "the host key CHANGED: the host was reinstalled, it is another machine, or an attacker intercepts", key.says
        )
    return f"trusted: {key.kind} {key.fingerprint}"


async def _login(shell: Shell) -> str:
    try:
        return f"answers in {await round_trip_ms(shell):.0f} ms"
    except ShellError as problem:
        reason = classify(str(problem))
        otherwise = "Add this user's key there, or set another username in the [shell] table"
        raise Failed(Reason(reason.problem, reason.code), reason.fix, otherwise) from None


async def _clock(shell: Shell) -> str:
    asked_s = time.time()
    said = parse_digits((await shell.run(["date", "+%s"])).stdout.strip())
    if said is None:
        raise Skipped("not tested: `date +%s` prints no time there")
    off_s = said + 0.5 - (asked_s + time.time()) / 2
    if abs(off_s) > CLOCK_LIMIT_S:
        raise Failed(
            f"its clock is {abs(off_s):.0f} s {'ahead of' if off_s > 0 else 'behind'} this machine's",
            "Synchronize both with a time server (chrony, systemd-timesyncd)",
        )
    return f"within {CLOCK_LIMIT_S:g} s of this machine's"


async def _rights(reach: PluginInstances, nodes: tuple[str, ...]) -> str:
    if not any(node in reach.services or node in reach.sizes for node in nodes):
        raise Skipped("not needed: the cluster file has no `service` and no `size` for it")
    if may_not := await forbidden(reach, nodes):
        raise Failed("; ".join(may_not), "Add exactly these lines to sudoers there, with visudo")
    return "the user can run every command that plans need"
