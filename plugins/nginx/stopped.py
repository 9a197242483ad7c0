"""Decides whether nginx is stopped when its PID file names no running master process."""

import asyncio
import re
from collections.abc import Sequence

from console.api import Health, Shell, ShellError
from plugins._shared.host.processes import ProcessesUnknown, find_values, list_processes, resolve_paths

from .process import PROGRAM, WORKER

MASTER = "nginx: master process"
DEFAULT_CONFIG = re.compile(r"--conf-path=(\S+)")


async def explain_missing_master(
    shell: Shell, program: Sequence[str], symptom: str, deadline_s: float
) -> tuple[Health, str]:
    """Health and reason: DOWN only if no process on the host can belong to this nginx."""
    try:
        async with asyncio.timeout(deadline_s):
            doubt = await _find_doubt(shell, program, deadline_s)
    except (ProcessesUnknown, ShellError) as problem:
        doubt = str(problem)
    except TimeoutError:
        doubt = f"no list of processes within {deadline_s:g} s"
    return (Health.UNKNOWN, f"{symptom}; {doubt}") if doubt else (Health.DOWN, f"nginx is not running: {symptom}")


async def _find_doubt(shell: Shell, program: Sequence[str], deadline_s: float) -> str:
    """Why nginx may be serving clients; empty if it is stopped."""
    build = await shell.run([*program, "-V"], timeout_s=deadline_s)
    if build.status:
        return f"{program[0]} cannot be run: check `host` and `program` in the cluster file"
    processes = await list_processes(shell, PROGRAM, deadline_s)
    masters = {process.pid: process for process in processes if process.title.startswith(MASTER)}
    for process in processes:
        if process.title.startswith(WORKER) and process.parent not in masters:
            return f"worker {process.pid} still runs without a master process: stop the workers, then start nginx"

    def find_config(arguments: Sequence[str]) -> str:
        paths = find_values(arguments, "-c") or DEFAULT_CONFIG.findall(build.stderr)
        return paths[-1] if paths else ""

    own = find_config(program)
    configs = {pid: find_config(master.title.split()) for pid, master in masters.items()}
    real = await resolve_paths(shell, [own, *configs.values()], deadline_s)
    for pid, config in configs.items():
        if own not in real or config not in real or real[own] == real[config] or "-c" not in program:
            return f"nginx runs as process {pid}: correct `pid_file` in the cluster file"
    return ""
