"""Measures the file system of a member's data directory, without mongod and without special rights."""

import asyncio
import math
import re
import time
from collections.abc import Sequence
from contextlib import suppress

from console import api
from plugins._shared.host.facts import Fact, ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.scripts import load_script
from plugins._shared.mongod_options import DEFAULT_PORT, find_path_option

USAGE_TIMEOUT_S = 2.0
PATH_MAX_AGE_S = 900.0
SEARCH_RETRY_S = 60.0
"""The time between two searches while the directory is unknown or cannot be measured."""
USAGE_SCRIPT = load_script(__file__, "disk_usage.sh")
USAGE_PATTERN = re.compile(r"^usage((?: \d{1,20}){6})$", re.MULTILINE)


class DiskUsage(Fact[api.DataDiskUsage | None]):
    """The file system of a directory; None if the answer has no numbers."""

    path: str

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", USAGE_SCRIPT, "sh", self.path

    def parse(self, result: api.Completed) -> api.DataDiskUsage | None:
        return parse_usage(self.path, result.stdout)


class DataDiskMeter:
    """Measures the data disk of one member, and finds its data directory if the cluster file names none."""

    def __init__(self, node: api.NodeLine) -> None:
        self._node = node
        self._path = node.data_path
        self._searched_s = -math.inf
        self._is_measured = False

    async def measure(self, commands: CommandRunner, timeout_s: float) -> api.DataDiskUsage | None:
        """Return the usage of the disk, or None if the directory is unknown, or cannot be read in time."""
        usage = None
        with suppress(ReadError, TimeoutError):
            async with asyncio.timeout(timeout_s):
                await self._search_path(commands)
                if self._path.startswith("/"):
                    usage = await commands.with_deadline(USAGE_TIMEOUT_S).read_fact(DiskUsage(self._path))
        self._is_measured = usage is not None
        return usage

    async def _search_path(self, commands: CommandRunner) -> None:
        """Find the data directory in mongod's options, if that is due.

        This is done only for a unit: the mongod.conf of the host says nothing about a container.
        """
        max_age_s = PATH_MAX_AGE_S if self._is_measured else SEARCH_RETRY_S
        if self._node.data_path or not self._node.service_units or time.monotonic() - self._searched_s < max_age_s:
            return
        port = self._node.port or api.split(self._node.address)[1] or DEFAULT_PORT
        with suppress(ReadError):
            self._path = await find_path_option(commands, port, "--dbpath") or ""
            self._searched_s = time.monotonic()


def parse_usage(path: str, output: str) -> api.DataDiskUsage | None:
    if not (match := USAGE_PATTERN.search(output)):
        return None
    block_bytes, blocks, unused_blocks, available_blocks, inodes, free_inodes = map(int, match[1].split())
    return api.DataDiskUsage(
        path=api.clean(path),
        used_bytes=(blocks - unused_blocks) * block_bytes,
        free_bytes=available_blocks * block_bytes,
        inodes=inodes,
        free_inodes=free_inodes,
    )
