"""Changes of a node: stop or start its service, change its size."""

from msgspec.structs import replace

from console.change.model.operation import Op
from console.cluster.analysis.assumptions import with_started, with_stopped
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Size, Snapshot
from console.ports.instances import PluginInstances
from console.ports.protocols import Verb


class TurnService(Immutable, Op, tag="TurnService"):
    """Start or stop the service of a node."""

    causes_election = False
    node: str
    verb: Verb

    async def apply(self, reach: PluginInstances) -> None:
        """Returns when the service manager confirms the new state."""
        await reach.service(self.node).turn(self.verb)

    def command(self, reach: PluginInstances) -> str:
        return f"{self.node}: {reach.service(self.node).command(self.verb)}"

    def predict(self, snapshot: Snapshot) -> Snapshot:
        return (with_started if self.verb == "start" else with_stopped)(snapshot, self.node)


class Resize(Immutable, Op, tag="Resize"):
    """Change the size of a node; values that are None stay unchanged."""

    causes_election = False
    node: str
    size: Size

    async def apply(self, reach: PluginInstances) -> None:
        """Send the command; the proof reads the new size inside the node."""
        await reach.size(self.node).resize(self.size)

    def command(self, reach: PluginInstances) -> str:
        return f"{self.node}: {reach.size(self.node).resize_command(self.size)}"

    def predict(self, snapshot: Snapshot) -> Snapshot:
        nodes = (
            replace(node, size=replace(node.size or Size(), **self.size.known)) if node.name == self.node else node
            for node in snapshot.nodes
        )
        return replace(snapshot, nodes=tuple(nodes))
