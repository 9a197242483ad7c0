"""Causes failures of lab nodes, and repairs them.

Each function raises LabError if there is no such lab or node, or if the role or state of the node does not allow it.
"""

import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from console.base.system.files import write_atomically
from console.lab import control, files, nodes, processes, replica_set
from console.lab.error import LabError
from console.lab.layout import Node, Role, get_lab_dir, list_initial_nodes
from console.lab.record import LabRecord

SLOW_QUERY_START_TIMEOUT_S = 30.0
MISTYPED_LINE = "    balanse roundrobin\n"
NOUN_BY_ROLE = {"app": "an application server", "member": "a member", "balancer": "a load balancer"}


def kill(name: str, state_dir: Path, node: str) -> None:
    """Kill the node's service process with SIGKILL."""
    with nodes.lock_lab_for_node(get_lab_dir(name, state_dir), node) as (record, target):
        _signal_and_wait(record, target, signal.SIGKILL, "dead")


def pause(name: str, state_dir: Path, node: str) -> None:
    """Stop the node's service process with SIGSTOP: it keeps its connections and answers nothing."""
    with _lock_for_living_node(name, state_dir, node) as (record, target):
        _signal_and_wait(record, target, signal.SIGSTOP, "paused")


def resume(name: str, state_dir: Path, node: str) -> None:
    """Resume a paused service process."""
    with _lock_for_living_node(name, state_dir, node) as (record, target):
        _signal_and_wait(record, target, signal.SIGCONT, "running")


def partition(name: str, state_dir: Path, node: str) -> None:
    """Block all traffic to and from the node; see `console.lab.relay` for exceptions."""
    with nodes.lock_lab_for_node(get_lab_dir(name, state_dir), node) as (record, target):
        control.send_partition_command(record.layout, "partition", target.name, record.processes[target.name].pid)


def fail(name: str, state_dir: Path, node: str) -> None:
    """Cause a fault that no health check sees.

    An application server loses its settings, and answers requests with status 500. A load balancer gets a mistake in
    its file: it keeps working, but would not start again.
    """
    role: Role = "balancer" if nodes.find_node(node).role == "balancer" else "app"
    with _lock_for_living_node(name, state_dir, node, role) as (record, target):
        if role == "balancer":
            _set_mistyped_line(record, target, MISTYPED_LINE)
        else:
            record.layout.get_fault_file(target).touch()
            record.layout.get_settings_file(target).unlink(missing_ok=True)


def lock(name: str, state_dir: Path, node: str) -> None:
    """Lock a member for a backup."""
    with _lock_for_living_node(name, state_dir, node, "member") as (record, target):
        replica_set.set_backup_lock(record.layout, target, locked=True)
        record.layout.get_fault_file(target).touch()


def slow_query(name: str, state_dir: Path, node: str) -> None:
    """Start a query on a member that runs for ten minutes, unless one is running there already."""
    with _lock_for_living_node(name, state_dir, node, "member") as (record, target):
        layout = record.layout
        if replica_set.is_slow_query_running(layout, target):
            return
        replica_set.store_slow_query_documents(layout)
        job = _name_slow_client(target)
        argv = processes.make_python_argv("slow_client", layout.dir, node)
        record.processes[job] = processes.start(argv, layout.get_path(), job)
        record.save()
    for _ in processes.yield_until_timeout(SLOW_QUERY_START_TIMEOUT_S, 0.2):
        if replica_set.is_slow_query_running(layout, target):
            return
        if not record.processes[job].is_alive():
            break
    raise LabError(f"The slow query did not start on {node}; see {layout.get_path(f'{job}.log')}")


def close(name: str, state_dir: Path, node: str) -> None:
    """Disable the frontends of a load balancer: it refuses new connections."""
    with _lock_for_living_node(name, state_dir, node, "balancer") as (record, target):
        record.layout.get_fault_file(target).touch()
        control.set_frontends_enabled(record.layout, target, "disable")


def heal(name: str, state_dir: Path, node: str) -> None:
    """Repair the node: restart it if dead, resume it if paused, unblock its traffic, end any other fault."""
    with nodes.lock_lab_for_node(get_lab_dir(name, state_dir), node) as (record, target):
        if target.role == "balancer":
            _set_mistyped_line(record, target, "")
        if not record.processes[target.name].is_alive():
            nodes.start_service(record, target)
        record.processes[target.name].send_signal(signal.SIGCONT)
        control.send_partition_command(record.layout, "heal", target.name)
        _end_fault(record, target)
        nodes.wait_until_listening(record, target)


def _end_fault(record: LabRecord, node: Node) -> None:
    """End `slow_query`, `fail`, `lock` or `close`."""
    if slow_client := record.processes.get(_name_slow_client(node)):
        slow_client.terminate()  # mongod ends the query of a client that has gone
    fault_file = record.layout.get_fault_file(node)
    if not fault_file.exists():
        return
    if node.role == "member":
        replica_set.set_backup_lock(record.layout, node, locked=False)
    elif node.role == "balancer":
        control.set_frontends_enabled(record.layout, node, "enable")
    else:
        files.write_application_settings(record.layout, node)
    fault_file.unlink()


def _set_mistyped_line(record: LabRecord, balancer: Node, line: str) -> None:
    """Put this line at the end of a load balancer's file, in place of an earlier MISTYPED_LINE.

    The rest of the file stays as it is, because actions may have changed it.
    """
    path = record.layout.get_path(f"{balancer.name}.cfg")
    text = path.read_text("utf-8")
    if (changed := text.replace(MISTYPED_LINE, "") + line) != text:
        write_atomically(path, changed)


def _name_slow_client(node: Node) -> str:
    return f"slow-query-{node.name}"


@contextmanager
def _lock_for_living_node(
    name: str, state_dir: Path, node: str, role: Role | None = None
) -> Iterator[tuple[LabRecord, Node]]:
    with nodes.lock_lab_for_node(get_lab_dir(name, state_dir), node) as (record, target):
        if role and target.role != role:
            others = ", ".join(other.name for other in list_initial_nodes(role))
            raise LabError(f"{node} is not {NOUN_BY_ROLE[role]}; use one of {others}")
        if not record.processes[node].is_alive():
            raise LabError(f"{node} is dead; start it with `watchkeeper lab heal {node}`")
        yield record, target


def _signal_and_wait(record: LabRecord, node: Node, number: signal.Signals, state: processes.ProcessState) -> None:
    record.processes[node.name].send_signal(number)
    if not processes.wait_for_state([record.processes[node.name]], state, 5):
        raise LabError(f"{node.name} is not {state} after 5 s; see `watchkeeper lab status`")
