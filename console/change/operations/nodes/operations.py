"""Changes of a node: stop or start its service, change its size."""

from functools import reduce

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.change.values.operation import Operation
from console.cluster.prediction import simulate_node_started, simulate_node_stopped
from console.cluster.snapshot import Size, Snapshot
from console.cluster.snapshot.services import list_service_nodes
from console.ports.protocols import Verb
from console.watch.instances.plugin_instances import PluginInstances


class StartOrStopService(Immutable, Operation, tag="TurnService"):
    """Start or stop the service of a node."""

    causes_election = False
    node: str
    verb: Verb

    @property
    def started_service(self) -> str | None:
        return self.node if self.verb == "start" else None

    @property
    def stopped_service(self) -> str | None:
        return self.node if self.verb == "stop" else None

    async def apply(self, plugins: PluginInstances) -> None:
        """Start or stop the service, and return when the service manager confirms the new state."""
        await plugins.get_service(self.node).turn(self.verb)

    def format_command(self, plugins: PluginInstances) -> str:
        return f"{self.node}: {plugins.get_service(self.node).command(self.verb)}"

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        simulate = simulate_node_started if self.verb == "start" else simulate_node_stopped
        return reduce(simulate, list_service_nodes(snapshot.nodes, self.node), snapshot)


class Resize(Immutable, Operation, tag="Resize"):
    """Change the size of a node; values that are None stay unchanged."""

    causes_election = False
    changes_size = True
    node: str
    size: Size

    @property
    def used_machine(self) -> str | None:
        return self.node

    async def apply(self, plugins: PluginInstances) -> None:
        """Send the command; the proof reads the new size inside the node."""
        await plugins.get_size_plugin(self.node).resize(self.size)

    def format_command(self, plugins: PluginInstances) -> str:
        return f"{self.node}: {plugins.get_size_plugin(self.node).resize_command(self.size)}"

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        nodes = (
            replace(node, size=replace(node.size or Size(), **self.size.known)) if node.name == self.node else node
            for node in snapshot.nodes
        )
        return replace(snapshot, nodes=tuple(nodes))
