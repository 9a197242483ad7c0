"""What runs on a host, from which `init` writes the settings of its node."""

from collections.abc import Mapping
from typing import Any, Protocol

from msgspec import field

from console.cluster.base.immutable import Immutable
from console.cluster.layout import NodeLine
from console.cluster.snapshot import Size
from console.ports.protocols.host import Shell


class Inventory(Immutable, kw_only=True):
    """What was found for one node."""

    host_owns_node_address: bool = False
    """The host has the address of the node on one of its interfaces."""
    settings: Mapping[str, Any] = field(default_factory=dict)
    """For its `[[nodes]]` table."""
    services: tuple[str, ...] = ()
    """The names of its units or containers."""
    size: Size = Size()
    """The limits of its service, or else the size of the host."""
    virtual_addresses: tuple[str, ...] = ()
    failover_settings: Mapping[str, Any] = field(default_factory=dict)
    """For its `failover` table, without the addresses: only their holder may show them."""
    health_plugin: str = ""
    """The name of the health plugin for the application that is installed."""
    application_settings: Mapping[str, Any] = field(default_factory=dict)
    """For `[application]`."""
    notes: tuple[str, ...] = ()
    """What could not be found, and why."""


class ReadsInventory(Protocol):
    """Finds what runs on a host, for `init`."""

    @staticmethod
    async def read(node: NodeLine, program: str, shell: Shell) -> Inventory:
        """Return what a user without root can find; `program` is a load balancer's plugin. Raises ShellError."""
