"""One node's service, size and virtual addresses: reading and changing them."""

from collections.abc import Mapping
from typing import Literal, Protocol, runtime_checkable

from msgspec import field

from console.base.values.immutable import Immutable
from console.cluster.snapshot import Size
from console.cluster.snapshot.disk import DiskFacts, Layer
from console.cluster.snapshot.failover import FailoverStatus
from console.cluster.snapshot.inspection import Verification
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


@register_capability("listeners", "failover")
@runtime_checkable
class ListsListeners(Protocol):
    """Shows whether its host would accept connections to a virtual address."""

    async def list_listeners(self, port: int) -> tuple[str, ...] | None:
        """Return the IP addresses that listen on a TCP port (`0.0.0.0`, `::`: all); None if unknown. Never raises."""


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


class NodeProcess(Immutable, kw_only=True):
    """What identifies the process of a node on its host."""

    node: str
    pid: int | None = None
    """The ID that the process reports, so that inside its container; None if it does not answer, or reports none."""
    program_pattern: str = ""
    """An extended regular expression for the name of its program; it is used together with `pid`."""
    hostname: str = ""
    """The host name that the process reports; empty if it reports none."""
    ports: frozenset[int] = frozenset()
    """The ports at which the node is used; filled in by the console."""
    neighbour_by_port: Mapping[int, str] = field(default_factory=dict)
    """The other nodes on its host; filled in by the console."""


@runtime_checkable
class DescribesProcess(Protocol):
    """A load balancer or replica set that knows the processes of its nodes."""

    async def describe_process(self, node: str) -> NodeProcess:
        """Return the process that answers as this node now. Raises Refused."""


@runtime_checkable
class VerifiesProcess(Protocol):
    """A service that knows its processes."""

    async def verify_process(self, process: NodeProcess) -> Verification:
        """Test whether it runs this process. Raises Refused or ShellError if that cannot be tested."""


@runtime_checkable
class VerifiesConfiguration(Protocol):
    """A load balancer, a replica set, or a service."""

    async def verify_configuration(self, node: str) -> Verification | None:
        """Test the files of the next start; None if it knows no test. Raises like `verify_process`."""


@runtime_checkable
class NamesProgram(Protocol):
    """A load balancer or a service. If both name the same program, the service tests its configuration."""

    async def read_program_name(self) -> str:
        """Return the usual name of the program in lower case; empty if it is unknown. Raises Refused or ShellError."""
