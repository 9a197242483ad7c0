"""One node's service, size and virtual addresses: reading and changing them."""

from typing import Literal, Protocol, runtime_checkable

from console.cluster.snapshot import Size
from console.cluster.snapshot.disk import DiskFacts, Layer
from console.cluster.snapshot.failover import FailoverStatus
from console.cluster.views import ServiceView, SizeView
from console.ports.protocols.declaration import register_capability

Verb = Literal["start", "stop"]
"""What is done to a service."""


@runtime_checkable
class ServicePort(Protocol):
    """A node's service."""

    async def look(self) -> ServiceView:
        """Return whether the service runs and may be controlled, or UNKNOWN with the reason. Never raises."""

    async def turn(self, verb: Verb) -> None:
        """Start or stop the service, and return when that is done; idempotent. Raises Refused or Unclear."""

    def command(self, verb: Verb) -> str:
        """Return what `turn` would send, for the plan and the journal. Raises Refused if it cannot be sent."""


@runtime_checkable
class SizePort(Protocol):
    """The CPUs and memory that a node may use."""

    async def look(self) -> SizeView:
        """Return the size in effect, or a stopped service's next one; `size` is None if unknown. Never raises."""

    async def resize(self, size: Size) -> None:
        """Change the given values; None leaves a value unchanged. Raises Refused or Unclear."""

    def resize_command(self, size: Size) -> str:
        """Return what `resize` would send, for the plan and the journal. Raises Refused if it cannot be sent."""


@runtime_checkable
class DiskPort(Protocol):
    """The storage below the data directory of a node."""

    async def read_layers(self) -> DiskFacts:
        """Return the sizes inside the node. Raises Refused if the layout is unknown, or may not be changed."""

    async def grow(self, layer: Layer, size_bytes: int) -> None:
        """Enlarge a layer to at least this size; do nothing if it has that already. Raises Refused or Unclear."""

    def grow_command(self, layer: Layer, size_bytes: int) -> str:
        """Return what `grow` would send, for the plan and the journal."""


@runtime_checkable
class Closes(Protocol):
    """Any port that keeps connections."""

    async def close(self) -> None:
        """Close all connections and stop all background tasks."""


@runtime_checkable
class FailoverPort(Protocol):
    """The program that gives virtual addresses to the host of one load balancer."""

    async def look(self, *, thorough: bool = False) -> FailoverStatus:
        """Return its state, without any secret. Unless `thorough`, the routers may be a minute old. Never raises."""

    async def turn(self, verb: Verb) -> None:
        """Start or stop the program, also for later boots; idempotent. Raises Refused or Unclear."""

    def command(self, verb: Verb) -> str:
        """Return what `turn` would send, for the plan and the journal."""


@register_capability("reload", "service")
@runtime_checkable
class ReloadsService(Protocol):
    """A service that can load its configuration without closing connections."""

    async def require_reload_permission(self) -> None:
        """Test whether the user may reload it, without doing so. Raises Refused with the fix."""

    async def reload(self) -> None:
        """Ask the service to load its configuration. Raises Refused or Unclear."""

    def reload_command(self) -> str:
        """Return what `reload` would send, for the plan and the journal. Raises Refused if it cannot be sent."""
