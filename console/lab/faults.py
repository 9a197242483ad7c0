"""Causes failures of lab nodes, and repairs them."""

import signal
import time
from pathlib import Path

from console.lab import control, nodes, processes, replica_set
from console.lab.error import LabError
from console.lab.layout import Node, Role, directory, of_role
from console.lab.record import Record


def kill(name: str, state_dir: Path, node: str) -> None:
    """Kill the node's service process with SIGKILL.

    Raises:
        LabError: there is no such lab or node.
    """
    with nodes.opened(directory(name, state_dir), node) as (record, found):
        processes.send(record.processes[found.name], signal.SIGKILL)
        _until_life(record, found, "dead")


def pause(name: str, state_dir: Path, node: str) -> None:
    """Stop the node's service process with SIGSTOP: it keeps its connections and answers nothing.

    Raises:
        LabError: there is no such lab or node, or the node is dead.
    """
    with nodes.opened(directory(name, state_dir), node) as (record, found):
        _must_live(record, found)
        processes.send(record.processes[found.name], signal.SIGSTOP)
        _until_life(record, found, "paused")


def resume(name: str, state_dir: Path, node: str) -> None:
    """Resume a paused service process.

    Raises:
        LabError: there is no such lab or node, or the node is dead.
    """
    with nodes.opened(directory(name, state_dir), node) as (record, found):
        _must_live(record, found)
        processes.send(record.processes[found.name], signal.SIGCONT)
        _until_life(record, found, "running")


def partition(name: str, state_dir: Path, node: str) -> None:
    """Block all traffic to and from the node; see `console.lab.relay` for exceptions.

    Raises:
        LabError: there is no such lab or node.
    """
    with nodes.opened(directory(name, state_dir), node) as (record, found):
        control.ask(record.layout, "partition", found.name, record.processes[found.name].pid)


def fail(name: str, state_dir: Path, node: str) -> None:
    """Make an application server answer requests with status 500, while it passes its health check.

    Raises:
        LabError: there is no such lab or application server, or it is dead.
    """
    with nodes.opened(directory(name, state_dir), node) as (record, found):
        _require_role(found, "app", "an application server")
        _must_live(record, found)
        record.layout.fault_file(found).touch()


def lock(name: str, state_dir: Path, node: str) -> None:
    """Lock a member for a backup.

    Raises:
        LabError: there is no such lab or member, or it does not answer.
    """
    with nodes.opened(directory(name, state_dir), node) as (record, found):
        _require_role(found, "member", "a member")
        _must_live(record, found)
        replica_set.set_backup_lock(record.layout, found, locked=True)
        record.layout.fault_file(found).touch()


def close(name: str, state_dir: Path, node: str) -> None:
    """Disable the frontends of a load balancer: it refuses new connections.

    Raises:
        LabError: there is no such lab or load balancer, or it does not answer.
    """
    with nodes.opened(directory(name, state_dir), node) as (record, found):
        _require_role(found, "balancer", "a load balancer")
        _must_live(record, found)
        record.layout.fault_file(found).touch()
        control.set_frontends(record.layout, found, "disable")


def heal(name: str, state_dir: Path, node: str) -> None:
    """Repair the node: restart it if dead, resume it if paused, unblock its traffic, end any other fault.

    Raises:
        LabError: there is no such lab or node, or its process does not start.
    """
    with nodes.opened(directory(name, state_dir), node) as (record, found):
        if processes.life(record.processes[found.name]) == "dead":
            nodes.begin(record, found)
        processes.send(record.processes[found.name], signal.SIGCONT)
        control.ask(record.layout, "heal", found.name)
        _end_fault(record, found)
        nodes.await_listening(record, found)


def _end_fault(record: Record, node: Node) -> None:
    """Undo `fail`, `lock` or `close`."""
    fault_file = record.layout.fault_file(node)
    if not fault_file.exists():
        return
    if node.role == "member":
        replica_set.set_backup_lock(record.layout, node, locked=False)
    elif node.role == "balancer":
        control.set_frontends(record.layout, node, "enable")
    fault_file.unlink()


def _require_role(node: Node, role: Role, noun: str) -> None:
    if node.role != role:
        raise LabError(f"{node.name} is not {noun}; use one of {', '.join(other.name for other in of_role(role))}")


def _must_live(record: Record, node: Node) -> None:
    if processes.life(record.processes[node.name]) == "dead":
        raise LabError(f"{node.name} is dead; start it with `watchkeeper lab heal {node.name}`")


def _until_life(record: Record, node: Node, wanted: processes.Life) -> None:
    deadline = time.monotonic() + 5
    while processes.life(record.processes[node.name]) != wanted:
        if time.monotonic() > deadline:
            raise LabError(f"{node.name} is not {wanted} after 5 s; see `watchkeeper lab status`")
        time.sleep(0.005)
