"""Exports a period as one file, which is a recording itself."""

import os
import sqlite3
from collections.abc import Iterable
from contextlib import closing
from datetime import datetime
from pathlib import Path
from tempfile import TemporaryDirectory

from msgspec.structs import replace

from console.cluster.events.timeline_entry import TimelineEntry
from console.recording.codec import StreamCompressor, mask_packed, pack
from console.recording.database import Database, RecordingError, Row, Table
from console.recording.masking import mask_document
from console.recording.reader import Recording
from console.recording.segments import STREAM_COMPRESSED_TABLES, Segment, list_segments, read_documents
from console.values.times import format_time


def export_period(
    recording: Recording, target: Path, start: datetime, end: datetime, actions: Iterable[TimelineEntry] = ()
) -> None:
    """Write a new file with everything readable of this period. Raises RecordingError."""
    if os.path.lexists(target):
        raise RecordingError(f"Cannot save to {target}: it exists. Delete it, or choose another name")
    info = replace(recording.read_info(), source_corruption_notes=tuple(recording.list_corruption_notes(start, end)))
    action_rows = (
        Row(number, entry.at.timestamp(), entry.at.timestamp(), pack(entry))
        for number, entry in enumerate(dict.fromkeys((*recording.read_actions(), *actions)))
        if start <= entry.at <= end
    )
    try:
        with recording.open() as source, TemporaryDirectory(dir=target.parent, prefix=".export-") as folder:
            partial = Path(folder, "recording")
            partial.touch(mode=0o600)
            with closing(Database(partial, "mode=rw")) as copy, copy.connection:
                copy.create_tables(pack(info))
                copy.put(Table.ACTIONS, _mask_rows(source, action_rows))
                _copy_period(source, copy, start.timestamp(), end.timestamp())
                if not list_segments(copy):
                    raise RecordingError(
                        f"There is no snapshot from {format_time(start)} to {format_time(end)}. Choose another period"
                    )
            partial.rename(target)
    except (OSError, sqlite3.Error) as error:
        reason = getattr(error, "strerror", None) or error
        raise RecordingError(f"Cannot save to {target}: {reason}. Choose another directory") from None


def _copy_period(source: Database, copy: Database, start_s: float, end_s: float) -> None:
    """The small tables come first, so that a file that is cut off later loses only its newest snapshots."""
    for table in (Table.INCIDENTS, Table.EVENTS, Table.SUMMARIES):
        copy.put(table, _mask_rows(source, source.read(table, start_s=start_s, end_s=end_s)))
    follows_loss = False
    for segment in list_segments(source):
        if segment.end_s < start_s or segment.start_s > end_s:
            continue
        snapshots, samples = (_cut_stream(source, table, segment, start_s, end_s) for table in STREAM_COMPRESSED_TABLES)
        if snapshots:
            is_continuation = segment.is_continuation and not follows_loss
            part = Segment(segment.number, snapshots[0].start_s, snapshots[-1].end_s, len(snapshots), is_continuation)
            copy.put(Table.SEGMENTS, [part.to_row()])
            copy.put(Table.SNAPSHOTS, snapshots)
            copy.put(Table.SAMPLES, samples)
        follows_loss = not snapshots or snapshots[-1].end_s < segment.end_s


def _mask_rows(source: Database, rows: Iterable[Row]) -> Iterable[Row]:
    return (row._replace(data=mask_packed(source, row.data)) for row in rows)


def _cut_stream(source: Database, table: Table, segment: Segment, start_s: float, end_s: float) -> list[Row]:
    """The rows within the period, masked and compressed again."""
    compressor = StreamCompressor()
    rows = (row for row in read_documents(source, table, segment) if start_s <= row.start_s <= end_s)
    return [
        row._replace(id=number, data=compressor.compress(mask_document(row.data)))
        for number, row in zip(segment.frame_ids, rows, strict=False)
    ]
