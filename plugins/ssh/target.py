"""How to connect to a host: SSH configuration, known hosts, keys and jump hosts."""

import asyncio
import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from console.api import Immutable, ShellError, parse_digits

from . import known_hosts, openssh, reader
from .configuration import NOT_A_HOST, NOT_A_USER, Configuration
from .keys import Keys
from .known_hosts import Known
from .options import agent_of, connection_options
from .revoked import revoked

DEFAULT_KNOWN_HOSTS = "~/.ssh/known_hosts"
CONNECT_TIMEOUT_S = 5.0
KEEPALIVE_S = 10.0
SCHEME = "ssh://"


class ConnectionSettings(Immutable, kw_only=True):
    """The settings of the plugin, which apply to every host."""

    config: Path
    known_hosts: Path | None
    username: str
    agent: bool
    connect_timeout_s: float | None
    """None: ConnectTimeout of the configuration, otherwise CONNECT_TIMEOUT_S."""
    keepalive_s: float | None
    """None: ServerAliveInterval of the configuration, otherwise KEEPALIVE_S."""
    nodes: Mapping[str, str]


class Hop(Immutable):
    """One host in a jump list: `[user@]host[:port]`, or an `ssh://` URI."""

    host: str
    user: str = ""
    port: int | None = None

    @classmethod
    def parse(cls, text: str) -> "Hop":
        """Parse one host of a jump list. Raises ShellError for an invalid port."""
        user, _, place = text.strip().removeprefix(SCHEME).rstrip("/").rpartition("@")
        host, colon, port = place.rpartition(":")
        bare_ipv6 = place.count(":") > 1 and not place.startswith("[")
        if not colon or bare_ipv6 or place.endswith("]"):
            return cls(place.strip("[]"), user)
        number = parse_digits(port)
        if number is None:
            raise ShellError(f"jump host '{text}': expected [user@]host[:port]")
        return cls(host.strip("[]"), user, number)

    def __str__(self) -> str:
        host = f"[{self.host}]" if self.port and ":" in self.host else self.host
        return f"{self.user}@{host}"[0 if self.user else 1 :] + (f":{self.port}" if self.port else "")


class Target(Immutable, kw_only=True):
    """The parameters of a connection, also used in error messages."""

    name: str
    configuration: Configuration
    options: Mapping[str, Any]
    """The arguments of `asyncssh.connect`, without the keys."""
    keys: Keys
    known: Known
    known_hosts_files: tuple[Path, ...]
    """The known_hosts files, existing or not; the first one is that of the user."""
    jump: str
    """The jump list to the last jump host, nearest to the target last; empty: none."""
    jumps: tuple[str, ...]
    """The jump lists of all jump hosts on the path, nearest to this machine first."""
    timeout_s: float

    @property
    def host(self) -> str:
        """The host name or address to connect to."""
        return self.configuration.host

    @property
    def port(self) -> int:
        """The port to connect to."""
        return self.configuration.port

    @property
    def user(self) -> str:
        """The remote username."""
        return self.configuration.user


async def target(spec: str, settings: ConnectionSettings) -> Target:
    """The target according to the current configuration. Raises ShellError, OSError, ValueError."""
    found, jump = await _step(spec, settings)
    jumps, behind = list[str](), jump
    while behind:
        if behind in (spec, *jumps):
            raise ShellError(f"the jump hosts of {spec} form a loop: {', '.join([spec, *jumps, behind])}")
        jumps.append(behind)
        behind = (await _step(behind, settings))[1]
    files = _known_hosts_files(found, settings)
    known = await asyncio.to_thread(_known, found, files)
    timeout_s = settings.connect_timeout_s or found.seconds("connecttimeout") or CONNECT_TIMEOUT_S
    keepalive_s = settings.keepalive_s or found.seconds("serveraliveinterval") or KEEPALIVE_S
    return Target(
        name=found.asked,
        configuration=found,
        options=connection_options(found, known, direct=not jump, timeout_s=timeout_s, keepalive_s=keepalive_s),
        keys=Keys(
            paths=found.files("identityfile"),
            certificates=found.files("certificatefile"),
            agent=agent_of(found) if settings.agent else "",
            only_files=found.enabled("identitiesonly"),
            pkcs11=found.value("pkcs11provider"),
        ),
        known=known,
        known_hosts_files=files,
        jump=jump,
        jumps=tuple(reversed(jumps)),
        timeout_s=timeout_s,
    )


async def _step(spec: str, settings: ConnectionSettings) -> tuple[Configuration, str]:
    """The configuration of the last host in a jump list, and the list before it."""
    before, _, last = spec.rpartition(",")
    found = await _configuration(Hop.parse(last), settings)
    return found, before or _jump(found)


def _known(found: Configuration, files: tuple[Path, ...]) -> Known:
    known = known_hosts.read(files, found.host, found.port, found.value("hostkeyalias"))
    lists = found.files("revokedhostkeys")
    more = revoked(lists, (*known.trusted[0], *known.authorities)) if lists else ()
    return replace(known, revoked=(*known.revoked, *more))


async def _configuration(hop: Hop, settings: ConnectionSettings) -> Configuration:
    """Read with the OpenSSH client if installed: no other reader is fully compatible."""
    user = hop.user or settings.username
    address = settings.nodes.get(hop.host, "")
    for word, kind, wrong in (
        (hop.host, "host", NOT_A_HOST),
        (address, "host", NOT_A_HOST),
        (user, "user", NOT_A_USER),
    ):
        if wrong.search(word):
            raise ShellError(f"{word!r} is not a valid {kind} name; correct it in the cluster file")
    program = shutil.which("ssh")
    if program is None:
        return await asyncio.to_thread(
            reader.read, hop.host, settings.config, user=user, port=hop.port, address=address
        )
    found = await openssh.read(program, hop.host, settings.config, user=user, port=hop.port)
    if address and found.host.lower() == hop.host.lower():
        # A node name without an alias in the configuration: use its address, also for `Match host` and %h.
        found = await openssh.read(program, hop.host, settings.config, user=user, port=hop.port, address=address)
    return found


def _jump(found: Configuration) -> str:
    hops = [Hop.parse(text) for text in found.expanded(found.value("proxyjump")).split(",") if text]
    # `Host *` in the configuration may set a jump host for all hosts, including the jump host itself.
    ahead = next((place for place, hop in enumerate(hops) if hop.host == found.asked), len(hops))
    return ",".join(str(hop) for hop in hops[:ahead])


def _known_hosts_files(found: Configuration, settings: ConnectionSettings) -> tuple[Path, ...]:
    """The files of the user, then the system-wide ones; the default file replaces /dev/null, which stores nothing."""
    if settings.known_hosts:
        return (settings.known_hosts,)
    users = [path for path in found.known_hosts("userknownhostsfile") if path != Path("/dev/null")]
    return (*(users or [Path(DEFAULT_KNOWN_HOSTS).expanduser()]), *found.known_hosts("globalknownhostsfile"))
