"""Reads how large a member's oplog is, and how large it may become."""

from .client import Client
from .configuration import Document

SIZE_PIPELINE: tuple[Document, ...] = (
    {"$collStats": {"storageStats": {}}},
    {"$project": {"size": "$storageStats.size", "maxSize": "$storageStats.maxSize"}},
)
"""Reads the sizes with the privilege of the command `collStats`, for which mongod logs a warning since version 6.2."""


async def read_oplog_size(client: Client) -> Document:
    """Return `size` and `maxSize` of the oplog, in bytes."""
    answer = await client["local"].command("aggregate", "oplog.rs", pipeline=SIZE_PIPELINE, cursor={})
    sizes: Document = answer["cursor"]["firstBatch"][0]
    return sizes
