"""Gives a recording to the real store, evidence, planner and incident tracker, without a cluster and without waiting.

Nothing is read again: a question that the recorded console did not ask stays unanswered, and the runs are those that
the operator made then, whatever the card says now.
"""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace
from typing import Any, get_args, get_type_hints
from unittest.mock import patch

import msgspec
import time_machine

from console.base.system.tasks import TaskOwner, list_recent_failures
from console.base.values.outcome import Outcome
from console.base.values.reason import decode_reason
from console.change.repair.advisor import RepairAdvisor
from console.cluster.events.changes import ChangeTracker
from console.cluster.findings.unfinished_runs import UnfinishedChange
from console.cluster.incidents.incident import Incident
from console.cluster.incidents.tracker import IncidentTracker
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot import ConsoleState, Snapshot
from console.cluster.snapshot.activity import Activity
from console.cluster.snapshot.stored import StoredInspection, restore_inspections
from console.cluster.views import View
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.watch.inspection.investigation import Investigation
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.monitor import Events, Monitor
from console.watch.team.board import TeamBoard
from console.watch.team.summaries import SharedRun
from tests.live.sites.certificates import Authority
from tests.live.sites.site import SHELL
from tests.recorded_faults.anonymity import HOST, SITE_FOLDER, USER
from tests.recorded_faults.hosts import RecordedHosts
from tests.recorded_faults.recording import TIME_ARGUMENTS, Call, Recording

OPENED_S = 1000.0
"""The monotonic clock when the console is opened."""
TASK_STEPS = 5
"""Turns of the event loop that a question needs to reach its answer."""
VIEW_TYPES = {kind.__name__: kind for kind in get_args(View)} | {"Inspection": StoredInspection}


@dataclass(frozen=True)
class Frame:
    """What the console shows from this second of the recording on."""

    at_s: float
    snapshot: Snapshot
    incidents: tuple[Incident, ...]
    activity: Activity | None


async def play(recording: Recording) -> list[Frame]:
    """Raises the error of any task of the console, which would only log it."""
    hosts = RecordedHosts()
    with (
        TemporaryDirectory() as folder,
        time_machine.travel(recording.opened_at, tick=False) as clock,
        patch.multiple(
            "console.watch.inspection.evidence",
            read_node_logs=hosts.read_node_logs,
            read_operations=hosts.read_operations,
            KeptClues=hosts.make_clue_reader,
            time=SimpleNamespace(monotonic=lambda: OPENED_S),  # a slow test machine must not delay the next question
        ),
        patch("console.change.journal.record.identify_writer", lambda: {"user.name": USER, "host.name": HOST}),
    ):
        file = _make_cluster_file(recording.cluster_file, Path(folder))
        async with TaskOwner() as tasks:
            player = Player(file, tasks)
            for call in recording.calls:
                clock.move_to(recording.opened_at + timedelta(seconds=call.at_s))
                player.poller.elapsed_s = call.at_s
                _make_call(call, player, hosts, player.poller, player.team, player.poller.store)
                for _ in range(0 if call.view_type else TASK_STEPS):
                    await asyncio.sleep(0)
    for error in list_recent_failures().values():
        raise error
    return player.frames


class RecordedPoller:
    """Makes the snapshots. It ignores requests to read, because their answers are in the recording."""

    def __init__(self, store: ObservationStore) -> None:
        self.store = store
        self.elapsed_s = 0.0
        self.inspector = SimpleNamespace(request=lambda *_: None)
        self._console_state = ConsoleState()

    def set_console_state(self, state: ConsoleState) -> None:
        self._console_state = state
        self.store.set_console_state(state)

    def snapshot(self) -> Snapshot:
        self.store.set_console_state(self._console_state)
        return self.store.make_snapshot(OPENED_S + self.elapsed_s, datetime.now(UTC))

    def observe(self) -> Snapshot:
        return self.store.make_snapshot(OPENED_S + self.elapsed_s, datetime.now(UTC), with_findings=False)

    async def refresh(self, **_: object) -> None:
        pass


class RecordedBoard(TeamBoard):
    """All its runs are those of the recorded console."""

    unread_reason: str | None = None
    _runs: tuple[SharedRun, ...] = ()

    def set_shared_runs(self, runs: tuple[SharedRun, ...], problem: str | None) -> None:
        self._runs = runs
        self.unread_reason = problem
        self.journal_id = runs[0].journal_id if runs else None

    def list_runs(self) -> list[SharedRun]:
        return list(self._runs)


class Player(Monitor):
    """A monitor that publishes when the recorded one did. Its plugins only give the commands of plans."""

    activity: Activity | None = None

    def __init__(self, file: ClusterFile, tasks: TaskOwner) -> None:
        state_dir = file.path.parent
        poller = RecordedPoller(ObservationStore(file.layout))
        super().__init__(file, PluginInstances.from_file(file), poller, state_dir)
        self.frames: list[Frame] = []
        self.team = RecordedBoard(lambda: self.lease_store, state_dir, file.path)
        self.investigation = Investigation(self, tasks, lambda: None)
        self.advisor = RepairAdvisor(self, state_dir, tasks)
        self._tracker = IncidentTracker()
        self._listeners.append(self._add_frame)

    def end_first_read(self) -> None:
        self._changes = ChangeTracker(self.snapshot)

    def set_own_runs(self, activity: Activity | None, unfinished: dict[str, UnfinishedChange]) -> None:
        self.activity = activity
        self.journal_changes = unfinished

    def end_run(
        self,
        run: str,
        action: str,
        target: str,
        outcome: Outcome,
        has_service_exited: bool,
        stopped_after_step: int | None = None,
    ) -> None:
        plan = SimpleNamespace(action=action, target=target)
        self.advisor.note_run(
            run, plan, outcome, has_service_exited=has_service_exited, stopped_after_step=stopped_after_step
        )

    def _add_frame(self, snapshot: Snapshot, events: Events) -> None:
        if self._changes:
            self._tracker.update(snapshot, self.activity, events)
        self.frames.append(Frame(self.poller.elapsed_s, snapshot, self._tracker.incidents, self.activity))


def _make_cluster_file(text: str, folder: Path) -> ClusterFile:
    """Plugins want the files that it names to exist."""
    (folder / "here.py").write_text(SHELL)
    (folder / "config").touch()
    Authority(folder)
    plugins = PluginLoader((find_bundled_dir("plugins"), folder))
    return ClusterFile.decode(text.replace(SITE_FOLDER, str(folder)), folder / "cluster.toml", plugins)


def _make_call(call: Call, *receivers: object) -> None:
    """Call the first receiver that has this method."""
    method, *_ = (getattr(receiver, call.method) for receiver in receivers if hasattr(receiver, call.method))
    types = _get_argument_types(method.__func__) | {"view": VIEW_TYPES.get(call.view_type)}
    arguments = {
        name: msgspec.convert(value, types[name], dec_hook=decode_reason) for name, value in call.arguments.items()
    }
    arguments |= {name: OPENED_S + arguments[name] for name in TIME_ARGUMENTS if name in arguments}
    if isinstance(arguments.get("view"), StoredInspection):
        [arguments["view"]] = restore_inspections([arguments["view"]])
    method(**arguments)


@cache
def _get_argument_types(function: Callable) -> dict[str, Any]:
    return get_type_hints(function)
