"""Settings and properties of a systemd unit, for its service and its size."""

import msgspec

from plugins._shared.host.node_commands import Commands, Unread

DEADLINE_S = 90.0
"""systemd's default time in seconds for a unit to stop."""


class Unit(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The settings common to the `service` and `size` tables."""

    unit: str
    """The name of the unit, such as `mongod.service`."""
    sudo: bool = True
    """Run commands that change something with `sudo -n`; reading needs no special rights."""
    deadline_s: float = DEADLINE_S

    def __post_init__(self) -> None:
        if not self.unit or self.unit.startswith("-") or any(character.isspace() for character in self.unit):
            raise ValueError(f"unit {self.unit!r}: expected the name of a unit, such as mongod.service")


async def shown(commands: Commands, unit: str, names: tuple[str, ...]) -> dict[str, str]:
    """Properties of an existing unit. Raises Unread."""
    output = await commands.read(["systemctl", "show", unit, f"--property={','.join(names)}"])
    found = dict(line.split("=", 1) for line in output.splitlines() if "=" in line)
    if found.get("LoadState") in ("not-found", "masked", "error", "bad-setting"):
        state = found["LoadState"].replace("-", " ")
        raise Unread(
            f"unit {unit} on {commands.where}: {state}; run `systemctl list-units --type=service` there for the names"
        )
    missing = [name for name in names if name not in found]
    if missing:
        raise Unread(f"systemctl on {commands.where} did not report {', '.join(missing)} of {unit}")
    return found
