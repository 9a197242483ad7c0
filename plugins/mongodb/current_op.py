"""Reads the operations that a member is running, and its backup lock."""

import hashlib
import re

from console import api
from plugins._shared.mongod_masking import COLLECTION_COMMANDS, format_query

from .client import Client
from .configuration import Document
from .documents import get_process_id
from .lease import DATABASE

MAX_OPERATIONS = 200
ACTIVE_CLIENT_FILTER = {
    "active": True,
    "opid": {"$exists": True},
    "client": {"$exists": True},
    "cursor.awaitData": {"$ne": True},
    **{f"command.{name}": {"$exists": False} for name in ("hello", "isMaster", "ismaster", "currentOp")},
}
"""Matches the active operations, except the threads of the server and clients that only wait for changes."""
RUNNING_TIME_US_EXPR = {"$max": [0, "$microsecs_running", {"$multiply": ["$waitForWriteConcernDurationMillis", 1000]}]}
"""The running time of an operation. It includes the wait for the secondaries, which stops an insert's timer."""
INTERNAL_DRIVERS = ("NetworkInterfaceTL", "MongoDB Internal Client")
SYSTEM_USER = {"user": "__system", "db": "local"}
READ_COMMANDS = ("find", "count", "distinct", "explain", "listCollections", "listIndexes", "collStats", "dbStats")
UNKILLABLE_COMMANDS = ("fsync", "shutdown", "setFeatureCompatibilityVersion", "commitTransaction", "abortTransaction")


async def read_running_operations(
    client: Client, member: str, number: int | None = None
) -> tuple[str, api.MemberOperations]:
    """The server's process ID and its operations, or only the one with this number. Raises one of DRIVER_ERRORS."""
    # First: after a restart during this read, the IDs must match nothing.
    process = get_process_id(await client.admin.command("hello"))
    pipeline: list[Document] = [
        {"$currentOp": {"allUsers": True, "truncateOps": True}},
        {"$match": ACTIVE_CLIENT_FILTER if number is None else {**ACTIVE_CLIENT_FILTER, "opid": number}},
        {"$set": {"microsecs_running": RUNNING_TIME_US_EXPR}},
        {"$sort": {"microsecs_running": -1}},
        {"$limit": MAX_OPERATIONS + 1},
    ]
    entries = await (await client.admin.aggregate(pipeline, batchSize=MAX_OPERATIONS + 2)).to_list()
    lock = await client.admin.command({"currentOp": 1, "desc": "fsyncLockWorker"})
    return process, api.MemberOperations(
        member=member,
        operations=tuple(parse_operation(e, process) for e in entries[:MAX_OPERATIONS] if not is_internal(e)),
        is_truncated=len(entries) > MAX_OPERATIONS,
        backup_lock_id=_make_id(next(iter(lock["inprog"]), {}), process) if lock.get("fsyncLock") else "",
    )


def is_internal(entry: Document) -> bool:
    """Whether an operation belongs to the server, to another member, or to a console."""
    driver = str(entry.get("clientMetadata", {}).get("driver", {}).get("name", ""))
    return (
        not entry.get("client")
        or SYSTEM_USER in entry.get("effectiveUsers", ())
        or (driver.startswith(INTERNAL_DRIVERS) and entry.get("appName") != "MongoDB Shell")
        or entry.get("appName") == "watchkeeper"
        or str(entry.get("ns")).startswith((f"{DATABASE}.", "admin.$cmd.aggregate"))
    )


def parse_operation(entry: Document, process: str) -> api.RunningOperation:
    command = entry.get("cursor", {}).get("originatingCommand") or entry.get("command", {})
    name = entry["op"] if entry.get("op") in ("insert", "update", "remove") else _get_command_name(command)
    return api.RunningOperation(
        id=_make_id(entry, process),
        command=name,
        collection=_find_collection(str(entry.get("ns", "")), name, command),
        duration_s=entry.get("microsecs_running", 0) / 1e6,
        client=str(entry["client"]),
        application=str(entry.get("appName", "")),
        user=", ".join(user["user"] for user in entry.get("effectiveUsers", ())),
        plan=str(entry.get("planSummary", "")),
        query=format_query(command),
        waits_for_lock=bool(entry.get("waitingForLock")),
        may_write="transaction" in entry or not _is_read(name, command),
        kill_refusal_reason=_find_protection(name),
    )


def parse_operation_number(operation: str) -> int:
    """MongoDB's number in the ID of an operation."""
    return int(operation.rpartition("-")[0])


def _make_id(entry: Document, process: str) -> str:
    """Return the ID of an operation: its number, and a hash of the process and the connection.

    The hash is needed because MongoDB reuses numbers after a restart.
    """
    origin = hashlib.sha256(f"{process} {entry.get('connectionId')}".encode()).hexdigest()
    return f"{entry.get('opid', 0)}-{origin[:8]}"


def _get_command_name(command: Document) -> str:
    found = re.match(r"(?:\{ )?(\w+)", str(command.get("$truncated") or next(iter(command), "")))
    return found[1] if found else "command"


def _find_collection(namespace: str, name: str, command: Document) -> str:
    """Return the namespace of an operation, with its collection if that is known.

    While a command waits for a lock, its namespace may name only the database.
    """
    collection = command.get(name) if name in (*COLLECTION_COMMANDS, "createIndexes") else None
    return namespace.replace(".$cmd", f".{collection}" if isinstance(collection, str) else "")


def _is_read(name: str, command: Document) -> bool:
    if name == "aggregate" and isinstance(stages := command.get("pipeline"), list):
        return all(isinstance(stage, dict) and not stage.keys() & {"$out", "$merge"} for stage in stages)
    return name in READ_COMMANDS


def _find_protection(name: str) -> str:
    if name == "createIndexes":
        return "all members build this index together; stop it with dropIndexes"
    if name in UNKILLABLE_COMMANDS or name.startswith(("replSet", "_")):
        return f"an interrupted {name} has an unknown result; wait for its end"
    return ""
