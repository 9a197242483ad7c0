"""Reads files that are closed to the user with sudo, and only after a change: each use adds to the host's log."""

from console.api import Completed, Shell
from plugins._shared.host.node_commands import CommandRunner


class ClosedFiles:
    """Reads the closed files of one host, and keeps each text until its file changes."""

    def __init__(self, shell: Shell, deadline_s: float) -> None:
        self._commands = CommandRunner(shell, deadline_s, sudo=True)
        self._cached: dict[str, tuple[str, Completed]] = {}
        """The version of each file and the result of its read, by path."""

    async def read(self, path: str) -> Completed | None:
        """The result of `cat`; None if sudo does not allow it. Raises ReadError."""
        version = (await self._commands.run(["stat", "-L", "-c", "%i %s %z", "--", path])).stdout
        if path in self._cached and self._cached[path][0] == version:
            return self._cached[path][1]
        argv = ["cat", "--", path]
        if not await self._commands.is_allowed_by_sudo(argv):
            return None
        result = await self._commands.run(argv, privileged=True)
        if version and not result.status:
            self._cached[path] = version, result
        return result
