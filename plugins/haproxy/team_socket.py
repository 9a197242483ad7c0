"""Finds the second stats socket that the script of `config roles` adds for a user or a group.

A reload does not change the owner of an existing socket, but it opens a new one. Its path begins with that of the
first socket, so one cluster file serves administrators with sudo and every team.
"""

import time
from math import inf

from console.api import ReadingShell, Shell, ShellError

TEAM_SOCKET_INFIX = ".watchkeeper-"
SEARCH_INTERVAL_S = 3.0
"""The time between two searches. While HAProxy is stopped, every read fails, and must not start one each time."""
FIND_SCRIPT = 'for path in "$1"*; do if [ -S "$path" ] && [ -w "$path" ]; then printf %s "$path"; break; fi; done'
"""Prints the first such socket that this user may open. The level follows the infix, so `admin` is before `user`."""


class SocketChoice:
    """The socket file in use: the configured one, until it cannot be opened and a team's socket is found."""

    def __init__(self, address: str) -> None:
        self.path = address
        self._address = address
        self._search_due_s = -inf

    @property
    def is_read_only(self) -> bool:
        return self.path.startswith(f"{self._address}{TEAM_SOCKET_INFIX}user")

    async def find_other(self, shell: Shell, failed_path: str) -> bool:
        """Search for a team's socket if that is due, and return whether `path` now differs from the failed one."""
        if time.monotonic() >= self._search_due_s:
            self.path = await find_team_socket(shell, self._address) or self._address
            self._search_due_s = time.monotonic() + SEARCH_INTERVAL_S
        return self.path != failed_path


async def find_team_socket(shell: Shell, address: str) -> str | None:
    """The path of such a socket beside `address` that this user may open; None if none is found."""
    prefix = address + TEAM_SOCKET_INFIX
    try:
        path = (await ReadingShell(shell).run(["sh", "-c", FIND_SCRIPT, "sh", prefix])).stdout
    except ShellError:
        return None
    return path if path.startswith(prefix) else None
