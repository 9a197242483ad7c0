"""Decides whether nginx is stopped when its PID file names no running master process."""

import asyncio
import re
from collections.abc import Sequence

from console.api import Health, Reason
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.processes import Processes, find_option_values, resolve_paths
from plugins.nginx.process import PROCESS_PATTERN, WORKER_PROCESS_TITLE

MASTER_PROCESS_TITLE = "nginx: master process"
CONF_PATH_PATTERN = re.compile(r"--conf-path=(\S+)")


async def explain_missing_master(
    commands: CommandRunner, program: Sequence[str], symptom: Reason, deadline_s: float
) -> tuple[Health, Reason]:
    """Health and reason: DOWN only if no process on the host can belong to this nginx."""
    try:
        async with asyncio.timeout(deadline_s):
            doubt = await _check_stopped(commands, program)
    except ReadError as problem:
        return Health.UNKNOWN, Reason(f"{symptom}; {problem}", problem.reason.code)
    except TimeoutError:
        doubt = f"no list of processes within {deadline_s:g} s"
    if doubt:
        return Health.UNKNOWN, Reason(f"{symptom}; {doubt}", symptom.code)
    return Health.DOWN, Reason(f"nginx is not running: {symptom}", symptom.code)


async def _check_stopped(commands: CommandRunner, program: Sequence[str]) -> str | None:
    """Why nginx may be serving clients; None if it is stopped."""
    build = await commands.run([*program, "-V"])
    if build.status:
        return f"{program[0]} cannot be run: check `host` and `program` in the cluster file"
    processes = await commands.read_fact(Processes(PROCESS_PATTERN))
    masters = {process.pid: process for process in processes if process.title.startswith(MASTER_PROCESS_TITLE)}
    for process in processes:
        if process.title.startswith(WORKER_PROCESS_TITLE) and process.parent_pid not in masters:
            return f"worker {process.pid} still runs without a master process: stop the workers, then start nginx"

    def find_config(arguments: Sequence[str]) -> str:
        paths = find_option_values(arguments, "-c") or CONF_PATH_PATTERN.findall(build.stderr)
        return paths[-1] if paths else ""

    own = find_config(program)
    configs = {pid: find_config(master.title.split()) for pid, master in masters.items()}
    resolved = await resolve_paths(commands, [own, *configs.values()])
    # A master is another nginx only if `program` names a different file, as in `nginx -c /etc/nginx/second.conf`.
    for pid, config in configs.items():
        if own not in resolved or config not in resolved or resolved[own] == resolved[config] or "-c" not in program:
            return f"nginx runs as process {pid}: correct `pid_file` in the cluster file"
    return None
