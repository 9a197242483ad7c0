"""The state of a lab: its files, front ends and nodes, and whether it is healthy."""

from pathlib import Path
from typing import Literal

import msgspec

from console.base.values.immutable import Immutable
from console.lab import control, processes, replica_set
from console.lab.error import LabError
from console.lab.layout import NODES, Layout, Role, list_initial_nodes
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
        state: NodeState = process.read_state()
        if state == "running" and node.name in partitioned:
            state = "partitioned"
        elif state == "running" and layout.get_fault_file(node).exists():
            state = FAULT_STATE_BY_ROLE[node.role]
        port = layout.ports.list_for_role(node.role)[0]
        nodes.append(NodeStatus(node.name, node.role, layout.get_address(node), port, process.pid, state))
    urls = tuple(f"http://{address}:{port}" for _, address, port in layout.list_frontends())
    cluster_file = layout.get_path("cluster.toml")
    return LabStatus(layout.name, layout.get_path(), cluster_file, urls, tuple(nodes), record.owner_pid)


def wait_until_healthy(name: str, state_dir: Path, timeout_s: float = 60.0) -> None:
    """Wait until all nodes run, the replica set has a Primary and secondaries, and all servers in pools are UP.

    A spare node may have joined, and a member may have left the replica set.

    Raises LabError if there is no such lab, or it is not healthy in time; the message contains the reason.
    """
    layout = load_record(name, state_dir).layout
    for _ in processes.yield_until_timeout(timeout_s, 0.1):
        if not (problem := _find_problem(name, state_dir, layout)):
            return
    raise LabError(f"Lab {name!r} is not healthy after {timeout_s:.0f} s: {problem}")


def _find_problem(name: str, state_dir: Path, layout: Layout) -> str | None:
    broken = [f"{node.name} is {node.state}" for node in status(name, state_dir).nodes if node.state != "running"]
    if broken:
        return f"{', '.join(broken)}; repair each node with `watchkeeper lab heal NODE`"
    states = replica_set.read_member_states(layout)
    if not replica_set.is_healthy(states):
        return f"states of the members: {', '.join(states)}" if states else "the replica set has no Primary"
    return None if are_pools_up(layout) else "not all application servers are UP on every load balancer"


def are_pools_up(layout: Layout) -> bool:
    """Return whether all listed servers pass their health check, with at least the initial three per backend."""
    initial = {(backend, app.name) for backend in ("app", "web") for app in list_initial_nodes("app")}
    try:
        for node in list_initial_nodes("balancer"):
            servers = control.read_servers(layout, node)
            if not initial <= {(row["# pxname"], row["svname"]) for row in servers}:
                return False
            if any((row["status"], row["check_status"]) != ("UP", "L7OK") for row in servers):
                return False
    except OSError:
        return False
    return True
