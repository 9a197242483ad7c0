"""Changes of a node: stop or start its service, change its size."""

from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Size
from console.ports.instances import PluginInstances
from console.ports.protocols import Verb


class TurnService(Immutable):
    """Start or stop the service of a node."""

    node: str
    verb: Verb

    async def apply(self, reach: PluginInstances) -> None:
        """Returns when the service manager confirms the new state."""
        await reach.service(self.node).turn(self.verb)

    def command(self, reach: PluginInstances) -> str:
        """The command as it runs on the node."""
        return f"{self.node}: {reach.service(self.node).command(self.verb)}"


class Resize(Immutable):
    """Change the size of a node; values that are None stay unchanged."""

    node: str
    size: Size

    async def apply(self, reach: PluginInstances) -> None:
        """Send the command; the proof reads the new size inside the node."""
        await reach.size(self.node).resize(self.size)

    def command(self, reach: PluginInstances) -> str:
        """The command as it runs on the node or on its host."""
        return f"{self.node}: {reach.size(self.node).resize_command(self.size)}"
