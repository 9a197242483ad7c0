"""Converts what a member reports about its initial sync."""

from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from console import api

from .configuration import Document

INDEX_BUILD_QUERY: Document = {"desc": {"$regex": " loader$"}, "msg": {"$regex": "^Index Build"}}
"""The currentOp filter for the thread that has copied a collection, while it builds the indexes."""
OPLOG_ERRORS = ("TooStaleToSyncFromSource", "OplogStartMissing", "CappedPositionLost", "OplogQueryMinTsMissing")
"""The names of the errors with which an attempt fails when the source has deleted entries that it still needs."""


def parse_progress(status: Document, own: Document, index_work_count: int | None) -> api.SyncProgress | None:
    """Return the progress of an initial sync, from replSetGetStatus and the member's own entry in it.

    MongoDB's own estimate is not used, because its first values are days.
    """
    sync = status.get("initialSyncStatus")
    if not sync:
        return None
    collections = list(_list_collections(sync))
    failures = [str(attempt.get("status", "")) for attempt in sync.get("initialSyncAttempts", ())]
    last_failure = next((failure for failure in reversed(failures) if failure != "OK"), "")
    finished = [collection for collection in collections if "end" in collection]
    progress = api.SyncProgress(
        copied_bytes=int(sync.get("approxTotalBytesCopied", 0)),
        total_bytes=int(sync.get("approxTotalDataSize", 0)),
        failed_attempts=int(sync.get("failedInitialSyncAttempts", 0)),
        last_failure=last_failure.partition(":")[0],  # the rest may quote a document
        has_fallen_off_oplog=last_failure.startswith(OPLOG_ERRORS),
        is_source_unreachable="syncSourceUnreachableSince" in sync,
        working_s=_compute_working_s(status, sync),
        finished_documents=sum(int(collection.get("documentsCopied", 0)) for collection in finished),
        work_count=len(finished) + sum(int(collection.get("documentsCopied", 0)) for collection in collections),
    )
    if "initialSyncOplogEnd" in sync:
        applied_s = max(own["optime"]["ts"].time if "optime" in own else 0, sync["initialSyncOplogStart"].time)
        backlog_s = float(max(0, sync["initialSyncOplogEnd"].time - applied_s))
        return replace(
            progress, phase=api.SyncPhase.OPLOG, backlog_s=backlog_s, work_count=int(sync.get("appliedOps", 0))
        )
    if index_work_count is not None or any(map(_awaits_indexes, collections)):
        return replace(progress, phase=api.SyncPhase.INDEXES, work_count=progress.work_count + (index_work_count or 0))
    return progress


def count_index_work(operations: Sequence[Document]) -> int | None:
    """A number that changes while the builds advance; None if there is no build."""
    counts = [int(op.get("progress", {}).get("done", 0)) + int(op.get("numInterruptChecks", 0)) for op in operations]
    return sum(counts) if counts else None


def _list_databases(sync: Document) -> list[Document]:
    return [value for value in sync.get("databases", {}).values() if isinstance(value, Mapping)]


def _list_collections(sync: Document) -> Iterator[Document]:
    for database in _list_databases(sync):
        yield from (value for value in database.values() if isinstance(value, Mapping))


def _awaits_indexes(collection: Document) -> bool:
    """Whether all documents of a collection are copied, but it is not finished.

    With writes, the numbers may differ, and then only currentOp shows the build.
    """
    return "end" not in collection and 0 < collection.get("documentsToCopy", 0) <= collection.get("documentsCopied", 0)


def _compute_working_s(status: Document, sync: Document) -> float:
    """Return how long the present attempt has worked, without the time in which its source was unreachable.

    `totalInitialSyncElapsedMillis` includes failed attempts, whereas the databases are those of the present one.
    """
    starts = [database["start"] for database in _list_databases(sync) if "start" in database]
    if not starts:
        return 0.0
    elapsed_s: float = (status["date"] - min(starts)).total_seconds()
    return max(0.0, elapsed_s - int(sync.get("totalTimeUnreachableMillis", 0)) / 1000)
