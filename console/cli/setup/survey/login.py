"""Finds the name under which SSH reaches the machine that has an address."""

from collections.abc import Sequence
from typing import Protocol

from msgspec.structs import replace

from console.cli.setup.hosts import confirm_host_key
from console.cli.setup.survey.host import Host
from console.cluster.identity.address import join_address
from console.cluster.identity.machines import has_hostname
from console.ports.protocols import IdentifiesMachines, ShellError, Shells, TrustsHosts
from console.system.tasks import run_together
from console.values.reason import ReasonCode, classify

DEFAULT_SSH_PORT = 22


class SshShells(Shells, TrustsHosts, IdentifiesMachines, Protocol):
    """The shells of the bundled plugin."""


async def find_login(shells: SshShells, host: Host, destinations: Sequence[str], referrer: Host) -> Host:
    """The first destination that works, else one whose key is not trusted, else the first one with its problem.

    The last attempt goes through `referrer`, the host that has named this one: it may be in a private network.
    """
    first = await try_login(shells, host, destinations[0])
    if first.machine:
        return first
    others = [*destinations[1:], *await _list_like_referrer(shells, host, destinations[0], referrer)]
    attempts = [first, *await run_together(*(try_login(shells, host, other) for other in others))]
    if not any(attempt.machine or has_untrusted_key(attempt) for attempt in attempts):
        attempts.append(await try_login(shells, host, f"{referrer.destination},{destinations[0]}"))
    return min(attempts, key=lambda attempt: (not attempt.machine, not has_untrusted_key(attempt)))


async def try_login(shells: SshShells, host: Host, destination: str) -> Host:
    """The machine must have the address: an alias such as `db1` may belong to another cluster."""
    try:
        route = await shells.route(destination)
    except ShellError as error:
        return replace(host, destination=destination, problem=str(error))
    try:
        machine = await shells.read_machine(destination, ())
    except ShellError as error:
        problem = str(error)
        if classify(problem).code is ReasonCode.UNRESOLVED_NAME and not route.jumps:  # its fix needs a cluster file
            problem = f"{route.address} cannot be resolved here; check the name, or set HostName in ~/.ssh/config"
        return replace(host, destination=destination, problem=problem)
    if host.ips:
        is_right = not host.ips.isdisjoint((*machine.ips, route.address))  # behind NAT, it lacks its own address
    else:
        is_right = route.address == host.address.lower() or has_hostname(machine, host.address)
    if not is_right:
        problem = f"`ssh {destination}` leads to a host without the address {host.address}"
        return replace(host, destination="", problem=problem)
    return replace(host, destination=destination, machine=machine, problem="")


def has_untrusted_key(host: Host) -> bool:
    return classify(host.problem).code is ReasonCode.HOST_KEY


async def confirm_login(shells: SshShells, host: Host, *, asks: bool) -> Host:
    """Try again after the operator has confirmed the keys on the way to the host. Raises click.Abort."""
    try:
        for hop in (*(await shells.route(host.destination)).jumps, host.destination):
            if asks:
                await confirm_host_key(shells, hop)
            if (key := await shells.shown(hop)).trust != "known":
                fix = "compare it with the key on the host, and connect once with `ssh`"
                return replace(host, problem=key.says or f"{hop} has the unknown host key {key.fingerprint}: {fix}")
    except ShellError as error:
        return replace(host, problem=str(error))
    return await try_login(shells, host, host.destination)


async def _list_like_referrer(shells: SshShells, host: Host, tried: str, referrer: Host) -> list[str]:
    """The destination with the user and port that work on the other host, unless these were tried."""
    try:
        own, other = await run_together(shells.route(tried), shells.route(referrer.destination))
    except ShellError:
        return []
    if (own.user, own.port) == (other.user, other.port):
        return []
    return [f"{other.user}@{join_address(host.name, None if other.port == DEFAULT_SSH_PORT else other.port)}"]
