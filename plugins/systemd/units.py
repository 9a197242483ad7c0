"""Settings and properties of a systemd unit, for its service and its size."""

import msgspec

from plugins._shared.host.node_commands import CommandRunner, ReadError

STOP_TIMEOUT_S = 90.0
"""systemd's default time in seconds for a unit to stop."""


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


async def read_properties(
    commands: CommandRunner, unit: str, names: tuple[str, ...], optional: tuple[str, ...] = ()
) -> dict[str, str]:
    """Properties of an existing unit. Raises ReadError."""
    output = await commands.read(["systemctl", "show", unit, f"--property={','.join(names + optional)}"])
    properties = dict(line.split("=", 1) for line in output.splitlines() if "=" in line)
    if properties.get("LoadState") in ("not-found", "masked", "error", "bad-setting"):
        state = properties["LoadState"].replace("-", " ")
        fix = "run `systemctl list-units --type=service` there for the names"
        raise ReadError(f"unit {unit} on {commands.host_label}: {state}; {fix}")
    if missing := [name for name in names if name not in properties]:
        raise ReadError(f"systemctl on {commands.host_label} did not report {', '.join(missing)} of {unit}")
    return properties
