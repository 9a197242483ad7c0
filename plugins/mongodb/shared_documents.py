"""The shared documents. They are in the collection of the lease, so that they need no further privilege.

A run writes its document before each operation, and most of it stays the same. So the summary is stored in lines, and
the content in pieces. For an update with a pipeline, MongoDB 5.0 and newer put only the changed ones into the oplog.
Up to 0.8.0, a summary had one line, and the content was one value.
"""

from collections.abc import Mapping
from typing import Any

from pymongo import UpdateOne
from pymongo.asynchronous.collection import AsyncCollection
from pymongo.errors import BulkWriteError, OperationFailure

from console.api import SharedDocument

Collection = AsyncCollection[dict[str, Any]]

ID_PREFIX = "shared/"
DUPLICATE_KEY_CODE = 11000
PIECE_BYTES = 256
"""The size of a piece of content.

The last piece is written again when the content grows, and each piece costs about 12 bytes more.
"""
# A document that was edited by hand must not hide the others.
WRITTEN_AT_EXPR = {"$convert": {"input": "$at", "to": "date", "onError": "$$NOW", "onNull": "$$NOW"}}
ADD_AGE_PIPELINE_STAGE = {"$set": {"age_ms": {"$subtract": ["$$NOW", WRITTEN_AT_EXPR]}}}


async def list_documents(leases: Collection, max_age_s: float | None) -> list[SharedDocument]:
    pipeline: list[dict[str, Any]] = [
        {"$match": {"_id": {"$regex": f"^{ID_PREFIX}"}}},
        {"$unset": "content"},
        ADD_AGE_PIPELINE_STAGE,
    ]
    if max_age_s is not None:
        pipeline.append({"$match": {"age_ms": {"$lte": max_age_s * 1000}}})
    return [_parse_document(row) async for row in await leases.aggregate(pipeline)]


async def read_document(leases: Collection, key: str) -> SharedDocument | None:
    cursor = await leases.aggregate([{"$match": {"_id": ID_PREFIX + key}}, ADD_AGE_PIPELINE_STAGE])
    return next(map(_parse_document, await cursor.to_list()), None)


async def write_document(leases: Collection, document: SharedDocument, *earlier_updates: UpdateOne) -> bool:
    """Send these updates and the document in one command; return whether each has found or created its document."""
    is_new = document.revision == 1
    expected = {"$not": {"$type": ["int", "long"]}} if is_new else document.revision - 1
    own_update = UpdateOne(
        {"_id": ID_PREFIX + document.key, "revision": expected}, _make_update(document), upsert=is_new
    )
    updates = [*earlier_updates, own_update]
    try:
        result = await leases.bulk_write(updates)
    except BulkWriteError as error:
        failure = [*error.details["writeErrors"], *error.details["writeConcernErrors"]][0]
        if failure.get("code") == DUPLICATE_KEY_CODE:
            return False
        # The error itself quotes the whole document, and has no useful code.
        raise OperationFailure(failure.get("errmsg", ""), failure.get("code"), failure) from None
    return result.matched_count + result.upserted_count == len(updates)


def _make_update(document: SharedDocument) -> list[dict[str, Any]]:
    first_line, *other_lines = document.summary.split("\n")
    fields: dict[str, Any] = {"revision": document.revision, "summary": first_line, "summary_lines": other_lines}
    if (content := document.content) is not None:
        fields["content"] = [content[start : start + PIECE_BYTES] for start in range(0, len(content), PIECE_BYTES)]
    return [{"$set": {**{name: {"$literal": value} for name, value in fields.items()}, "at": "$$NOW"}}]


def _join_pieces(stored: object) -> bytes | None:
    pieces: list[Any] = stored if isinstance(stored, list) else [stored]
    return b"".join(pieces) if all(isinstance(piece, bytes) for piece in pieces) else None


def _parse_document(row: Mapping[str, Any]) -> SharedDocument:
    revision = row.get("revision")
    lines = row.get("summary_lines")
    return SharedDocument(
        key=row["_id"].removeprefix(ID_PREFIX),
        revision=int(revision) if isinstance(revision, int) else 0,
        summary="\n".join(map(str, [row.get("summary"), *(lines if isinstance(lines, list) else ())])),
        content=_join_pieces(row.get("content")),
        age_s=max(0.0, row["age_ms"] / 1000),
    )
