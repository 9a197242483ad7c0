"""What is read from a member besides its status.

Each measurement is a function that puts its values into the results. MEASUREMENTS, at the end, says when each one runs.
A new value needs such a function, a line there, and a field in the snapshot.
"""

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta

from pymongo.errors import OperationFailure

from console.api import Connections, CopySize, MemberState, Rollback

from .client import Client
from .commit_point import read_commit_point
from .configuration import Document
from .documents import (
    SECONDARY_STATE,
    compute_oplog_window_s,
    estimate_full_oplog_window_s,
    get_oplog_entry_time,
    is_writable,
    parse_write_concern,
)
from .errors import UNAUTHORIZED_CODE
from .initial_sync import INDEX_BUILD_QUERY, count_index_work
from .log import find_last_rollback
from .oplog_size import read_oplog_size
from .peers import parse_peers
from .scheduler import Measurement, MeasurementResults
from .waiting_clients import may_have_waits, read_waits_for_majority
from .write_outcomes import count_writes, may_writes_wait

OLDEST_FIRST = 1
NEWEST_FIRST = -1
EXCLUDED_STATUS_SECTIONS = dict.fromkeys(
    ("locks", "opLatencies", "tcmalloc", "network", "opcounters", "transactions", "queues"), 0
)
EXCLUDED_METRICS = dict.fromkeys(("commands", "aggStageCounters", "operatorCounters", "query"), False)
FREQUENT_SECTIONS = ("connections", "security", "defaultRWConcern", "$clusterTime", "globalLock")
INDEX_BUILDS_SUBJECT = "index builds"
INDEX_BUILDS_FILTER = {
    "$or": [{"command.createIndexes": {"$exists": True}}, {"desc": {"$regex": "^IndexBuildsCoordinator"}}]
}
URGENT_BEFORE_CERTIFICATE_EXPIRY = timedelta(minutes=2)


def _is_primary(results: MeasurementResults) -> bool:
    return is_writable(results.hello)


def _is_syncing(results: MeasurementResults) -> bool:
    return "initialSyncStatus" in results.status


def _is_building_indexes(results: MeasurementResults) -> bool:
    return bool(results.member.index_builds)


def _may_be_locked(results: MeasurementResults) -> bool:
    """Whether a member may have a backup lock that matters.

    A member that applies writes is not locked, and the lock of a secondary matters once it is behind.
    """
    if results.member.backup_lock:
        return True
    if _get_newest_write(results.status) != _get_newest_write(results.previous_status):
        return False
    if _is_primary(results):
        return True
    return any(peer.lag_s for peer in parse_peers(results.status) if peer.state is MemberState.SECONDARY)


def _get_newest_write(status: Document) -> object:
    return status.get("optimes", {}).get("appliedOpTime")


async def read_backup_lock(client: Client, results: MeasurementResults) -> None:
    """Read whether the member has a backup lock.

    Each answer to currentOp reports the lock, so one command reads it with the index builds if the user may list these.
    Otherwise, the command asks only for the user's own operations, which needs no privilege.
    """
    if _may_list_index_builds(results):
        try:
            await _read_operations(client, results)
        except OperationFailure as error:
            if error.code != UNAUTHORIZED_CODE:
                raise
        else:
            return
    answer = await client.admin.command({"currentOp": 1, "$ownOps": True, "opid": -1})
    results.update(backup_lock=bool(answer.get("fsyncLock")))


def _may_list_index_builds(results: MeasurementResults) -> bool:
    """Whether the index builds have been read, and that has not been refused since."""
    is_refused = any(missing.subject == INDEX_BUILDS_SUBJECT for missing in results.member.missing_privileges)
    return results.member.index_builds is not None and not is_refused


async def read_index_builds(client: Client, results: MeasurementResults) -> None:
    """Read the index builds. They are operations of the server itself, so listing them needs the privilege inprog."""
    was_read_with_lock = results.earlier.operations_read_at == results.status["date"]
    if not was_read_with_lock:
        await _read_operations(client, results)


async def _read_operations(client: Client, results: MeasurementResults) -> None:
    """Read the index builds and the backup lock with one command."""
    answer = await client.admin.command({"currentOp": 1, **INDEX_BUILDS_FILTER})
    collections = {str(operation["ns"]) for operation in answer["inprog"] if operation.get("ns")}
    results.update(index_builds=tuple(sorted(name for name in collections if not name.endswith(".$cmd"))))
    results.update(backup_lock=bool(answer.get("fsyncLock")))
    results.earlier.operations_read_at = results.status["date"]


async def read_index_work(client: Client, results: MeasurementResults) -> None:
    """Read the progress of the index builds of an initial sync, during which the member's status stays the same."""
    results.index_work_count = None
    if _is_syncing(results):
        answer = await client.admin.command({"currentOp": 1, **INDEX_BUILD_QUERY})
        results.index_work_count = count_index_work(answer["inprog"])


async def read_server_status(client: Client, results: MeasurementResults) -> None:
    """Read the whole serverStatus, parts of which later measurements use."""
    status = await client.admin.command({"serverStatus": 1, **EXCLUDED_STATUS_SECTIONS, "metrics": EXCLUDED_METRICS})
    results.server_status = status
    takeovers = status.get("electionMetrics", {}).get("electionTimeout", {})
    results.update(takeover_count=int(takeovers.get("successful", 0)))
    results.update(cache_bytes=int(status["wiredTiger"]["cache"]["maximum bytes configured"]))


def _are_limits_urgent(results: MeasurementResults) -> bool:
    """Whether the member takes the writes, or may soon keep new clients out."""
    if _is_primary(results):
        return True
    expiry = results.member.certificate_expires_at
    if expiry is not None and expiry - datetime.now(UTC) < URGENT_BEFORE_CERTIFICATE_EXPIRY:
        return True
    connections = results.member.connections
    return connections is not None and connections.is_near_limit


async def read_connections_and_writes(client: Client, results: MeasurementResults) -> None:
    """Read what keeps new clients out, and what becomes of writes."""
    status = await client.admin.command(_make_short_status_command(results.server_status))
    _store_connections(results, status["connections"])
    _store_certificate_expiry(results, status)
    if default := status.get("defaultRWConcern"):
        results.write_concern = parse_write_concern(default)
    results.earlier.writes_counted_at = results.status["date"]
    count_writes(results, status)


def _make_short_status_command(whole_status: Document) -> dict[str, object]:
    """Return the command for the frequent sections of serverStatus. The others (100 kB) must be left out by name."""
    sections = (name for name, value in whole_status.items() if isinstance(value, dict))
    unwanted = {name: 0 for name in (*sections, *EXCLUDED_STATUS_SECTIONS) if name not in FREQUENT_SECTIONS}
    unwanted_metrics = dict.fromkeys(whole_status.get("metrics", ()), False) | EXCLUDED_METRICS
    metrics = unwanted_metrics | {"getLastError": True, "commands": True}
    return {"serverStatus": 1, **unwanted, "opLatencies": 1, "metrics": metrics}


def _store_connections(results: MeasurementResults, counts: Document) -> None:
    used = int(counts["current"])
    limit = used + int(counts["available"])
    rejected = counts.get("rejected", 0)
    rejected_before = results.earlier.rejected_connection_count
    results.earlier.rejected_connection_count = rejected
    rejects = rejected_before is not None and rejected > rejected_before
    results.update(connections=Connections.from_usage(used, limit, rejects=rejects))


def _store_certificate_expiry(results: MeasurementResults, status: Document) -> None:
    expiry = status.get("security", {}).get("SSLServerCertificateExpirationDate")
    if expiry is None:
        results.update(certificate_expires_at=None, certificate_expired=False)
        return
    results.update(certificate_expires_at=expiry.replace(tzinfo=UTC), certificate_expired=expiry <= status["localTime"])


async def read_waiting_writes(client: Client, results: MeasurementResults) -> None:
    """Read the counters of writes with every status, while writes may wait."""
    if may_writes_wait(results) and results.earlier.writes_counted_at != results.status["date"]:
        await read_connections_and_writes(client, results)


async def read_rollback(client: Client, results: MeasurementResults) -> None:
    """Read whether and when the member has rolled back writes.

    The rollback ID also rises after a crash, so the evidence is the last change of state, and the log.
    """
    status = results.server_status
    earlier = results.earlier
    rollback_id = status["repl"]["rbid"]
    if not _is_primary(results) and results.status["myState"] != SECONDARY_STATE:
        return
    previous_id = earlier.rollback_id
    earlier.rollback_id = rollback_id
    if rollback_id != previous_id and _was_last_state_rollback(status):
        results.update(rollback=_estimate_rollback(status, is_first_reading=previous_id is None))
    if rollback_id != earlier.searched_rollback_id:
        logged = find_last_rollback((await client.admin.command("getLog", "global"))["log"])
        earlier.searched_rollback_id = rollback_id
        if logged:
            results.update(rollback=logged)


def _was_last_state_rollback(server_status: Document) -> bool:
    return bool(server_status["metrics"]["repl"]["stateTransition"]["lastStateTransition"] == "rollback")


def _estimate_rollback(server_status: Document, *, is_first_reading: bool) -> Rollback:
    """Return a rollback that has just happened; at the first reading, one at any time since the server's start."""
    now = server_status["localTime"].replace(tzinfo=UTC)
    if is_first_reading:
        return Rollback(at=now - timedelta(seconds=server_status["uptime"]), is_time_known=False)
    return Rollback(at=now, is_time_known=True)


async def read_compatibility_version(client: Client, results: MeasurementResults) -> None:
    """Read the version whose data format the member writes."""
    answer = await client.admin.command({"getParameter": 1, "featureCompatibilityVersion": 1})
    results.update(compatibility=str(answer["featureCompatibilityVersion"]["version"]))


async def read_oplog_window(client: Client, results: MeasurementResults) -> None:
    """Read the time that the oplog covers now, and estimate it for a full one."""
    local = client["local"]
    first = await local["oplog.rs"].find_one({}, {"ts": 1}, sort=[("$natural", OLDEST_FIRST)])
    last = await local["oplog.rs"].find_one({}, {"ts": 1}, sort=[("$natural", NEWEST_FIRST)])
    window_s = compute_oplog_window_s(first, last)
    full_s = results.member.oplog_full_s
    try:
        sizes = await read_oplog_size(client) if first else {}  # the read fails on a member without an oplog
        results.oplog_limit_bytes = int(sizes.get("maxSize", 0))
        full_s = estimate_full_oplog_window_s(window_s, sizes, results.server_status)
    finally:
        results.update(oplog_window_s=window_s, oplog_full_s=full_s, oplog_begins_at=get_oplog_entry_time(first))


async def read_storage_usage(client: Client, results: MeasurementResults) -> None:
    """Read the size of the replicated databases, and the fullest file system that holds one of them."""
    if _is_syncing(results):  # dbStats would wait for each index build
        return
    listed = await client.admin.command("listDatabases", nameOnly=True)
    names = [str(database["name"]) for database in listed["databases"]]
    stats = [await client[name].command("dbStats", freeStorage=1) for name in names if name != "local"]
    used, total = _find_fullest_disk(stats)
    data_bytes = sum(int(database["dataSize"]) for database in stats)
    results.update(data_bytes=data_bytes, disk_used_bytes=used, disk_bytes=total)
    results.update(copy_size=_compute_copy_size(stats, results))


def _find_fullest_disk(stats: Sequence[Document]) -> tuple[int, int] | tuple[None, None]:
    """Return the used and the total bytes of the fullest file system of these databases, if any is known."""
    measured = (database for database in stats if database.get("fsTotalSize", 0) > 0)
    disks = [(int(database["fsUsedSize"]), int(database["fsTotalSize"])) for database in measured]
    if not disks:
        return None, None
    return max(disks, key=lambda disk: disk[0] / disk[1])


def _compute_copy_size(stats: Sequence[Document], results: MeasurementResults) -> CopySize:
    """Estimate the size of a copy of this member's data.

    Files lack the writes since the last checkpoint, and may have unused space that a copy will not have.
    """
    cache = results.server_status.get("wiredTiger", {}).get("cache", {})

    def add_up(name: str) -> int:
        return sum(int(database.get(name, 0)) for database in stats)

    unwritten_bytes = int(cache.get("tracked dirty bytes in the cache", 0))
    return CopySize(
        stored_bytes=min(add_up("storageSize") - add_up("freeStorageSize") + unwritten_bytes, add_up("dataSize")),
        index_bytes=add_up("indexSize") - add_up("indexFreeStorageSize"),
        unused_bytes=add_up("totalFreeStorageSize"),
        oplog_bytes=results.oplog_limit_bytes,
        document_count=add_up("objects"),
    )


MEASUREMENTS = (
    Measurement(read_backup_lock, "backup lock", max_age_s=0.0, is_urgent=_may_be_locked),
    Measurement(read_server_status, "cache size"),
    Measurement(
        read_connections_and_writes, "connections and certificate", max_age_s=1.0, is_urgent=_are_limits_urgent
    ),
    Measurement(read_waiting_writes, "waiting writes", max_age_s=0.0, is_urgent=may_writes_wait, urgent_interval_s=0.0),
    Measurement(read_commit_point, "commit point", max_age_s=0.0, is_urgent=_is_primary, urgent_interval_s=0.0),
    Measurement(
        read_waits_for_majority, "waiting clients", max_age_s=0.0, is_urgent=may_have_waits, urgent_interval_s=0.0
    ),
    Measurement(read_index_builds, INDEX_BUILDS_SUBJECT, max_age_s=1.0, is_urgent=_is_building_indexes),
    Measurement(read_index_work, "index builds of an initial sync", is_urgent=_is_syncing, urgent_interval_s=0.0),
    Measurement(read_rollback, "details of rollbacks"),
    Measurement(read_compatibility_version, "feature compatibility version", depends_on_term=False),
    Measurement(read_oplog_window, "oplog window", depends_on_term=False),
    Measurement(read_storage_usage, "data size and disk", depends_on_term=False),
)
"""All measurements, in the order in which they are taken: those that a locked member may not answer come last."""
