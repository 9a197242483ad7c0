"""Exports a period as one file, which is a recording itself."""

import os
import sqlite3
from collections.abc import Callable, Iterable
from contextlib import closing
from datetime import datetime
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from msgspec.structs import replace

from console.base.values.times import format_time
from console.cluster.events.timeline_entry import StoredEvent, TimelineEntry
from console.cluster.evidence.omission import omit_quotes
from console.cluster.incidents.incident import Incident
from console.cluster.snapshot import Snapshot
from console.watch.recording.codec import StreamCompressor, convert_packed, decode, encode, pack
from console.watch.recording.database import Database, RecordingError, Row, Table
from console.watch.recording.masking import mask_document
from console.watch.recording.reader import Recording
from console.watch.recording.segments import STREAM_COMPRESSED_TABLES, Segment, list_segments, read_documents

TYPE_BY_TABLE: dict[Table, type] = {
    Table.SNAPSHOTS: Snapshot,
    Table.EVENTS: tuple[StoredEvent, ...],
    Table.INCIDENTS: Incident,
    Table.ACTIONS: TimelineEntry,
}
Conversion = Callable[[Table, bytes], bytes]
"""Makes the exported document from a recorded one."""


def export_period(
    recording: Recording,
    target: Path,
    start: datetime,
    end: datetime,
    actions: Iterable[TimelineEntry] = (),
    *,
    with_quotes: bool = False,
) -> None:
    """Write a new file with what is readable of this period, by default without quoted text. Raises RecordingError."""
    if os.path.lexists(target):
        raise RecordingError(f"Cannot save to {target}: it exists. Delete it, or choose another name")
    info = replace(recording.read_info(), source_corruption_notes=tuple(recording.list_corruption_notes(start, end)))
    action_rows = (
        Row(number, entry.at.timestamp(), entry.at.timestamp(), pack(entry))
        for number, entry in enumerate(dict.fromkeys((*recording.read_actions(), *actions)))
        if start <= entry.at <= end
    )
    convert = _mask if with_quotes else _omit_quotes
    try:
        with recording.open() as source, TemporaryDirectory(dir=target.parent, prefix=".export-") as folder:
            unfinished = Path(folder, "recording")
            unfinished.touch(mode=0o600)
            with closing(Database(unfinished, "mode=rw")) as copy, copy.connection:
                copy.create_tables(pack(info))
                copy.put(Table.ACTIONS, _convert_rows(source, Table.ACTIONS, action_rows, convert))
                _copy_period(source, copy, start.timestamp(), end.timestamp(), convert)
                if not list_segments(copy):
                    raise RecordingError(
                        f"There is no snapshot from {format_time(start)} to {format_time(end)}. Choose another period"
                    )
            unfinished.rename(target)
    except (OSError, sqlite3.Error) as error:
        reason = getattr(error, "strerror", None) or error
        raise RecordingError(f"Cannot save to {target}: {reason}. Choose another directory") from None


def _mask(_: Table, document: bytes) -> bytes:
    return mask_document(document)


def _omit_quotes(table: Table, document: bytes) -> bytes:
    """Return a document without its quotes.

    Only what this version can decode is kept, because an unknown field or an invalid document may have a quote.
    """
    if table in (Table.SAMPLES, Table.SUMMARIES):  # these have only numbers and the names of nodes
        return document
    return encode(omit_quotes(decode(document, TYPE_BY_TABLE[table])))


def _copy_period(source: Database, copy: Database, start_s: float, end_s: float, convert: Conversion) -> None:
    """Copy the rows of a period into the export.

    The small tables come first, so that a file that is cut off later loses only its newest snapshots.
    """
    for table in (Table.INCIDENTS, Table.EVENTS, Table.SUMMARIES):
        copy.put(table, _convert_rows(source, table, source.read(table, start_s=start_s, end_s=end_s), convert))
    follows_loss = False
    for segment in list_segments(source):
        if segment.end_s < start_s or segment.start_s > end_s:
            continue
        snapshots, samples = (
            _cut_stream(source, table, segment, start_s, end_s, convert) for table in STREAM_COMPRESSED_TABLES
        )
        if snapshots:
            is_continuation = segment.is_continuation and not follows_loss
            part = Segment(segment.number, snapshots[0].start_s, snapshots[-1].end_s, len(snapshots), is_continuation)
            copy.put(Table.SEGMENTS, [part.to_row()])
            copy.put(Table.SNAPSHOTS, snapshots)
            copy.put(Table.SAMPLES, samples)
        follows_loss = not snapshots or snapshots[-1].end_s < segment.end_s


def _convert_rows(source: Database, table: Table, rows: Iterable[Row], convert: Conversion) -> Iterable[Row]:
    return (row._replace(data=convert_packed(source, row.data, partial(convert, table))) for row in rows)


def _cut_stream(
    source: Database, table: Table, segment: Segment, start_s: float, end_s: float, convert: Conversion
) -> list[Row]:
    """The rows within the period, converted and compressed again."""
    compressor = StreamCompressor()
    rows = (row for row in read_documents(source, table, segment) if start_s <= row.start_s <= end_s)
    return [
        row._replace(id=number, data=compressor.compress(convert(table, row.data)))
        for number, row in zip(segment.frame_ids, rows, strict=False)
    ]
