"""HAProxy's workers from before a reload, whose sessions the stats socket does not report."""

from collections.abc import Sequence

from console.api import OldWorkers, Shell, ShellError
from plugins._shared.host.processes import HostProcess, ProcessesUnknown, count_connections, find_values, list_processes

from .answers import Process

PROGRAM = "haproxy|hapee"
"""Matches the name of its processes."""
NO_SHELL = "its host has no shell in the cluster file"


async def read_old_workers(
    shell: Shell | None, current: Process, addresses: Sequence[str], deadline_s: float
) -> OldWorkers:
    """The old workers, and their connections to these addresses."""
    if shell is None:
        return OldWorkers(problem=NO_SHELL, reloaded_s=current.uptime_s)
    try:
        old = select_old_workers(await list_processes(shell, PROGRAM, deadline_s), current.process_id)
        connections = await count_connections(shell, old, addresses, deadline_s)
    except ProcessesUnknown as problem:
        return OldWorkers(problem=str(problem), reloaded_s=current.uptime_s)
    except ShellError as problem:
        return OldWorkers(problem=str(problem))  # the next read may succeed, so the whole grace period applies
    pids = tuple(sorted(process.pid for process in old))
    return OldWorkers(process_ids=pids, connections=connections, reloaded_s=current.uptime_s)


def select_old_workers(processes: Sequence[HostProcess], current_pid: int) -> list[HostProcess]:
    """The other workers of the same HAProxy, with or without a master process. Raises ProcessesUnknown."""
    matches = [process for process in processes if process.own_pid == current_pid]
    if len(matches) != 1:
        raise ProcessesUnknown(f"process {current_pid} of HAProxy cannot be identified on its host")
    [current] = matches
    masters = {process.parent for process in processes} & {process.pid for process in processes}
    replaced = current.arguments[current.arguments.index("-sf") :] if "-sf" in current.arguments else ()

    def is_related(process: HostProcess) -> bool:
        if process.parent == current.parent and current.parent in masters:
            return True
        # `-sf` may name only the last of several old processes, or their master.
        same_files = find_values(process.arguments, "-f") == find_values(current.arguments, "-f")
        return bool(replaced) and (same_files or str(process.own_pid) in replaced or str(process.parent) in replaced)

    return [p for p in processes if p is not current and p.pid not in masters and is_related(p)]
