"""How fast the data disks of members fill, from recorded snapshots."""

from collections import defaultdict
from collections.abc import Sequence
from datetime import datetime, timedelta
from functools import lru_cache
from itertools import combinations
from pathlib import Path
from statistics import median

from console.cluster.headroom.recommendations import describe_growth
from console.cluster.snapshot import Health, Snapshot
from console.cluster.snapshot.traffic import DiskGrowth
from console.watch.recording.database import RecordingError
from console.watch.recording.reader import Recording

DISK_SAMPLE_COUNT = 16
MIN_GROWTH_HISTORY_S = 600.0
GROWTH_LOOKBACK_PERIOD = timedelta(days=7)


def read_disk_growth(recording: Recording, start: datetime, end: datetime) -> tuple[DiskGrowth, ...]:
    """The growth of each member that was recorded for long enough. Raises RecordingError."""
    periods = [period for period in recording.list_periods() if period.end >= start and period.start <= end]
    if not periods:
        return ()
    first = max(start, periods[0].start)
    last = min(end, periods[-1].end)
    readings: defaultdict[str, dict[float, int]] = defaultdict(dict)
    for number in range(DISK_SAMPLE_COUNT):
        frame = recording.read_frame(first + (last - first) * number / (DISK_SAMPLE_COUNT - 1))
        if frame is None or not start <= frame.snapshot.at <= end:
            continue
        for member in frame.snapshot.replica_set.members:
            if member.health is Health.UP and member.disk_used_bytes is not None:
                readings[member.name][frame.snapshot.at.timestamp()] = member.disk_used_bytes
    return tuple(
        DiskGrowth(member=name, bytes_per_day=86400 * _estimate_slope(sorted(used.items())), span_s=span_s)
        for name, used in readings.items()
        if (span_s := max(used) - min(used)) >= MIN_GROWTH_HISTORY_S
    )


def list_disk_growth_notes(path: Path, snapshot: Snapshot, name: str) -> tuple[str, ...]:
    """The note of a plan on the days until the disk of a member is full; none without a recording at `path`."""
    member = snapshot.find_member(name)
    end = snapshot.at.replace(minute=0, second=0, microsecond=0) + timedelta(hours=1)
    notes = (describe_growth(member, growth) for growth in _read_cached(path, end) if member and growth.member == name)
    return tuple(f"The data disk of {name} {note}." for note in notes if note)


@lru_cache(maxsize=4)  # a screen makes its plan again for every snapshot
def _read_cached(path: Path, end: datetime) -> tuple[DiskGrowth, ...]:
    try:
        return read_disk_growth(Recording(path), end - GROWTH_LOOKBACK_PERIOD, end)
    except RecordingError:
        return ()


def _estimate_slope(readings: Sequence[tuple[float, int]]) -> float:
    """Return the growth in bytes per second.

    It is the median over all pairs of readings, so that a temporary file such as a dump does not count.
    """
    return median((new - old) / (new_s - old_s) for (old_s, old), (new_s, new) in combinations(readings, 2))
