"""The files of the application on its servers."""

from collections.abc import Mapping
from typing import Protocol, runtime_checkable

from console.cluster.snapshot.installation import Installation
from console.ports.protocols.declaration import register_capability


@register_capability("application files", "health")
@runtime_checkable
class DescribesApplication(Protocol):
    """Knows which files of its application must be equal on all servers."""

    def get_application_defaults(self) -> Mapping[str, object]:
        """Return the defaults of the `[application]` table."""


class InstallationReader(Protocol):
    """Reads the files of one application server."""

    async def look(self) -> Installation:
        """Return what must be equal on all servers, without any content of a file. Never raises."""
