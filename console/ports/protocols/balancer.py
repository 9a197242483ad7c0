"""Load balancers: reading them, and changing their pools."""

from collections.abc import Sequence
from typing import Protocol, runtime_checkable

from console.base.values.immutable import Immutable
from console.cluster.snapshot import Admin, PoolMember
from console.cluster.views import BalancerView
from console.ports.protocols.declaration import register_capability


@runtime_checkable
class BalancerPort(Protocol):
    """A load balancer that can be read."""

    async def look(self) -> BalancerView:
        """Return all managed backends and their servers, or the reason why they cannot be read. Never raises."""

    async def close(self) -> None:
        """Close all connections and stop all background tasks."""


@runtime_checkable
class LooksAtConfiguration(Protocol):
    """A load balancer that needs more time to find out whether its configuration can be written."""

    async def look_at_configuration(self) -> BalancerView:
        """Check whether the configuration is writable, then return `look`, which reuses that result. Never raises."""


@register_capability("drain and maint", "balancer", task="change the state of a server")
@runtime_checkable
class SetsAdmin(Protocol):
    """A load balancer whose pool members can be drained, put into maintenance and made ready."""

    async def set_admin(self, backend: str, server: str, admin: Admin) -> None:
        """Set the state of a server in one backend; idempotent. Raises Refused or Unclear.

        DRAIN and MAINT must last until READY, even if an agent on the server reports another state.
        """

    def admin_command(self, backend: str, server: str, admin: Admin) -> str:
        """Return what `set_admin` would send, for the plan and the journal. Raises Refused if it cannot be sent."""


@runtime_checkable
class SetsAgentCheck(Protocol):
    """A load balancer with agent checks, which `set_admin` turns on and off; a rollback restores them with this."""

    async def set_agent_check(self, backend: str, server: str, *, enabled: bool) -> None:
        """Turn the agent check of a server in one backend on or off; idempotent. Raises Refused or Unclear."""

    def agent_check_command(self, backend: str, server: str, *, enabled: bool) -> str:
        """Return what `set_agent_check` would send, for the plan. Raises Refused if it cannot be sent."""


@register_capability("end sessions", "balancer", backend_field="refuses_ending")
@runtime_checkable
class EndsSessions(Protocol):
    """A load balancer that can end the sessions of one server."""

    async def end_sessions(self, backend: str, server: str) -> None:
        """Close all sessions of a server in one backend; requests in flight fail. Raises Refused or Unclear."""

    def end_sessions_command(self, backend: str, server: str) -> str:
        """Return what `end_sessions` would send, for the plan and the journal. Raises Refused if it cannot be sent."""


class OldWorkers(Immutable, kw_only=True):
    """The processes of a load balancer that still serve clients with the configuration from before a reload."""

    process_ids: tuple[int, ...] = ()
    connections: int | None = None
    """At most this many connections from them to the server; None if unknown."""
    reload_age_s: float = 0.0
    """Seconds since the last reload; 0 if unknown."""
    problem: str = ""
    """Why they cannot be seen; empty if they can."""


@runtime_checkable
class FindsOldWorkers(Protocol):
    """A load balancer whose old workers finish their requests after a reload.

    If it counts no sessions, every change must be a reload: a server in maintenance then has only those of old workers.
    """

    async def find_old_workers(self, addresses: Sequence[str]) -> OldWorkers:
        """Return the old workers and their connections to these addresses, or the `problem`. Never raises.

        Called only while a step waits for the sessions of a server.
        """


@register_capability("servers join and leave", "balancer", task="change servers", backend_field="refuses_servers")
@runtime_checkable
class AddsServers(Protocol):
    """A load balancer to which servers can be added, and from which they can be deleted, at run time."""

    async def add_server(self, backend: str, server: str, *, address: str, weight: int, options: str) -> None:
        """Add a server in maintenance, with its health check off. Raises Refused (also if it exists) or Unclear."""

    def add_server_command(self, backend: str, server: str, *, address: str, weight: int, options: str) -> str:
        """Return what `add_server` would send, for the plan and the journal. Raises Refused if it cannot be sent."""

    async def enable_check(self, backend: str, server: str) -> None:
        """Start the health check of an added server; idempotent. Raises Refused or Unclear."""

    def enable_check_command(self, backend: str, server: str) -> str:
        """Return what `enable_check` would send, for the plan and the journal. Raises Refused if it cannot be sent."""

    async def delete_server(self, backend: str, server: str) -> None:
        """Delete a server in maintenance after its last connection ends; idempotent. Raises Refused or Unclear."""

    def delete_server_command(self, backend: str, server: str) -> str:
        """Return what `delete_server` would send, for the plan and the journal. Raises Refused if it cannot be sent."""


@register_capability("weights", "balancer", task="change weights", backend_field="refuses_weights")
@runtime_checkable
class SetsWeight(Protocol):
    """A load balancer whose servers' share of the traffic can be changed."""

    async def set_weight(self, backend: str, server: str, weight: int) -> None:
        """Set the absolute weight of a server in one backend, 0 to 256; idempotent. Raises Refused or Unclear."""

    def weight_command(self, backend: str, server: str, weight: int) -> str:
        """Return what `set_weight` would send, for the plan and the journal. Raises Refused if it cannot be sent."""


class LineChange(Immutable):
    """One server's line in a load balancer's configuration, before and after the change; None is no line."""

    backend: str
    server: str
    before: str | None
    after: str | None


@register_capability("persist", "balancer", task="write the configuration", backend_field="refuses_lines")
@runtime_checkable
class Persists(Protocol):
    """A load balancer whose configuration can be written, so that changes at run time survive a reload."""

    async def write_lines(self, changes: Sequence[LineChange]) -> None:
        """Write all lines or none, validated by the load balancer, without a reload. Raises Refused or Unclear.

        Skip a line that equals `after` already; refuse one that equals neither `before` nor `after`, with its text.
        """

    def write_lines_command(self, changes: Sequence[LineChange]) -> str:
        """Return what `write_lines` would send, for the plan and the journal. Raises Refused if it cannot be sent."""


@runtime_checkable
class SavesStates(Protocol):
    """A load balancer that loads the states of servers from a file, which can be changed while it is stopped."""

    async def find_saved_servers(self, entries: Sequence[PoolMember]) -> Sequence[tuple[str, str]]:
        """Return backend and name of those entries of other load balancers that the file lists. Raises Refused."""

    async def remove_saved_states(self, servers: Sequence[tuple[str, str]]) -> None:
        """Let the servers that were just found start in their configured state. Raises Unclear."""


@runtime_checkable
class ChecksConfiguration(Protocol):
    """A load balancer that can test its configuration files."""

    async def check_configuration(self) -> None:
        """Test the present configuration files, which a reload would load. Raises Refused with the first error."""


class OfferedCertificate(Immutable, kw_only=True):
    """What a client would get that asks for a host name."""

    name: str
    listeners: tuple[tuple[str, int | None], ...]
    """Address and port, as the configuration has them."""
    path: str = ""
    chain: tuple[bytes, ...] = ()
    """The certificates in DER format, the server's own first; empty if the handshake would be rejected."""
    public_key: bytes = b""
    """The public part of the private key, in DER format; empty if it is unknown, and the key is then "not checked"."""
    key_path: str = ""
    """The file of the private key; empty if it is unknown."""
    key_problem: str = ""
    """Why `public_key` is unknown."""
    is_fallback: bool = False
    """Whether clients prefer a certificate with another type of key. A defect of this one is then only a warning."""


@runtime_checkable
class ReadsCertificates(Protocol):
    """A load balancer whose certificates can be tested before it loads them."""

    async def read_certificates(self, names: Sequence[str]) -> Sequence[OfferedCertificate]:
        """Return what each listener with TLS would offer for these names, from the files on disk. Raises Refused."""
