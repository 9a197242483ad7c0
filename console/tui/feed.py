"""The data source of all screens: the session, its newest snapshot, and the changes since the console started."""

import asyncio
import time
from datetime import UTC, datetime
lazy from collections.abc import Iterable

from textual.dom import DOMNode
from textual.signal import Signal

from console.base.system.error import OperatorError
from console.base.values.immutable import Immutable
from console.cluster.events.grouping import EventLog
from console.tui import find_verdict
from console.tui.chart_history import ChartHistory
lazy from console.change.engine.run import Run
lazy from console.change.values.action import ReverseAction
lazy from console.cluster.events.timeline_entry import TimelineEntry
lazy from console.cluster.history.samples import Sample
lazy from console.cluster.incidents.tracker import IncidentTracker
lazy from console.cluster.snapshot import Lease, Snapshot
lazy from console.cluster.verdict.verdict import Verdict
lazy from console.presentation.replay.archive import Archive
lazy from console.session import Session
lazy from console.watch.team.summaries import SharedRun

VIEWS_WITHOUT_SNAPSHOT = ("topology", "timeline", "journal", "fleet", "themes")
ACCESS_READ_INTERVAL_S = 60.0


class InterruptedRunNotice(Immutable):
    """A change or runbook that can be resumed, and the key that shows it."""

    title: str
    shortcut_key: str
    state: str = "unfinished"

    @property
    def text(self) -> str:
        return f"{self.title} is {self.state}: press {self.shortcut_key}"


class SnapshotFeed:
    """Publishes snapshots and events to the screens."""

    is_replay = False
    loading_text = "connecting"
    now_title = "NOW"
    no_events_text = "no changes since this console was started"
    no_session_text = "not connected yet"

    def __init__(self, owner: DOMNode) -> None:
        self.change_signal: Signal[Snapshot] = Signal(owner, "snapshot")
        self.events = EventLog()
        """The events since the console started, the newest first."""
        self.snapshot: Snapshot | None = None
        self.is_recording = True
        """Whether changes are recorded as events; False during the first read of all sources."""
        self.paused = False
        """Whether the screens keep their snapshot; the cluster is still read, and events are still recorded."""
        self.interrupted_notices: tuple[InterruptedRunNotice, ...] = ()
        self.verdict: Verdict | None = None
        """The state of the whole cluster in the newest snapshot, also while the screens are paused."""
        self.verdict_since: datetime | None = None
        """When this state began; None if it began before this console started."""
        self.newest_snapshot: Snapshot | None = None
        """The snapshot of the verdict."""
        self.tracker: IncidentTracker | None = None
        """The incidents; the recorder of the session feeds it."""
        self.archive: Archive | None = None
        self.charts = ChartHistory()
        self.recorded_actions: tuple[TimelineEntry, ...] = ()
        """What operators did, also after the moment on screen; only in a replay."""
        self.damage: list[str] = []
        """What is missing in the recording; only in a replay."""
        self._session: Session | None = None
        self._verdict_at: datetime | None = None

    @property
    def connected(self) -> bool:
        return self._session is not None

    @property
    def session(self) -> Session:
        """The open session. Raises OperatorError if there is none."""
        if self._session is None:
            raise OperatorError(self.no_session_text)
        return self._session

    @property
    def run(self) -> Run | None:
        """The change of this console that has started or ended last."""
        return self._session.run if self._session is not None else None

    @property
    def current_run(self) -> Run | None:
        """The change to show: one of this console that has not ended, or else its last one."""
        return self._session.current_run if self._session is not None else None

    @property
    def background_runs(self) -> list[Run]:
        """The changes of this console that wait for a copy of data."""
        return [run for run in self._session.open_runs if run.is_in_background] if self._session is not None else []

    @property
    def foreign_background_runs(self) -> list[SharedRun]:
        """The changes of other consoles that wait for a copy of data."""
        if self._session is None:
            return []
        own = {run.id for run in (*self._session.open_runs, self.run) if run}
        return [work for work in self._session.team.list_waiting_runs() if work.all_changes[-1].run not in own]

    @property
    def foreign_lease(self) -> Lease | None:
        """The lease on screen, unless it belongs to the running change of this console."""
        lease = self.snapshot.lease if self.snapshot else None
        return None if lease and lease.ours and self.connected else lease

    def find_view_problem(self, name: str) -> str | None:
        """Why this view cannot be opened; None if it can."""
        has_data = self.snapshot is not None or name in VIEWS_WITHOUT_SNAPSHOT
        return None if has_data else "Cannot open this view yet: still connecting to the cluster"

    def require_archive(self) -> Archive:
        """The recording and the journal. Raises OperatorError if the session is not open yet."""
        if self.archive is None:
            raise OperatorError("not connected yet")
        return self.archive

    @property
    def chart_samples(self) -> tuple[Sample, ...]:
        """The samples of the chosen period, oldest first; the last one has the current values."""
        if self._session is None:
            return ()
        recent = self._session.samples
        if not recent and self.snapshot is not None and self.snapshot.has_been_read:
            recent = (self._session.take_sample(self.newest_snapshot),)
        return self.charts.combine_samples(recent)

    async def load_charts(self) -> None:
        """Read the past of the charts from the recording."""
        if self.archive is not None and self.snapshot is not None:
            await asyncio.to_thread(self.charts.load, self.archive.recording, datetime.now(UTC), time.monotonic())
            self.change_signal.publish(self.snapshot)

    @property
    def last_change_reversal(self) -> ReverseAction | None:
        """The action that reverses the newest change of this console that is still in effect; None if there is none."""
        return self._session.next_reversal if self._session else None

    def start_recording(self) -> None:
        self.is_recording = True

    def attach_session(self, session: Session) -> None:
        """Set the session, and show its snapshot."""
        self._session = session
        self.show(session.snapshot)

    def publish(self, snapshot: Snapshot) -> None:
        """Pass a snapshot to all listeners of the session, of which `show` is one."""
        if self._session is None:
            self.show(snapshot)
        else:
            self._session.publish(snapshot)

    def show(self, snapshot: Snapshot, events: Iterable[TimelineEntry] = ()) -> None:
        """Keep a new snapshot and its events, and let the screens draw them."""
        if self.is_recording:
            self.events.extend(events)
        if self._session and self._session.recorder:
            self.tracker = self._session.recorder.tracker
        self._update_verdict(snapshot)
        self.newest_snapshot = snapshot
        if self.snapshot is None or not self.paused:
            self.snapshot = snapshot
        self.change_signal.publish(self.snapshot)

    def _update_verdict(self, snapshot: Snapshot) -> None:
        current = find_verdict(snapshot)
        if self.verdict and self.verdict.outlasts(current, snapshot.at - (self._verdict_at or snapshot.at)):
            return
        if self.verdict is None or current.condition is not self.verdict.condition:
            is_transition = self.verdict is not None and not self.verdict.is_reading
            self.verdict_since = snapshot.at if is_transition else None
        self.verdict = current
        self._verdict_at = snapshot.at

    def set_paused(self, paused: bool) -> None:
        """Pause live updates, or resume them with the newest snapshot."""
        self.paused = paused
        if self.newest_snapshot is not None:
            self.show(self.newest_snapshot)

    @property
    def newest_snapshot_time(self) -> datetime:
        """The time of the newest snapshot. Raises OperatorError if there is none yet."""
        if self.newest_snapshot is None:
            raise OperatorError("not connected yet")
        return self.newest_snapshot.at

    @property
    def paused_for_s(self) -> float:
        """How far the snapshot on screen is behind the newest one, in seconds."""
        if self.snapshot is None or self.newest_snapshot is None:
            return 0.0
        return (self.newest_snapshot.at - self.snapshot.at).total_seconds()

    def refresh(self) -> None:
        """Publish the current snapshot to update numbers and ages."""
        if self._session is not None:
            self._session.publish()

    def request_database_access(self, interval_s: float = ACCESS_READ_INTERVAL_S) -> None:
        """Ask the servers how they reach the database, unless they were just asked.

        A screen that shows it calls this.
        """
        if self._session is not None and self.verdict and not self.verdict.is_reading:
            self._session.poller.inspector.request_database_access(interval_s)

    def request_size(self, name: str) -> None:
        """Read the size of this node, unless it has been read. A screen that shows it calls this."""
        node = self.snapshot.find_node(name) if self.snapshot else None
        is_unread = node is not None and node.has_size_config and node.size_reading_age_s is None
        if is_unread and self._session is not None and self.verdict and not self.verdict.is_reading:
            self._session.poller.request_first_size_read(name)

    def record_user_activity(self) -> None:
        """Note that the operator uses the console."""
        if self._session is not None:
            self._session.poller.record_user_activity()
