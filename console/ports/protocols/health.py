"""Application servers: their health checks and files, and probes of the addresses that clients use."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Protocol, runtime_checkable

from console.base.values.reason import NO_REASON, Reason, WithReasons
from console.cluster.sizing import Sizing
from console.cluster.snapshot import ProbeFailure
from console.cluster.snapshot.installation import Installation
from console.cluster.views import HealthView
from console.ports.protocols.declaration import register_capability


@runtime_checkable
class HealthCheck(Protocol):
    """Reads the health checks of application servers."""

    async def look(self, server: str, address: str, port: int | None) -> HealthView:
        """Check a server once, within a deadline; `port` overrides that of the settings. Never raises.

        Return DOWN if it refuses the connection or reports a failure, and UNKNOWN if it cannot be reached.
        """

    async def close(self) -> None:
        """Close all connections and stop all background tasks."""


@register_capability("sizing", "health")
@runtime_checkable
class TellsSizing(Protocol):
    """Has the sizing table of the application's vendor."""

    def sizing(self) -> Sizing:
        """Return the vendor's requirements by number of users."""


class ProbeReply(WithReasons, kw_only=True):
    """The result of one request."""

    failure: ProbeFailure | None = None
    reason: Reason = NO_REASON
    """Why it failed."""
    latency_ms: float | None = None
    certificate_expires_at: datetime | None = None
    status: int | None = None
    """The HTTP status of the answer."""
    is_inconclusive: bool = False
    """Whether it is a refusal that may be normal, such as 401. That fails only a probe that has succeeded before."""
    page_title: str = ""
    """The title of an error page, if it says more than the status."""
    retry_after: str = ""
    """The header `Retry-After`."""
    is_static_file: bool = False
    """Whether the answer seems to be a file, which a web server also sends while the application is down."""
    setup_fix: str = ""
    """The setting that the probe lacks to verify the certificate. It is the cause if the probe has never done that."""


@runtime_checkable
class ProbePort(Protocol):
    """One address that clients use."""

    async def look(self) -> ProbeReply:
        """Return the result of one request on a new connection, within a deadline. Calls may overlap. Never raises."""


@register_capability("other address", "probe")
@runtime_checkable
class ProbesOtherAddress(Protocol):
    """A probe that can test a standby load balancer."""

    async def look_at(self, address: str) -> ProbeReply:
        """Like `look`, but connect to this host, with the same names in request and certificate. Never raises."""

    def get_port(self) -> int:
        """Return the TCP port to which it connects."""


@runtime_checkable
class JudgesCertificates(Protocol):
    """A probe that can test a certificate before a load balancer loads it."""

    def get_certificate_name(self) -> str:
        """Return the host name for which it verifies certificates; empty without TLS."""

    def get_port(self) -> int:
        """Return the TCP port to which it connects."""

    def find_chain_defect(self, chain: Sequence[bytes]) -> str:
        """Return why it would reject these certificates, which are in DER format; empty if it would accept them."""

    async def try_handshake(self, address: str, port: int) -> bool | None:
        """Return whether it accepts the certificate at this address (empty: its own); None: no answer. Never raises."""


@register_capability("application files", "health")
@runtime_checkable
class DescribesApplication(Protocol):
    """Knows which files of its application must be equal on all servers."""

    def get_application_defaults(self) -> Mapping[str, object]:
        """Return the defaults of the `[application]` table."""


@register_capability("step-down advice", "health", "replica_set")
@runtime_checkable
class AdvisesOnStepDown(Protocol):
    """Knows a setting with which clients wait for a new Primary."""

    def get_step_down_advice(self) -> str:
        """Return a note for plans. That of a replica set is shown only after a step-down with failed requests."""


class InstallationReader(Protocol):
    """Reads the files of one application server."""

    async def look(self) -> Installation:
        """Return what must be equal on all servers, without any content of a file. Never raises."""
