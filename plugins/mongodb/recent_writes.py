"""Which collections clients have just written to. Of the oplog, only times and names are read."""

from datetime import timedelta

from bson import Timestamp

from .client import Client
from .lease import DATABASE

OWN_NAMESPACES = rf"^({DATABASE}|config|local)\."
"""Matches the namespaces of the console, and of MongoDB's sessions."""
MAX_ENTRIES = 100


async def read_written_collections(client: Client, period_s: float) -> list[str]:
    """Return the collections that clients have written to in this period, by the clock of the member.

    A transaction appears as `admin.$cmd`.
    """
    hello = await client["admin"].command("hello")
    since = hello["localTime"] - timedelta(seconds=period_s)
    query = {
        "ts": {"$gte": Timestamp(since, 0)},  # only this field limits the scan
        "wall": {"$gte": since},
        "op": {"$ne": "n"},
        "ns": {"$not": {"$regex": OWN_NAMESPACES}},
    }
    entries = await client["local"]["oplog.rs"].find(query, {"ns": 1}, limit=MAX_ENTRIES).to_list()
    return sorted({entry["ns"] for entry in entries})
