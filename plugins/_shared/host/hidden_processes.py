"""What systemd tells every user about processes that /proc hides, because it is mounted with `hidepid`."""

from collections.abc import Sequence

from console.api import Completed, Immutable, parse_digits
from plugins._shared.host.facts import Fact
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.units import MatchingUnits

HIDDEN_PROCESSES_REASON = "/proc does not show the processes of other users (hidepid)"
HIDDEN_PROCESSES_FIX = "mount /proc with `gid=` and a group of the SSH user"
OWN_ROOT_PROPERTIES = ("RootDirectory", "RootImage")


class AreProcessesHidden(Fact[bool]):
    """Whether /proc hides the processes of other users. If so, a process that is not listed there may still run."""

    may_fail = True

    def make_argv(self) -> Sequence[str]:
        return "test", "-r", "/proc/1/status"

    def parse(self, result: Completed) -> bool:
        return result.status == 1


class MainProcess(Immutable):
    """The main process of a unit."""

    unit: str
    pid: int
    user: str
    """The user that it runs as: a name or a number."""


async def list_main_processes(commands: CommandRunner, patterns: Sequence[str]) -> list[MainProcess]:
    """Return the main processes of the matching units that run, and see the files of the host. Raises ReadError."""
    units = await commands.read_fact(MatchingUnits(patterns, ("Id", "MainPID", "User", *OWN_ROOT_PROPERTIES)))
    return [
        MainProcess(unit.get("Id", ""), pid, unit.get("User") or "root")
        for unit in units
        if (pid := parse_digits(unit.get("MainPID", ""))) and not any(map(unit.get, OWN_ROOT_PROPERTIES))
    ]
