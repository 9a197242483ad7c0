"""Causes failures of lab nodes, and repairs them."""

import signal
import time
from pathlib import Path

from console.lab import control, nodes, processes, replica_set
from console.lab.error import LabError
from console.lab.layout import Node, Role, get_lab_dir, list_initial_nodes
from console.lab.record import LabRecord


def kill(name: str, state_dir: Path, node: str) -> None:
    """Kill the node's service process with SIGKILL.

    Raises:
        LabError: there is no such lab or node.
    """
    with nodes.open_locked(get_lab_dir(name, state_dir), node) as (record, target):
        processes.send_signal(record.processes[target.name], signal.SIGKILL)
        _wait_for_state(record, target, "dead")


def pause(name: str, state_dir: Path, node: str) -> None:
    """Stop the node's service process with SIGSTOP: it keeps its connections and answers nothing.

    Raises:
        LabError: there is no such lab or node, or the node is dead.
    """
    with nodes.open_locked(get_lab_dir(name, state_dir), node) as (record, target):
        _require_alive(record, target)
        processes.send_signal(record.processes[target.name], signal.SIGSTOP)
        _wait_for_state(record, target, "paused")


def resume(name: str, state_dir: Path, node: str) -> None:
    """Resume a paused service process.

    Raises:
        LabError: there is no such lab or node, or the node is dead.
    """
    with nodes.open_locked(get_lab_dir(name, state_dir), node) as (record, target):
        _require_alive(record, target)
        processes.send_signal(record.processes[target.name], signal.SIGCONT)
        _wait_for_state(record, target, "running")


def partition(name: str, state_dir: Path, node: str) -> None:
    """Block all traffic to and from the node; see `console.lab.relay` for exceptions.

    Raises:
        LabError: there is no such lab or node.
    """
    with nodes.open_locked(get_lab_dir(name, state_dir), node) as (record, target):
        control.send_to_network(record.layout, "partition", target.name, record.processes[target.name].pid)


def fail(name: str, state_dir: Path, node: str) -> None:
    """Make an application server answer requests with status 500, while it passes its health check.

    Raises:
        LabError: there is no such lab or application server, or it is dead.
    """
    with nodes.open_locked(get_lab_dir(name, state_dir), node) as (record, target):
        _require_role(target, "app", "an application server")
        _require_alive(record, target)
        record.layout.get_fault_file(target).touch()


def lock(name: str, state_dir: Path, node: str) -> None:
    """Lock a member for a backup.

    Raises:
        LabError: there is no such lab or member, or it does not answer.
    """
    with nodes.open_locked(get_lab_dir(name, state_dir), node) as (record, target):
        _require_role(target, "member", "a member")
        _require_alive(record, target)
        replica_set.set_backup_lock(record.layout, target, locked=True)
        record.layout.get_fault_file(target).touch()


def close(name: str, state_dir: Path, node: str) -> None:
    """Disable the frontends of a load balancer: it refuses new connections.

    Raises:
        LabError: there is no such lab or load balancer, or it does not answer.
    """
    with nodes.open_locked(get_lab_dir(name, state_dir), node) as (record, target):
        _require_role(target, "balancer", "a load balancer")
        _require_alive(record, target)
        record.layout.get_fault_file(target).touch()
        control.set_frontends(record.layout, target, "disable")


def heal(name: str, state_dir: Path, node: str) -> None:
    """Repair the node: restart it if dead, resume it if paused, unblock its traffic, end any other fault.

    Raises:
        LabError: there is no such lab or node, or its process does not start.
    """
    with nodes.open_locked(get_lab_dir(name, state_dir), node) as (record, target):
        if processes.read_state(record.processes[target.name]) == "dead":
            nodes.start_service(record, target)
        processes.send_signal(record.processes[target.name], signal.SIGCONT)
        control.send_to_network(record.layout, "heal", target.name)
        _end_fault(record, target)
        nodes.wait_until_listening(record, target)


def _end_fault(record: LabRecord, node: Node) -> None:
    """Undo `fail`, `lock` or `close`."""
    fault_file = record.layout.get_fault_file(node)
    if not fault_file.exists():
        return
    if node.role == "member":
        replica_set.set_backup_lock(record.layout, node, locked=False)
    elif node.role == "balancer":
        control.set_frontends(record.layout, node, "enable")
    fault_file.unlink()


def _require_role(node: Node, role: Role, noun: str) -> None:
    if node.role != role:
        raise LabError(
            f"{node.name} is not {noun}; use one of {', '.join(other.name for other in list_initial_nodes(role))}"
        )


def _require_alive(record: LabRecord, node: Node) -> None:
    if processes.read_state(record.processes[node.name]) == "dead":
        raise LabError(f"{node.name} is dead; start it with `watchkeeper lab heal {node.name}`")


def _wait_for_state(record: LabRecord, node: Node, wanted: processes.ProcessState) -> None:
    deadline = time.monotonic() + 5
    while processes.read_state(record.processes[node.name]) != wanted:
        if time.monotonic() > deadline:
            raise LabError(f"{node.name} is not {wanted} after 5 s; see `watchkeeper lab status`")
        time.sleep(0.005)
