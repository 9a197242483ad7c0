"""Finds where terms begin in the oplog, by bisection: the work does not depend on its size.

Each request waits for its own turn on the connection, so that the status of the member is read in between.
"""

from collections.abc import AsyncIterator
from datetime import datetime

from bson import Timestamp

from console.api import Immutable

from .configuration import Document
from .member import MemberWatcher

MAX_LOOKBACK_S = 7 * 86400
MAX_ELECTION_TERMS = 10
OPLOG_PROJECTION = {"_id": 0, "ts": 1, "t": 1, "wall": 1, "op": 1}
"""The fields that are read of an entry. None of them has data of the application."""


class OplogEntry(Immutable):
    """One write, with its time by the clock of its Primary."""

    timestamp: Timestamp
    term: int
    wall_time: datetime
    is_noop: bool


async def read_entry(watch: MemberWatcher, position: Timestamp) -> OplogEntry | None:
    """The first entry at or after a position; the server seeks to it."""
    document = await _find_one(watch, {"ts": {"$gte": position}})
    return _parse_entry(document) if document else None


async def find_term_changes(watch: MemberWatcher) -> AsyncIterator[tuple[OplogEntry, OplogEntry]]:
    """The last entry of a term and the first of the next, the newest pair first."""
    document = await _find_one(watch, {}, sort=[("$natural", -1)])
    if document is None:
        return
    newest = _parse_entry(document)
    oldest = await read_entry(watch, Timestamp(max(1, newest.timestamp.time - MAX_LOOKBACK_S), 0))
    for _ in range(MAX_ELECTION_TERMS):
        if oldest is None or newest.term <= max(1, oldest.term):
            return
        newest, first = await _find_term_start(watch, oldest, newest)
        if newest.term >= 1:  # otherwise the set was being initiated
            yield newest, first


async def _find_term_start(watch: MemberWatcher, low: OplogEntry, high: OplogEntry) -> tuple[OplogEntry, OplogEntry]:
    floor_s = low.timestamp.time
    ceiling_s = high.timestamp.time
    while ceiling_s - floor_s > 1:
        middle_s = (floor_s + ceiling_s) // 2
        entry = await read_entry(watch, Timestamp(middle_s, 0)) or high
        if entry.term < high.term:
            low = entry
            floor_s = max(middle_s, entry.timestamp.time)
        else:
            high = entry
            ceiling_s = middle_s
    # At most the entries of two seconds are left.
    pipeline: list[Document] = [
        {"$match": {"ts": {"$gte": low.timestamp, "$lte": high.timestamp}}},
        {"$project": OPLOG_PROJECTION},
        {"$group": {"_id": {"$gte": ["$t", high.term]}, "first": {"$first": "$$ROOT"}, "last": {"$last": "$$ROOT"}}},
    ]
    async with watch.use_client() as client:
        groups = {group["_id"]: group async for group in await client["local"]["oplog.rs"].aggregate(pipeline)}
    return _parse_entry(groups[False]["last"]), _parse_entry(groups[True]["first"])


async def _find_one(
    watch: MemberWatcher, query: Document, sort: list[tuple[str, int]] | None = None
) -> Document | None:
    return await watch.query_when_idle(
        lambda client: client["local"]["oplog.rs"].find_one(query, OPLOG_PROJECTION, sort=sort)
    )


def _parse_entry(document: Document) -> OplogEntry:
    return OplogEntry(document["ts"], int(document.get("t", 0)), document["wall"], document["op"] == "n")
