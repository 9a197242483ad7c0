"""Moves through a recording: to a time, by snapshots, and from event to event."""

from collections.abc import Iterator
from datetime import datetime, timedelta

from console.base.values.immutable import Immutable
from console.base.values.times import format_time
from console.cluster.events.timeline_entry import TimelineEntry
from console.cluster.incidents.incident import Incident
from console.cluster.snapshot import Snapshot
from console.config.clusterfile import ClusterFile
from console.presentation.replay.archive import Archive, limit_corruption_notes
from console.watch.recording.database import RecordingError
from console.watch.recording.reader import Frame

DETECTION_PERIOD = timedelta(seconds=3)
"""How long the first problems of an incident take to show.

In its first snapshot, a killed Primary is only unknown; a second later the other members confirm it.
"""
RECENT_EVENTS_WINDOW = timedelta(hours=1)
FRAME_TIME_TOLERANCE = timedelta(seconds=15)
"""How far a snapshot may be from a time, and still show that time."""
EVENT_SEARCH_WINDOWS = (timedelta(minutes=10), timedelta(hours=6), timedelta(days=3650))
"""The growing periods in which the next event is sought. It is usually near, and reading a whole week takes long."""


class ReplayPosition(Immutable):
    """A position in a recording."""

    frame: Frame
    seek_note: str = ""
    """Why this is not the requested position, or what was skipped to reach it."""

    @property
    def snapshot(self) -> Snapshot:
        return self.frame.snapshot

    @property
    def at(self) -> datetime:
        return self.snapshot.at


class Player:
    """Finds positions in a recording. Every method reads the file, and raises RecordingError if that is impossible."""

    def __init__(self, archive: Archive) -> None:
        self.archive = archive
        self._recording = archive.recording

    def seek(self, at: datetime, *, later: bool = False) -> ReplayPosition:
        """The last snapshot at or before a time, or with `later` the first at or after it; else the nearest one."""
        frame = self._recording.read_frame(at)
        if frame is None:
            damage = limit_corruption_notes(self._recording.list_corruption_notes())
            hint = "`watchkeeper report` may still read its incidents" if damage else "Nothing has been recorded yet"
            raise RecordingError(". ".join([f"{self._recording.path} has no readable snapshot", *damage, hint]))
        if later and frame.snapshot.at < at:
            following = self._recording.read_next(frame)
            frame = following if following and following.snapshot.at >= at else frame
        if abs(frame.snapshot.at - at) <= FRAME_TIME_TOLERANCE:
            return ReplayPosition(frame)
        side = "last one before" if frame.snapshot.at < at else "first one after"
        return ReplayPosition(frame, f"No snapshot of {format_time(at, now=frame.snapshot.at)}; this is the {side} it")

    def step(self, start: ReplayPosition, direction: int) -> ReplayPosition:
        """The next snapshot, or with a negative direction the previous one."""
        frame = (self._recording.read_next if direction > 0 else self._recording.read_previous)(start.frame)
        if frame is None:
            return ReplayPosition(start.frame, f"{'End' if direction > 0 else 'Start'} of the recording")
        first, last = (start.at, frame.snapshot.at) if direction > 0 else (frame.snapshot.at, start.at)
        period = f"from {format_time(first, now=last, zone=False)} to {format_time(last, now=first)}"
        if last < first:
            return ReplayPosition(frame, f"The clock was set back {period}")
        return ReplayPosition(frame, f"No snapshots {period}" if last - first > FRAME_TIME_TOLERANCE else "")

    def skip(self, start: ReplayPosition, seconds: float) -> ReplayPosition:
        return self.seek(start.at + timedelta(seconds=seconds), later=seconds > 0)

    def seek_event(self, start: ReplayPosition, direction: int) -> ReplayPosition:
        """The snapshot that shows the next event, or with a negative direction the previous one."""
        for at in self._list_event_times(start.at, direction):
            moment = self.seek(at, later=True)
            if (moment.at - start.at) * direction > timedelta():
                return moment
        return ReplayPosition(start.frame, f"No {'later' if direction > 0 else 'earlier'} event")

    def read_recent_events(self, moment: ReplayPosition) -> list[TimelineEntry]:
        """The events up to a moment, oldest first."""
        return self._recording.read_events(moment.at - RECENT_EVENTS_WINDOW, moment.at)

    def _list_event_times(self, start: datetime, direction: int) -> Iterator[datetime]:
        near = start
        for distance in EVENT_SEARCH_WINDOWS:
            far = start + distance * direction
            events = self._recording.read_events(min(near, far), max(near, far))
            yield from sorted({event.at for event in events} - {near}, reverse=direction < 0)
            near = far


def find_detection_time(incident: Incident) -> datetime:
    """Return when the first problems of an incident were all visible. It starts earlier, at the last success."""
    seen = [] if incident.is_reconstructed else sorted(problem.started_at for problem in incident.problems)
    return max((at for at in seen if at - seen[0] <= DETECTION_PERIOD), default=incident.started_at)


class ReplayStart(Immutable):
    """Where a replay begins, and the cluster that "back to live" opens; an exported file has none."""

    player: Player
    position: ReplayPosition
    file: ClusterFile | None
