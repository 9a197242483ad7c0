"""The hosts that are known so far: their names, their logins, and what runs on them."""

import asyncio
import re
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field

from msgspec.structs import replace

from console.base.system.tasks import run_together
from console.base.values.address import is_ip, is_loopback, normalize_host, split
from console.cli.common.password_prompt import unlock_sudo
from console.cli.common.settings import UsageError, get_settings
from console.cli.setup.sources import SHELL_PLUGIN
from console.cli.setup.survey.host import NAME_PATTERN, THIS_MACHINE, Host, is_plain_host
from console.cli.setup.survey.login import SshShells, confirm_login, find_login, has_untrusted_key, try_login
from console.config.init_template import make_unique_name
from console.ports.host_commands import HostCommand, ReadingShell, send_read
from console.ports.plugins import Context
from console.ports.protocols import Shell, ShellError, Tunnel
from console.ports.protocols.survey import SURVEY_PLUGIN, SurveysHosts
from console.ports.protocols.written import Inventory, ReadsInventory, WrittenServer
from console.ports.sudo_passwords import SudoPasswords

DESTINATION_PATTERN = re.compile(r"(\w[\w.+@-]*@)?(\[[\w.:%]+\]|\w[\w.:-]*)(:\d{1,5})?", re.ASCII)
SUFFIX_BY_ROLE = {"balancer": "lb", "app": "app", "member": "db"}
MAX_PARALLEL_LOGINS = 8
"""How many logins run at once. sshd refuses more than 10 by default, which matters on a jump host."""


@dataclass(kw_only=True)
class Site:
    """What the search knows about the hosts. Each step opens its own connections, so none is idle during a question."""

    passwords: SudoPasswords | None
    """The sudo passwords; None if sudo is not used."""
    keeps_names: bool = False
    """Whether each node keeps the name with which it is added."""
    uses_relay: bool = False
    is_forwarding_refused: bool = False
    """Whether sshd forbids forwarding that is needed, and the operator has not chosen the relay."""
    hosts: dict[str, Host] = field(default_factory=dict)
    """The hosts, by the name of their node."""
    inventories: dict[str, Inventory] = field(default_factory=dict)
    sources: dict[str, str] = field(default_factory=dict)
    """Where each load balancer was found, by its name."""
    facts: dict[str, list[str]] = field(default_factory=lambda: {role: [] for role in SUFFIX_BY_ROLE})
    """The facts for the summary of each tier, with their sources."""
    notes: list[str] = field(default_factory=list)
    reader: SurveysHosts = field(default_factory=lambda: get_settings().plugins.load(SURVEY_PLUGIN, "survey")())

    def list_hosts(self, role: str) -> list[Host]:
        return [host for host in self.hosts.values() if host.role == role]

    def get_referrer(self, role: str) -> Host:
        """A host that was read, if possible with this role: the names of the next tier are meant as it sees them."""
        return next((host for host in (*self.list_hosts(role), *self.hosts.values()) if host.machine), THIS_MACHINE)

    def forget(self, hosts: Sequence[Host]) -> None:
        for host in hosts:
            del self.hosts[host.name]
            self.inventories.pop(host.name, None)

    @asynccontextmanager
    async def open_shells(self) -> AsyncIterator[SshShells]:
        """Open shells for the known hosts. As with the cluster file, the name of a node stands for its address."""
        hosts = self.hosts.values()
        context = Context(
            name="shell",
            nodes={host.name: host.address for host in hosts},
            lines=tuple(host.node for host in hosts),
            hosts={host.name: host.destination for host in hosts if host.machine},
            sudo_passwords=self.passwords,
        )
        provider = get_settings().plugins.load(SHELL_PLUGIN, "shell")
        shells: SshShells = provider(provider.Settings(tunnel=True, relay=self.uses_relay), context)
        try:
            yield shells
        finally:
            await shells.close()

    @asynccontextmanager
    async def open_tunnel(self) -> AsyncIterator[Tunnel | None]:
        async with self.open_shells() as shells:
            yield Context(name="shell", shells=shells).tunnel

    async def read[ResultT](self, host: Host, read: Callable[[Shell], Awaitable[ResultT]], default: ResultT) -> ResultT:
        """Return what `read` gets from the shell of a host, or the default if the host cannot be read.

        If the read itself fails, a note says so.
        """
        if host.machine:
            try:
                async with self.open_shells() as shells:
                    return await read(host.get_reading_shell(shells))
            except ShellError as error:
                self.notes.append(f"{host.name} was only read in part: {error}")
        return default

    async def look_up(self, referrer: Host, addresses: Sequence[str]) -> Mapping[str, Sequence[str]]:
        """Each address with its IP addresses and other names on that host."""
        unknown: Mapping[str, Sequence[str]] = {}
        unprivileged = replace(referrer, has_sudo=False)
        found = await self.read(unprivileged, lambda shell: self.reader.look_up_addresses(shell, addresses), unknown)
        return {
            address: [normalize_host(name) for name in (address, *found.get(address, ())) if is_plain_host(name)]
            for address in addresses
        }

    async def add_given_host(self, destination: str, name: str = "", *, asks: bool, role: str = "balancer") -> Host:
        """Log in to a host as `ssh` does with this argument. Raises UsageError if it is no host name."""
        if not DESTINATION_PATTERN.fullmatch(destination):
            raise UsageError("Expected a host as for `ssh`: [USER@]HOST[:PORT], without a password or a path")
        async with Site(passwords=None).open_shells() as shells:  # there, no node's name can hide that of the host
            try:
                address = (await shells.route(destination)).address
            except ShellError as error:
                raise UsageError(str(error)) from None
        name = name or self._choose_name(_shorten(_get_host_part(destination)), role)
        async with self.open_shells() as shells:
            host = await try_login(shells, Host(name=name, address=address, role=role), destination)
            [host] = await self._complete(shells, [host], asks=asks)
        return host

    async def add_hosts(self, servers: Sequence[WrittenServer], role: str, referrer: Host, *, asks: bool) -> list[Host]:
        """Log in to the hosts that `referrer` has named. Their addresses must be plain hosts."""
        names_by_address = await self.look_up(referrer, [server.address for server in servers])
        known = [referrer, *self.hosts.values()]
        user_prefix = "".join(next(iter(self.hosts.values()), referrer).destination.rpartition("@")[:2])
        slots = asyncio.Semaphore(MAX_PARALLEL_LOGINS)

        async def log_in(host: Host) -> Host:
            host = replace(host, is_local=referrer is THIS_MACHINE and is_loopback(host.address))
            for other in () if host.is_local else known:
                if other.machine and (host.ips & other.machine.ips or any(map(is_loopback, host.ips))):
                    return replace(host, destination=other.destination, machine=other.machine)
            names = names_by_address[host.address]
            plain_names = filter(is_plain_host, (*_list_own_names(host, names), *names))
            destinations = [*self.reader.list_aliases(names), *(user_prefix + name for name in plain_names)]
            async with slots:
                return await find_login(shells, host, list(dict.fromkeys(destinations)), referrer)

        added = list(self._reserve_names(servers, role, names_by_address))
        async with self.open_shells() as shells:
            return await self._complete(shells, await run_together(*map(log_in, added)), asks=asks)

    async def read_inventories(self, hosts: Sequence[Host], program: str = "", application: Sequence[str] = ()) -> None:
        reader: type[ReadsInventory] = get_settings().plugins.load(SURVEY_PLUGIN, "inventory")

        async def read(host: Host) -> None:
            self.inventories[host.name] = Inventory()
            if not host.machine:
                return
            shell = shells.on(host.destination)
            root = host.get_reading_shell(shells) if host.has_sudo else None
            try:
                async with slots:
                    found = await reader.read(host.node, program, shell, root, application)
                self.inventories[host.name] = replace(found, host_owns_node_address=True)
            except ShellError as error:
                self.notes.append(f"{host.name} was only read in part: {error}")

        slots = asyncio.Semaphore(MAX_PARALLEL_LOGINS)
        async with self.open_shells() as shells:
            await run_together(*map(read, hosts))

    def _propose_name(self, server: WrittenServer, names: Sequence[str]) -> str:
        """The name that somebody has chosen: in the load balancer, for SSH, or in DNS."""
        chosen = [server.name] if server.name != server.address else []
        resolved = [_shorten(name) for name in names if not is_ip(name) and not name.startswith("localhost")]
        return next(filter(NAME_PATTERN.fullmatch, (*chosen, *self.reader.list_aliases(names), *resolved)), names[0])

    def _reserve_names(
        self, servers: Sequence[WrittenServer], role: str, names_by_address: Mapping[str, Sequence[str]]
    ) -> Iterator[Host]:
        proposals = [self._propose_name(server, names_by_address[server.address]) for server in servers]
        is_shared = self._shares_machines(proposals)
        for server, proposal in zip(servers, proposals, strict=True):
            name = server.name if self.keeps_names else self._choose_name(proposal, role, is_shared=is_shared)
            ips = frozenset(filter(is_ip, names_by_address[server.address]))
            self.hosts[name] = Host(name=name, address=server.address, role=role, port=server.port, ips=ips)
            yield self.hosts[name]

    def _shares_machines(self, names: Iterable[str]) -> bool:
        """Whether one of the new hosts with these names has another role already."""
        return not self._list_taken_names().keys().isdisjoint(names)

    def _list_taken_names(self) -> dict[str, int]:
        return dict.fromkeys((*self.hosts, *(_get_host_part(host.destination) for host in self.hosts.values())), 1)

    def _choose_name(self, name: str, role: str, *, is_shared: bool = False) -> str:
        """A host with several roles has a node for each, such as `node1` and `node1-db`.

        In a tier that `is_shared` with another one, every node gets that suffix, so that all are named alike.
        """
        taken = self._list_taken_names()
        needs_suffix = name in taken or (is_shared and not is_ip(name))
        return make_unique_name(f"{name}-{SUFFIX_BY_ROLE[role]}" if needs_suffix else name, taken)

    async def _complete(self, shells: SshShells, hosts: Sequence[Host], *, asks: bool) -> list[Host]:
        """Ask for host keys and the sudo password, one after the other; then record the hosts."""
        hosts = [await confirm_login(shells, host, asks=asks) if has_untrusted_key(host) else host for host in hosts]
        if self.passwords is not None:
            await unlock_sudo(shells, [host.destination for host in hosts if host.machine], self.passwords)
            hosts = await run_together(*(_add_rights(shells, host) for host in hosts))
        unnamed = (host.machine for host in hosts if host.machine and _is_unnamed(host))
        is_shared = self._shares_machines(_shorten(machine.hostname) for machine in unnamed)
        return [self._record(host, is_shared=is_shared) for host in hosts]

    def _record(self, host: Host, *, is_shared: bool) -> Host:
        """Store a host, and return it. A node that has only an IP address gets the name of its machine."""
        self.hosts.pop(host.name, None)
        is_name_needed = self.keeps_names or _get_host_part(host.destination) == host.name != host.address
        if _is_unnamed(host) and not is_name_needed and host.machine and NAME_PATTERN.fullmatch(host.machine.hostname):
            host = replace(
                host, name=self._choose_name(_shorten(host.machine.hostname), host.role, is_shared=is_shared)
            )
        self.hosts[host.name] = host
        return host


def _is_unnamed(host: Host) -> bool:
    return is_ip(host.name.partition("-")[0]) or host.name.startswith("localhost")


def _list_own_names(host: Host, names: Sequence[str]) -> list[str]:
    """The name under which a login is tried first: that of its node, or of its machine if DNS knows that."""
    machine = host.name.removesuffix(f"-{SUFFIX_BY_ROLE[host.role]}")
    if machine == host.name:
        return [host.name]
    return [machine if machine in map(_shorten, names) else host.name]


async def _add_rights(shells: SshShells, host: Host) -> Host:
    """Return the host with whether this user is root there, or has sudo.

    sudo reports a refused command to root, so it is first asked whether the command is allowed.
    """
    if host.machine:
        shell = shells.on(host.destination)
        with suppress(ShellError):  # the next read reports it
            user, rule = await run_together(
                send_read(shell, HostCommand(argv=("id", "-u"))),
                send_read(shell, HostCommand(argv=("-l", "env"), uses_sudo=True)),
            )
            has_sudo = not rule.status and not (await ReadingShell(shell, as_root=True).run(["true"])).status
            return replace(host, has_sudo=has_sudo, is_root=user.stdout.strip() == "0")
    return host


def _get_host_part(destination: str) -> str:
    return split(re.split("[,@]", destination)[-1])[0]


def _shorten(name: str) -> str:
    return name if is_ip(name) else name.partition(".")[0]
