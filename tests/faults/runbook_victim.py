"""Runs a runbook in its own process, to be killed: its operator confirms everything; each moment is a line of JSON.

python -m tests.faults.runbook_victim CLUSTER_FILE STATE_DIR NAME '{"member": "db3"}' [RUN]
"""

import asyncio
import json
import os
import subprocess
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from console import lab
from console.change.engine.run import Confirmation
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import load_runbook
from console.change.runbook.operator import CONTINUE_CHOICE, Answer, StageQuestion
from console.change.values.action import ParameterValue
from console.config.clusterfile import ClusterFile
from console.config.locations import BUNDLED_RUNBOOKS_DIR
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session

SAID = "said"
LINGERS_S = 0.1
"""How long it stays at each moment, so that a kill meant for this stage does not meet the next."""


class Yes:
    """Confirms everything, treats manual tasks as done, and stops at a problem."""

    def __init__(self, lab_home: Path) -> None:
        self._home = lab_home

    async def answer(self, question: StageQuestion) -> Answer:
        if question.kind == "problem":
            print(json.dumps({"kind": SAID, "key": question.task.key, "says": question.message}), flush=True)
            return Answer(choice="stop")
        if question.kind in ("question", "manual"):
            await asyncio.sleep(LINGERS_S)
        if question.kind == "manual" and question.task.values.get("balancer"):
            await asyncio.to_thread(self._restarted, str(question.task.values["balancer"]))
        return Answer(
            choice=CONTINUE_CHOICE,
            confirmation=Confirmation("a test", typed_text=question.text_to_type, skip_cooldown=True),
        )

    def _restarted(self, balancer: str) -> None:
        lab.kill(self._home.name, self._home.parent.parent, balancer)
        lab.heal(self._home.name, self._home.parent.parent, balancer)


class RunbookVictim:
    """A process that runs a runbook."""

    def __init__(
        self, cluster_file: Path, state_dir: Path, name: str, values: Mapping[str, ParameterValue], run: str = ""
    ) -> None:
        words = [str(cluster_file), str(state_dir), name, json.dumps(dict(values)), *([run] if run else [])]
        self.process = subprocess.Popen(
            [sys.executable, "-m", "tests.faults.runbook_victim", *words],
            stdout=subprocess.PIPE,
            text=True,
            env={**os.environ, "PYTHONUNBUFFERED": "1"},
        )

    def moments(self) -> Iterator[dict[str, Any]]:
        """Its output until it ends."""
        assert self.process.stdout
        yield from map(json.loads, self.process.stdout)

    def kill(self) -> None:
        """Kill it with SIGKILL."""
        self.process.kill()
        self.process.communicate()


async def _main(cluster_file: Path, state_dir: Path, name: str, values: Mapping[str, ParameterValue], run: str) -> None:
    file = ClusterFile.read(cluster_file, PluginLoader((find_bundled_dir("plugins"),)))
    operator = Yes(cluster_file.parent)
    async with Session.open(file, state_dir) as session:
        await session.refresh()
        if run:
            gone = await RunbookRun.resume(session, operator, run)
        else:
            runbook = load_runbook(name, BUNDLED_RUNBOOKS_DIR)
            gone = await RunbookRun.start(session, operator, runbook, values, "a test")
        async for moment in gone.execute():
            event = str(moment.action_event.kind) if moment.action_event else ""
            key = moment.task.key if moment.task else ""
            told = {"kind": moment.kind, "key": key, "says": moment.message, "event": event, "run": gone.progress.id}
            print(json.dumps(told), flush=True)
            await asyncio.sleep(LINGERS_S)


if __name__ == "__main__":
    given = (*sys.argv[1:], "")
    asyncio.run(_main(Path(given[0]), Path(given[1]), given[2], json.loads(given[3]), given[4]))
