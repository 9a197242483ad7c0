"""Follows the service that a step or a rollback has started, and shows its log if the start fails."""

from console.change.engine.live_cluster import LiveCluster
from console.change.engine.run import Run
from console.change.engine.sender import SendResult
from console.change.operations.nodes.failed_start import ServiceExitDetector, read_log_tail
from console.change.operations.nodes.node_state import is_down, list_running_peers
from console.change.values.events import EventKind
from console.change.values.operation import Operation
from console.cluster.snapshot import Node, ServiceState


class StartWatch:
    """Watches the services that one run starts, to notice one that exits."""

    def __init__(self, run: Run, cluster: LiveCluster) -> None:
        self.exits: ServiceExitDetector | None = None
        """Follows the service that this run has started, until the run stops it."""
        self.down_before: Node | None = None
        """The target as it was before the first step, if its service was started but did not work."""
        self._run = run
        self._cluster = cluster

    def note_step(self, number: int) -> None:
        """Note at the first step whether the target runs but does not work, in `down_before`.

        A load balancer is never noted: its rollback always waits, because it may return an address to it.
        """
        if number > 1:
            return
        snapshot = self._cluster.poller.observe()
        node = snapshot.find_node(self._run.plan.target)
        if node is None or "balancer" in node.roles:
            return
        is_started = node.is_in_restart_loop or node.service_state is not ServiceState.STOPPED
        if is_started and all(
            is_down(snapshot, each.name) for each in (node, *list_running_peers(snapshot, node.name))
        ):
            self.down_before = node

    async def note_answer(self, number: int, op: Operation, answer: SendResult) -> None:
        """Begin to watch for an exit of a service that was just started; if the start has failed, show its log."""
        if op.stopped_service:
            self.exits = None
        elif op.watched_service:
            self.exits = ServiceExitDetector(op.watched_service, confirmed=answer.accepted)
            if answer.refused:
                await self.show_log(number)

    async def show_log(self, number: int) -> None:
        for line in await read_log_tail(self._cluster.plugins, self._run.plan.target, self._cluster.secrets):
            await self._run.emit(EventKind.STEP_STARTED, number, line)
