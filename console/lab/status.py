"""The state of a lab: its files, front ends and nodes."""

from pathlib import Path
from typing import Literal

import msgspec

from console.cluster.base.immutable import Immutable
from console.lab import control, processes
from console.lab.error import LabError
from console.lab.layout import NODES, Role
from console.lab.record import LabRecord, load_record

NodeState = Literal["running", "paused", "partitioned", "dead", "failing", "locked", "closed"]
FAULT_STATE_BY_ROLE: dict[Role, NodeState] = {"app": "failing", "member": "locked", "balancer": "closed"}


class NodeStatus(Immutable):
    """One node of the lab: its public address, and the state of its service process."""

    name: str
    role: Role
    address: str
    port: int
    pid: int
    state: NodeState


class LabStatus(Immutable):
    """One lab: its directory, its cluster file, the balancers' front ends and every node."""

    name: str
    dir: Path
    cluster_file: Path
    urls: tuple[str, ...]
    nodes: tuple[NodeStatus, ...]
    owner_pid: int | None

    def to_json(self) -> dict[str, object]:
        """Return what `watchkeeper lab status --json` prints."""
        return {
            "name": self.name,
            "dir": str(self.dir),
            "cluster_file": str(self.cluster_file),
            "urls": list(self.urls),
            "nodes": [msgspec.to_builtins(node) for node in self.nodes],
        }


def status(name: str, state_dir: Path) -> LabStatus:
    """Return the state of a lab. Raises LabError if it does not exist, is still starting, or does not answer."""
    record = load_record(name, state_dir)
    if not record.ready:
        raise LabError(
            f"Lab {name!r} is starting, or its start was interrupted. "
            "Finish it with `watchkeeper lab up`, or remove it with `watchkeeper lab down`"
        )
    return read_status(record)


def read_status(record: LabRecord) -> LabStatus:
    """Return the state of the lab in this record. Raises LabError if its hosts process does not answer."""
    layout = record.layout
    partitioned = control.send_partition_command(layout, "list")
    nodes = []
    for node in NODES:
        process = record.processes[node.name]
        state: NodeState = processes.read_state(process)
        if state == "running" and node.name in partitioned:
            state = "partitioned"
        elif state == "running" and layout.get_fault_file(node).exists():
            state = FAULT_STATE_BY_ROLE[node.role]
        port = layout.ports.list_for_role(node.role)[0]
        nodes.append(NodeStatus(node.name, node.role, layout.get_address(node), port, process.pid, state))
    urls = tuple(f"http://{address}:{port}" for _, address, port in layout.list_frontends())
    cluster_file = layout.get_path("cluster.toml")
    return LabStatus(layout.name, layout.get_path(), cluster_file, urls, tuple(nodes), record.owner_pid)
