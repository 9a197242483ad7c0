"""Finds out whether a warning would keep HAProxy from starting, where haproxy.cfg does not show it."""

from console import api
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.processes import HostProcess, Processes

from .workers import PROCESS_PATTERN

SEARCH_SCRIPT = """\
for path; do for file in "$path" "$path"/*.cfg; do
    [ ! -f "$file" ] || grep -lE '^[[:space:]]*zero-warning' -- "$file" || [ $? = 1 ] || exit 2
done; done
"""
"""Prints the files that have the setting, of those that HAProxy loads for these values of `-f`."""


class WarningPolicy(api.Immutable, kw_only=True):
    """What a warning does to the next start."""

    is_fatal: bool | None
    """Whether a warning prevents the start; None if that is unknown."""
    reason: str = ""
    """Where that is set, or why it is unknown."""

    @classmethod
    def from_failed_read(cls, problem: str) -> WarningPolicy:
        return cls(is_fatal=None, reason=f"`zero-warning` may be set ({problem})")


class WarningPolicyReader:
    """Reads the command line of the running process, and the further files that it names."""

    def __init__(self, commands: CommandRunner, config_path: str) -> None:
        self._commands = commands
        self._config_path = config_path
        self._pid: int | None = None
        self._processes: list[HostProcess] = []
        """The processes with that ID. In containers, several can have the same one."""

    async def read(self, pid: int | None) -> WarningPolicy:
        """Return what a warning would do to the next start. After a failed read that is unknown; nothing is raised."""
        try:
            arguments, paths = await self._read_command_line(pid)
            if "-dW" in arguments:
                return WarningPolicy(is_fatal=True, reason="it runs with `-dW`")
            found = await self._commands.read(["sh", "-c", SEARCH_SCRIPT, "sh", *paths]) if paths else ""
        except api.Refused as problem:
            return WarningPolicy.from_failed_read(str(problem))
        if found:
            return WarningPolicy(is_fatal=True, reason=f"{found.splitlines()[0]} has `zero-warning`")
        return WarningPolicy(is_fatal=False)

    async def _read_command_line(self, pid: int | None) -> tuple[set[str], set[str]]:
        """Return the arguments of the process, and what it loads besides haproxy.cfg. Raises Refused."""
        if pid != self._pid or not self._processes:
            processes = await self._commands.read_fact(Processes(PROCESS_PATTERN))
            self._processes = [process for process in processes if process.namespace_pid == pid]
            self._pid = pid
        if not self._processes:
            raise api.Refused("its process was not found")
        arguments = {argument for process in self._processes for argument in process.arguments}
        paths = {path for process in self._processes for path in process.get_option_values("-f")}
        return arguments, paths - {self._config_path}
