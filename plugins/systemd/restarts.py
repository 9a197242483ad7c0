"""The latest automatic restart of a unit."""

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta

from console.api import AutomaticRestart, parse_digits
from plugins._shared.host.node_commands import CommandRunner, ReadError

RESTART_PROPERTIES = ("NRestarts", "ActiveExitTimestampMonotonic", "ActiveEnterTimestampMonotonic")
"""The other timestamps are in the host's time zone, and `--timestamp=unix` needs systemd 251."""


class AutomaticRestartReader:
    """Converts the times of a restart once."""

    def __init__(self, commands: CommandRunner) -> None:
        self._commands = commands
        self._latest: tuple[int, AutomaticRestart] | None = None

    async def read(self, properties: Mapping[str, str]) -> AutomaticRestart | None:
        """None if there was none, or if it cannot be read."""
        count, exited_us, started_us = (parse_digits(properties.get(name, "")) for name in RESTART_PROPERTIES)
        if not count or not exited_us or not started_us or started_us < exited_us:
            return None
        if self._latest is None or self._latest[0] != started_us:
            try:
                uptime_s = float((await self._commands.read(["cat", "/proc/uptime"])).partition(" ")[0])
                booted_at = datetime.now(UTC) - timedelta(seconds=uptime_s)
                exited_at, started_at = (booted_at + timedelta(microseconds=us) for us in (exited_us, started_us))
            except (ReadError, ValueError, OverflowError):
                return None
            if started_us > (uptime_s + 1) * 1e6:  # a container that shows an uptime of its own
                return None
            self._latest = started_us, AutomaticRestart(count=count, exited_at=exited_at, started_at=started_at)
        return self._latest[1]
