"""Segments: a few minutes of snapshots in one compressed stream, and their chart samples in another.

Segments are numbered in the order of writing, so a step of the clock neither mixes nor replaces them.
"""

import struct
from collections.abc import Iterator
from itertools import groupby
from math import inf
from typing import NamedTuple

from console.watch.recording.codec import decompress_stream
from console.watch.recording.database import Database, Row, Table

MAX_FRAMES_PER_SEGMENT = 1024
SEGMENT_METADATA_STRUCT = struct.Struct("<H?")
STREAM_COMPRESSED_TABLES = (Table.SNAPSHOTS, Table.SAMPLES)


class Segment(NamedTuple):
    """A series of snapshots without a gap, whose times increase."""

    number: int
    start_s: float
    end_s: float
    frame_count: int
    is_continuation: bool
    """Whether there is no gap between the previous segment and this one."""

    @property
    def frame_ids(self) -> range:
        return range(self.number * MAX_FRAMES_PER_SEGMENT, self.number * MAX_FRAMES_PER_SEGMENT + self.frame_count)

    def to_row(self) -> Row:
        return Row(
            self.number, self.start_s, self.end_s, SEGMENT_METADATA_STRUCT.pack(self.frame_count, self.is_continuation)
        )


def list_segments(database: Database, start_s: float = -inf, end_s: float = inf) -> list[Segment]:
    """Return the segments that overlap a period, in the order of writing.

    If their table is damaged, the snapshots show the rest.
    """
    segments = {
        row.id: Segment(row.id, row.start_s, row.end_s, *SEGMENT_METADATA_STRUCT.unpack(row.data))
        for row in database.read(Table.SEGMENTS, start_s=start_s, end_s=end_s)
        if len(row.data) == SEGMENT_METADATA_STRUCT.size
    }
    if Table.SEGMENTS in database.damaged_tables:
        for number, group in groupby(database.read(Table.SNAPSHOTS), lambda row: row.id // MAX_FRAMES_PER_SEGMENT):
            rows = list(group)
            frame_count = rows[-1].id % MAX_FRAMES_PER_SEGMENT + 1
            segments.setdefault(number, Segment(number, rows[0].start_s, rows[-1].end_s, frame_count, False))
    return sorted(segment for segment in segments.values() if segment.end_s >= start_s and segment.start_s <= end_s)


def read_compressed_blocks(database: Database, table: Table, segment: Segment) -> Iterator[Row]:
    """The compressed rows of a segment up to the first damaged one, on which all later rows depend."""
    for expected_id, row in zip(segment.frame_ids, database.read(table, segment.frame_ids), strict=False):
        if row.id != expected_id:
            return
        yield row


def read_documents(database: Database, table: Table, segment: Segment) -> list[Row]:
    """The readable rows of a segment, with JSON as their data. Raises RecordingError."""
    rows = list(read_compressed_blocks(database, table, segment))
    documents = decompress_stream(database, (row.data for row in rows))
    return [row._replace(data=document) for row, document in zip(rows, documents, strict=False)]
