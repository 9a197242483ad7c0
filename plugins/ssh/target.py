"""How to connect to a host: SSH configuration, known hosts, keys and jump hosts."""

import asyncio
import shlex
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from console.api import Immutable, ShellError, expand_home, parse_digits

from . import known_hosts, openssh
from .configuration import INVALID_HOST_PATTERN, INVALID_USER_PATTERN, Configuration
from .keys import KeySources
from .known_hosts import KnownKeys
from .options import find_agent_socket, make_connect_options
from .proxy import ProxyCommand

DEFAULT_KNOWN_HOSTS = "~/.ssh/known_hosts"
CONNECT_TIMEOUT_S = 5.0
KEEPALIVE_INTERVAL_S = 10.0
SSH_SCHEME = "ssh://"


class ConnectionSettings(Immutable, kw_only=True):
    """The settings of the plugin, which apply to every host."""

    config_path: Path
    known_hosts: Path | None
    username: str
    use_agent: bool
    connect_timeout_s: float | None
    """The time limit of a connection. None: ConnectTimeout of the configuration, otherwise CONNECT_TIMEOUT_S."""
    keepalive_s: float | None
    """The time between keepalives. None: ServerAliveInterval of the configuration, otherwise KEEPALIVE_INTERVAL_S."""
    address_by_node: Mapping[str, str]

    def describe_config_error(self, host: str, error: Exception) -> str:
        return f"{host}: cannot read the SSH configuration {self.config_path}: {error}"


class JumpHost(Immutable):
    """One host in a jump list: `[user@]host[:port]`, or an `ssh://` URI."""

    host: str
    user: str = ""
    port: int | None = None

    @classmethod
    def parse(cls, text: str) -> JumpHost:
        """Parse one host of a jump list. Raises ShellError for an invalid port."""
        user, _, address = text.strip().removeprefix(SSH_SCHEME).rstrip("/").rpartition("@")
        host, colon, port = address.rpartition(":")
        bare_ipv6 = address.count(":") > 1 and not address.startswith("[")
        if not colon or bare_ipv6 or address.endswith("]"):
            return cls(address.strip("[]"), user)
        number = parse_digits(port)
        if number is None:
            raise ShellError(f"jump host '{text}': expected [user@]host[:port]")
        return cls(host.strip("[]"), user, number)

    def __str__(self) -> str:
        user = f"{self.user}@" if self.user else ""
        host = f"[{self.host}]" if self.port and ":" in self.host else self.host
        return f"{user}{host}:{self.port}" if self.port else f"{user}{host}"


class Target(Immutable, kw_only=True):
    """The parameters of a connection, also used in error messages."""

    name: str
    configuration: Configuration
    options: Mapping[str, Any]
    """The arguments of `asyncssh.connect`, without the keys."""
    keys: KeySources
    known_keys: KnownKeys
    known_hosts_files: tuple[Path, ...]
    """The known_hosts files, existing or not; the first one is that of the user."""
    proxy_jump: str
    """The jump list to the last jump host, nearest to the target last; empty: none."""
    proxy_jump_chain: tuple[str, ...]
    """The jump lists of all jump hosts on the path, nearest to this machine first."""
    proxy_command: ProxyCommand | None
    timeout_s: float


async def resolve_target(spec: str, settings: ConnectionSettings) -> Target:
    """The target according to the current configuration. Raises ShellError, OSError, ValueError."""
    config, jump = await _resolve_last_hop(spec, settings)
    jumps = list[str]()
    previous = jump
    while previous:
        if previous in (spec, *jumps):
            raise ShellError(f"the jump hosts of {spec} form a loop: {', '.join([spec, *jumps, previous])}")
        jumps.append(previous)
        previous = (await _resolve_last_hop(previous, settings))[1]
    files = _list_known_hosts(config, settings)
    uses_address = config.host.lower() == settings.address_by_node.get(config.alias, "").lower() != config.alias.lower()
    node_name = config.alias if uses_address and not config.get("hostkeyalias") else ""
    known = await asyncio.to_thread(_read_known_keys, config, files, node_name, use_command=not settings.known_hosts)
    timeout_s = settings.connect_timeout_s or config.get_seconds("connecttimeout") or CONNECT_TIMEOUT_S
    keepalive_s = settings.keepalive_s or config.get_seconds("serveraliveinterval") or KEEPALIVE_INTERVAL_S
    return Target(
        name=config.alias,
        configuration=config,
        options=make_connect_options(config, known, timeout_s=timeout_s, keepalive_s=keepalive_s),
        keys=KeySources(
            paths=config.get_paths("identityfile"),
            certificates=config.get_paths("certificatefile"),
            agent_socket=find_agent_socket(config) if settings.use_agent else "",
            identities_only=config.is_enabled("identitiesonly"),
            pkcs11_provider=config.get("pkcs11provider"),
        ),
        known_keys=known,
        known_hosts_files=files,
        proxy_jump=jump,
        proxy_jump_chain=tuple(reversed(jumps)),
        proxy_command=None if jump else _make_proxy_command(config),
        timeout_s=timeout_s,
    )


async def _resolve_last_hop(spec: str, settings: ConnectionSettings) -> tuple[Configuration, str]:
    """The configuration of the last host in a jump list, and the list before it."""
    before, _, last = spec.rpartition(",")
    config = await _read_config(JumpHost.parse(last), settings)
    return config, before or _get_proxy_jump(config)


def _read_known_keys(config: Configuration, files: tuple[Path, ...], node_name: str, *, use_command: bool) -> KnownKeys:
    command = [config.expand(word) for word in shlex.split(config.get("knownhostscommand"))] if use_command else []
    known = known_hosts.read_known_keys(files, config.host, config.port, config.get("hostkeyalias"), command)
    if node_name:
        known = known.with_node_keys(node_name, known_hosts.read_known_keys(files, node_name, config.port, "", command))
    return known_hosts.add_revoked_keys(known, config.get_paths("revokedhostkeys"))


async def _read_config(hop: JumpHost, settings: ConnectionSettings) -> Configuration:
    """Return the SSH configuration of one host.

    Only the OpenSSH client reads it: another reader would ignore settings such as RevokedHostKeys.
    """
    host = hop.host
    port = hop.port
    user = hop.user or settings.username
    address = settings.address_by_node.get(host, "")
    for name, kind, pattern in (
        (host, "host", INVALID_HOST_PATTERN),
        (address, "host", INVALID_HOST_PATTERN),
        (user, "user", INVALID_USER_PATTERN),
    ):
        if pattern.search(name):
            raise ShellError(f"{name!r} is not a valid {kind} name; correct it in the cluster file")
    config = await openssh.read_config(host, settings.config_path, user=user, port=port)
    if address and config.host.lower() == host.lower():
        # A node name without an alias in the configuration: use its address, also for `Match host` and %h.
        config = await openssh.read_config(host, settings.config_path, user=user, port=port, address=address)
    return config


def _get_proxy_jump(config: Configuration) -> str:
    hops = [JumpHost.parse(text) for text in config.expand(config.get("proxyjump")).split(",") if text]
    # `Host *` in the configuration may set a jump host for all hosts, including the jump host itself.
    count = next((index for index, hop in enumerate(hops) if hop.host == config.alias), len(hops))
    return ",".join(str(hop) for hop in hops[:count])


def _make_proxy_command(config: Configuration) -> ProxyCommand | None:
    command = config.expand_tokens(config.get("proxycommand"))  # its shell expands the variables
    return ProxyCommand(command, passes_socket=config.is_enabled("proxyusefdpass")) if command else None


def _list_known_hosts(config: Configuration, settings: ConnectionSettings) -> tuple[Path, ...]:
    """The files of the user, then the system-wide ones; the default file replaces /dev/null, which stores nothing."""
    if settings.known_hosts:
        return (settings.known_hosts,)
    user_files = [path for path in config.get_known_hosts_paths("userknownhostsfile") if path != Path("/dev/null")]
    return (
        *(user_files or [expand_home(DEFAULT_KNOWN_HOSTS)]),
        *config.get_known_hosts_paths("globalknownhostsfile"),
    )
