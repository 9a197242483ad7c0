"""Gives the sudo password to the hosts of a cluster, and keeps it from a host whose name was only typed."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress

from console.base.secrets import Secret
from console.base.system.error import OperatorError
from console.base.system.tasks import TaskOwner
from console.base.values.text import join_names
from console.cluster.identity.shell_names import strip_jump_hosts
from console.config.clusterfile import ClusterFile
from console.ports.capabilities import supports
from console.ports.protocols import ShellError, Shells, UsesSudoPassword
from console.ports.sudo_passwords import SudoPasswords, get_sudo_passwords
lazy from console.config.editing import NewNode, append_node

SLOW_HOST_WAIT_S = 2.0
"""How long other hosts may delay the question. A slower one gets the password when it is first used."""

HostQuestion = Callable[[str], Awaitable[bool]]
"""A function that asks the operator about a new host, and returns True for yes."""


def require_sudo_passwords(file: ClusterFile) -> SudoPasswords:
    """Return the sudo passwords of this process. Raises OperatorError if it uses none."""
    if (passwords := get_sudo_passwords(file.path)) is None:
        fix = "set `ask_sudo_password = true` in [shell], and start it again at a terminal"
        raise OperatorError(f"This console uses no sudo password: {fix}")
    return passwords


async def admit_new_host(file: ClusterFile, node: NewNode, ask: HostQuestion | None) -> None:
    """Keep the sudo password from a host outside the file, unless the operator agrees.

    A mistyped name can be any machine.
    """
    if (passwords := get_sudo_passwords(file.path)) is None:
        return
    extended = ClusterFile.decode(append_node(file.text, node.toml_text_as_spare), file.path, file.plugins)
    host = extended.shell_hosts_by_node.get(node.name)
    if host is None or host in file.shell_hosts_by_node.values():
        return
    passwords.withheld_hosts.add(host)
    passwords.accepted.pop(host, None)  # the name may have meant another machine
    name = node.name if node.name == node.address else f"{node.name} ({node.address})"
    if passwords.latest and ask and await ask(f"{name} is not in the cluster file. Send your sudo password to it?"):
        passwords.withheld_hosts.discard(host)


def admit_listed_hosts(file: ClusterFile) -> None:
    if passwords := get_sudo_passwords(file.path):
        passwords.withheld_hosts.difference_update(file.shell_hosts_by_node.values())


async def offer_sudo_password(file: ClusterFile, shells: Shells | None, password: Secret) -> str:
    """Test it on the hosts that need one, up to the first rejection, and return the result.

    Raises OperatorError if a host has refused it and none has accepted it.
    """
    passwords = require_sudo_passwords(file)
    if not supports(shells, UsesSudoPassword):
        raise OperatorError("This shell plugin cannot use a sudo password: use the plugin `ssh` in [shell]")
    hosts = await list_hosts_with_password(shells, file.shell_hosts_by_node.values())
    hosts.sort(key=lambda host: host == passwords.rejecting_host)  # it must not keep the password from the others
    passwords.latest = password
    passwords.rejecting_host = ""
    problems = {}
    for host in hosts:
        try:
            # If the host rejects a former password, only the second test has the new one.
            await shells.verify_sudo_password(host)
            await shells.verify_sudo_password(host)
        except ShellError as error:
            problems[host] = f"It was not tested: {error}."
    if passwords.latest is not password:  # it was rejected
        host = passwords.rejecting_host
        problems.setdefault(host, f"sudo on {strip_jump_hosts(host)} did not accept the password.")
    if problems and password not in passwords.accepted.values():
        raise OperatorError(" ".join(problems.values()))
    if not passwords.accepted:
        return "No host that answers needs the password. It is kept for the others."
    return " ".join([f"sudo works on {join_names(map(strip_jump_hosts, passwords.accepted))}.", *problems.values()])


async def list_hosts_with_password(shells: UsesSudoPassword, hosts: Iterable[str]) -> list[str]:
    names = list(dict.fromkeys(hosts))
    found = set[str]()

    async def check(host: str) -> None:
        with suppress(ShellError):  # whatever reads this host later reports it
            if await shells.needs_sudo_password(host):
                found.add(host)

    async with TaskOwner() as tasks:
        pending = {tasks.start(f"asking sudo on {host}", check(host)) for host in names}
        while pending and not found:
            _, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
        if pending:
            await asyncio.wait(pending, timeout=SLOW_HOST_WAIT_S)
    return [host for host in names if host in found]
