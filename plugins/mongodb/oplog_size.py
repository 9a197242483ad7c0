"""Reads how large a member's oplog is, and how large it may become."""

from .client import Client
from .configuration import Document

SIZE_PIPELINE: tuple[Document, ...] = (
    {"$collStats": {"storageStats": {}}},
    {"$project": {"size": "$storageStats.size", "maxSize": "$storageStats.maxSize"}},
)
"""Needs the same privilege as the command `collStats`, for which mongod logs a warning since version 6.2."""


async def read_oplog_size(client: Client) -> Document:
    """`size` and `maxSize`, in bytes."""
    answer = await client["local"].command("aggregate", "oplog.rs", pipeline=SIZE_PIPELINE, cursor={})
    sizes: Document = answer["cursor"]["firstBatch"][0]
    return sizes
