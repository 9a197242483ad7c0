"""Names what is missing in a damaged recording."""

from collections import deque
from collections.abc import Iterator
from datetime import UTC, datetime

from console.base.values.times import format_time
from console.watch.recording.database import Database, Table
from console.watch.recording.segments import STREAM_COMPRESSED_TABLES, Segment, list_segments, read_compressed_blocks

DESCRIPTION_BY_TABLE = {
    Table.SNAPSHOTS: "snapshots",
    Table.SAMPLES: "chart values",
    Table.SUMMARIES: "values of long charts",
    Table.EVENTS: "events",
    Table.INCIDENTS: "incidents",
    Table.ACTIONS: "actions of operators",
}


def describe_corrupt_data(database: Database, start_s: float, end_s: float) -> Iterator[str]:
    segments = [segment for segment in list_segments(database) if segment.end_s >= start_s and segment.start_s <= end_s]
    if Table.SEGMENTS in database.damaged_tables:
        yield "The list of recorded times is damaged: times that are shown as not recorded may have been lost"
    for table, content in DESCRIPTION_BY_TABLE.items():
        if table in STREAM_COMPRESSED_TABLES:
            for span in _find_lost_spans(database, table, segments):
                first, last = (datetime.fromtimestamp(at_s, UTC) for at_s in span)
                yield f"The {content} from {format_time(first)} to {format_time(last, now=first)} are damaged"
        else:
            deque(database.read(table, start_s=start_s, end_s=end_s), maxlen=0)
            if table in database.damaged_tables:
                yield f"Some {content} may be missing: their part of the file is damaged"


def _find_lost_spans(database: Database, table: Table, segments: list[Segment]) -> list[tuple[float, float]]:
    """Return the periods in which rows of a table are lost.

    Each reaches from the last readable row to the last lost one.
    """
    spans: list[tuple[float, float]] = []
    follows_loss = False
    for segment in segments:
        rows = list(read_compressed_blocks(database, table, segment))
        has_loss = len(rows) < segment.frame_count
        if has_loss:
            start_s = rows[-1].end_s if rows else segment.start_s
            if follows_loss and not rows:
                start_s = spans.pop()[0]
            spans.append((start_s, segment.end_s))
        follows_loss = has_loss
    return spans
