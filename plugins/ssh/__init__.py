"""Hosts over SSH: one connection per host, according to the SSH configuration of the user."""

import asyncio
from asyncio import StreamReader, StreamWriter
from collections import defaultdict
from collections.abc import Awaitable, Callable, Collection, Sequence
from contextlib import suppress
from ipaddress import IPv6Address, ip_address

import msgspec

from console.api import (
    Completed,
    Context,
    HostCommand,
    HostKey,
    Machine,
    ReadingShell,
    Route,
    Shell,
    ShellError,
    Tunnel,
    expand_home,
)
from plugins._shared.host.scripts import load_script
lazy from plugins._shared.host.root_files import RootFiles

from .stamps import HOST_STAMP_COMMAND
from .tunnel import SSHTunnel
lazy from .hosts import HostConnections
lazy from .program import SSHProgram
lazy from .target import ConnectionSettings

DEFAULT_CONFIG_PATH = "~/.ssh/config"
MACHINE_TIMEOUT_S = 5.0
MACHINE_SCRIPT = load_script(__file__, "machine.sh")


class SSH:
    """Connects to the hosts of the cluster and to aliases in the SSH configuration; host keys are always verified."""

    class Settings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
        """The `[shell]` table."""

        config: str = DEFAULT_CONFIG_PATH
        known_hosts: str = ""
        """A known_hosts file; empty: that of the SSH configuration, otherwise `~/.ssh/known_hosts`."""
        username: str = ""
        """The remote username; empty: that of the SSH configuration, otherwise the local username."""
        agent: bool = True
        """Also use the keys in the SSH agent."""
        connect_timeout_s: float | None = None
        """Seconds for a connection; if not set, ConnectTimeout of the SSH configuration, otherwise 5 s."""
        keepalive_s: float | None = None
        """Seconds between keepalives; if not set, ServerAliveInterval of the SSH configuration, otherwise 10 s."""
        tunnel: bool | str = False
        """Reach members, health checks, probes and APIs through SSH; with the name of a host, all through that one."""
        relay: bool = False
        """Reach the nodes and their sockets through a program in the SSH session, without the forwarding of sshd."""
        direct_hosts: tuple[str, ...] = ()
        """Host names and IP addresses that are reached without the tunnel."""
        ask_sudo_password: bool = False
        """At a terminal, ask once for the password of sudo if a host needs it."""
        interactive: bool = False
        """A key of the full-screen UI opens a shell on the selected node."""

        def __post_init__(self) -> None:
            if isinstance(self.tunnel, str) and self.tunnel.lower() in ("true", "false", "yes", "no", "on", "off"):
                raise ValueError("tunnel: expected true or false without quotes, or the name of a host")
            if any(seconds is not None and seconds <= 0 for seconds in (self.connect_timeout_s, self.keepalive_s)):
                raise ValueError("connect_timeout_s and keepalive_s must be more than 0")
            if self.config != DEFAULT_CONFIG_PATH and not expand_home(self.config).is_file():
                raise ValueError(f"config {self.config} does not exist; leave it out to use {DEFAULT_CONFIG_PATH}")
            if self.known_hosts and not expand_home(self.known_hosts).is_file():
                raise ValueError(f"known_hosts {self.known_hosts} does not exist; create an empty file with that name")

    def __init__(self, settings: Settings, context: Context) -> None:
        self._settings = settings
        self._nodes = context.nodes
        self._sudo_passwords = context.sudo_passwords
        self._loaded: HostConnections | None = None
        self._is_closed = False
        host = settings.tunnel if isinstance(settings.tunnel, str) else ""
        self.tunnel_host = context.hosts.get(host, host)
        self.tunnel: Tunnel | None = None
        if settings.tunnel:
            self.tunnel = SSHTunnel(
                context, self.tunnel_host, settings.direct_hosts, self._get_hosts, only_nodes=settings.relay
            )

    def on(self, host: str) -> Shell:
        return _Shell(host, self._get_hosts)

    def open_files(self, host: str) -> RootFiles:
        return RootFiles(self.on(host), host)

    async def read_machine(self, host: str, names: Collection[str], *, with_containers: bool = False) -> Machine:
        return await read_machine(self.on(host), names, with_containers=with_containers)

    async def read_stamp(self, host: str) -> str:
        return (await (await self._get_hosts()).get_reader(host).send_read(HOST_STAMP_COMMAND)).stdout

    def forget_answers(self) -> None:
        if self._loaded is not None:
            self._loaded.forget_answers()

    def require_answers_since(self, since_s: float) -> None:
        if self._loaded is not None:
            self._loaded.require_answers_since(since_s)

    async def route(self, host: str) -> Route:
        return await (await self._get_hosts()).resolve_route(host)

    async def make_login_argv(self, host: str) -> Sequence[str]:
        return await (await self._get_hosts()).make_login_argv(host)

    async def shown(self, host: str) -> HostKey:
        """The host key of a host, read through its jump hosts, which must already be trusted. Raises ShellError."""
        return await (await self._get_hosts()).fetch_host_key(host)

    async def trust(self, key: HostKey) -> str:
        return await (await self._get_hosts()).trust(key)

    async def needs_sudo_password(self, host: str) -> bool:
        return await (await self._get_hosts()).sudo.needs_password(host)

    async def verify_sudo_password(self, host: str) -> bool:
        return await (await self._get_hosts()).sudo.verify(host)

    async def close(self) -> None:
        self._is_closed = True
        if self._loaded is not None:
            await self._loaded.close()

    async def _get_hosts(self) -> HostConnections:
        """Import asyncssh when a host is first used, in a thread: it takes longer than most commands."""
        if self._loaded is None:
            hosts = await asyncio.to_thread(self._load)
            self._loaded = self._loaded or hosts  # another caller may have waited for the same import
        if self._is_closed:
            raise ShellError("the SSH connections are closed")
        return self._loaded

    def _load(self) -> HostConnections:
        settings = self._settings
        return HostConnections(
            ConnectionSettings(
                config_path=expand_home(settings.config),
                known_hosts=expand_home(settings.known_hosts) if settings.known_hosts else None,
                username=settings.username,
                use_agent=settings.agent,
                connect_timeout_s=settings.connect_timeout_s,
                keepalive_s=settings.keepalive_s,
                address_by_node=self._nodes,
            ),
            self._sudo_passwords,
            uses_relay=settings.relay,
        )


class _Shell:
    """The shell of one host."""

    def __init__(self, host: str, get_hosts: Callable[[], Awaitable[HostConnections]]) -> None:
        self._host = host
        self._get_hosts = get_hosts

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
        """Run a command. It counts as a change, because nothing says that it only reads."""
        return await self.send_change(HostCommand(argv=tuple(argv), timeout_s=timeout_s, stdin=stdin))

    async def send_read(self, command: HostCommand) -> Completed:
        return await (await self._get_hosts()).get_reader(self._host).send_read(command)

    async def send_change(self, command: HostCommand) -> Completed:
        return await (await self._get_hosts()).get_reader(self._host).send_change(command)

    async def follow(self, command: HostCommand, take_line: Callable[[str], None]) -> None:
        await (await self._get_hosts()).get_reader(self._host).follow(command, take_line)

    async def start(self, command: HostCommand) -> SSHProgram:
        hosts = await self._get_hosts()
        argv, setup = await hosts.sudo.prepare(self._host, command)
        program = await hosts.get_host_connection(self._host).start(argv)
        with suppress(ShellError):  # it has ended, and its first read reports why
            program.write(setup)
        return program

    async def open_unix(self, path: str) -> tuple[StreamReader, StreamWriter]:
        return await (await self._get_hosts()).get_gateway(self._host).open_unix(path)


PROVIDES = {"shell": SSH}


async def read_machine(shell: Shell, names: Collection[str], *, with_containers: bool) -> Machine:
    """Return the name, the identity and the addresses of a machine, and how it resolves `names`. Raises ShellError."""
    argv = ["sh", "-c", MACHINE_SCRIPT, "sh", "yes" if with_containers else "no", str(len(names))]
    result = await ReadingShell(shell).run(
        argv, timeout_s=MACHINE_TIMEOUT_S, stdin="".join(f"{name}\0" for name in names).encode()
    )
    values: defaultdict[str, list[str]] = defaultdict(list)
    for label, *words in filter(None, map(str.split, result.stdout.splitlines())):
        values[label] += words
    if not values["hostname"]:
        raise ShellError("the host does not print its name; allow this user to run commands there")
    return Machine(
        hostname=values["hostname"][-1],
        instance_id=" ".join(values["instance"][-2:]),
        ips=_parse_ips(values["address"]),
        container_ips=_parse_ips(values["container"]) - _parse_ips(values["address"]),
        connected_ip=min(_parse_ips(values["connection"][-2:]), default=""),
        ips_by_name={name: _parse_ips(values[f"name:{name}"]) for name in names},
    )


def _parse_ips(words: list[str]) -> frozenset[str]:
    """Return the IP addresses among these words. The kernel prints one of IPv6 as hex digits without colons."""
    ips = set()
    for word in words:
        with suppress(ValueError):
            ips.add(str(IPv6Address(bytes.fromhex(word)) if word.isalnum() else ip_address(word)))
    return frozenset(ips)
