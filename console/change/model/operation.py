"""The interface of operations, and the one that changes nothing."""

from typing import Protocol, runtime_checkable

from console.cluster.base.immutable import Immutable
from console.ports.instances import PluginInstances


@runtime_checkable
class Op(Protocol):
    """One change, as data."""

    async def apply(self, reach: PluginInstances) -> None:
        """Send it. Raises Refused or Unclear."""
        ...

    def command(self, reach: PluginInstances) -> str:
        """The exact commands that would be sent, one per line."""
        ...


class Wait(Immutable):
    """Change nothing; the step is its proof."""

    async def apply(self, reach: PluginInstances) -> None:
        """Nothing."""

    def command(self, reach: PluginInstances) -> str:
        """Nothing is sent."""
        return ""
