"""The two steps that stop and start the service of a node."""

from typing import Any

from console.change.operations.nodes.operations import StartOrStopService
from console.change.operations.nodes.proofs import HasServiceState, ProcessesEnded
from console.change.values.plan import Step
from console.change.values.proof import Proof
from console.cluster.snapshot import Node, ServiceState

MIN_STOP_TIMEOUT_S = 60.0
"""The shortest time limit for a clean stop, in which mongod writes and closes its files."""
START_TIMEOUT_S = 90.0
"""The time limit for a start, until the node is in service again."""


def make_stop_step(node: Node, precondition: Proof | None, availability: Proof) -> Step:
    """Return the step that stops the service. Its rollback starts it, and waits for its `availability`."""
    is_application = "app" in node.roles and node.service_parts
    return Step(
        description=f"stop {node.describe_service()}",
        op=StartOrStopService(node.name, "stop"),
        precondition=precondition,
        proof=ProcessesEnded(node.name) if is_application else HasServiceState(node.name, ServiceState.STOPPED),
        undo=StartOrStopService(node.name, "start"),
        undo_note=f"start {node.describe_service()}",
        undo_failure_stops_rollback=True,
        undo_proof=availability,
        timeout_s=max(MIN_STOP_TIMEOUT_S, node.stop_timeout_s or 0.0),
    )


def make_start_step(node: Node, proof: Proof, timeout_s: float = START_TIMEOUT_S, **fields: Any) -> Step:
    """Return the step that starts the service, with further fields of `Step`. Its rollback stops it."""
    name = node.name
    return Step(
        description=f"start {node.describe_service()}",
        op=StartOrStopService(name, "start"),
        proof=proof,
        undo=StartOrStopService(name, "stop"),
        undo_note=f"stop {node.describe_service()}",
        undo_proof=HasServiceState(name, ServiceState.STOPPED),
        timeout_s=timeout_s,
        **fields,
    )
