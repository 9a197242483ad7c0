"""Finds the name under which SSH reaches the machine that has an address."""

import shlex
import signal
from collections.abc import Sequence
from typing import Protocol

import click
from msgspec.structs import replace

from console.base.system.tasks import run_together
from console.base.values.address import join_address
from console.base.values.reason import ReasonCode, classify
from console.base.values.text import clean
from console.cli.common.echo import echo
from console.cli.setup.dialogue import handle_interrupts
from console.cli.setup.survey.host import Host
from console.cluster.identity.machines import has_hostname
from console.cluster.identity.shell_names import make_ssh_argv
from console.ports.protocols import IdentifiesMachines, Refused, ShellError, Shells, TrustsHosts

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
    if referrer.machine and not any(attempt.machine or has_untrusted_key(attempt) for attempt in attempts):
        attempts.append(await try_login(shells, host, f"{referrer.destination},{destinations[0]}"))
    return min(attempts, key=lambda attempt: (not attempt.machine, not has_untrusted_key(attempt)))


async def try_login(shells: SshShells, host: Host, destination: str) -> Host:
    """Log in to a destination, and return the host with its machine or with the problem.

    The machine must have the host's address: an alias such as `db1` may belong to another cluster.
    """
    try:
        route = await shells.route(destination)
    except ShellError as error:
        return replace(host, destination=destination, problem=str(error))
    try:
        machine = await shells.read_machine(destination, () if host.ips else (host.address,))
    except ShellError as error:
        problem = str(error)
        if classify(problem).code is ReasonCode.UNRESOLVED_NAME and not route.jumps:  # its fix needs a cluster file
            problem = f"{route.address} cannot be resolved here; check the name, or set HostName in ~/.ssh/config"
        return replace(host, destination=destination, problem=problem)
    if host.ips:
        is_right = not host.ips.isdisjoint((*machine.ips, route.address))  # behind NAT, it lacks its own address
    else:
        is_own_name = not machine.ips.isdisjoint(machine.ips_by_name.get(host.address, ()))
        is_right = is_own_name or route.address == host.address.lower() or has_hostname(machine, host.address)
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
                await _confirm_host_key(shells, hop)
            key = await shells.shown(hop)
            if key.trust == "changed":
                return replace(host, problem=key.says)
            if key.trust == "unknown":  # `hosts trust` needs a cluster file
                fix = f"Compare it with the key on the host, then connect once with: {shlex.join(make_ssh_argv(hop))}"
                return replace(host, problem=f"{hop}: unknown host key {key.kind} {key.fingerprint}. {fix}")
    except ShellError as error:
        return replace(host, problem=str(error))
    return await try_login(shells, host, host.destination)


async def _list_like_referrer(shells: SshShells, host: Host, tried: str, referrer: Host) -> list[str]:
    """The destination with the user and port that work on the other host, unless these were tried."""
    if not referrer.machine:
        return []
    try:
        own, other = await run_together(shells.route(tried), shells.route(referrer.destination))
    except ShellError:
        return []
    if (own.user, own.port) == (other.user, other.port):
        return []
    return [f"{other.user}@{join_address(host.name, None if other.port == DEFAULT_SSH_PORT else other.port)}"]


async def _confirm_host_key(shells: TrustsHosts, host: str) -> None:
    """Trust an unknown key if the operator confirms its fingerprint. Raises ShellError or click.Abort."""
    key = await shells.shown(host)
    if key.trust != "unknown":
        return
    echo(clean(f"{host} has an unknown host key: {key.kind} {key.fingerprint}", limit=1000), err=True)
    with handle_interrupts(signal.default_int_handler):  # that of asyncio would leave the question open
        is_confirmed = click.confirm("Is this the key on that host", err=True)
    if is_confirmed:
        try:
            await shells.trust(key)
        except Refused as refusal:
            raise ShellError(str(refusal)) from None
