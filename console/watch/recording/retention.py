"""Deletes the oldest parts of a recording."""

from console.config.tables import RecordingTable
from console.watch.recording.database import Database, Table
from console.watch.recording.segments import STREAM_COMPRESSED_TABLES, list_segments

WRITE_AHEAD_LOG_BYTES = 2**20
"""The usual size of the write-ahead log."""
RESERVED_BYTES = 2 * WRITE_AHEAD_LOG_BYTES
"""The part of the size limit that is left for that log, and for the current segment."""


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
