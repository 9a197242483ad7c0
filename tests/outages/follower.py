"""Follows a cluster as an open console does, and prints each state as JSON. Arguments: cluster file, state folder."""

import asyncio
import json
import sys
from pathlib import Path

from console.cluster.snapshot import Snapshot
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.presentation.status_json import availability_to_json, finding_to_json
from console.session import Session
from console.watch.polling.publisher import IDLE_METRICS_INTERVAL_S
from tests.recorded_faults.recorder import record_console


def describe(snapshot: Snapshot) -> dict[str, object]:
    """The state with the keys of `check --json`."""
    findings = [finding_to_json(finding, snapshot) for finding in snapshot.findings]
    return {**availability_to_json(snapshot), "findings": findings}


async def follow(cluster_file: Path, state_dir: Path) -> None:
    state: dict[str, object] = {}

    def report(changes: dict[str, object]) -> None:
        state.update(changes)
        print(json.dumps(state), flush=True)

    async def report_rest() -> None:
        """A console comes to rest without a new snapshot."""
        while True:
            await asyncio.sleep(1.0)
            resting = session.poller.metrics_interval_s == IDLE_METRICS_INTERVAL_S
            if resting != state.get("resting", False):
                report({"resting": resting})

    plugins = PluginLoader((find_bundled_dir("plugins"), cluster_file.parent / "watchkeeper" / "plugins"))
    async with (
        Session.open(ClusterFile.read(cluster_file, plugins), state_dir, record=True) as session,
        asyncio.TaskGroup() as tasks,
    ):
        tasks.create_task(report_rest())
        tasks.create_task(session.refresh())
        async for snapshot in session.follow():
            report(describe(snapshot))


if __name__ == "__main__":
    with record_console(Path(sys.argv[1]).parent):
        asyncio.run(follow(*map(Path, sys.argv[1:])))
