"""Follows the log of keepalived, so that its state is read with sudo only after it has changed.

keepalived logs each change of a state, a check or a priority. It also logs each read of its data file, which proves
that its messages arrive here. Without that proof, silence means nothing.
"""

import asyncio
import time
from contextlib import suppress
from math import inf

from console import api
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner, FollowsOutput
from plugins._shared.host.sudo import ANY_PROGRAM, needs_password, read_rules

READ_MESSAGE_PREFIX = "Printing "
WATCH_DURATION_S = 4 * 3600.0
RETRY_INTERVAL_S = 60.0


class LogWatch:
    """Follows the log of one unit, and notes whether it has reported a change."""

    def __init__(self, commands: CommandRunner, unit: str) -> None:
        self._commands = commands
        match = f"_SYSTEMD_UNIT={unit.removesuffix('.service')}.service"
        self._argv = ("journalctl", match, "--lines=1", "--output=cat", "--quiet", "--no-pager")
        self._tasks = api.TaskOwner()
        self._task: asyncio.Task[None] | None = None
        self._retry_s = -inf
        self._is_receiving = False
        self._may_have_changed = True
        self._has_seen_read = False

    @property
    def is_quiet(self) -> bool:
        """Whether keepalived is known to have logged no change since the last read began."""
        return self._has_seen_read and not self._may_have_changed

    def note_read(self) -> None:
        self._may_have_changed = not self._is_receiving
        self._has_seen_read = False

    def start(self) -> None:
        """Begin to follow the log, unless that is running already, or was attempted within RETRY_INTERVAL_S."""
        shell = self._commands.shell
        is_due = (self._task is None or self._task.done()) and time.monotonic() > self._retry_s
        if is_due and isinstance(shell, FollowsOutput):
            self._retry_s = time.monotonic() + RETRY_INTERVAL_S
            self._task = self._tasks.start(f"following keepalived on {self._commands.host}", self._follow(shell))

    async def close(self) -> None:
        await self._tasks.close()

    async def _follow(self, shell: FollowsOutput) -> None:
        try:
            with suppress(ReadError, api.ShellError):  # the reads of the state report it
                if command := await self._choose_command():
                    await shell.follow(command, self._take_line)
        finally:
            self._is_receiving = False
            self._may_have_changed = True

    async def _choose_command(self) -> api.HostCommand | None:
        """Return the command that follows the log, or None if this user cannot read it.

        sudo is used only if it allows everything, because it reports a refused command to root. Raises ReadError.
        """
        commands = self._commands
        needs_root = not (await commands.run(self._argv)).stdout
        if needs_root and (not commands.uses_sudo or needs_password(ANY_PROGRAM, (await read_rules(commands)).stdout)):
            return None
        return commands.with_deadline(WATCH_DURATION_S).make_command([*self._argv, "--follow"], privileged=needs_root)

    def _take_line(self, line: str) -> None:
        self._is_receiving = True
        if line.startswith(READ_MESSAGE_PREFIX):
            self._has_seen_read = True
        else:
            self._may_have_changed = True
