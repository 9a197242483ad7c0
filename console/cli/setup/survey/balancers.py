"""The first tier: the given load balancers, and those that they name."""

from collections.abc import Mapping

import click
from msgspec import field
from msgspec.structs import replace

from console.base.values.address import is_loopback
from console.base.values.immutable import Immutable
from console.base.values.text import clean, join_names
from console.cli.common.blocking import run_blocking
from console.cli.common.settings import UsageError
from console.cli.setup.backends import SERVICE_BY_PORT
from console.cli.setup.dialogue import NO_BALANCER_ANSWER, Answers, ask_until_valid, say, split_names
from console.cli.setup.sources import BalancerConfigSource, read_authorities, read_config
from console.cli.setup.survey.host import THIS_MACHINE, Host, is_plain_host
from console.cli.setup.survey.site import Site
from console.config.files import LocalFiles, RemoteFiles
from console.ports.protocols import ShellError
from console.ports.protocols.written import Files, WrittenBalancer, WrittenServer

HOST_QUESTION = "Host of a load balancer, as for `ssh` (none: you cannot enter it; Enter: quit)"
PEER_QUESTION = "Other load balancers, as for `ssh` (Enter: none)"


class FoundBalancer(Immutable, kw_only=True):
    """One load balancer."""

    host: Host
    plugin: str
    config: WrittenBalancer
    authorities: str
    peers: Mapping[str, str] = field(default_factory=dict)
    """The addresses of other load balancers, each with its source."""
    sign: str = ""
    """Why there must be another load balancer; empty without such a sign."""


class BalancerSearch:
    """Finds all load balancers from the given ones.

    One that is left out would go on sending requests to a drained server, so each sign of another one is followed.
    """

    def __init__(self, site: Site, answers: Answers) -> None:
        self._site = site
        self._answers = answers
        self._found: list[FoundBalancer] = []

    def find(self) -> list[FoundBalancer]:
        """Read the given load balancers and those that they name. Raises UsageError or click.Abort."""
        for file in self._answers.files:
            self._add_file(file)
        given = list(dict.fromkeys(self._answers.hosts))
        self._answers.hosts.clear()
        for destination in given:
            try:
                self._add_given(destination)
            except UsageError as error:
                if not self._answers.asks:
                    raise
                say(error.message, "Error: ")
                ask_until_valid(PEER_QUESTION if self._found else HOST_QUESTION, self._add_all_given)
            if self._answers.is_balancer_unmanaged:
                return []
            if not self._found:
                raise UsageError("No load balancer was read, and nothing was written")
        for balancer in self._found:  # the list grows meanwhile
            for address, source in balancer.peers.items():
                self._add_peer(address, source, balancer.host)
            if len(self._found) == 1 and balancer.sign:
                self._ask_for_peer(f"{balancer.host.name} names no other load balancer, but {balancer.sign}")
        return self._found

    def _add_file(self, file: BalancerConfigSource) -> None:
        """Add the load balancer of a given configuration file. Raises UsageError or click.Abort."""
        try:
            self._found.append(run_blocking(self._read_remote_file(file) if file.host else self._read_local_file(file)))
        except ShellError as error:
            raise UsageError(f"--{file.plugin} {clean(str(error), limit=1000)}") from None
        self._site.sources[file.name] = "you gave the file"

    async def _read_local_file(self, file: BalancerConfigSource) -> FoundBalancer:
        config = await self._read_file(file, LocalFiles())
        host = replace(THIS_MACHINE, name=file.name)
        authorities = await read_authorities(config, LocalFiles())
        return FoundBalancer(host=host, plugin=file.plugin, config=config, authorities=authorities)

    async def _read_remote_file(self, file: BalancerConfigSource) -> FoundBalancer:
        host = await self._site.add_given_host(file.host, file.name, asks=self._answers.asks)
        if not host.machine:
            raise ShellError(host.problem)
        return await self._read(host, file)

    async def _read_file(self, file: BalancerConfigSource, files: Files) -> WrittenBalancer:
        config = replace(await read_config(file, files), paths=(file.path, *file.extra_paths))
        return _keep_plain_servers(config) if self._answers.reads_hosts else config

    def _ask_for_peer(self, reason: str) -> None:
        if self._answers.asks and not self._answers.are_hosts_complete:
            say(f"{reason}.")
            ask_until_valid(PEER_QUESTION, self._add_all_given)
            self._answers.are_hosts_complete = True
        if len(self._found) == 1:
            command = f"watchkeeper init {self._found[0].host.destination} OTHER --force"
            self._site.notes.append(f"{reason}. A drain does not reach that one: repeat with `{command}`")

    def _add_all_given(self, answer: str) -> None:
        if answer == NO_BALANCER_ANSWER and not self._found:
            self._answers.is_balancer_unmanaged = True
            return
        for destination in split_names(answer):
            self._add_given(destination)

    def _add_given(self, destination: str) -> None:
        host = run_blocking(self._site.add_given_host(destination, asks=self._answers.asks))
        if not host.machine and not self._confirm_unread(host):
            self._site.forget([host])
            raise UsageError(f"{host.name} was not added" if self._found else f"Cannot log in: {host.problem}")
        self._add(host, "you named it")
        self._answers.hosts.append(destination)

    def _confirm_unread(self, host: Host) -> bool:
        """Whether to keep a host to which the login has failed: a wrong name and a host that is down can look the same.

        One that is down needs another load balancer as its model.
        """
        if self._site.get_referrer("balancer") is THIS_MACHINE:
            return False
        if not self._answers.asks:
            return True
        say(f"Cannot log in: {host.problem}")
        return click.confirm(f"Is {host.name} the right name", err=True)

    def _add_peer(self, address: str, source: str, referrer: Host) -> None:
        site = self._site
        if not is_plain_host(address):
            site.notes.append(f"{referrer.name}: {source} has '{address}', which is no host name; give that host too")
            return
        names = run_blocking(site.look_up(referrer, [address]))[address]
        known = (found.host for found in self._found)
        if any({host.address, *host.all_ips}.intersection(names) for host in known) or any(map(is_loopback, names)):
            return
        server = WrittenServer(name=address, address=address, port=None)
        [host] = run_blocking(site.add_hosts([server], "balancer", referrer, asks=self._answers.asks))
        try:
            self._add(host, f"from {source} on {referrer.name}")
        except UsageError as error:
            site.notes.append(f"{referrer.name} names {address} ({source}), which is left out. {error.message}")

    def _add(self, host: Host, source: str) -> None:
        site = self._site
        if any(_is_same_machine(found.host, host) for found in self._found):
            site.forget([host])
            return
        say(f"Reading the load balancer {host.name}")
        try:
            self._found.append(run_blocking(self._read(host)))
        except (UsageError, ShellError) as error:
            site.forget([host])
            raise UsageError(str(error)) from None
        site.sources[host.name] = source

    async def _read(self, host: Host, file: BalancerConfigSource | None = None) -> FoundBalancer:
        """Read the load balancer on a host. Raises UsageError or ShellError.

        One that is down gets the configuration of the first that was read.
        """
        site = self._site
        model = host if host.machine else site.get_referrer("balancer")
        async with site.open_shells() as shells:
            shell = model.get_reading_shell(shells)
            files = RemoteFiles(host.destination or host.address, host.address, shell)
            if file:
                plugin = file.plugin
                config = await self._read_file(file, files)
            else:
                plugin, config = _choose_program(host, *await site.reader.read_balancers(shell, files))
            authorities = await read_authorities(config, files)
            if not self._answers.may_search:
                await site.read_inventories([host] if self._answers.reads_hosts else [], plugin)
                return FoundBalancer(host=host, plugin=plugin, config=config, authorities=authorities)
            peers, sign = await site.reader.read_peers(shell)
            authorities += await site.reader.read_local_authorities(shell)
        # The inventory never takes the node's own address for a virtual one, but the operator may have given that.
        own_name = host.machine.hostname if host.machine and is_plain_host(host.machine.hostname) else host.address
        await site.read_inventories([replace(host, address=own_name) if host.has_sudo else host], plugin)
        if host.machine and host.machine.connected_ip in site.inventories[host.name].virtual_addresses:
            raise UsageError(f"{host.address} is the virtual address, which moves. Name the host itself: {own_name}")
        if model.has_sudo or model.is_root:
            config = replace(config, needs_sudo=model.has_sudo)
        if not host.machine:
            config = replace(config, notes=(f"its configuration is assumed to be that of {model.name}",))
        peers = {**dict.fromkeys(config.peers, f"the peers of {plugin}"), **peers} if host.machine else {}
        return FoundBalancer(host=host, plugin=plugin, config=config, authorities=authorities, peers=peers, sign=sign)


def _is_same_machine(one: Host, other: Host) -> bool:
    return bool(one.machine and other.machine and one.machine.instance_id == other.machine.instance_id)


def _choose_program(
    host: Host, programs: list[tuple[str, WrittenBalancer]], problems: list[str]
) -> tuple[str, WrittenBalancer]:
    """Return the program with the most web servers: the host may also run the web server of the application."""
    programs = sorted((each for each in programs if _count_servers(each[1])), key=lambda each: -_count_servers(each[1]))
    if not programs:
        reason = "; ".join(problems) or "no HAProxy or nginx there names servers to which it distributes requests"
        rights = "" if host.has_sudo or host.is_root else " without sudo"
        fix = "Name the host of a load balancer, or give its file with --haproxy or --nginx"
        fix += ". If you cannot enter it, name each application server with --server"
        raise UsageError(f"No load balancer was found on {host.name}{rights}: {reason}. {fix}")
    (plugin, config), *others = programs
    notes = [f"it also runs {name} with {join_names(other.paths)}, which is left out" for name, other in others]
    return plugin, _keep_plain_servers(replace(config, notes=(*config.notes, *notes)))


def _keep_plain_servers(config: WrittenBalancer) -> WrittenBalancer:
    invalid = [server for server in config.servers if not is_plain_host(server.address)]
    notes = [f"left out the server '{server.address}', which is no host name" for server in invalid]
    servers = tuple(server for server in config.servers if server not in invalid)
    return replace(config, servers=servers, notes=(*config.notes, *notes))


def _count_servers(config: WrittenBalancer) -> int:
    """Count the web servers of a configuration. A single local one counts as none: that program is no load balancer."""
    addresses = [server.address for server in config.servers if server.port not in SERVICE_BY_PORT]
    return 0 if len(addresses) == 1 and is_loopback(addresses[0]) else len(addresses)
