"""Records the inputs of the console in this process, if `python -m tests.outages` was started with `--record`."""

import inspect
import json
import os
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from copy import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, TextIO
from unittest.mock import patch

from console.base.values.outcome import Outcome
from console.change.repair.advisor import RepairAdvisor
from console.change.values.plan import Plan
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot import Snapshot
from console.watch.inspection import evidence
from console.watch.inspection.kept_clues import KeptClues
from console.watch.monitor import Monitor
from console.watch.recording.recorder import Recorder
from tests.outages.clients import Attempt
from tests.recorded_faults.anonymity import anonymize
from tests.recorded_faults.recording import TIME_ARGUMENTS, Call, Recording, encode, write_document

RECORD_VARIABLE = "RECORD_OUTAGES"
CALLS_FILE = "calls.jsonl"
STORE_INPUTS = (
    "put",
    "put_replica_set_history",
    "add_own_requests",
    "set_team_probes",
    "set_console_state",
    "set_services",
    "set_shared_state",
    "expect_shared_state",
    "expect_standby_results",
    "forget_states_lost_on_reload",
)


@contextmanager
def record_console(folder: Path) -> Iterator[None]:
    """Each call is written into the folder of the cluster at once, because a console may end by SIGKILL."""
    with ExitStack() as stack:
        if os.environ.get(RECORD_VARIABLE):
            CallWriter(stack.enter_context((folder / CALLS_FILE).open("w", buffering=1)), stack).start()
        yield


def save_recording(
    name: str,
    cluster_file: Path,
    attempts: Mapping[str, Sequence[Attempt]],
    fault_s: float | None = None,
    hand_work: Sequence[tuple[float, str]] = (),
) -> None:
    """Store what the last console on this cluster has observed. The times are those of the monotonic clock."""
    if not os.environ.get(RECORD_VARIABLE):
        return
    header, *lines, _unfinished = cluster_file.with_name(CALLS_FILE).read_text().split("\n")
    opened_s, opened_at = json.loads(header)
    recording = Recording(
        opened_at=datetime.fromisoformat(opened_at),
        cluster_file=cluster_file.read_text(),
        calls=[Call(*json.loads(line)) for line in lines],
        attempts={
            kind: [replace(each, ended_s=each.ended_s - opened_s) for each in made if each.ended_s > opened_s]
            for kind, made in attempts.items()
        },
        fault_s=fault_s and fault_s - opened_s,
        hand_work=[(at_s - opened_s, host) for at_s, host in hand_work],
    )
    write_document(name, anonymize(encode(recording), cluster_file.parent))


class CallWriter:
    """Wraps the functions through which a console learns something, until `patches` is closed."""

    def __init__(self, file: TextIO, patches: ExitStack) -> None:
        self._file = file
        self._patches = patches
        self._opened_s = time.monotonic()
        self._is_in_store = False
        self._states: dict[str, object] = {}

    def start(self) -> None:
        print(encode([self._opened_s, datetime.now(UTC)]), file=self._file)
        for name in STORE_INPUTS:
            self._wrap(ObservationStore, name, self._call_store)
        self._wrap(Monitor, "publish", self._publish)
        self._wrap(Recorder, "start", self._end_first_read)
        self._wrap(RepairAdvisor, "note_run", self._end_run)
        self._wrap(evidence, "read_node_logs", self._read_logs)
        self._wrap(KeptClues, "read", self._read_clues)
        self._wrap(evidence, "read_operations", self._read_operations)

    def _wrap(self, owner: object, name: str, wrapper: Callable) -> None:
        original = getattr(owner, name)
        self._patches.enter_context(patch.object(owner, name, lambda *args, **more: wrapper(original, *args, **more)))

    def _write(self, method: str, **arguments: Any) -> None:
        arguments |= {name: arguments[name] - self._opened_s for name in TIME_ARGUMENTS if name in arguments}
        view_type = type(arguments["view"]).__name__ if "view" in arguments else ""
        print(encode(Call(time.monotonic() - self._opened_s, method, arguments, view_type)), file=self._file)

    def _write_if_changed(self, method: str, **arguments: Any) -> None:
        if self._states.get(method) != arguments:
            self._states[method] = arguments
            self._write(method, **arguments)

    def _call_store(self, original: Callable, *args: Any, **more: Any) -> object:
        """The calls that the store makes itself are left out, because it makes them again in a replay."""
        if self._is_in_store:
            return original(*args, **more)
        arguments = inspect.signature(original).bind(*args, **more).arguments
        del arguments["self"]
        write = self._write_if_changed if original.__name__ == "set_console_state" else self._write
        write(original.__name__, **arguments)
        self._is_in_store = True
        try:
            return original(*args, **more)
        finally:
            self._is_in_store = False

    def _publish(self, original: Callable, monitor: Monitor, snapshot: Snapshot | None = None) -> None:
        snapshot = snapshot or monitor.snapshot
        self._write_if_changed("set_own_runs", activity=monitor.activity, unfinished=dict(monitor.journal_changes))
        self._write_if_changed("set_shared_runs", runs=monitor.team.list_runs(), problem=monitor.team.unread_reason)
        self._write("publish")
        original(monitor, snapshot)

    async def _end_first_read(self, original: Callable, recorder: Recorder) -> None:
        self._write_if_changed("end_first_read")
        await original(recorder)

    def _end_run(
        self, original: Callable, advisor: RepairAdvisor, run: str, plan: Plan, outcome: Outcome, **more: Any
    ) -> None:
        self._write("end_run", run=run, action=plan.action, target=plan.target, outcome=outcome, **more)
        original(advisor, run, plan, outcome, **more)

    async def _read_logs(self, original: Callable, plugins: object, node: str, **more: Any) -> object:
        excerpts = await original(plugins, node, **more)
        self._write("add_logs", node=node, excerpts=excerpts, continued=list(more["positions"]))
        return excerpts

    async def _read_clues(self, original: Callable, *args: Any, **more: Any) -> object:
        clues = await original(*args, **more)
        self._write("set_clues", clues=clues)
        return clues

    async def _read_operations(self, original: Callable, *args: Any) -> object:
        results = await original(*args)
        for operations in results:
            self._write("set_operations", operations=operations)
        return results
