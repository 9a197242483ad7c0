"""Several operators on one cluster in memory, and the states that a killed console leaves there."""

import copy
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any
from unittest.mock import patch

from console.change.engine.run import Confirmation
from console.change.journal import Record
from console.change.journal.record import identify_writer
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import load_runbook
from console.change.runbook.operator import Operator
from console.change.takeover.transfer import Takeover
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from tests.change.action_cases import read_all, start_confirmed
from tests.change.runbook.operator import Says, followed
from tests.memory import WORLDS_BY_NAME, World, cluster_file, world

CLUSTER = "shop"
DATA_PATH = '\n[roles.member]\ndata_path = "/var/lib/mongodb"\n'
NO_CONFIG = Path("/nonexistent")


@asynccontextmanager
async def open_console(
    folder: Path, user: str, edit_file: Callable[[str], str] = str, *, failover: bool = False, path: str = ""
) -> AsyncIterator[Session]:
    """A console with the journal of this user, whose name all new records get."""
    file = ClusterFile.decode(
        edit_file(cluster_file(CLUSTER, failover=failover)) + DATA_PATH,
        Path(path or f"{user}/shop.toml"),
        PluginLoader((find_bundled_dir("plugins"),)),
    )
    with patch.dict(identify_writer(), {"user.name": user}):
        async with Session.open(file, folder / user) as session:
            await read_all(session)
            yield session


def remove_lb2(text: str) -> str:
    return "\n\n".join(table for table in text.split("\n\n") if 'name = "lb2"' not in table)


@dataclass
class Kill:
    """The cluster if the console is killed right before a record is written."""

    kind: str
    stage: str
    state: World

    def restore(self) -> World:
        """Go to that state, after the lease has expired."""
        WORLDS_BY_NAME[CLUSTER] = copy.deepcopy(self.state)
        world(CLUSTER).lease_store.advance_time(61)
        for name in self.state.syncing_members:  # its timer was not copied
            world(CLUSTER)._start_sync(name)
        return world(CLUSTER)


def _copy_world() -> World:
    return copy.deepcopy(replace(world(CLUSTER), _subscribers=set()))


@contextmanager
def collect_kills(session: Session) -> Iterator[list[Kill]]:
    """Each different state of the cluster and of the shared run, also between an intent and its operation."""
    kills: list[Kill] = []
    append, write, stage = session.journal.append, session.team.write, ""

    def capture(kind: str) -> None:
        now, last = world(CLUSTER), kills[-1].state if kills else World()
        is_new = (now.command_log, now.lease_store.documents) != (last.command_log, last.lease_store.documents)
        if is_new and any(work.is_unfinished for work in session.team.list_runs()):
            kills.append(Kill(kind, stage, _copy_world()))

    async def capture_and_append(kind: str, **fields: Any) -> Record:
        nonlocal stage
        capture(kind)
        stage = fields.get("detail", {}).get("stage", stage)
        return await append(kind, **fields)

    async def write_and_capture(*arguments: Any) -> object:
        entry = await write(*arguments)
        capture("shared")
        return entry

    with (
        patch.object(session.journal, "append", capture_and_append),
        patch.object(session.team, "write", write_and_capture),
    ):
        yield kills


def collect_kills_between_commands() -> list[Kill]:
    """A list that from now on gets the state before each command to a load balancer, also within an operation."""
    kills: list[Kill] = []

    def capture(command: str) -> None:
        state = _copy_world()
        for balancer in state.balancers.values():
            balancer.before_command_hook = lambda _: None
        kills.append(Kill(command, "", state))

    for balancer in world(CLUSTER).balancers.values():
        balancer.before_command_hook = capture
    return kills


async def kill_run(folder: Path, action: str, target: str) -> World:
    """ann's console is killed after the first operation of a run."""
    async with open_console(folder, "ann") as ann:
        with collect_kills(ann) as kills:
            await start_confirmed(ann, ann.make_plan(action, target)).wait()
    return next(kill for kill in kills if kill.kind == "step.result").restore()


async def start_patch(session: Session, operator: Operator, only: str = "app1") -> RunbookRun:
    runbook = load_runbook("rolling-patch", NO_CONFIG)
    return await RunbookRun.start(session, operator, runbook, runbook.resolve_values({"only": only}), "kernel")


async def stop_patch(folder: Path) -> str:
    """ann stops rolling-patch while app1 is out of service; returns the id of the run."""
    async with open_console(folder, "ann") as ann:
        run, _ = await followed(await start_patch(ann, Says(lambda task: not task.stage.manual)))
    return run.progress.id


async def prepare(session: Session, config_dir: Path = NO_CONFIG) -> Takeover:
    await session.team.refresh()
    [work] = session.team.list_unfinished_runs()
    return await Takeover.prepare(session, work, config_dir)


async def take_over(session: Session, config_dir: Path = NO_CONFIG) -> str:
    takeover = await prepare(session, config_dir)
    takeover.require_rebuilt_plan()
    await takeover.complete("ann is ill")
    return takeover.review.work.id


def confirm(session: Session, run: str) -> Confirmation:
    return Confirmation("ann is ill", session.load_interrupted_plan(run).text_to_type, skip_cooldown=True)
