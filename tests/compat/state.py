"""Records a state directory: finished and killed runs on the cluster in memory, and the last known state."""

import asyncio
import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

from console.change.journal import Journal
from console.ports.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from console.tui import last_state
from tests.compat.conftest import RELEASED

USER = RELEASED / "user"
FINISHED = (
    "drain app2 --until 1h",
    "maint app2 --persist",
    "set-weight app1 --weight 50",
    "add-server app4 --hold 1",
    "remove-server app3",
    "restart app1",
    "step-down db1",
    "freeze db2",
)


def record_state(folder: Path) -> dict[str, object]:
    """Replace the directory; return the ids of the killed runs, and the number of plans."""
    shutil.rmtree(folder, ignore_errors=True)
    for action in FINISHED:
        run_until(folder, f"run {action} --yes --again --confirm {action.split()[1]}", None)
    runbook = run_until(folder, "runbook run nightly --confirm lab", lambda line: line["stage"] == "3")
    restart = run_until(folder, "run restart db3 --confirm db3", lambda line: line["kind"] == "proved")
    asyncio.run(write_last_state(folder))
    Journal.open(folder, "lab", read_only=True).close()  # rolls back a write that was killed
    for name in ("journal.reserve", "journal.sqlite3-journal"):
        (folder / name).unlink(missing_ok=True)
    return {"run": restart["run"], "runbook": runbook["runbook_run"], "plans": len(FINISHED) + 2}


def run_until(folder: Path, command: str, is_last: Callable[[dict[str, Any]], bool] | None) -> dict[str, Any]:
    """Run a command to its end, or kill it at a line of its output, which is returned."""
    options = ["--cluster", str(USER / "as-lab.toml"), "--state-dir", str(folder), "--reason", "release", "--json"]
    argv = [sys.executable, "-m", "console", *command.split(), *options]
    environment = {**os.environ, "XDG_CONFIG_HOME": str(USER / "config")}
    with subprocess.Popen(argv, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as process:
        for line in map(json.loads, process.stdout or ()):
            if is_last and is_last(line):
                process.kill()
                return dict(line)
    assert (process.returncode, is_last) == (0, None), command
    return {}


async def write_last_state(folder: Path) -> None:
    file = ClusterFile.read(USER / "as-lab.toml", PluginLoader((find_bundled_dir("plugins"),)))
    async with Session.open(file, folder, read_only=True) as session:
        last_state.write(folder, await session.refresh())
