"""Measures the file system of a member's data directory, without mongod and without special rights."""

import math
import re
import time
from collections.abc import Sequence
from contextlib import suppress

from console import api
from plugins._shared.host.node_commands import CommandRunner, ReadError
from plugins._shared.mongod_options import DEFAULT_PORT, find_path_option

PATH_MAX_AGE_S = 900.0
SEARCH_RETRY_S = 60.0
"""While the directory is unknown or cannot be measured."""
USAGE_SCRIPT = r"""path=$1
while [ ! -e "$path" ]; do
  [ ! -x "${path%/*}/" ] && ! grep -qF " $path " /proc/mounts || exit
  path=${path%/*}
done
stat -f -c 'usage %S %b %f %a %c %d' -- "$path"
"""
"""A directory in a folder that this user cannot enter is on the file system of that folder, unless it is mounted."""
DETACHED_SCRIPT = '{ timeout -s KILL 2 sh -c "$1" sh "$2" 2>/dev/null & } | timeout 2 cat'
"""A hung disk holds only the pipe to `cat`, so it does not hide the other facts of the host."""
USAGE_PATTERN = re.compile(r"^usage((?: \d{1,20}){6})$", re.MULTILINE)


class DataDiskMeter:
    """For one member. It extends the command that reads the host, because each command costs an SSH session."""

    def __init__(self, node: api.NodeLine) -> None:
        self._node = node
        self._path = node.data_path
        self._searched_s = -math.inf
        self._is_measured = False

    async def search_path(self, commands: CommandRunner) -> None:
        """Only for a unit: the mongod.conf of the host says nothing about a container."""
        max_age_s = PATH_MAX_AGE_S if self._is_measured else SEARCH_RETRY_S
        if self._node.data_path or not self._node.service_units or time.monotonic() - self._searched_s < max_age_s:
            return
        port = self._node.port or api.split(self._node.address)[1] or DEFAULT_PORT
        with suppress(ReadError):
            self._path = await find_path_option(commands, port, "--dbpath")
            self._searched_s = time.monotonic()

    def extend_command(self, argv: Sequence[str]) -> Sequence[str]:
        """`argv` is `sh -c SCRIPT`."""
        if not self._path.startswith("/"):
            return argv
        return *argv[:-1], f"{argv[-1]}; {DETACHED_SCRIPT}", "sh", USAGE_SCRIPT, self._path

    def parse(self, output: str) -> api.DataDiskUsage | None:
        """None if the directory is unknown or cannot be read."""
        usage = parse_usage(self._path, output)
        self._is_measured = usage is not None
        return usage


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
