"""The first write of a client after a slow election.

After a hung Primary, the commit point may move only with each heartbeat for some seconds. Its first move, which the
election metrics report, then often covers no write of a client.
"""

import re
from datetime import datetime, timedelta

from bson import Timestamp

from .client import Client
from .configuration import Document
from .lease import DATABASE

SLOW_COMMIT_THRESHOLD = timedelta(seconds=1)
MAX_WAIT_FOR_FIRST_WRITE = timedelta(seconds=5)
"""How long after the first commit a write is looked for. If no client writes within this time, none was waiting."""
INTERNAL_NAMESPACE_PATTERN = re.compile(rf"^({DATABASE}|config|admin\.system)\.")


def get_first_commit_time_if_slow(metrics: Document) -> datetime | None:
    """When the first entry of the term was committed, if that took long."""
    start = metrics.get("newTermStartDate")
    commit = metrics.get("wMajorityWriteAvailabilityDate")
    return commit if start and commit and commit - start >= SLOW_COMMIT_THRESHOLD else None


async def read_first_write_of_term(client: Client, metrics: Document, committed_at: datetime) -> Document | None:
    """Return `ts` and `wall` of a client's first write in the term. Only entries of its first seconds are read."""
    start = Timestamp(metrics["newTermStartDate"], 0)
    end = Timestamp(committed_at + MAX_WAIT_FOR_FIRST_WRITE, 0)
    query = {"ts": {"$gte": start, "$lte": end}, "op": {"$ne": "n"}, "ns": {"$not": INTERNAL_NAMESPACE_PATTERN}}
    return await client["local"]["oplog.rs"].find_one(query, {"ts": 1, "wall": 1})


async def measure_commit_ack_delay(client: Client, status: Document, previous: Document) -> timedelta | None:
    """Return how long after the first commit the first write of a client was acknowledged.

    The result is None unless that happened between these two answers.
    """
    metrics = status["electionCandidateMetrics"]
    now = status["date"]
    committed_at = get_first_commit_time_if_slow(metrics)
    if committed_at is None or now - committed_at > MAX_WAIT_FOR_FIRST_WRITE:
        return None
    write = await read_first_write_of_term(client, metrics, committed_at)
    if write is None or write["ts"] > status["optimes"]["lastCommittedOpTime"]["ts"]:
        return None
    earliest: datetime = max(write["wall"], previous.get("date", committed_at))
    return timedelta() if earliest <= committed_at else earliest + (now - earliest) / 2 - committed_at
