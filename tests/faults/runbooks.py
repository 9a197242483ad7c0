"""Kills each runbook that the lab can run with SIGKILL between and within its stages, under load, and resumes it.

At the end, the cluster must be in the state that the dry run predicted, and the journal intact, without interrupted
runs. No acknowledged write is lost, and no request fails (except after a lost majority).

    python -m tests.faults.runbooks --seed 7 [NAME …]
"""

import argparse
import asyncio
import random
import shutil
import tempfile
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import reduce
from pathlib import Path

from console import lab
from console.change.journal import JOURNAL_FILE, verify_chain
from console.change.planning.prediction import predict_snapshot
from console.change.runbook.dry_run import DryRunStage, dry_run
from console.change.runbook.library import load_runbook
from console.change.runbook.stage_keys import find_stage_position
from console.change.values.action import ParameterValue
from console.cluster.snapshot import Node, ServiceState, Snapshot
from console.config.clusterfile import ClusterFile
from console.config.locations import BUNDLED_RUNBOOKS_DIR, find_runbooks
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from tests.faults.runbook_victim import LINGERS_S, SAID, RunbookVictim
from tests.faults.state import state_of
from tests.guard import guard_this_run

LAB = "lab"
WITHIN_S = 0.8
"""The longest after its beginning that a stage is killed in its middle."""
READY_WITHIN_S = 60.0
LAB_RUNBOOKS = sorted(
    name for name in find_runbooks(BUNDLED_RUNBOOKS_DIR) if load_runbook(name, BUNDLED_RUNBOOKS_DIR).can_be_rehearsed
)
"""tests/live/hosts/site/test_maintenance.py runs the upgrade, which needs two versions of MongoDB."""
UNPROMISED = ("recover-majority", "balancer-reload", "update-with-downtime")
"""Requests may fail: there is no Primary, a balancer is killed by hand, or all servers are taken out."""


class RunbookKillError(Exception):
    """A condition that was not met."""


def is_read(node: Node) -> bool:
    if node.service_state is ServiceState.RUNNING and "balancer" not in node.roles:
        return node.size is not None
    return node.service_state is not ServiceState.UNKNOWN


async def read_completely(observer: Session, nodes: Sequence[str]) -> Snapshot:
    """A snapshot with all services and sizes. On a busy machine, one refresh ends before they have all answered."""
    deadline_s = time.monotonic() + READY_WITHIN_S
    while True:
        snapshot = await observer.refresh(*nodes)
        unread = [node.name for node in snapshot.nodes if not is_read(node)]
        if not unread:
            return snapshot
        if time.monotonic() > deadline_s:
            raise RunbookKillError(f"the service or size of {', '.join(unread)} cannot be read")
        await asyncio.sleep(0.5)


@dataclass
class Killed:
    """The kills of one runbook, and the result."""

    name: str
    boundaries: set[str] = field(default_factory=set)
    middles: set[str] = field(default_factory=set)
    resumed: int = 0
    took_s: float = 0.0
    traffic: Mapping[str, object] = field(default_factory=dict)

    @property
    def says(self) -> str:
        """The result as one line."""
        kills = f"{len(self.boundaries)} kills at boundaries, {len(self.middles)} in the middle"
        met = ", ".join(f"{self.traffic[name]} {name}" for name in ("requests", "failed", "acknowledged", "lost"))
        return f"{self.name:<22}{kills}, {self.took_s:.0f} s; {met}"


class RunbookKill:
    """One runbook on its own lab."""

    def __init__(self, name: str, state_dir: Path, chance: random.Random) -> None:
        self._runbook = load_runbook(name, BUNDLED_RUNBOOKS_DIR)
        self._state_dir = state_dir
        self._chance = chance
        self._told = Killed(name)
        self._run = ""

    async def carry_out(self) -> Killed:
        """Run the whole test. Raises RunbookKillError."""
        status = lab.up(LAB, self._state_dir, lambda words: None)
        try:
            return await self._on(Path(status.cluster_file))
        finally:
            lab.down(LAB, self._state_dir)

    async def _on(self, cluster_file: Path) -> Killed:
        began_s = time.monotonic()
        file = ClusterFile.read(cluster_file, PluginLoader((find_bundled_dir("plugins"),)))
        nodes = [node.name for node in file.table.nodes]
        async with Session.open(file, self._state_dir / "observer", read_only=True) as observer:
            for node in self._runbook.table.rehearsal.breaks:
                lab.kill(LAB, self._state_dir, node)
            snapshot, values, stages = await self._ready(observer, nodes)
            plans = [stage.plan for stage in stages if stage.plan]
            expected = state_of(reduce(predict_snapshot, plans, snapshot), cluster_file.parent)
            while not await asyncio.to_thread(self._once, cluster_file, values):
                self._told.resumed += 1
            found = state_of(await read_completely(observer, nodes), cluster_file.parent)
        if differs := expected.changes(found):
            words = [f"{what}: {expected.things.get(what)}, is {found.things.get(what)}" for what in differs]
            raise RunbookKillError(f"{self._told.name} ended otherwise than predicted: {'; '.join(words)}")
        self._told.took_s = time.monotonic() - began_s
        self._told.traffic = lab.read_traffic_report(LAB, self._state_dir)
        self._whole(stages)
        return self._told

    async def _ready(
        self, observer: Session, nodes: Sequence[str]
    ) -> tuple[Snapshot, Mapping[str, ParameterValue], tuple[DryRunStage, ...]]:
        """The lab, prepared so that the runbook can complete."""
        ends_s = time.monotonic() + READY_WITHIN_S
        while True:
            snapshot = await read_completely(observer, nodes)
            values = self._runbook.resolve_rehearsal_values({}, snapshot)
            stages = dry_run(self._runbook, values, snapshot, observer.plan_on_snapshot)
            refused = [stage.message for stage in stages if stage.status == "refused"]
            if not refused:
                return snapshot, values, stages
            if time.monotonic() > ends_s:
                raise RunbookKillError(f"{self._told.name} would be refused before any kill: {refused}")
            await asyncio.sleep(0.5)

    def _once(self, cluster_file: Path, values: Mapping[str, ParameterValue]) -> bool:
        """Resume until the next kill or the end. Raises RunbookKillError."""
        victim = RunbookVictim(cluster_file, self._state_dir / "victims", self._told.name, values, self._run)
        for moment in victim.moments():
            kind, key = str(moment["kind"]), str(moment["key"])
            self._run = str(moment.get("run") or self._run)
            if kind == SAID:
                victim.kill()
                raise RunbookKillError(f"{self._told.name}, stage {key}: {moment['says']}")
            if kind == "finished":
                victim.process.communicate()
                return True
            if self._strikes(kind, key, str(moment["event"])):
                victim.kill()
                return False
        raise RunbookKillError(f"{self._told.name} ended without a word")

    def _strikes(self, kind: str, key: str, event: str) -> bool:
        """Whether to kill at this moment: once when a stage is reached, and once within it."""
        told, found = self._told, find_stage_position(self._runbook, key)
        if kind == "stage" and key not in told.boundaries:
            told.boundaries.add(key)
            return True
        acts = bool(found and found.stage.action)
        middle = (kind == "event" and event == "doing") if acts else kind == "stage"
        if key in told.middles or not (middle or kind == "done"):
            return False
        told.middles.add(key)
        if middle:
            time.sleep(self._chance.uniform(0.0, WITHIN_S) if acts else self._chance.uniform(1.0, 1.5) * LINGERS_S)
        return True

    def _whole(self, stages: Sequence[DryRunStage]) -> None:
        """Check the final state. Raises RunbookKillError."""
        told = self._told
        keys = {stage.key for stage in stages}
        if missed := keys - told.boundaries or keys - told.middles:
            raise RunbookKillError(f"{told.name} was not killed at {', '.join(sorted(missed))}")
        if not (verdict := verify_chain(self._state_dir / "victims" / JOURNAL_FILE)).ok:
            raise RunbookKillError(f"{told.name}: the journal is broken: {verdict.problems}")
        if told.traffic["lost"] or (told.traffic["failed"] and told.name not in UNPROMISED):
            raise RunbookKillError(f"{told.name}: {told.traffic}")


def main() -> None:
    """Run each on its own lab, and print one line of results."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", default=LAB_RUNBOOKS)
    parser.add_argument("--seed", type=int, default=random.randrange(10**6))
    asked = parser.parse_args()
    print(f"seed {asked.seed}", flush=True)
    chance = random.Random(asked.seed)
    for name in asked.names:
        state_dir = Path(tempfile.mkdtemp(prefix="wk-book-"))
        try:
            print(asyncio.run(RunbookKill(name, state_dir, chance).carry_out()).says, flush=True)
        finally:
            shutil.rmtree(state_dir, ignore_errors=True)


if __name__ == "__main__":
    guard_this_run()
    main()
