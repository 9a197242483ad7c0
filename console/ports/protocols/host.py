"""Hosts: their shells, and their CPUs, memory, disk and load."""

from asyncio import StreamReader, StreamWriter
from collections.abc import Sequence
from typing import Literal, Protocol, runtime_checkable

from console.cluster.base.immutable import Immutable
from console.cluster.views import HostView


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


class Route(Immutable, kw_only=True):
    """The SSH connection to a host."""

    host: str
    """The name that its shell goes by."""
    address: str
    port: int
    user: str
    jumps: tuple[str, ...] = ()
    """The hosts that it is reached through, the nearest to us first; each a name that `on` takes too."""


class HostKey(Immutable, kw_only=True):
    """The key by which a host proves that it is itself."""

    host: str
    """The name that its shell goes by."""
    kind: str
    """E.g. `ssh-ed25519`."""
    fingerprint: str
    """E.g. `SHA256:…`."""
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
