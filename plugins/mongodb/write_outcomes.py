"""What becomes of the writes that reach a member, from its serverStatus and replSetGetStatus."""

from datetime import datetime

from msgspec.structs import replace

from console.api import Traffic

from .configuration import Document
from .documents import is_writable
from .earlier_readings import Standstill, WriteCounters
from .scheduler import MeasurementResults

WRITE_COMMANDS = ("insert", "update", "delete", "findAndModify", "bulkWrite")
OPTIME_BY_WALL_TIME = {
    "lastAppliedWallTime": "appliedOpTime",
    "lastDurableWallTime": "durableOpTime",
    "lastCommittedWallTime": "lastCommittedOpTime",
}
MIN_REPORTED_WAIT_S = 1.0
"""The shortest wait of a write that is reported; a shorter one counts as none."""
MAX_IDLE_TIME_S = 25.0
"""The longest time without an oplog entry: a Primary without clients writes its own at least every 20 s."""


def may_writes_wait(results: MeasurementResults) -> bool:
    """Whether writes waited on this Primary at the last reading, or have stopped since."""
    traffic = results.replica_set.write_traffic
    if traffic is None or not is_writable(results.hello):
        return False
    is_quiet = (results.status["date"] - _find_progress(results.status)).total_seconds() >= MIN_REPORTED_WAIT_S
    is_busy = traffic.answered >= max(1.0, traffic.window_s)
    return bool(traffic.waiting or results.replica_set.storage_wait_s) or (is_busy and is_quiet)


def count_writes(results: MeasurementResults, server_status: Document) -> None:
    """Add the writes since the previous reading, and note those that wait."""
    now = _parse_counters(results, server_status)
    before = results.earlier.write_counters or now
    results.earlier.write_counters = now
    change = now.ended - before.ended
    failed = change.failed
    if results.replica_set.commit_wait_s and now.commit_point == before.commit_point:
        # MongoDB does not count a write as failed if its client's time limit ends the wait for the secondaries.
        failed = max(failed, now.replicated_count - before.replicated_count)
    traffic = replace(
        change,
        succeeded=max(0, change.succeeded - failed),
        failed=failed if is_writable(results.hello) else 0,  # drivers repeat what a former Primary has refused
        window_s=max(0.0, (now.at - before.at).total_seconds()),
    )
    results.update(write_totals=(results.member.write_totals or Traffic()) + replace(traffic, window_s=0.0))
    if is_writable(results.hello):
        _note_waiting_writes(results, server_status["globalLock"], traffic)


def _parse_counters(results: MeasurementResults, server_status: Document) -> WriteCounters:
    """Return the totals of the member's writes, without the write probes.

    Errors of single documents, such as a duplicate key, are not counted: for MongoDB, that command succeeds.
    """
    latencies = server_status["opLatencies"]["writes"]
    commands = server_status["metrics"]["commands"]
    concerns = server_status["metrics"]["getLastError"]
    failed = sum(int(commands[name]["failed"]) for name in WRITE_COMMANDS if name in commands)
    probes = results.probe_totals
    ended = Traffic(
        succeeded=int(latencies["ops"]) - probes.answered,
        failed=failed + int(concerns["wtimeouts"]) - probes.failed,
        timed=int(latencies["ops"]) - probes.answered,
        total_response_ms=latencies["latency"] / 1000 - probes.total_response_ms,
    )
    commit_point = results.status["optimes"]["lastCommittedOpTime"]
    return WriteCounters(
        server_status["localTime"], commit_point, ended, int(concerns["wtime"]["num"]) - probes.answered
    )


def _find_progress(status: Document) -> datetime:
    """The time of the newest write that is on this member's disk or on a majority.

    Applied writes are no progress: while the disk hangs, one gets into memory now and then.
    """
    optimes = status["optimes"]
    own = "lastDurableWallTime" if _has_journal(status) else "lastAppliedWallTime"
    newest: tuple[object, datetime] = max(
        (optimes[OPTIME_BY_WALL_TIME[key]]["ts"], optimes[key]) for key in (own, "lastCommittedWallTime")
    )
    return newest[1]


def _has_journal(status: Document) -> bool:
    return bool(status["optimes"].get("durableOpTime", {}).get("t", -1) >= 0)


def _note_waiting_writes(results: MeasurementResults, locks: Document, traffic: Traffic) -> None:
    """Record how many writes wait for the Primary's storage, and for how long.

    One running write proves nothing: an update may scan for a minute and change no document. So others must have queued
    behind it or failed, or the Primary's own periodic entry must be overdue.
    """
    queued = int(locks["currentQueue"]["writers"])
    writers = queued + int(locks["activeClients"]["writers"])
    wait_s = _measure_standstill_s(results, "storage", _find_progress(results.status), is_waiting=writers > 0)
    is_stuck = queued or traffic.failed > traffic.succeeded or wait_s > MAX_IDLE_TIME_S
    results.replica_set = replace(
        results.replica_set,
        storage_wait_s=wait_s if is_stuck or results.replica_set.storage_wait_s else 0.0,
        queued_operations=queued + int(locks["currentQueue"].get("readers", 0)),
        write_traffic=replace(traffic, waiting=writers if wait_s else 0),
    )


def measure_journal_wait_s(results: MeasurementResults) -> float:
    """Return how long applied writes have waited for the journal, which is normally written every 100 ms."""
    if not _has_journal(results.status):
        return 0.0
    optimes = results.status["optimes"]
    is_behind = optimes["durableOpTime"]["ts"] < optimes["appliedOpTime"]["ts"]
    return _measure_standstill_s(results, "journal", optimes["lastDurableWallTime"], is_waiting=is_behind)


def _measure_standstill_s(results: MeasurementResults, key: str, position: datetime, *, is_waiting: bool) -> float:
    """Return for how long the time of the newest write has not moved although writes wait for that.

    Its age alone proves nothing, because the set may have been idle until a moment ago. So it must stand still between
    two readings, and time in which nothing was seen to wait does not count.
    """
    now: datetime = results.status["date"]
    known = results.earlier.standstills.get(key)
    if not is_waiting:
        results.earlier.standstills[key] = Standstill(position, None, now)
        return 0.0
    if known is None or known.position != position:
        term_start = results.status.get("electionCandidateMetrics", {}).get("newTermStartDate", position)
        known = Standstill(position, now, max(position, term_start))
    elif known.first_seen_at is None:
        known = Standstill(position, now, now)
    results.earlier.standstills[key] = known
    if (now - position).total_seconds() < MIN_REPORTED_WAIT_S:
        return 0.0
    is_confirmed = (now - (known.first_seen_at or now)).total_seconds() >= MIN_REPORTED_WAIT_S
    return (now - known.started_at).total_seconds() if is_confirmed else MIN_REPORTED_WAIT_S
