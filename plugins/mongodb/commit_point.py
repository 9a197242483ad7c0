"""Measures how long the writes on a Primary have waited for other members.

The commit point is the newest write that enough members have. Its age proves nothing, because the set may have been
idle until a moment ago. So the wait is that of the oldest write after it, by the Primary's clock and within its term.
"""

from datetime import datetime, timedelta
from typing import NamedTuple

from bson import Timestamp
from msgspec.structs import replace

from .client import Client
from .configuration import Document
from .documents import is_writable
from .first_write import measure_commit_ack_delay
from .scheduler import MeasurementResults
from .write_outcomes import MIN_REPORTED_WAIT_S, measure_journal_wait_s

MAX_COMMIT_POINT_STALL = timedelta(seconds=2.5)


class _CommitPoint(NamedTuple):
    position: Timestamp
    written_at: datetime
    normal_wait_s: float
    """How long the next write may wait before that is reported."""


async def read_commit_point(client: Client, results: MeasurementResults) -> None:
    """Measure the wait of the oldest write, if the member is the Primary."""
    status = results.status
    term_start = status.get("electionCandidateMetrics", {}).get("newTermStartDate")
    if not is_writable(results.hello) or term_start is None:
        return
    results.replica_set = replace(results.replica_set, journal_wait_s=measure_journal_wait_s(results))
    point = _find_commit_point(results)
    _remember_movement(results, point)
    waits_since = status["date"] if _has_commit_in_term(status) else term_start
    try:
        if _is_behind(point, status):
            waits_since = status["optimes"]["lastAppliedWallTime"]  # it stays if the oplog cannot be read
            oldest = await client["local"]["oplog.rs"].find_one({"ts": {"$gt": point.position}}, {"wall": 1})
            if oldest:
                waits_since = oldest["wall"]
    finally:
        _store_wait(results, point, max(waits_since, term_start), term_start)
    if results.first_write_delay is None:
        results.first_write_delay = await measure_commit_ack_delay(client, status, results.previous_status)


def _find_commit_point(results: MeasurementResults) -> _CommitPoint:
    """Return the commit point of the majority, or that of the default write concern if it needs more members."""
    status = results.status
    needed_count = results.write_concern.w if results.write_concern else None
    reached = (member for member in status["members"] if "optime" in member and member["health"])
    copies = sorted((member["optime"]["ts"], member["optimeDate"]) for member in reached)
    if isinstance(needed_count, int) and status["writeMajorityCount"] < needed_count <= len(copies):
        position, written_at = copies[-needed_count]
        heartbeat_s = status["heartbeatIntervalMillis"] / 1000  # the copies are known only from heartbeats
        return _CommitPoint(position, written_at, MIN_REPORTED_WAIT_S + heartbeat_s)
    optimes = status["optimes"]
    return _CommitPoint(optimes["lastCommittedOpTime"]["ts"], optimes["lastCommittedWallTime"], MIN_REPORTED_WAIT_S)


def _remember_movement(results: MeasurementResults, point: _CommitPoint) -> None:
    earlier = results.earlier
    if earlier.commit_point is not None and earlier.commit_point != point.position:
        earlier.commit_point_moved_at = results.status["date"]
    earlier.commit_point = point.position


def _has_commit_in_term(status: Document) -> bool:
    """Whether a majority has acknowledged a write of this Primary since its election."""
    return bool(status["optimes"]["lastCommittedOpTime"].get("t") == status.get("term"))


def _is_behind(point: _CommitPoint, status: Document) -> bool:
    """Whether the Primary has newer writes than the commit point, and these may have waited too long."""
    if point.position >= status["optimes"]["appliedOpTime"]["ts"]:
        return False
    age: timedelta = status["date"] - point.written_at
    return age.total_seconds() >= point.normal_wait_s


def _store_wait(results: MeasurementResults, point: _CommitPoint, waits_since: datetime, term_start: datetime) -> None:
    """Put the wait into the results, and whether the commit point still advances. A normal wait counts as none."""
    now = results.status["date"]
    wait_s = max(0.0, (now - waits_since).total_seconds())
    if not _has_commit_in_term(results.status):  # even a short wait is then no sign of success
        is_advancing = wait_s == 0
    elif wait_s < point.normal_wait_s:
        wait_s = 0.0
        is_advancing = True
    else:
        moved_at = results.earlier.commit_point_moved_at or term_start
        is_advancing = now - moved_at < MAX_COMMIT_POINT_STALL
    results.replica_set = replace(results.replica_set, commit_wait_s=wait_s, is_commit_point_advancing=is_advancing)
