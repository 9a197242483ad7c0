"""Moves the planning for a large site out of the event loop, which must still answer keys and renew the lease."""

import asyncio
from collections.abc import Callable

from console.cluster.snapshot import Snapshot

MIN_LARGE_ENTRY_COUNT = 100
"""With so many servers in the backends of all load balancers, one plan takes about as long as the answer to a key."""


def is_large(snapshot: Snapshot) -> bool:
    return sum(len(server.entries) for server in snapshot.app_servers) >= MIN_LARGE_ENTRY_COUNT


async def compute_for_site[ResultT](snapshot: Snapshot, compute: Callable[[], ResultT]) -> ResultT:
    """Return the result of a function that plans: from a thread if the site is large, and otherwise at once."""
    return await asyncio.to_thread(compute) if is_large(snapshot) else compute()
