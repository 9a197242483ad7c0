"""nginx's processes on a host: the master, and the workers that accept requests."""

import asyncio
import time
from collections.abc import Sequence

from console.cluster.base.immutable import Immutable
from console.cluster.text import whole
from console.ports.protocols import MALFORMED, Completed, Shell

TICKS_S = 100
"""Clock ticks per second in /proc: the same on every Linux machine."""
WORKER = "nginx: worker process"
"""The title of a worker that accepts requests; later it is `worker process is shutting down`."""
SLACK_S = 2.0
"""The boot time in /proc is in whole seconds: a file that was changed this soon after a start counts as loaded."""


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
    master = whole(printed.stdout.strip())
    if master is None:
        raise NotRunning(f"no process ID in {pid_file}")
    children = await run("cat", f"/proc/{master}/task/{master}/children")
    if children.status:
        raise NotRunning(f"{pid_file} names process {master}, which was not found")
    pids = [pid for word in children.stdout.split() if (pid := whole(word)) is not None]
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
        raise NotSeen(f"unexpected content of /proc: {problem!r}") from None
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
