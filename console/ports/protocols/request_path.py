"""The processes that get the requests of an application server. Only bundled plugins implement these protocols."""

from collections.abc import Collection, Sequence
from typing import Protocol, runtime_checkable

from console.base.values.immutable import Immutable
from console.cluster.snapshot.inspection import ApplicationStart


class NamedService(Immutable, kw_only=True):
    """A unit or a container, as `service` or `size` of a node names it."""

    plugin: str
    name: str
    uses_sudo: bool = False
    checks_application: bool = True


class PathService(Immutable, kw_only=True):
    """A unit or a container that gets requests."""

    plugin: str
    name: str
    aliases: tuple[str, ...] = ()
    stopped_with: tuple[str, ...] = ()
    """The units whose stop also stops this one."""
    limited_by: tuple[str, ...] = ()
    """The units whose limits also apply to this one."""
    uses_database: bool = False


class RequestPath(Immutable, kw_only=True):
    """Where the requests to the port of a server go on its host."""

    proxies: tuple[PathService, ...] = ()
    """The services that only pass requests on, beginning with the listener."""
    applications: tuple[PathService, ...] = ()
    """The services at which requests end; those that use the database come first."""
    doubt: str = ""
    """Why there may be another application; empty if the whole path is known."""
    candidates: tuple[PathService, ...] = ()
    """The services that may be that other application."""
    unowned_addresses: tuple[str, ...] = ()
    """Where a process gets requests whose service is unknown."""


@runtime_checkable
class NamesService(Protocol):
    """A plugin for the service or the size of one unit or container."""

    def get_named_service(self) -> NamedService:
        """Return what its table names."""


@runtime_checkable
class ReadsRequestPath(Protocol):
    """A plugin for the facts of hosts that can follow requests."""

    async def read_request_path(
        self, node: str, ports: Collection[int], services: Sequence[NamedService]
    ) -> RequestPath:
        """Return the path from these ports; `services` are those of the node. Raises ShellError."""


@runtime_checkable
class ReadsApplicationStart(Protocol):
    """A plugin for the facts of hosts that can find out when the application of a server has started."""

    async def read_application_start(
        self, node: str, ports: Collection[int], services: Sequence[NamedService]
    ) -> ApplicationStart:
        """Return the oldest service that answers on these ports, and its start. Raises Refused or ShellError."""
