"""Logs in to the host of each node, and reads what runs there."""

import asyncio
import signal
from collections.abc import Mapping, Sequence

import click
from msgspec.structs import replace

from console.cli.common.echo import echo
from console.cli.common.settings import get_settings
from console.cli.setup.dialogue import handle_interrupts
from console.cluster.identity.address import is_ip, normalize_host
from console.cluster.layout import NodeLine
from console.cluster.text import clean
from console.ports.protocols import Refused, ShellError, Shells, TrustsHosts
from console.ports.protocols.survey import SURVEY_PLUGIN
from console.ports.protocols.written import Inventory, ReadsInventory
from console.system.tasks import run_together

MAX_PARALLEL_LOGINS = 8
"""sshd refuses more than 10 by default, which matters on a jump host."""


async def confirm_host_key(shells: TrustsHosts, host: str) -> None:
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


class HostInventoryReader:
    """Reads the hosts of nodes, each under the first of its names that leads to the right machine."""

    def __init__(self, shells: Shells, shell_names: Mapping[str, str], programs: Mapping[str, str]) -> None:
        """`shell_names` and `programs` are those of the load balancers."""
        self._shells = shells
        self._shell_names = shell_names
        self._programs = programs
        self._reader: type[ReadsInventory] = get_settings().plugins.load(SURVEY_PLUGIN, "inventory")
        self._slots = asyncio.Semaphore(MAX_PARALLEL_LOGINS)
        # If all load balancers were given with one user, as in `ops@lb1`, the other hosts probably have that user too.
        users = {"".join(name.rpartition("@")[:2]) for name in shell_names.values()}
        self._user_prefix = users.pop() if len(users) == 1 else ""

    async def read(self, nodes: Sequence[NodeLine], *, asks: bool) -> dict[str, Inventory]:
        """By name of node; a host that was not read has only a note."""
        found = dict(zip((node.name for node in nodes), await run_together(*map(self._read_node, nodes)), strict=True))
        for node in nodes:
            if asks and not found[node.name].host_owns_node_address and isinstance(self._shells, TrustsHosts):
                try:
                    await confirm_host_key(self._shells, self._list_names(node)[0])
                except ShellError:
                    continue
                found[node.name] = await self._read_node(node)
        return found

    def _list_names(self, node: NodeLine) -> list[str]:
        if node.name in self._shell_names:
            return [self._shell_names[node.name]]
        short_name = node.address if is_ip(node.address) else node.address.partition(".")[0]
        return [self._user_prefix + name for name in dict.fromkeys((node.name, node.address, short_name))]

    async def _read_node(self, node: NodeLine) -> Inventory:
        names = self._list_names(node)
        problems = []
        is_short_name = node.address.startswith(f"{node.name}.") and node.name not in self._shell_names
        fallback = self._user_prefix + node.address if is_short_name else names[0]
        for name in names:
            try:
                async with self._slots:
                    found = await self._reader.read(node, self._programs.get(node.name, ""), self._shells.on(name))
                if found.host_owns_node_address or await self._connects_to(name, node.address):
                    ssh = {"ssh": name} if name != node.name else {}
                    return replace(found, host_owns_node_address=True, settings={**ssh, **found.settings})
                problems.append(f"`ssh {name}` leads to a host without the address {node.address}")
                fallback = "" if name == fallback else fallback
            except ShellError as error:
                problems.append(str(error))
        note = f"not read: {problems[0]}. When `ssh {names[0]}` reaches it, repeat `init` with --force"
        return Inventory(settings={"ssh": fallback} if fallback != node.name else {}, notes=(note,))

    async def _connects_to(self, name: str, address: str) -> bool:
        """Behind NAT, a host does not have the address under which it is known."""
        shells = self._shells
        return isinstance(shells, TrustsHosts) and (await shells.route(name)).address == normalize_host(address)
