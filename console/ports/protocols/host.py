"""Hosts: their shells, connections to services through them, and their CPUs, memory, disk and load."""

import socket
from asyncio import StreamReader, StreamWriter
from collections.abc import Collection, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from typing import Literal, Protocol, runtime_checkable

from console.base.values.immutable import Immutable
from console.base.values.reason import Reason, ReasonCode
from console.cluster.identity.machines import Machine
from console.cluster.snapshot.database_access import DatabaseAccess
from console.cluster.views import HostView
from console.ports.protocols.declaration import register_capability


class Completed(Immutable, kw_only=True):
    """A command that ran to its end on a host; output is capped and decoded with replacement."""

    status: int
    stdout: str
    stderr: str


@runtime_checkable
class Shell(Protocol):
    """One host that commands run on."""

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
        """Run a command with exactly these arguments and this input, and return its result, with any exit status.

        Raises ShellError if the host cannot be reached, or the command was killed after `timeout_s`.
        """

    async def open_unix(self, path: str) -> tuple[StreamReader, StreamWriter]:
        """Return the streams of a new connection to a unix socket on the host. Raises ShellError with the path."""


@runtime_checkable
class Shells(Protocol):
    """All hosts, one multiplexed connection each."""

    def on(self, host: str) -> Shell:
        """Return the shell of a host, by node name or alias; it connects when it is first used."""

    async def close(self) -> None:
        """Close all connections and stop all background tasks."""


@runtime_checkable
class IdentifiesMachines(Protocol):
    """Shells that can ask a machine which one it is."""

    async def read_machine(self, host: str, names: Collection[str], *, with_containers: bool = False) -> Machine:
        """Return what the machine reports about itself, and how it resolves these names. Raises ShellError."""


@runtime_checkable
class UsesSudoPassword(Protocol):
    """Shells that give the `sudo_passwords` of their context to each `sudo -n`."""

    async def needs_sudo_password(self, host: str) -> bool:
        """Return whether sudo asks for a password there, without sending one. Raises ShellError."""

    async def verify_sudo_password(self, host: str) -> bool:
        """Return whether sudo accepts the password there; a rejected one is not sent again. Raises ShellError."""


@runtime_checkable
class OpensLogins(Protocol):
    """Shells on whose hosts the operator can work at the terminal, if their table has `interactive = true`."""

    async def make_login_argv(self, host: str) -> Sequence[str]:
        """Return the command that logs in there; it must give no access to this machine. Raises ShellError."""


@runtime_checkable
class UsesShell(Protocol):
    """A load balancer whose settings name the host that gets its commands."""

    @property
    def shell_name(self) -> str:
        """Return that host as `Shells.on` takes it; empty if the commands do not go through a shell."""


class Route(Immutable, kw_only=True):
    """The SSH connection to a host."""

    host: str
    """The name of the host, as `Shells.on` takes it."""
    address: str
    port: int
    user: str
    jumps: tuple[str, ...] = ()
    """The hosts that it is reached through, the nearest to us first; each a name that `on` takes too."""
    has_proxy: bool = False
    """Whether a program makes the connection, so that this machine may be unable to resolve or reach the address."""


class HostKey(Immutable, kw_only=True):
    """The key by which a host proves that it is itself."""

    host: str
    """The name of the host, as `Shells.on` takes it."""
    kind: str
    """The type of the key, such as `ssh-ed25519`."""
    fingerprint: str
    """The fingerprint, such as `SHA256:…`."""
    public: str
    """The whole key, as it is written down."""
    trust: Literal["known", "unknown", "changed"]
    says: str = ""
    """The fix for a key that is not trusted."""


@runtime_checkable
class TrustsHosts(Protocol):
    """Shells that report host keys, and trust a new key only on request."""

    async def route(self, host: str) -> Route:
        """Return how a host is reached, without connecting to it. Raises ShellError."""

    async def shown(self, host: str) -> HostKey:
        """Return the key that a host presents, without logging in. Raises ShellError."""

    async def trust(self, key: HostKey) -> str:
        """Trust exactly this key, and return where it is stored. Raises Refused, also for a changed key."""


@runtime_checkable
class HostFacts(Protocol):
    """Reads cpus, memory, disk and load of a host through its shell."""

    async def look(self, node: str, shell: Shell) -> HostView:
        """Return the size and load of a host within a deadline, or UNKNOWN with the reason. Never raises."""


@register_capability("database access", "facts")
@runtime_checkable
class ReadsDatabaseAccess(Protocol):
    """Reports how an application server reaches the replica set."""

    async def read_database_access(
        self, node: str, is_running_by_address: Mapping[str, bool], node_plugins: Sequence[object]
    ) -> DatabaseAccess:
        """Resolve these addresses there, connect to the running ones, and read the strings. Raises ShellError.

        `node_plugins` are those of its installation and its services. Credentials must stay on the host.
        """


class TunnelError(OSError):
    """The tunnel failed, so the state of the service behind it is unknown. The message has the code TUNNEL_LOST."""

    def __str__(self) -> str:
        return Reason(super().__str__(), ReasonCode.TUNNEL_LOST)


class Tunnel(Protocol):
    """Opens TCP connections from a host of the site. The caller adds TLS, with the name of the service."""

    def detect_tunnel_failure(self, host: str, port: int) -> AbstractAsyncContextManager[None]:
        """Return a block for one exchange with an address; it begins after the login, so put the deadline inside.

        Raises TunnelError, in place of any error of the block, if the tunnel was lost or silent.
        """

    async def open_socket(self, host: str, port: int) -> socket.socket:
        """Return a connected, non-blocking socket. Raises TunnelError, or the OSError of a direct connection."""

    def get_failure(self, host: str, port: int) -> str:
        """Return the failure of the tunnel that explains a connection that has just ended; empty if there is none."""


@runtime_checkable
class ProvidesTunnel(Protocol):
    """Shells that carry all other connections if their table has `tunnel = true`."""

    @property
    def tunnel(self) -> Tunnel | None:
        """Return the tunnel, or None for direct connections."""

    @property
    def tunnel_host(self) -> str:
        """Return the host that carries all connections; empty if the nodes do."""
