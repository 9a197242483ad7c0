"""Writes a recording; each call is one transaction."""

import hashlib
import os
import shutil
import sqlite3
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import groupby
from math import inf
from pathlib import Path
from typing import Self

from console.base.values.bytesize import format_bytes
from console.cluster.events.timeline_entry import StoredEvent, TimelineEntry
from console.cluster.history.samples import Sample, make_sample
from console.cluster.incidents.incident import Incident
from console.cluster.snapshot import Snapshot
from console.config.tables import RecordingTable
from console.watch.recording.codec import StreamCompressor, encode, pack
from console.watch.recording.database import SQLITE_ERRORS, Database, RecordingError, Row, Table
from console.watch.recording.files import get_damaged_file_path, grant_group_access, lock_recording, move_damaged_files
from console.watch.recording.reader import RecordingInfo
from console.watch.recording.segments import MAX_FRAMES_PER_SEGMENT, STREAM_COMPRESSED_TABLES, Segment, list_segments
from console.watch.recording.summaries import SUMMARY_RESOLUTIONS_S, add_to_summaries, merge_maxima

MAX_SEGMENT_DURATION_S = 300.0
MAX_SEGMENT_JSON_BYTES = 4 * 2**20
MAX_SEGMENT_STORED_BYTES = 2**19
"""The stored size at which a segment ends.

Any of these three limits ends it, because showing a moment unpacks one segment.
"""
MAX_JSON_BYTES_PER_S = 500_000
"""The most JSON that is recorded per second. Larger clusters are recorded less often, to limit the CPU time."""
MAX_SNAPSHOT_DELAY_S = 12.0
"""How much later than the earliest possible time a snapshot may come, without following a gap."""
CLOCK_SYNC_WAIT_AFTER_BOOT_S = 600.0
"""How long the clock may be wrong after a boot, until it has been synchronised."""
DEFAULT_SETTINGS = RecordingTable()
SQLITE_CORRUPTION_CODES = (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB)
WRITE_AHEAD_LOG_BYTES = 2**20
"""The usual size of the write-ahead log."""
RESERVED_BYTES = 2 * WRITE_AHEAD_LOG_BYTES
"""The part of the size limit that is left for that log, and for the current segment."""


class RecordingWriter:
    """The only writer of a file. Its methods raise RecordingError, and can be called again afterwards."""

    def __init__(self, path: Path, cluster: str, settings: RecordingTable = DEFAULT_SETTINGS) -> None:
        self.path = path
        self.min_interval_s = 0.0
        """The pause that snapshots of this size need."""
        self._cluster = cluster
        self._settings = settings
        self._lock: int | None = None
        self._database: Database | None = None
        self._inode = 0
        self._segment: Segment | None = None
        self._json_bytes = 0
        self._stored_bytes = 0
        self._compressors: list[StreamCompressor] = []
        self._minute_maxima: Sample | None = None
        self._first_clocks_s: tuple[float, float] | None = None
        """The time of the first snapshot, and the seconds since the boot at that time."""
        self._previous_end_s = 0.0
        """Where the recording ended when it was opened."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def lock(self) -> None:
        """Become the writer, unless this is the case already."""
        if self._lock is None:
            with self._explain_errors():
                self._lock = lock_recording(self.path, self._settings.group)

    def append(
        self, snapshot: Snapshot, events: Sequence[TimelineEntry] = (), incidents: Sequence[Incident] = ()
    ) -> None:
        """Store a snapshot, the events since the previous one, and new or changed incidents."""
        at_s = snapshot.at.timestamp()
        sample = make_sample(snapshot, at_s)
        documents = [encode(value) for value in (snapshot, sample)]
        with self._explain_errors():
            database = self._open(snapshot.environment)
            segment = self._extend_segment(database, at_s)
            self._json_bytes += len(documents[0])
            self.min_interval_s = len(documents[0]) / MAX_JSON_BYTES_PER_S
            blocks = list(map(StreamCompressor.compress, self._compressors, documents, strict=True))
            self._stored_bytes += sum(map(len, blocks))
            self._check_free_space(self._stored_bytes)
            with database.connection:
                database.put(Table.SEGMENTS, [segment.to_row()])
                for table, block in zip(STREAM_COMPRESSED_TABLES, blocks, strict=True):
                    database.put(table, [Row(segment.frame_ids[-1], at_s, at_s, block)])
                self._put_events(database, events)
                database.put(Table.INCIDENTS, [self._make_incident_row(incident) for incident in incidents])
                self._summarize(database, sample)
            self._segment = segment

    def mark_gap(self) -> None:
        """Note that the cluster was not observed since the previous snapshot."""
        self._segment = None

    def close(self) -> None:
        """Write the summary of the last minute, and release the file.

        Never raises: everything else is committed already.
        """
        if self._database and self._minute_maxima and self._segment:
            with suppress(*SQLITE_ERRORS), self._database.connection:
                add_to_summaries(self._database, self._minute_maxima)
        self._disconnect()
        if self._lock is not None:
            os.close(self._lock)
            self._lock = None

    def _disconnect(self) -> None:
        if self._database:
            self._database.close()
        self._database = None
        self._segment = None

    def _open(self, environment: str) -> Database:
        if self._database:
            if self.path.exists() and self.path.stat().st_ino == self._inode:
                return self._database
            self.close()  # writes to a deleted file would succeed silently
        self.lock()
        if not self.path.exists():
            self._check_free_space(0)
            self.path.touch(mode=0o600)
        self._inode = 0
        database = Database(self.path, "mode=rw")
        self._database = database
        if not database.connection.execute("SELECT count(*) FROM sqlite_master").fetchone()[0]:
            database.create_tables(pack(RecordingInfo(cluster=self._cluster, environment=environment)))
        database.check_format()
        log_pages = WRITE_AHEAD_LOG_BYTES // database.read_pragma("page_size")
        database.connection.executescript(
            "PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL; PRAGMA secure_delete=FAST; PRAGMA cache_size=64;"
            f"PRAGMA wal_autocheckpoint={log_pages}; PRAGMA journal_size_limit={WRITE_AHEAD_LOG_BYTES}"
        )
        self._previous_end_s = next((segment.end_s for segment in reversed(list_segments(database))), 0.0)
        grant_group_access(self.path, self._settings.group)
        self._inode = self.path.stat().st_ino
        return database

    def _extend_segment(self, database: Database, at_s: float) -> Segment:
        """The current segment with one more frame, or a new one."""
        segment = self._segment
        self._segment = None  # a stream cannot continue after a block that was not stored
        if segment and not 0 <= at_s - segment.end_s <= self.min_interval_s + MAX_SNAPSHOT_DELAY_S:
            segment = None
        has_room = self._json_bytes < MAX_SEGMENT_JSON_BYTES and self._stored_bytes < MAX_SEGMENT_STORED_BYTES
        if (
            segment
            and has_room
            and segment.frame_count < MAX_FRAMES_PER_SEGMENT
            and at_s - segment.start_s < MAX_SEGMENT_DURATION_S
        ):
            return segment._replace(end_s=at_s, frame_count=segment.frame_count + 1)
        number = database.find_next_id(Table.SEGMENTS)
        apply_retention_limits(database, self._settings, self._limit_clock_step(at_s))
        self._compressors = [StreamCompressor() for _ in STREAM_COMPRESSED_TABLES]
        self._json_bytes = 0
        self._stored_bytes = 0
        return Segment(number, at_s, at_s, 1, is_continuation=segment is not None)

    def _limit_clock_step(self, at_s: float) -> float:
        """The time from which ages are counted: a clock that jumps ahead must not delete the recording."""
        boot_s = time.clock_gettime(time.CLOCK_BOOTTIME)
        self._first_clocks_s = self._first_clocks_s or (at_s, boot_s)
        first_at_s, first_boot_s = self._first_clocks_s
        elapsed_s = boot_s - first_boot_s
        return min(
            at_s, elapsed_s + (first_at_s if elapsed_s >= CLOCK_SYNC_WAIT_AFTER_BOOT_S else self._previous_end_s)
        )

    def _check_free_space(self, needed_bytes: int) -> None:
        reserve_bytes = self._settings.min_free_bytes
        # New data is in the write-ahead log and in the file at the same time.
        if shutil.disk_usage(self.path.parent).free < reserve_bytes + RESERVED_BYTES + 2 * needed_bytes:
            raise RecordingError(
                f"Recording is paused: the disk of {self.path.parent} is nearly full, and "
                f"{format_bytes(reserve_bytes)} must stay free for the journal. Free some space"
            )

    def _put_events(self, database: Database, events: Sequence[TimelineEntry]) -> None:
        for at, group in groupby(events, lambda event: event.at):
            at_s = at.timestamp()
            data = pack([StoredEvent.from_entry(event) for event in group])
            database.put(Table.EVENTS, [Row(database.find_next_id(Table.EVENTS), at_s, at_s, data)])

    def _make_incident_row(self, incident: Incident) -> Row:
        number = int.from_bytes(hashlib.sha256(incident.id.encode()).digest()[:7])
        times_s = (incident.started_at.timestamp(), incident.ended_at.timestamp() if incident.ended_at else inf)
        return Row(number, min(times_s), max(times_s), pack(incident))

    def _summarize(self, database: Database, sample: Sample) -> None:
        maxima = self._minute_maxima
        step_s = SUMMARY_RESOLUTIONS_S[0]
        if maxima and maxima.at_s // step_s != sample.at_s // step_s:
            add_to_summaries(database, maxima)
            maxima = None
        self._minute_maxima = merge_maxima(maxima, sample)

    @contextmanager
    def _explain_errors(self) -> Iterator[None]:
        try:
            yield
        except (OSError, *SQLITE_ERRORS) as error:
            self._disconnect()
            code = getattr(error, "sqlite_errorcode", 0) & 0xFF
            if code in SQLITE_CORRUPTION_CODES or isinstance(error, UnicodeDecodeError):
                with suppress(OSError):
                    move_damaged_files(self.path)
                    raise RecordingError(
                        f"The recording was damaged, and is now {get_damaged_file_path(self.path)}. A new one begins"
                    ) from None
            reason = getattr(error, "strerror", None) or error
            raise RecordingError(
                f"Cannot write {self.path}: {reason}. Check the disk and its permissions, "
                "or set `directory` in [recording]"
            ) from None


def apply_retention_limits(database: Database, settings: RecordingTable, now_s: float) -> None:
    """Delete the oldest segments until the recording is within its limits of age and size. Raises sqlite3.Error.

    The oldest are those that were written first, whatever the clock showed.
    """
    segments = list_segments(database)
    cutoff_s = now_s - settings.max_age_s
    later_recorded_s = sum(segment.end_s - segment.start_s for segment in segments)
    while segments:
        oldest = segments[0]
        later_recorded_s -= oldest.end_s - oldest.start_s
        is_expired = oldest.end_s < cutoff_s or later_recorded_s > settings.max_age_s
        size_bytes = database.read_pragma("page_count") * database.read_pragma("page_size")
        if not is_expired and size_bytes + RESERVED_BYTES <= settings.max_bytes:
            return
        del segments[0]
        kept_since_s = min((segment.start_s for segment in segments), default=oldest.end_s + 1)
        with database.connection:
            database.delete(Table.SEGMENTS, range(oldest.number + 1))
            for table in STREAM_COMPRESSED_TABLES:
                database.delete(table, range(oldest.frame_ids.stop))
            for table in (Table.SUMMARIES, Table.EVENTS):
                database.delete(table, before_s=kept_since_s)
            # Incidents are small, so the size limit deletes them last.
            database.delete(Table.INCIDENTS, before_s=min(cutoff_s, kept_since_s) if segments else kept_since_s)
