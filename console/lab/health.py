"""Checks whether a lab is healthy: all nodes running, the replica set complete, all servers UP."""

from collections.abc import Iterator
from pathlib import Path

from console.lab import control, processes, replica_set
from console.lab.error import LabError
from console.lab.layout import Layout, Node, list_initial_nodes
from console.lab.record import load_record
from console.lab.status import status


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


def _find_problem(name: str, state_dir: Path, layout: Layout) -> str:
    broken = [f"{node.name} is {node.state}" for node in status(name, state_dir).nodes if node.state != "running"]
    if broken:
        return f"{', '.join(broken)}; repair each node with `watchkeeper lab heal NODE`"
    states = replica_set.read_member_states(layout)
    if not replica_set.is_healthy(states):
        return f"states of the members: {', '.join(states)}" if states else "the replica set has no Primary"
    return "" if are_pools_up(layout) else "not all application servers are UP on every load balancer"


def are_pools_up(layout: Layout) -> bool:
    """Return whether all listed servers pass their health check, with at least the initial three per backend."""
    initial = {(backend, app.name) for backend in ("app", "web") for app in list_initial_nodes("app")}
    try:
        for node in list_initial_nodes("balancer"):
            servers = list(_read_servers(layout, node))
            if not initial <= {(row["# pxname"], row["svname"]) for row in servers}:
                return False
            if any((row["status"], row["check_status"]) != ("UP", "L7OK") for row in servers):
                return False
    except OSError:
        return False
    return True


def _read_servers(layout: Layout, node: Node) -> Iterator[dict[str, str]]:
    rows = [row.split(",") for row in control.send_to_haproxy(layout, node, "show stat -1 4 -1").splitlines()]
    return (dict(zip(rows[0], row, strict=False)) for row in rows[1:] if len(row) > 1)
