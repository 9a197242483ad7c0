"""The addresses that clients use."""

from datetime import datetime
from typing import Protocol, runtime_checkable

from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import ProbeFailure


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
