"""Reads a recording, also while it is written, and also if parts of it are damaged."""

from collections.abc import Iterable, Iterator
from contextlib import closing
from datetime import UTC, datetime
from math import inf
from operator import attrgetter
from pathlib import Path

from msgspec import field

from console.base.system.files import is_missing
from console.base.values.immutable import Immutable
from console.cluster.events.timeline_entry import StoredEvent, TimelineEntry
from console.cluster.history.samples import SAMPLE_INTERVAL_S, Sample
from console.cluster.incidents.incident import Incident
from console.cluster.snapshot import Snapshot
from console.watch.recording.codec import decode, unpack
from console.watch.recording.damage import describe_corrupt_data
from console.watch.recording.database import Database, Row, Table
from console.watch.recording.segments import Segment, list_segments, read_documents
from console.watch.recording.summaries import choose_resolution_s, get_summary_ids, merge_maxima

INITIAL_SEARCH_WINDOW_S = 600.0
"""The time before a moment that is searched first, because listing all segments takes longer than unpacking one."""


class RecordingInfo(Immutable, kw_only=True):
    """What a file is a recording of."""

    cluster: str
    environment: str = ""
    source_corruption_notes: tuple[str, ...] = field(name="damage", default=())
    """What was missing in the source of an export."""


class Period(Immutable):
    """The time from one moment to another."""

    start: datetime
    end: datetime


class Frame(Immutable):
    """A recorded snapshot; the numbers increase in the order of writing."""

    number: int
    snapshot: Snapshot


class Recording:
    """The reader of one recording.

    Each method opens the file, skips what is damaged, and raises RecordingError if nothing can be read.
    """

    def __init__(self, path: Path) -> None:
        self.path = path

    def exists(self) -> bool:
        return not is_missing(self.path)

    def open(self) -> closing[Database]:
        return closing(Database.open_for_reading(self.path))

    def read_info(self) -> RecordingInfo:
        for _, info in self._read_values(Table.INFO, RecordingInfo):
            return info
        if frame := self.read_frame(datetime.now(UTC)):
            return RecordingInfo(cluster=frame.snapshot.cluster, environment=frame.snapshot.environment)
        return RecordingInfo(cluster="unknown")

    def list_periods(self) -> list[Period]:
        """The times that were recorded, oldest first, without overlaps."""
        with self.open() as database:
            segments = list_segments(database)
        ends_s = {segment.number: segment.end_s for segment in segments}
        spans = sorted(
            (ends_s.get(segment.number - 1, segment.start_s) if segment.is_continuation else segment.start_s, segment)
            for segment in segments
        )
        merged: list[list[float]] = []
        for start_s, segment in spans:
            if merged and start_s <= merged[-1][1]:
                merged[-1][1] = max(merged[-1][1], segment.end_s)
            else:
                merged.append([start_s, segment.end_s])
        return [Period(_to_time(start_s), _to_time(end_s)) for start_s, end_s in merged]

    def find_end(self) -> datetime | None:
        """Until when the cluster was recorded, without periods that a wrong clock has put in the future."""
        return max((period.end for period in self.list_periods() if period.start <= datetime.now(UTC)), default=None)

    def read_frame(self, at: datetime) -> Frame | None:
        """The last readable snapshot at or before a time, else the first one after it.

        If the clock was set back and the time was recorded twice, it is the one that was written later.
        """
        at_s = at.timestamp()
        with self.open() as database:
            for since_s in (at_s - INITIAL_SEARCH_WINDOW_S, -inf):
                earlier = sorted(list_segments(database, since_s, at_s), key=lambda segment: min(segment.end_s, at_s))
                if frame := _decode_first(row for row in _read_backwards(database, earlier) if row.start_s <= at_s):
                    return frame
            return _decode_first(_read_forwards(database, sorted(list_segments(database), key=attrgetter("start_s"))))

    def read_next(self, frame: Frame) -> Frame | None:
        with self.open() as database:
            later = [segment for segment in list_segments(database) if segment.frame_ids.stop > frame.number + 1]
            return _decode_first(row for row in _read_forwards(database, later) if row.id > frame.number)

    def read_previous(self, frame: Frame) -> Frame | None:
        with self.open() as database:
            earlier = [segment for segment in list_segments(database) if segment.frame_ids.start < frame.number]
            return _decode_first(row for row in _read_backwards(database, earlier) if row.id < frame.number)

    def read_events(self, start: datetime | None = None, end: datetime | None = None) -> list[TimelineEntry]:
        """The observed changes, in the order of writing."""
        groups = self._read_values(Table.EVENTS, tuple[StoredEvent, ...], start, end)
        return [event.to_entry(_to_time(row.start_s)) for row, events in groups for event in events]

    def read_incidents(self, start: datetime | None = None, end: datetime | None = None) -> list[Incident]:
        """The incidents that overlap the period, oldest first, each in its latest state."""
        incidents = (incident for _, incident in self._read_values(Table.INCIDENTS, Incident, start, end))
        return sorted(incidents, key=attrgetter("started_at"))

    def read_actions(self, start: datetime | None = None, end: datetime | None = None) -> list[TimelineEntry]:
        """What operators did; only an export has these entries of the journal."""
        return [entry for _, entry in self._read_values(Table.ACTIONS, TimelineEntry, start, end)]

    def read_samples(self, start: datetime, end: datetime) -> list[Sample]:
        """The maxima of each recorded step (see `choose_resolution_s`), oldest first; `at_s` is a Unix time."""
        step_s = choose_resolution_s((end - start).total_seconds())
        by_step: dict[float, Sample] = {}
        for sample in self.iter_samples(start, end):
            step = sample.at_s // step_s
            by_step[step] = merge_maxima(by_step.get(step), sample)
        return sorted(by_step.values(), key=attrgetter("at_s"))

    def iter_samples(self, start: datetime, end: datetime) -> Iterator[Sample]:
        """The stored summaries and samples from which `read_samples` takes its maxima."""
        start_s = start.timestamp()
        end_s = end.timestamp()
        step_s = choose_resolution_s((end - start).total_seconds())
        ids = get_summary_ids(int(step_s), start_s, end_s) if step_s > SAMPLE_INTERVAL_S else range(0)
        with self.open() as database:
            summaries = list(database.read(Table.SUMMARIES, ids, start_s, end_s))
            yield from filter(None, (unpack(database, row.data, Sample) for row in summaries))
            start_s = summaries[-1].end_s if summaries else start_s  # the rest has no summary yet
            for segment in list_segments(database, start_s, end_s):
                rows = read_documents(database, Table.SAMPLES, segment)
                yield from filter(None, (decode(row.data, Sample) for row in rows if start_s <= row.end_s <= end_s))

    def list_corruption_notes(self, start: datetime | None = None, end: datetime | None = None) -> list[str]:
        """One sentence for each part that is missing. This reads every row of the period."""
        with self.open() as database:
            return [
                *self.read_info().source_corruption_notes,
                *describe_corrupt_data(database, *_to_seconds(start, end)),
            ]

    def _read_values[DecodedT](
        self, table: Table, kind: type[DecodedT], start: datetime | None = None, end: datetime | None = None
    ) -> list[tuple[Row, DecodedT]]:
        start_s, end_s = _to_seconds(start, end)
        with self.open() as database:
            rows = database.read(table, start_s=start_s, end_s=end_s)
            return [(row, value) for row in rows if (value := unpack(database, row.data, kind)) is not None]


def _read_forwards(database: Database, segments: list[Segment]) -> Iterator[Row]:
    for segment in segments:
        yield from read_documents(database, Table.SNAPSHOTS, segment)


def _read_backwards(database: Database, segments: list[Segment]) -> Iterator[Row]:
    for segment in reversed(segments):
        yield from reversed(read_documents(database, Table.SNAPSHOTS, segment))


def _decode_first(rows: Iterable[Row]) -> Frame | None:
    return next((Frame(row.id, snapshot) for row in rows if (snapshot := decode(row.data, Snapshot))), None)


def _to_time(at_s: float) -> datetime:
    return datetime.fromtimestamp(at_s, UTC)


def _to_seconds(start: datetime | None, end: datetime | None) -> tuple[float, float]:
    return start.timestamp() if start else -inf, end.timestamp() if end else inf
