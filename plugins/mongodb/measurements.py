"""What is read from a member besides its status. A new value needs a function here and a field in the snapshot."""

from collections.abc import Awaitable, Callable, Sequence
from datetime import UTC, datetime, timedelta

from bson import Timestamp
from msgspec.structs import replace
from pymongo.errors import OperationFailure

from console.api import Connections, CopySize, MemberState, Rollback

from .client import Client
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
from .first_write import measure_commit_ack_delay
from .initial_sync import INDEX_BUILD_QUERY, count_index_work
from .log import find_last_rollback
from .oplog_size import read_oplog_size
from .peers import parse_peers
from .scheduler import URGENT_MEASURE_INTERVAL_S, Measurement, MeasurementResults
from .waiting_clients import has_waiting_clients
from .write_outcomes import MIN_REPORTED_WAIT_S, count_writes, may_writes_wait, measure_journal_wait_s

MeasureFunction = Callable[[Client, MeasurementResults], Awaitable[None]]

OLDEST_FIRST = 1
NEWEST_FIRST = -1
FIRST_ROLLBACK_ID = 1
MAX_COMMIT_POINT_STALL = timedelta(seconds=2.5)
MAX_PAUSE_OF_WAITING_CLIENTS = timedelta(seconds=60)
"""How long clients still count as waiting. They give up and try again, so not every read finds one that waits."""
EXCLUDED_STATUS_SECTIONS = dict.fromkeys(
    ("locks", "opLatencies", "tcmalloc", "network", "opcounters", "transactions", "queues"), 0
)
EXCLUDED_METRICS = dict.fromkeys(("commands", "aggStageCounters", "operatorCounters", "query"), False)
FREQUENT_SECTIONS = ("connections", "security", "defaultRWConcern", "$clusterTime", "globalLock")
INDEX_BUILDS_SUBJECT = "index builds"

MEASUREMENTS: list[Measurement] = []
"""All measurements, in the order in which they are taken: those that a locked member may not answer come last."""


def register_measurement(
    subject: str,
    *,
    max_age_s: float = 10.0,
    is_urgent: Callable[[MeasurementResults], bool] | None = None,
    urgent_interval_s: float = URGENT_MEASURE_INTERVAL_S,
    depends_on_term: bool = True,
) -> Callable[[MeasureFunction], MeasureFunction]:
    """Declare a measurement: it is taken once a minute, and every `urgent_interval_s` while `is_urgent` is true."""

    def declare(read: MeasureFunction) -> MeasureFunction:
        MEASUREMENTS.append(Measurement(read, subject, max_age_s, is_urgent, urgent_interval_s, depends_on_term))
        return read

    return declare


def _get_optime(status: Document, name: str) -> object:
    return status.get("optimes", {}).get(name)


def _may_be_locked(results: MeasurementResults) -> bool:
    """Whether a member may have a backup lock that matters.

    A member that applies writes is not locked, and the lock of a secondary matters once it is behind.
    """
    if results.member.backup_lock:
        return True
    if _get_optime(results.status, "appliedOpTime") != _get_optime(results.previous_status, "appliedOpTime"):
        return False
    return is_writable(results.hello) or any(
        p.lag_s and p.state is MemberState.SECONDARY for p in parse_peers(results.status)
    )


@register_measurement("backup lock", max_age_s=0.0, is_urgent=_may_be_locked)
async def read_backup_lock(client: Client, results: MeasurementResults) -> None:
    """Read whether the member has a backup lock.

    Each answer to currentOp reports the lock. With `$ownOps` the command needs no privilege.
    """
    is_refused = any(missing.subject == INDEX_BUILDS_SUBJECT for missing in results.member.missing_privileges)
    if results.member.index_builds is not None and not is_refused:  # then one command reads both
        try:
            await _read_operations(client, results)
        except OperationFailure as error:
            if error.code != UNAUTHORIZED_CODE:
                raise
        else:
            return
    answer = await client.admin.command({"currentOp": 1, "$ownOps": True, "opid": -1})
    results.update(backup_lock=bool(answer.get("fsyncLock")))


@register_measurement("cache size")
async def read_server_status(client: Client, results: MeasurementResults) -> None:
    """Read the whole serverStatus, parts of which later measurements use."""
    status = await client.admin.command({"serverStatus": 1, **EXCLUDED_STATUS_SECTIONS, "metrics": EXCLUDED_METRICS})
    results.server_status = status
    results.update(
        takeover_count=int(status.get("electionMetrics", {}).get("electionTimeout", {}).get("successful", 0))
    )
    results.update(cache_bytes=int(status["wiredTiger"]["cache"]["maximum bytes configured"]))


def _are_limits_urgent(results: MeasurementResults) -> bool:
    connections = results.member.connections
    expiry = results.member.certificate_expires_at
    expires = expiry is not None and expiry - datetime.now(UTC) < timedelta(minutes=2)
    return is_writable(results.hello) or expires or (connections is not None and connections.is_near_limit)


@register_measurement("connections and certificate", max_age_s=1.0, is_urgent=_are_limits_urgent)
async def read_connections_and_writes(client: Client, results: MeasurementResults) -> None:
    """Read what keeps new clients out, and what becomes of writes.

    The other sections of serverStatus (100 kB) can only be left out by name.
    """
    sections = (name for name, value in results.server_status.items() if isinstance(value, dict))
    unwanted = {name: 0 for name in (*sections, *EXCLUDED_STATUS_SECTIONS) if name not in FREQUENT_SECTIONS}
    metrics = dict.fromkeys(results.server_status.get("metrics", ()), False) | EXCLUDED_METRICS
    wanted = {"getLastError": True, "commands": True}
    status = await client.admin.command({"serverStatus": 1, **unwanted, "opLatencies": 1, "metrics": metrics | wanted})
    used = int(status["connections"]["current"])
    available = int(status["connections"]["available"])
    rejected = status["connections"].get("rejected", 0)
    rejects = rejected > results.previous.get("rejected", rejected)
    results.previous["rejected"] = rejected
    expiry = status.get("security", {}).get("SSLServerCertificateExpirationDate")
    results.update(
        connections=Connections.from_usage(used, used + available, rejects=rejects),
        certificate_expires_at=expiry and expiry.replace(tzinfo=UTC),
        certificate_expired=expiry is not None and expiry <= status["localTime"],
    )
    if default := status.get("defaultRWConcern"):
        results.write_concern = parse_write_concern(default)
    results.previous["counted at"] = results.status["date"]
    count_writes(results, status)


@register_measurement("waiting writes", max_age_s=0.0, is_urgent=may_writes_wait, urgent_interval_s=0.0)
async def read_waiting_writes(client: Client, results: MeasurementResults) -> None:
    """Read the counters of writes with every status, while writes may wait."""
    if may_writes_wait(results) and results.previous.get("counted at") != results.status["date"]:
        await read_connections_and_writes(client, results)


def _find_commit_point(results: MeasurementResults) -> tuple[Timestamp, datetime, float]:
    """The newest write that enough members have, its time, and the wait in seconds that is normal for the next one."""
    status = results.status
    w = results.write_concern and results.write_concern.w
    copies = sorted((m["optime"]["ts"], m["optimeDate"]) for m in status["members"] if "optime" in m and m["health"])
    if isinstance(w, int) and status["writeMajorityCount"] < w <= len(copies):
        heartbeat_s = status["heartbeatIntervalMillis"] / 1000  # the copies are known only from heartbeats
        return *copies[-w], MIN_REPORTED_WAIT_S + heartbeat_s
    optimes = status["optimes"]
    return optimes["lastCommittedOpTime"]["ts"], optimes["lastCommittedWallTime"], MIN_REPORTED_WAIT_S


@register_measurement(
    "commit point", max_age_s=0.0, is_urgent=lambda results: is_writable(results.hello), urgent_interval_s=0.0
)
async def read_commit_point(client: Client, results: MeasurementResults) -> None:
    """Measure how long the oldest write has waited for other members, by the Primary's clock and within its term."""
    status = results.status
    term_start = status.get("electionCandidateMetrics", {}).get("newTermStartDate")
    if not is_writable(results.hello) or term_start is None:
        return
    now = status["date"]
    optimes = status["optimes"]
    results.replica_set = replace(results.replica_set, journal_wait_s=measure_journal_wait_s(results))
    point, point_at, normal_s = _find_commit_point(results)
    if point != results.previous.setdefault("point", point):
        results.previous |= {"point": point, "point moved": now}
    unproved = optimes["lastCommittedOpTime"].get("t") != status.get("term")
    waits_since = term_start if unproved else now
    try:
        if point < optimes["appliedOpTime"]["ts"] and (now - point_at).total_seconds() >= normal_s:
            # The age of the point itself proves nothing: the set may have been idle until a moment ago.
            waits_since = optimes["lastAppliedWallTime"]
            if oldest := await client["local"]["oplog.rs"].find_one({"ts": {"$gt": point}}, {"wall": 1}):
                waits_since = oldest["wall"]
    finally:
        wait_s = max(0.0, (now - max(waits_since, term_start)).total_seconds())
        # Until the first write of a term is acknowledged, a short wait is no sign of success.
        wait_s = wait_s if wait_s >= normal_s or unproved else 0.0
        moved_at = results.previous.get("point moved", term_start)
        advances = not wait_s or (not unproved and now - moved_at < MAX_COMMIT_POINT_STALL)
        results.replica_set = replace(results.replica_set, commit_wait_s=wait_s, is_commit_point_advancing=advances)
    if results.first_write_delay is None:
        results.first_write_delay = await measure_commit_ack_delay(client, status, results.previous_status)


def _is_replication_behind(results: MeasurementResults) -> bool:
    return (results.replica_set.commit_wait_s or 0.0) >= MIN_REPORTED_WAIT_S


def _is_or_was_replication_behind(results: MeasurementResults) -> bool:
    facts = results.replica_set
    return _is_replication_behind(results) or facts.are_clients_waiting or facts.is_config_uncommitted


@register_measurement("waiting clients", max_age_s=0.0, is_urgent=_is_or_was_replication_behind, urgent_interval_s=0.0)
async def read_waits_for_majority(client: Client, results: MeasurementResults) -> None:
    """Read what waits while the commit point is behind: the writes of clients, and the next reconfiguration."""
    if not _is_replication_behind(results):
        results.previous.pop("clients waited at", None)
        results.replica_set = replace(results.replica_set, are_clients_waiting=False, is_config_uncommitted=False)
        return
    answer = await client.admin.command("replSetGetConfig", commitmentStatus=True)
    results.replica_set = replace(results.replica_set, is_config_uncommitted=not answer["commitmentStatus"])
    now = results.status["date"]
    if await has_waiting_clients(client):
        results.previous["clients waited at"] = now
    waited_at = results.previous.get("clients waited at")
    are_waiting = waited_at is not None and now - waited_at < MAX_PAUSE_OF_WAITING_CLIENTS
    results.replica_set = replace(results.replica_set, are_clients_waiting=are_waiting)


@register_measurement(INDEX_BUILDS_SUBJECT, max_age_s=1.0, is_urgent=lambda results: bool(results.member.index_builds))
async def read_index_builds(client: Client, results: MeasurementResults) -> None:
    """Read the index builds. They are operations of the server itself, so listing them needs the privilege inprog."""
    if results.previous.get("operations read at") != results.status["date"]:
        await _read_operations(client, results)


async def _read_operations(client: Client, results: MeasurementResults) -> None:
    """Read the index builds and the backup lock with one command."""
    query = {"$or": [{"command.createIndexes": {"$exists": True}}, {"desc": {"$regex": "^IndexBuildsCoordinator"}}]}
    answer = await client.admin.command({"currentOp": 1, **query})
    collections = {str(operation["ns"]) for operation in answer["inprog"] if operation.get("ns")}
    results.update(index_builds=tuple(sorted(name for name in collections if not name.endswith(".$cmd"))))
    results.update(backup_lock=bool(answer.get("fsyncLock")))
    results.previous["operations read at"] = results.status["date"]


def _is_syncing(results: MeasurementResults) -> bool:
    return "initialSyncStatus" in results.status


@register_measurement("index builds of an initial sync", is_urgent=_is_syncing, urgent_interval_s=0.0)
async def read_index_work(client: Client, results: MeasurementResults) -> None:
    """Read the progress of the index builds of an initial sync, during which the member's status stays the same."""
    results.index_work_count = None
    if _is_syncing(results):
        answer = await client.admin.command({"currentOp": 1, **INDEX_BUILD_QUERY})
        results.index_work_count = count_index_work(answer["inprog"])


@register_measurement("details of rollbacks")
async def read_rollback(client: Client, results: MeasurementResults) -> None:
    """Read whether and when the member has rolled back writes.

    The rollback ID also rises after a crash, so the evidence is the last change of state, and the log.
    """
    status = results.server_status
    previous = results.previous
    before = previous.get("rbid")
    current = status["repl"]["rbid"]
    if not (is_writable(results.hello) or results.status["myState"] == SECONDARY_STATE):
        return
    previous["rbid"] = current
    if before != current and status["metrics"]["repl"]["stateTransition"]["lastStateTransition"] == "rollback":
        now = status["localTime"].replace(tzinfo=UTC)
        at = now - timedelta(seconds=status["uptime"]) if before is None else now
        results.update(rollback=Rollback(at=at, is_time_known=before is not None))
    if current != previous.get("rbid of the log", FIRST_ROLLBACK_ID):
        logged = find_last_rollback((await client.admin.command("getLog", "global"))["log"])
        previous["rbid of the log"] = current
        results.update(rollback=logged or results.member.rollback)


@register_measurement("feature compatibility version", depends_on_term=False)
async def read_compatibility_version(client: Client, results: MeasurementResults) -> None:
    """Read the version whose data format the member writes."""
    answer = await client.admin.command({"getParameter": 1, "featureCompatibilityVersion": 1})
    results.update(compatibility=str(answer["featureCompatibilityVersion"]["version"]))


@register_measurement("oplog window", depends_on_term=False)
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


@register_measurement("data size and disk", depends_on_term=False)
async def read_storage_usage(client: Client, results: MeasurementResults) -> None:
    """Read the size of the replicated databases, and the fullest file system that holds one of them."""
    if _is_syncing(results):  # dbStats would wait for each index build
        return
    listed = await client.admin.command("listDatabases", nameOnly=True)
    names = [str(database["name"]) for database in listed["databases"]]
    stats = [await client[name].command("dbStats", freeStorage=1) for name in names if name != "local"]
    disks = [(int(s["fsUsedSize"]), int(s["fsTotalSize"])) for s in stats if s.get("fsTotalSize", 0) > 0]
    used, total = max(disks, key=lambda disk: disk[0] / disk[1]) if disks else (None, None)
    results.update(data_bytes=sum(int(s["dataSize"]) for s in stats), disk_used_bytes=used, disk_bytes=total)
    results.update(copy_size=_compute_copy_size(stats, results))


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
