"""The past of a cluster on disk: snapshots, events and incidents. It is never used for the checks of a plan."""

from datetime import datetime
from pathlib import Path

lazy from console.cluster.incidents.incident import Incident
lazy from console.cluster.snapshot import Snapshot
lazy from console.config.clusterfile import ClusterFile
lazy from console.watch.recording.database import RecordingError
lazy from console.watch.recording.location import find_recording_path
lazy from console.watch.recording.reader import Recording
lazy from console.watch.recording.recorder import RecordedSession, Recorder


def load_recorder(session: RecordedSession, state_dir: Path) -> Recorder:
    """Return a new recorder.

    SQLite, zstd and the incidents are loaded only now, because most commands record nothing.
    """
    return Recorder(session, state_dir)


def read_last_snapshot(file: ClusterFile, state_dir: Path, before: datetime) -> Snapshot | None:
    """Return the last snapshot that was recorded until then; None if there is none, or if it cannot be read."""
    try:
        frame = Recording(find_recording_path(file, state_dir)).read_frame(before)
    except RecordingError:
        return None
    return frame.snapshot if frame and frame.snapshot.at <= before else None


def read_recorded_incidents(file: ClusterFile, state_dir: Path) -> list[Incident]:
    """Return all recorded incidents; none if nothing was recorded, or if it cannot be read."""
    try:
        return Recording(find_recording_path(file, state_dir)).read_incidents()
    except RecordingError:
        return []
