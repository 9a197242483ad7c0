"""Health checks of application servers, and probes of the addresses that clients use."""

from datetime import datetime
from typing import Protocol, runtime_checkable

from console.cluster.base.immutable import Immutable
from console.cluster.sizing import Sizing
from console.cluster.snapshot import ProbeFailure
from console.cluster.views import HealthView
from console.ports.protocols.capability import capability


@runtime_checkable
class HealthCheck(Protocol):
    """Reads the health checks of application servers."""

    async def look(self, server: str, address: str, port: int | None) -> HealthView:
        """One answer within the deadline of the settings; `port` overrides the settings' port."""
        ...

    async def close(self) -> None:
        """Close all connections."""
        ...


@capability("sizing", "health")
@runtime_checkable
class TellsSizing(Protocol):
    """Has the sizing table of the application's vendor."""

    def sizing(self) -> Sizing:
        """The vendor's table."""
        ...


class ProbeReply(Immutable, kw_only=True):
    """The result of one request."""

    failure: ProbeFailure | None = None
    reason: str = ""
    """Why it failed."""
    latency_ms: float | None = None
    certificate_expires_at: datetime | None = None


@runtime_checkable
class ProbePort(Protocol):
    """One address that clients use."""

    async def look(self) -> ProbeReply:
        """Send one request on a new connection, within a deadline; a failure is a reply. Calls may overlap."""
        ...
