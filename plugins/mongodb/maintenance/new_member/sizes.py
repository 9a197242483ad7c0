"""The cache and the oplog that a new member takes over from its peers.

1. It gets each size that at least half of the members with data have chosen, at their start or while they run.
2. A size that they leave to mongod is left to mongod, which derives it from the memory or the disk of the new host.
3. A size in its own settings stays, and it gets no cache that its memory cannot hold.

Example: the members share their machines with the application, and have `cacheSizeGB: 0.25`. Without rule 1, the new
member would take half of the memory of its machine.
"""

import asyncio
from collections.abc import Iterator, Sequence
from statistics import median_low

from pymongo.errors import OperationFailure

from console import api
from plugins.mongodb.client import Client
from plugins.mongodb.maintenance.access import MemberAccess
from plugins.mongodb.maintenance.next_start.membership import PEER_TIMEOUT_S, Peer
from plugins.mongodb.maintenance.next_start.settings import CACHE_SIZE, OPLOG_RETENTION, Settings, flatten_options
from plugins.mongodb.maintenance.process import read_process
from plugins.mongodb.oplog_size import read_oplog_size

MIB = 2**20
GIB = 2**30
OPLOG_SIZE = "replication.oplogSizeMB"
CACHE_SHARE = "storage.wiredTiger.engineConfig.cacheSizePct"
ENGINE_OPTIONS = "storage.wiredTiger.engineConfig.configString"
RUNTIME_ENGINE_OPTIONS = "wiredTigerEngineRuntimeConfig"
AUTOMATIC_OPLOG_LIMITS_BYTES = (990 * MIB, 50 * GIB)
"""The least and the greatest default size of the oplog. Between them, mongod takes 5 % of the free disk space."""
MONGOD_OVERHEAD_BYTES = GIB

Sizes = dict[str, float]
"""Sizes by the name of their setting, and in its unit."""


async def read_common_sizes(access: MemberAccess, peers: Sequence[Peer]) -> Sizes:
    """The sizes that at least half of the answering members have chosen (rule 1)."""
    answers = await api.run_together(*(_read_member(access, peer.name) for peer in peers))
    return find_common_sizes([sizes for sizes in answers if sizes is not None])


def find_common_sizes(members: Sequence[Sizes]) -> Sizes:
    """Return the median of each size that at least half of the members have chosen.

    It is the median because one member may have another purpose, such as backups.
    """
    chosen = {name: [own[name] for own in members if name in own] for sizes in members for name in sizes}
    return {name: median_low(values) for name, values in chosen.items() if 2 * len(values) >= len(members)}


def select_missing_sizes(written: Settings, common: Sizes, memory_bytes: int) -> dict[str, str]:
    """The settings to add (rule 3)."""
    missing = {name: size for name, size in common.items() if name not in written}
    is_too_large = missing.get(CACHE_SIZE, 0.0) * GIB > max(memory_bytes / 2, memory_bytes - MONGOD_OVERHEAD_BYTES)
    if is_too_large or _has_chosen_cache(written):
        missing.pop(CACHE_SIZE, None)
    return {name: f"{size:.15g}" for name, size in missing.items()}


def describe_missing_sizes(missing: Settings) -> Iterator[str]:
    for name, value in missing.items():
        yield f"{name} is not set, but {value} on the members"


async def _read_member(access: MemberAccess, name: str) -> Sizes | None:
    try:
        if access.find_member_view(name).itself.state is api.MemberState.ARBITER:
            return None
        async with asyncio.timeout(PEER_TIMEOUT_S):
            return await access.query_as_monitor(name, read_chosen_sizes, "collStats")
    except api.Refused, TimeoutError:
        return None


async def read_chosen_sizes(client: Client) -> Sizes:
    """Read the sizes that a member does not leave to mongod. Raises one of DRIVER_ERRORS.

    These are the present values, because a resize does not change the options of the start.
    """
    process = await read_process(client)
    started = flatten_options(process.options)
    sizes: Sizes = {}
    cache_bytes = process.status.get("wiredTiger", {}).get("cache", {}).get("maximum bytes configured")
    if cache_bytes and (_has_chosen_cache(started) or await _was_cache_resized(client)):
        sizes[CACHE_SIZE] = cache_bytes / GIB
    if hours := process.status.get("oplogTruncation", {}).get("oplogMinRetentionHours"):
        sizes[OPLOG_RETENTION] = hours
    oplog_bytes = int((await read_oplog_size(client))["maxSize"])
    # A resize leaves no mark. But it gives whole MiB, which a share of the free disk space hardly ever is.
    was_resized = oplog_bytes % MIB == 0 and oplog_bytes not in AUTOMATIC_OPLOG_LIMITS_BYTES
    if OPLOG_SIZE in started or was_resized:
        sizes[OPLOG_SIZE] = oplog_bytes // MIB
    return sizes


def _has_chosen_cache(settings: Settings) -> bool:
    return CACHE_SIZE in settings or CACHE_SHARE in settings or "cache_size" in settings.get(ENGINE_OPTIONS, "")


async def _was_cache_resized(client: Client) -> bool:
    try:
        answer = await client.admin.command({"getParameter": 1, RUNTIME_ENGINE_OPTIONS: 1})
    except OperationFailure:
        return False
    return "cache_size" in str(answer.get(RUNTIME_ENGINE_OPTIONS))
