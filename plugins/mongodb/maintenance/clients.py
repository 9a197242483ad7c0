"""Reads the clients of a member, and their reads and cursors. No value of a query leaves the server."""

import hashlib
from collections.abc import Sequence

from console.api import ConnectedClient, OpenRead
from plugins.mongodb.client import Client
from plugins.mongodb.configuration import Document
from plugins.mongodb.current_op import ACTIVE_CLIENT_FILTER, MAX_OPERATIONS, READ_COMMANDS, is_internal

from .open_writes import COMMAND_STAGES, WRITING_STAGES

CLIENT_BATCH_SIZE = 10_000
INTERACTIVE_APPLICATIONS = ("mongosh", "MongoDB Shell", "MongoDB Compass")
"""The names of interactive clients. An operator often has one open on the member that is about to change."""
HOST_EXPR = {"$regexFind": {"input": "$client", "regex": r"^.*(?=:\d+$)"}}
CLIENT_PIPELINE: list[Document] = [
    {"$currentOp": {"allUsers": True, "idleConnections": True, "truncateOps": True}},
    {"$match": {"client": {"$exists": True}, "clientMetadata": {"$exists": True}}},
    {"$set": {"host": HOST_EXPR}},
    {
        "$group": {
            "_id": {"host": "$host.match", "appName": "$appName", "driver": "$clientMetadata.driver.name"},
            "oldest_connection_id": {"$min": "$connectionId"},
            "users": {"$addToSet": {"$first": "$effectiveUsers"}},
        }
    },
    {"$sort": {"oldest_connection_id": 1}},
]
IDLE_CURSOR_FILTER = {"type": "idleCursor", "lsid": {"$exists": True}}
"""Matches the idle cursors of clients. Those of an initial sync have no session."""
RUNNING_READ_FILTER = {
    **ACTIVE_CLIENT_FILTER,
    "first_field.k": {"$in": (*READ_COMMANDS, "aggregate")},
    "last_stage.k": {"$nin": WRITING_STAGES},
}
CURSOR_AGE_US_EXPR = {"$multiply": [{"$subtract": ["$$NOW", "$cursor.createdDate"]}, 1000]}
REPORTED_FIELDS = ("type", "ns", "client", "appName", "clientMetadata.driver.name", "effectiveUsers", "lsid.uid")
READ_PIPELINE: list[Document] = [
    {"$currentOp": {"allUsers": True, "idleCursors": True}},
    {"$match": {"cursor.tailable": {"$ne": True}}},  # replication and change streams resume on another member
    *COMMAND_STAGES,
    {"$match": {"$or": [IDLE_CURSOR_FILTER, RUNNING_READ_FILTER]}},
    {
        "$project": {
            **dict.fromkeys((*REPORTED_FIELDS, "cursor.createdDate"), True),
            "microsecs_running": {"$max": [0, "$microsecs_running", CURSOR_AGE_US_EXPR]},
            "idle_ms": {"$max": [0, {"$subtract": ["$$NOW", "$cursor.lastAccessDate"]}]},
        }
    },
    {"$sort": {"microsecs_running": -1}},
    {"$limit": MAX_OPERATIONS},
]


async def read_clients(client: Client) -> list[ConnectedClient]:
    """Read the clients that are connected to a member, except interactive ones. Raises one of DRIVER_ERRORS."""
    found = map(_parse_client, await _read_client_groups(client))
    return [each for each in found if not each.application.startswith(INTERACTIVE_APPLICATIONS)]


async def read_open_reads(client: Client) -> list[OpenRead]:
    """Read the running reads and the idle cursors of a member. Raises one of DRIVER_ERRORS."""
    entries = await (await client.admin.aggregate(READ_PIPELINE, batchSize=MAX_OPERATIONS + 1)).to_list()
    idle = [entry for entry in entries if entry["type"] == "idleCursor"]
    running = [entry for entry in entries if entry["type"] != "idleCursor" and not is_internal(entry)]
    groups = await _read_client_groups(client) if idle else []
    return [*map(_parse_running_read, running), *(_parse_idle_cursor(entry, groups) for entry in idle)]


async def _read_client_groups(client: Client) -> list[Document]:
    groups = await (await client.admin.aggregate(CLIENT_PIPELINE, batchSize=CLIENT_BATCH_SIZE)).to_list()
    return [group for group in groups if not is_internal(_make_connection_entry(group))]


def _make_connection_entry(group: Document) -> Document:
    """Return one connection of a group of clients, as `$currentOp` would report it."""
    found = _parse_client(group)
    return {
        "client": found.host,
        "appName": found.application,
        "clientMetadata": {"driver": {"name": found.driver}},
        "effectiveUsers": group["users"],
    }


def _parse_client(group: Document) -> ConnectedClient:
    key = group["_id"]
    return ConnectedClient(
        host=key.get("host") or "a local socket",
        application=str(key.get("appName") or ""),
        driver=str(key.get("driver") or ""),
        oldest_connection_id=int(group["oldest_connection_id"] or 0),
        is_logged_in=any(group["users"]),
    )


def _parse_running_read(entry: Document) -> OpenRead:
    owner = ConnectedClient(host=str(entry["client"]), application=str(entry.get("appName", "")))
    return OpenRead(
        collection=entry.get("ns", "").removesuffix(".$cmd"),
        duration_s=entry["microsecs_running"] / 1e6,
        has_cursor=bool(entry.get("cursor")),
        user=", ".join(user["user"] for user in entry.get("effectiveUsers", ())),
        possible_clients=(owner,),
    )


def _parse_idle_cursor(entry: Document, groups: Sequence[Document]) -> OpenRead:
    """Convert an idle cursor, with the clients that may own it.

    MongoDB reports only a digest of its user. Without access control, any client may own it.
    """
    digest = bytes(entry["lsid"].get("uid", b""))
    logins = [(group, user) for group in groups for user in group["users"] if user and _hash_user(user) == digest]
    has_user = digest != hashlib.sha256(b"").digest()
    owners = [group for group, _ in logins] if has_user else groups
    return OpenRead(
        collection=entry.get("ns", ""),
        duration_s=entry["microsecs_running"] / 1e6,
        has_cursor=True,
        user=next((user["user"] for _, user in logins), ""),
        possible_clients=tuple(map(_parse_client, owners)),
        idle_s=entry["idle_ms"] / 1000,
    )


def _hash_user(user: Document) -> bytes:
    return hashlib.sha256(f"{user['user']}@{user['db']}".encode()).digest()
