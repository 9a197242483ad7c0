"""Settings and properties of a systemd unit, for its service and its size."""

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta

import msgspec

from console.api import AutomaticRestart, parse_digits
from plugins._shared.host.facts import ReadError, Uptime
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.units import UnitProperties

STOP_TIMEOUT_S = 90.0
"""systemd's default time in seconds for a unit to stop."""
RESTART_PROPERTIES = ("NRestarts", "ActiveExitTimestampMonotonic", "ActiveEnterTimestampMonotonic")
"""The count and the times of restarts.

Other timestamps are in the host's zone; `--timestamp=unix` needs systemd 251.
"""


class UnitSettings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The settings common to the `service` and `size` tables."""

    unit: str
    """The name of the unit, such as `mongod.service`."""
    sudo: bool = True
    """Run commands that change something with `sudo -n`; reading needs no special rights."""
    deadline_s: float = STOP_TIMEOUT_S

    def __post_init__(self) -> None:
        if not self.unit or self.unit.startswith("-") or any(character.isspace() for character in self.unit):
            raise ValueError(f"unit {self.unit!r}: expected the name of a unit, such as mongod.service")


class UnitNotLoadedError(ReadError):
    """The unit is missing, masked or invalid."""

    def __init__(self, message: str, properties: Mapping[str, str]) -> None:
        super().__init__(message)
        self.properties = properties


async def read_properties(
    commands: CommandRunner, unit: str, names: tuple[str, ...], optional: tuple[str, ...] = ()
) -> dict[str, str]:
    """Properties of an existing unit. Raises ReadError."""
    properties = await commands.read_fact(UnitProperties(unit, names + optional))
    if properties.get("LoadState") in ("not-found", "masked", "error", "bad-setting"):
        state = properties["LoadState"].replace("-", " ")
        fix = "run `systemctl list-units --type=service` there for the names"
        if state == "not found":
            fix += ", and set `unit` in the cluster file"
        raise UnitNotLoadedError(f"unit {unit} on {commands.host_label}: {state}; {fix}", properties)
    if missing := [name for name in names if name not in properties]:
        raise ReadError(f"systemctl on {commands.host_label} did not report {', '.join(missing)} of {unit}")
    return properties


class AutomaticRestartReader:
    """Reads the latest automatic restart of a unit, and converts its times once."""

    def __init__(self, commands: CommandRunner) -> None:
        self._commands = commands
        self._latest: tuple[int, AutomaticRestart] | None = None

    async def read(self, properties: Mapping[str, str]) -> AutomaticRestart | None:
        """Return the latest automatic restart, or None if there was none, or if it cannot be read."""
        count, exited_us, started_us = (parse_digits(properties.get(name, "")) for name in RESTART_PROPERTIES)
        if not count or not exited_us or not started_us or started_us < exited_us:
            return None
        if self._latest is None or self._latest[0] != started_us:
            try:
                uptime_s = await self._commands.read_fact(Uptime())
                booted_at = datetime.now(UTC) - timedelta(seconds=uptime_s)
                exited_at, started_at = (booted_at + timedelta(microseconds=us) for us in (exited_us, started_us))
            except ReadError, ValueError, OverflowError:
                return None
            if started_us > (uptime_s + 1) * 1e6:  # a container that shows an uptime of its own
                return None
            self._latest = started_us, AutomaticRestart(count=count, exited_at=exited_at, started_at=started_at)
        return self._latest[1]
