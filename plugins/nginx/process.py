"""nginx's processes on a host: the master, its workers, and those from before a reload."""

import asyncio
import time
from collections.abc import Sequence

from console.api import MALFORMED, Completed, Immutable, OldWorkers, Shell, parse_digits, split
from plugins._shared.host.processes import ProcessesUnknown, count_connections, list_processes

from .upstreams import DEFAULT_PORT

TICKS_S = 100
"""Clock ticks per second in /proc: the same on every Linux machine."""
WORKER = "nginx: worker process"
"""The title of a worker that accepts requests; later it is `worker process is shutting down`."""
SLACK_S = 2.0
"""The boot time in /proc is in whole seconds: a file that was changed this soon after a start counts as loaded."""
PROGRAM = "nginx|openresty|tengine"
"""Matches the name of its processes."""


class NotSeen(Exception):
    """The processes could not be read; the message says why."""


class NotRunning(Exception):
    """The PID file names no running process."""


class Running(Immutable):
    """One nginx."""

    master: int
    uptime_s: int
    workers: frozenset[int]
    """Those that accept requests."""
    since_s: float
    """When the oldest of them started, by the host's wall clock."""


async def running(shell: Shell, pid_file: str, deadline_s: float) -> Running:
    """The running processes. Raises NotSeen, NotRunning or ShellError."""

    async def run(*argv: str) -> Completed:
        return await shell.run(argv, timeout_s=deadline_s)

    printed = await run("cat", "--", pid_file)
    master = parse_digits(printed.stdout.strip())
    if master is None:
        raise NotRunning(f"no process ID in {pid_file}")
    children = await run("cat", f"/proc/{master}/task/{master}/children")
    if children.status:
        raise NotRunning(f"{pid_file} names process {master}, which was not found")
    pids = [pid for word in children.stdout.split() if (pid := parse_digits(word)) is not None]
    about = [f"/proc/{pid}/{file}" for pid in (master, *pids) for file in ("stat", "cmdline")]
    seen = await run("grep", "-aH", "", "/proc/uptime", "/proc/stat", *about)
    lines: dict[str, list[str]] = {}
    for line in seen.stdout.splitlines():
        path, _, text = line.partition(":")
        lines.setdefault(path, []).append(text)
    return _running(master, pids, lines)


def _running(master: int, pids: Sequence[int], lines: dict[str, list[str]]) -> Running:
    try:
        up_s = float(lines["/proc/uptime"][0].split()[0])
        [booted_s] = (float(line.split()[1]) for line in lines["/proc/stat"] if line.startswith("btime "))
        starts_s = {pid: _started_s(lines[f"/proc/{pid}/stat"][0]) for pid in (master, *pids) if _runs(lines, pid)}
        uptime_s = int(up_s - starts_s[master])
    except MALFORMED as problem:
        raise NotSeen(f"unexpected content of /proc: a value is missing or invalid ({problem})") from None
    workers = {pid for pid in pids if pid in starts_s and _title(lines, pid) == WORKER}
    if not workers:
        error = NotSeen if _title(lines, master).startswith("nginx") else NotRunning  # a zombie, or a reused ID
        raise error(f"no worker of process {master} accepts requests")
    return Running(master, uptime_s, frozenset(workers), booted_s + min(starts_s[pid] for pid in workers))


def _runs(lines: dict[str, list[str]], pid: int) -> bool:
    """A worker may end while /proc is read."""
    return f"/proc/{pid}/stat" in lines


def _title(lines: dict[str, list[str]], pid: int) -> str:
    return lines.get(f"/proc/{pid}/cmdline", [""])[0].rstrip("\0 ")


def _started_s(stat: str) -> float:
    """Seconds after boot; the name before the fields may contain blanks and brackets."""
    return int(stat.rpartition(")")[2].split()[19]) / TICKS_S


async def replaced(shell: Shell, pid_file: str, before: frozenset[int], within_s: float, deadline_s: float) -> bool:
    """Whether new workers have replaced all of these."""
    until_s = time.monotonic() + within_s
    while time.monotonic() < until_s:
        try:
            workers = (await running(shell, pid_file, deadline_s)).workers
        except (NotSeen, NotRunning):
            workers = frozenset[int]()
        if workers and not workers & before:
            return True
        await asyncio.sleep(0.1)
    return False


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
