"""Finds the long writes of a member, including batches of statements that are short one by one."""

import asyncio
import time
from typing import Protocol, runtime_checkable

from msgspec.structs import replace

from console.base.values.text import sanitize
from console.cluster.snapshot.open_writes import MIN_LONG_WRITE_S, OpenWrite, OpenWrites

BATCH_POLL_INTERVAL_S = 0.1


@runtime_checkable
class ListsOpenWrites(Protocol):
    """A plugin that can list the open writes of a member. Only the bundled plugins offer this."""

    async def list_open_writes(self, member: str) -> OpenWrites:
        """Return the writes and transactions of its clients, however short. Raises Refused."""


class LongWriteReader:
    """Reads the long writes of one member.

    It remembers since when each write has run, because a batch does not report that.
    """

    def __init__(self, plugin: ListsOpenWrites, member: str) -> None:
        self._plugin = plugin
        self._member = member
        self._began_s: dict[str, float] = {}

    async def read(self) -> OpenWrites:
        """Return the long writes, the longest first. Raises Refused.

        A write that may be a batch is followed until it has ended or has become long.
        """
        found = await self._read_all()
        undecided = _find_undecided_ids(found)
        while undecided and found.accepts_writes:
            await asyncio.sleep(BATCH_POLL_INTERVAL_S)
            found = await self._read_all()
            undecided &= _find_undecided_ids(found)
        long_writes = sorted(filter(_is_long, found.writes), key=lambda write: -write.duration_s)
        return sanitize(replace(found, writes=tuple(long_writes)))

    async def _read_all(self) -> OpenWrites:
        asked_s = time.monotonic()
        found = await self._plugin.list_open_writes(self._member)
        answered_s = time.monotonic()
        # Both ends are chosen so that a slow answer does not make a write look longer.
        writes = tuple(
            replace(write, duration_s=max(write.duration_s, asked_s - self._began_s.get(write.id, asked_s)))
            for write in found.writes
        )
        self._began_s = {write.id: self._began_s.get(write.id, answered_s - write.duration_s) for write in writes}
        return replace(found, writes=writes)


def _is_long(write: OpenWrite) -> bool:
    return write.duration_s >= MIN_LONG_WRITE_S


def _find_undecided_ids(found: OpenWrites) -> set[str]:
    return {write.id for write in found.writes if write.may_be_batch and not _is_long(write)}
