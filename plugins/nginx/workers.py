"""nginx's workers from before a reload, which finish the requests that they had accepted."""

from collections.abc import Sequence

from console.cluster.identity.address import split
from console.ports.protocols import OldWorkers, Shell
from plugins._shared.host.processes import ProcessesUnknown, count_connections, list_processes

from .process import WORKER

PROGRAM = "nginx|openresty|tengine"
"""Matches the name of its processes."""
DEFAULT_PORT = 80


async def read_old_workers(shell: Shell, master_pid: int, addresses: Sequence[str], deadline_s: float) -> OldWorkers:
    """The old workers, and their connections to these addresses. Raises ProcessesUnknown or ShellError."""
    processes = {process.pid: process for process in await list_processes(shell, PROGRAM, deadline_s)}
    if master_pid not in processes:
        raise ProcessesUnknown(f"process {master_pid} of nginx cannot be identified on its host")
    # After an upgrade of the executable, the old master is the parent of the new one.
    old_masters = {processes[master_pid].parent} & processes.keys()
    old = [
        process
        for process in processes.values()
        if process.title.startswith(WORKER)
        and (process.parent in old_masters or (process.parent == master_pid and process.title != WORKER))
    ]
    connections = await count_connections(shell, old, [_add_port(address) for address in addresses], deadline_s)
    return OldWorkers(process_ids=tuple(sorted(process.pid for process in old)), connections=connections)


def _add_port(address: str) -> str:
    return address if address.startswith("unix:") or split(address)[1] else f"{address}:{DEFAULT_PORT}"
