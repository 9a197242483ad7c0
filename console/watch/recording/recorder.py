"""Finds the incidents of one session, and stores them with its snapshots and events."""

import asyncio
import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Protocol

from console.base.system.tasks import TaskOwner
from console.cluster.events.timeline_entry import TimelineEntry
from console.cluster.incidents.incident import Incident
from console.cluster.incidents.tracker import IncidentTracker
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Activity
from console.config.clusterfile import ClusterFile
from console.watch.recording.database import RecordingError
from console.watch.recording.location import find_recording_path
from console.watch.recording.peaks import PeakCache
from console.watch.recording.reader import Recording
from console.watch.recording.write_queue import WriteQueue, describe_failure
from console.watch.recording.writer import MAX_SNAPSHOT_DELAY_S, RecordingWriter

INCIDENT_LOAD_TIMEOUT_S = 2.0
"""How long the start of a console waits for the stored incidents."""


class RecordedSession(Protocol):
    """What the recorder needs of a session."""

    file: ClusterFile

    @property
    def activity(self) -> Activity | None: ...
    def publish(self) -> None: ...


class Recorder:
    """Records one session. None of its failures reaches the session; `problem` describes them."""

    def __init__(self, session: RecordedSession, state_dir: Path) -> None:
        path = find_recording_path(session.file, state_dir)
        table = session.file.table
        self.recording = Recording(path)
        self.peaks = PeakCache(self.recording)
        self.queue = WriteQueue(RecordingWriter(path, table.name, table.recording))
        self.is_enabled = table.recording.console
        """Whether anything is written. If not, incidents are still found."""
        self.tracker = IncidentTracker()
        """The finder of incidents. It is replaced when the stored incidents have been read."""
        self.incidents: tuple[Incident, ...] = ()
        """The incidents of the tracker; other threads may read this and `snapshot`."""
        self.snapshot: Snapshot | None = None
        self.listeners: list[Callable[[Incident | None, Incident], None]] = []
        """The functions that are called with the former and the new state of each incident that changes."""
        self._session = session
        self._failure = ""
        self._read_problem = ""
        self._has_own_incidents = False
        """Whether the tracker continues the stored incidents, and no other process has written since."""
        self._is_ready = False
        self._tasks = TaskOwner()
        self._preview: asyncio.Task[None] | None = None
        self._loading: asyncio.Task[None] | None = None

    @property
    def problem(self) -> str | None:
        """Why nothing is recorded at present, with the fix; None if all is well."""
        return self._failure or self._read_problem or self.queue.problem or None

    async def start(self) -> None:
        """Begin to record.

        Call this after the first complete read, whose results are no events; further calls do nothing.
        """
        if self._loading is None:
            self._loading = self._tasks.keep_running("recording", self._begin)
            await asyncio.wait([self._loading], timeout=INCIDENT_LOAD_TIMEOUT_S)

    def observe(self) -> None:
        """Record the present state now."""
        self._session.publish()

    def record(self, snapshot: Snapshot, events: Sequence[TimelineEntry]) -> None:
        """Take the next snapshot of the session."""
        if not self._is_ready:
            self._preview = self._preview or self._tasks.start("reading the stored incidents", self._show_stored())
            return
        has_become_writer = self.is_enabled and not self._has_own_incidents and not self.queue.has_other_writer
        if has_become_writer and self._loading and self._loading.done():
            # Otherwise an open incident of the former writer would be stored twice.
            self._loading = self._tasks.start("recording", self._load_incidents())
        try:
            self.snapshot = snapshot
            changed = self.tracker.update(snapshot, self._session.activity, events)
            if self.is_enabled:
                self.queue.add(snapshot, events, changed if self._has_own_incidents else ())
            if changed:
                self._publish(changed)
            self._failure = ""
        except Exception as error:  # noqa: BLE001 - no failure of the recording may end the console
            self._failure = describe_failure(error)

    async def aclose(self) -> None:
        self._is_ready = False
        await self._tasks.close()
        await self.queue.close(self.snapshot if self.is_enabled else None)

    def _publish(self, changed: tuple[Incident, ...]) -> None:
        former = {incident.id: incident for incident in self.incidents}
        self.incidents = self.tracker.incidents
        for incident in changed:
            for listener in self.listeners:
                listener(former.get(incident.id), incident)

    async def _begin(self) -> None:
        await self._load_incidents()
        self._is_ready = True
        self.observe()

    async def _show_stored(self) -> None:
        """Show the stored incidents before the recording begins.

        The first complete read can take seconds, in which the timeline must not be empty.
        """
        with suppress(RecordingError):
            stored = await asyncio.to_thread(self.recording.read_incidents)
            if not self._is_ready:
                self.tracker = IncidentTracker(stored)

    async def _load_incidents(self) -> None:
        is_writer = self.is_enabled and await self.queue.try_lock()
        self._read_problem = ""
        try:
            until = await asyncio.to_thread(self.recording.find_end)
            stored = await asyncio.to_thread(self.recording.read_incidents)
        except RecordingError as error:
            stored = []
            until = None
            if self.queue.has_other_writer and not os.access(self.recording.path, os.R_OK) and self.recording.exists():
                self._read_problem = str(error)  # a writer reports its problems when it writes
        now = datetime.now(UTC)
        if until and (self.snapshot or not is_writer) and now - until < timedelta(seconds=MAX_SNAPSHOT_DELAY_S):
            until = now  # the cluster has been observed since its last stored snapshot
        events = self.tracker.events
        self.tracker = IncidentTracker(stored, until)
        self.tracker.events += events
        self.incidents = self.tracker.incidents
        self._has_own_incidents = is_writer
