"""The highest recorded load, for advice on capacity. Plans use only what this console has seen itself."""

import asyncio
import time
from contextlib import suppress
from datetime import datetime, timedelta

from msgspec.structs import replace

from console.cluster.history.peaks import PeakTracker
from console.cluster.history.samples import RETENTION_S
from console.cluster.snapshot import Load, Snapshot
from console.watch.recording.database import RecordingError
from console.watch.recording.growth import read_disk_growth
from console.watch.recording.reader import Recording

PEAK_LOOKBACK_S = 7 * 86400.0


def read_peaks(recording: Recording, end: datetime, period_s: float = PEAK_LOOKBACK_S) -> Load:
    """Return the highest recorded load of a period. Raises RecordingError.

    Its `window_s` is the part of the period that was recorded.
    """
    if not period_s or not recording.exists():
        return Load()
    start = end - timedelta(seconds=period_s)
    peaks = PeakTracker()
    for sample in recording.iter_samples(start, end):
        servers = ((server.server, server.requests_per_s, server.sessions) for server in sample.servers)
        peaks.add(0.0, sample.requests_per_s, sample.sessions, servers)
    overlaps = (min(period.end, end) - max(period.start, start) for period in recording.list_periods())
    load = peaks.compute_load(0.0, sum(max(0.0, overlap.total_seconds()) for overlap in overlaps))
    return replace(load, disk_growth_rates=read_disk_growth(recording, start, end))


def merge_recorded_peak_load(snapshot: Snapshot, recorded: Load) -> Snapshot:
    """The snapshot with the higher of its own and the recorded peaks."""
    if not recorded.window_s:
        return snapshot
    current = snapshot.load
    peaks = PeakTracker()
    names = {server.name for server in snapshot.app_servers}
    for load in (recorded, current):
        servers = (
            (peak.server, peak.peak_requests_per_s, peak.peak_sessions) for peak in load.servers if peak.server in names
        )
        peaks.add(0.0, load.peak_requests_per_s, load.peak_sessions, servers)
    merged = replace(
        peaks.compute_load(0.0, max(recorded.window_s, current.window_s)), disk_growth_rates=recorded.disk_growth_rates
    )
    return replace(
        snapshot, load=replace(merged, requests_per_s=current.requests_per_s, errors_per_s=current.errors_per_s)
    )


class PeakCache:
    """The recorded peaks for a screen, which must not wait for the disk."""

    def __init__(self, recording: Recording) -> None:
        self._recording = recording
        self._peaks = Load()
        self._expires_s = 0.0

    def add_to_snapshot(self, snapshot: Snapshot) -> Snapshot:
        """Add the peaks that are known; if they are old, a thread reads them for a later call."""
        if time.monotonic() >= self._expires_s:
            self._expires_s = time.monotonic() + RETENTION_S / 2  # the snapshot has the peaks since then
            asyncio.get_running_loop().run_in_executor(None, self._read, snapshot.at)
        return merge_recorded_peak_load(snapshot, self._peaks)

    def _read(self, end: datetime) -> None:
        with suppress(RecordingError):
            self._peaks = read_peaks(self._recording, end)
