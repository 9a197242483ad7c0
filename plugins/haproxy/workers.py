"""HAProxy's workers from before a reload, whose sessions the stats socket does not report."""

from collections.abc import Awaitable, Callable, Sequence

from console.api import BalancerView, OldWorkers, Shell
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.processes import HostProcess, Processes, ProcessListError, count_connections

from .answers import ProcessInfo

PROCESS_PATTERN = "haproxy|hapee"
NO_SHELL_REASON = "its host has no shell in the cluster file"


async def read_current_worker(read_view: Callable[[], Awaitable[BalancerView]]) -> BalancerView:
    """The state of the worker that accepts clients; a closed frontend is confirmed by a second read.

    A connection from just before a reload is answered by the old worker, which reports its frontends as stopped.
    """
    view = await read_view()
    if any(frontend.closed for frontend in view.facts.frontends):
        return await read_view()
    return view


async def read_old_workers(
    shell: Shell | None, current: ProcessInfo, addresses: Sequence[str], deadline_s: float
) -> OldWorkers:
    """The old workers, and their connections to these addresses."""
    if shell is None:
        return OldWorkers(problem=NO_SHELL_REASON, reload_age_s=current.uptime_s)
    commands = CommandRunner(shell, deadline_s)
    try:
        old = select_old_workers(await commands.read_fact(Processes(PROCESS_PATTERN)), current.process_id)
        connections = await count_connections(commands, old, addresses)
    except ProcessListError as problem:
        return OldWorkers(problem=str(problem), reload_age_s=current.uptime_s)
    except ReadError as problem:
        return OldWorkers(problem=str(problem))  # the next read may succeed, so the whole grace period applies
    pids = tuple(sorted(process.pid for process in old))
    return OldWorkers(process_ids=pids, connections=connections, reload_age_s=current.uptime_s)


def select_old_workers(processes: Sequence[HostProcess], current_pid: int) -> list[HostProcess]:
    """The other workers of the same HAProxy, with or without a master process. Raises ProcessListError."""
    matches = [process for process in processes if process.namespace_pid == current_pid]
    if len(matches) != 1:
        raise ProcessListError(f"process {current_pid} of HAProxy cannot be identified on its host")
    [current] = matches
    masters = {process.parent_pid for process in processes} & {process.pid for process in processes}
    replaced = current.arguments[current.arguments.index("-sf") :] if "-sf" in current.arguments else ()

    def is_related(process: HostProcess) -> bool:
        if process.parent_pid == current.parent_pid and current.parent_pid in masters:
            return True
        # `-sf` may name only the last of several old processes, or their master.
        same_files = process.get_option_values("-f") == current.get_option_values("-f")
        is_named = str(process.namespace_pid) in replaced or str(process.parent_pid) in replaced
        return bool(replaced) and (same_files or is_named)

    return [p for p in processes if p is not current and p.pid not in masters and is_related(p)]
