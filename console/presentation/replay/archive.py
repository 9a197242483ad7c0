"""What is stored about the past of one cluster: its recording, and what operators did."""

import re
from datetime import UTC, datetime, timedelta
from pathlib import Path

from console.base.values.immutable import Immutable
from console.base.values.times import format_time
from console.change.journal import JournalError
from console.change.journal.history import read_timeline_since
from console.cluster.events.timeline_entry import TimelineEntry
from console.config.clusterfile import ClusterFile
from console.watch.recording.database import RecordingError
from console.watch.recording.export import export_period
from console.watch.recording.location import find_recording_path
from console.watch.recording.reader import Recording

MAX_CORRUPTION_NOTES = 3
EXPORT_TIME_MARGIN = timedelta(minutes=15)
"""How far an export reaches before and after a moment, by default."""


class Archive(Immutable):
    """The recording and the journal of a cluster on this machine, or an exported file."""

    recording: Recording
    cluster: str
    state_dir: Path | None = None
    """The directory of the journal; None for an exported file, which contains its entries of the journal."""

    @classmethod
    def from_cluster(cls, file: ClusterFile, state_dir: Path) -> Archive:
        return cls(Recording(find_recording_path(file, state_dir)), file.table.name, state_dir)

    @classmethod
    def from_export(cls, path: Path) -> Archive:
        """Open an exported file. Raises RecordingError."""
        recording = Recording(path)
        return cls(recording, recording.read_info().cluster)

    def read_operator_actions(self, start: datetime | None = None) -> tuple[tuple[TimelineEntry, ...], list[str]]:
        """What operators did, oldest first, and the problem if that is unknown. Raises RecordingError.

        The entries reach back at least to `start`, by default to the start of the recording.
        """
        if self.state_dir is None:
            return tuple(self.recording.read_actions()), []
        start = start or min((period.start for period in self.recording.list_periods()), default=datetime.now(UTC))
        try:
            return read_timeline_since(self.state_dir, self.cluster, start), []
        except JournalError as error:
            return (), [f"The actions of operators are missing. {error}"]

    def export(self, target: Path, start: datetime, end: datetime, *, with_quotes: bool = False) -> list[str]:
        """Write a period to a new file; return a summary, and what is missing. Raises RecordingError."""
        if end < start:
            raise RecordingError(f"The period ends at {format_time(end)}, before its start at {format_time(start)}")
        actions, problems = self.read_operator_actions(start)
        export_period(self.recording, target, start, end, actions, with_quotes=with_quotes)
        copy = Recording(target)
        periods = copy.list_periods()
        first = periods[0].start
        last = periods[-1].end
        period = f"{format_time(first, zone=False)} to {format_time(last, now=first)}"
        return [f"Saved {period} as {target}", *copy.read_info().source_corruption_notes, *problems]


def limit_corruption_notes(notes: list[str]) -> list[str]:
    """Return as many notes as fit on a screen or in a report, and the number of the others."""
    more = len(notes) - MAX_CORRUPTION_NOTES
    return [*notes[:MAX_CORRUPTION_NOTES], f"Further damaged parts: {more}"] if more > 0 else notes


def make_file_stem(*parts: str | datetime) -> str:
    """Join names and times to a safe file name, such as `replay-shop-20261123T031000Z`."""
    texts = (part if isinstance(part, str) else f"{part:%Y%m%dT%H%M%SZ}" for part in parts)
    return "-".join(re.sub(r"[^A-Za-z0-9-]", "_", text)[:80] for text in texts)
