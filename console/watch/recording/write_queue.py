"""Chooses the snapshots to store, and writes them in a thread, so that a slow or full disk delays nothing else."""

import asyncio
import time
from collections import deque
from collections.abc import Iterable, Sequence

from console.base.secrets import describe_error
from console.base.system.tasks import TaskOwner
from console.cluster.events.timeline_entry import TimelineEntry
from console.cluster.history.samples import SAMPLE_INTERVAL_S
from console.cluster.incidents.incident import Incident
from console.cluster.snapshot import Snapshot
from console.watch.recording.database import RecordingError
from console.watch.recording.files import RecordingLockedError
from console.watch.recording.writer import RecordingWriter

OUTAGE_SNAPSHOT_INTERVAL_S = 1.0
"""How often a snapshot is stored while requests or writes fail."""
WRITE_BURST_WINDOW_S = 5.0
"""The time whose pauses between snapshots a series of changes may use up."""
MAX_WAITING_SNAPSHOTS = 20
MAX_WAITING_EVENTS = 10_000
MAX_WAITING_INCIDENTS = 200


class WriteQueue:
    """What waits to be written. After a failure, events and incidents are written with the next snapshot."""

    def __init__(self, writer: RecordingWriter) -> None:
        self.writer = writer
        self.problem = ""
        """Why the last write failed; empty if it succeeded, or if another process records."""
        self.has_other_writer = False
        self.stored_at_s = 0.0
        """The time of the newest stored snapshot, in seconds since 1970."""
        self._snapshots: deque[Snapshot] = deque(maxlen=MAX_WAITING_SNAPSHOTS)
        self._events: deque[TimelineEntry] = deque(maxlen=MAX_WAITING_EVENTS)
        self._incidents: dict[str, Incident] = {}
        self._queued_at_s = 0.0
        self._pause_until_s = 0.0
        self._suspended_s = 0.0
        self._tasks = TaskOwner()
        self._task: asyncio.Task[None] | None = None

    def add(self, snapshot: Snapshot, events: Sequence[TimelineEntry], incidents: Iterable[Incident]) -> None:
        self._events.extend(events)
        self._incidents |= {incident.id: incident for incident in incidents}
        interval_s = OUTAGE_SNAPSHOT_INTERVAL_S if snapshot.availability.is_failing else SAMPLE_INTERVAL_S
        at_s = snapshot.at.timestamp()
        now_s = time.monotonic()
        if (events or at_s // interval_s != self._queued_at_s // interval_s) and now_s >= self._pause_until_s:
            self._pause_until_s = max(self._pause_until_s, now_s - WRITE_BURST_WINDOW_S) + self.writer.min_interval_s
            self._enqueue(snapshot)

    async def try_lock(self) -> bool:
        """Whether no other process records; the next write reports any other failure."""
        try:
            await asyncio.to_thread(self.writer.lock)
        except RecordingError as error:
            self.has_other_writer = isinstance(error, RecordingLockedError)
        return not self.has_other_writer

    async def close(self, last: Snapshot | None) -> None:
        """Write everything that waits, with the last snapshot."""
        if last and (self._events or self._incidents or last.at.timestamp() != self._queued_at_s):
            self._enqueue(last)
        if self._task:
            await self._task
        await asyncio.to_thread(self.writer.close)

    def _enqueue(self, snapshot: Snapshot) -> None:
        self._snapshots.append(snapshot)
        self._queued_at_s = snapshot.at.timestamp()
        if self._task is None or self._task.done():
            self._task = self._tasks.start("writing the recording", self._write_all())

    async def _write_all(self) -> None:
        while self._snapshots:
            events = list(self._events)
            incidents = dict(list(self._incidents.items())[-MAX_WAITING_INCIDENTS:])
            self._events.clear()
            self._incidents.clear()
            try:
                await asyncio.to_thread(self._write, self._snapshots.popleft(), events, list(incidents.values()))
                self.problem = ""
                self.has_other_writer = False
            except RecordingLockedError:
                self.problem = ""
                self.has_other_writer = True
            except Exception as error:  # noqa: BLE001 - no failure of the recording may end the console
                self.problem = describe_failure(error)
                self._events = deque((*events, *self._events), MAX_WAITING_EVENTS)
                self._incidents = incidents | self._incidents

    def _write(self, snapshot: Snapshot, events: list[TimelineEntry], incidents: list[Incident]) -> None:
        self.writer.lock()
        if snapshot.console_state.suspended_s not in (0.0, self._suspended_s):
            self.writer.mark_gap()
        self._suspended_s = snapshot.console_state.suspended_s
        self.writer.append(snapshot, events, incidents)
        self.stored_at_s = snapshot.at.timestamp()


def describe_failure(error: Exception) -> str:
    if isinstance(error, RecordingError):
        return str(error)
    return f"Recording failed with an unexpected error: {describe_error(error)}. Report this as a bug"
