"""Reads the writes and transactions that a step-down would interrupt. Reads and change streams survive it."""

from console.api import OpenWrite, OpenWrites, WriteKind
from plugins.mongodb.client import Client
from plugins.mongodb.configuration import Document
from plugins.mongodb.current_op import (
    ACTIVE_CLIENT_FILTER,
    MAX_OPERATIONS,
    RUNNING_TIME_US_EXPR,
    is_internal,
    parse_operation,
)
from plugins.mongodb.documents import get_process_id, is_writable

BATCH_STATEMENTS = ("update", "remove", "bulkWrite")
"""The values of `op` for statements that may be part of a batch. MongoDB restarts its timer for each of them."""
MAX_BATCH_STATEMENT_S = 0.5
"""The longest statement that is taken for a part of a batch.

A slower one is taken for a write of its own, so that a plan does not wait to see whether another follows.
"""
DOCUMENT_COMMANDS = ("insert", "update", "delete", "bulkWrite", "findAndModify", "findandmodify")
OTHER_WRITE_COMMANDS = (
    *("create", "createIndexes", "collMod", "renameCollection", "convertToCapped", "cloneCollectionAsCapped"),
    *("drop", "dropIndexes", "dropDatabase", "applyOps", "mapReduce", "mapreduce"),
)
WRITING_STAGES = ("$out", "$merge")
TEMPORARY_OUTPUT_MARK = ".tmp.agg_out."
"""The mark in the name of a temporary collection, which is the namespace of `$out` while that runs."""
REPORTED_FIELDS = (
    *("opid", "connectionId", "op", "ns", "client", "appName", "clientMetadata.driver.name", "effectiveUsers"),
    *("transaction.parameters", "transaction.startWallClockTime"),
)


def _keep_if_type(value: object, bson_type: str) -> Document:
    """An expression that is null for any other type, because one malformed command must not fail the whole read."""
    return {"$cond": [{"$eq": [{"$type": value}, bson_type]}, value, None]}


def _take_first_field(document: object) -> Document:
    return {"$first": {"$objectToArray": _keep_if_type(document, "object")}}


WRITE_FILTERS = [
    {"op": {"$in": ("insert", *BATCH_STATEMENTS)}},
    {"first_field.k": {"$in": DOCUMENT_COMMANDS}},
    {"first_field.k": {"$in": OTHER_WRITE_COMMANDS}},
    {"last_stage.k": {"$in": WRITING_STAGES}},
]
"""The filters for operations that write.

They include writes that only wait for the secondaries: their changes are made, but their clients would get an error.
"""
TRANSACTION_FILTER = {"transaction.parameters.autocommit": False}
COMMAND_STAGES: list[Document] = [
    {"$set": {"command": {"$ifNull": ["$cursor.originatingCommand", "$command"]}}},
    {
        "$set": {
            "first_field": _take_first_field("$command"),
            "last_stage": _take_first_field({"$last": _keep_if_type("$command.pipeline", "array")}),
        }
    },
]
PIPELINE: list[Document] = [
    # Not truncated, because only the end of a pipeline shows whether it writes. No value of a query leaves the server.
    {"$currentOp": {"allUsers": True, "idleSessions": True}},
    *COMMAND_STAGES,
    {"$match": {"$or": [TRANSACTION_FILTER, {**ACTIVE_CLIENT_FILTER, "$or": WRITE_FILTERS}]}},
    {
        "$project": {
            **dict.fromkeys(REPORTED_FIELDS, True),
            "microsecs_running": {"$ifNull": ["$transaction.timeOpenMicros", RUNNING_TIME_US_EXPR]},
            "name": "$first_field.k",
            "subject": _keep_if_type("$first_field.v", "string"),
        }
    },
    {"$sort": {"microsecs_running": -1}},
    {"$limit": MAX_OPERATIONS},
]


async def read_open_writes(client: Client) -> OpenWrites:
    """Read the open writes and transactions of a member. Raises one of DRIVER_ERRORS."""
    entries = await (await client.admin.aggregate(PIPELINE, batchSize=MAX_OPERATIONS + 1)).to_list()
    hello = await client.admin.command("hello")
    writes = (parse_open_write(entry, get_process_id(hello)) for entry in entries if not is_internal(entry))
    return OpenWrites(writes=tuple(writes), accepts_writes=is_writable(hello))


def parse_open_write(entry: Document, process: str) -> OpenWrite:
    """Convert one result of PIPELINE."""
    database, is_output, _ = entry.get("ns", "").partition(TEMPORARY_OUTPUT_MARK)
    namespace = f"{database}.$cmd" if is_output else entry.get("ns", "")
    command = {entry["name"]: entry["subject"]} if entry.get("name") else {}
    operation = parse_operation({**entry, "command": command, "ns": namespace}, process)
    kind = _classify(entry)
    is_transaction = kind is WriteKind.TRANSACTION
    is_quick_statement = entry.get("op") in BATCH_STATEMENTS and operation.duration_s < MAX_BATCH_STATEMENT_S
    return OpenWrite(
        id=f"{entry['transaction'].get('startWallClockTime')} {operation.client}" if is_transaction else operation.id,
        kind=kind,
        command="transaction" if is_transaction else operation.command,
        collection=operation.collection,
        duration_s=operation.duration_s,
        client=operation.client,
        application=operation.application,
        user=operation.user,
        may_be_batch=is_quick_statement and not is_transaction,
    )


def _classify(entry: Document) -> WriteKind:
    """Return the kind of a write. A retryable write has a transaction number too, but no `autocommit`."""
    parameters = entry.get("transaction", {}).get("parameters", {})
    if parameters.get("autocommit") is False:
        return WriteKind.TRANSACTION
    if entry.get("name") == "createIndexes":
        return WriteKind.INDEX_BUILD
    return WriteKind.RETRYABLE if "txnNumber" in parameters else WriteKind.PLAIN
