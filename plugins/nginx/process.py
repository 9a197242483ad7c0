"""nginx's processes on a host: the master, its workers, and those from before a reload."""

from collections.abc import Sequence

from console.api import MALFORMED, Immutable, OldWorkers, Reason, parse_digits, split
from plugins._shared.host.hidden_processes import HIDDEN_PROCESSES_FIX, HIDDEN_PROCESSES_REASON, AreProcessesHidden
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.processes import Processes, ProcessListError, count_connections

from .upstreams import DEFAULT_PORT

TICKS_PER_S = 100
"""Clock ticks per second in /proc: the same on every Linux machine."""
WORKER_PROCESS_TITLE = "nginx: worker process"
"""The title of a worker that accepts requests; later it is `worker process is shutting down`."""
CLOCK_TOLERANCE_S = 2.0
"""The boot time in /proc is in whole seconds: a file that was changed this soon after a start counts as loaded."""
PROCESS_PATTERN = "nginx|openresty|tengine"


class NotRunningError(ProcessListError):
    """The PID file names no running process."""


class NginxProcesses(Immutable):
    """The master and the workers of one nginx."""

    master_pid: int
    uptime_s: int
    worker_pids: frozenset[int]
    """Only the workers that accept requests."""
    config_loaded_at_s: float
    """When the oldest of these workers started, by the host's wall clock."""
    worker_uptime_s: int = 0
    """For how long the oldest of these workers has run."""


async def read_processes(commands: CommandRunner, pid_file: str) -> NginxProcesses:
    """The running processes. Raises NotRunningError, ProcessListError or ReadError."""
    pid_output = await commands.run(["cat", "--", pid_file])
    master = parse_digits(pid_output.stdout.strip())
    if master is None:
        raise NotRunningError(f"no process ID in {pid_file}")
    children = await commands.run(["cat", f"/proc/{master}/task/{master}/children"])
    if children.status:
        if await commands.read_fact(AreProcessesHidden()):
            raise ProcessListError(Reason(HIDDEN_PROCESSES_REASON, fix=HIDDEN_PROCESSES_FIX, separator=": "))
        raise NotRunningError(f"{pid_file} names process {master}, which was not found")
    pids = [pid for field in children.stdout.split() if (pid := parse_digits(field)) is not None]
    paths = [f"/proc/{pid}/{file}" for pid in (master, *pids) for file in ("stat", "cmdline")]
    output = await commands.run(["grep", "-aH", "", "/proc/uptime", "/proc/stat", *paths])
    lines: dict[str, list[str]] = {}
    for line in output.stdout.splitlines():
        path, _, text = line.partition(":")
        lines.setdefault(path, []).append(text)
    return _parse_processes(master, pids, lines)


def _parse_processes(master: int, pids: Sequence[int], lines: dict[str, list[str]]) -> NginxProcesses:
    try:
        up_s = float(lines["/proc/uptime"][0].split()[0])
        [booted_s] = (float(line.split()[1]) for line in lines["/proc/stat"] if line.startswith("btime "))
        # A worker may end while /proc is read.
        starts_s = {pid: _parse_start_s(stat[0]) for pid in (master, *pids) if (stat := lines.get(f"/proc/{pid}/stat"))}
        uptime_s = int(up_s - starts_s[master])
    except MALFORMED as problem:
        raise ProcessListError(f"unexpected content of /proc: a value is missing or invalid ({problem})") from None
    workers = {pid for pid in pids if pid in starts_s and _get_title(lines, pid) == WORKER_PROCESS_TITLE}
    if not workers:
        # With another title, the master is a zombie, or its ID was reused.
        error = ProcessListError if _get_title(lines, master).startswith("nginx") else NotRunningError
        raise error(f"no worker of process {master} accepts requests")
    loaded_s = min(starts_s[pid] for pid in workers)
    return NginxProcesses(master, uptime_s, frozenset(workers), booted_s + loaded_s, int(up_s - loaded_s))


def _get_title(lines: dict[str, list[str]], pid: int) -> str:
    return lines.get(f"/proc/{pid}/cmdline", [""])[0].rstrip("\0 ")


def _parse_start_s(stat: str) -> float:
    """Return the seconds after the boot at which a process has started. Its name may contain blanks and brackets."""
    return int(stat.rpartition(")")[2].split()[19]) / TICKS_PER_S


async def read_old_workers(commands: CommandRunner, master_pid: int, addresses: Sequence[str]) -> OldWorkers:
    """The old workers, and their connections to these addresses. Raises ReadError."""
    processes = {process.pid: process for process in await commands.read_fact(Processes(PROCESS_PATTERN))}
    if master_pid not in processes:
        raise ProcessListError(f"process {master_pid} of nginx cannot be identified on its host")
    # After an upgrade of the executable, the old master is the parent of the new one.
    old_masters = {processes[master_pid].parent_pid} & processes.keys()
    old = [
        process
        for process in processes.values()
        if process.title.startswith(WORKER_PROCESS_TITLE)
        and (
            process.parent_pid in old_masters
            or (process.parent_pid == master_pid and process.title != WORKER_PROCESS_TITLE)
        )
    ]
    connections = await count_connections(commands, old, [add_port(address) for address in addresses])
    return OldWorkers(process_ids=tuple(sorted(process.pid for process in old)), connections=connections)


def add_port(address: str) -> str:
    return address if address.startswith("unix:") or split(address)[1] else f"{address}:{DEFAULT_PORT}"
