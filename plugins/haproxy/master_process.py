"""Reloads an HAProxy that has no service in the cluster file, with a signal to its master process."""

from console import api
from plugins._shared.host.node_commands import CommandRunner

from .loaded_files import NextStart

TIMEOUT_S = 20.0
NO_MASTER_REASON = api.Reason(
    "no master process of HAProxy was found",
    fix="give its node a `service` in the cluster file, or start HAProxy with `-W`",
)


class MasterProcess:
    """The master process of one HAProxy. Its methods raise Refused."""

    def __init__(self, host: str, shell: api.Shell | None, next_start: NextStart, *, sudo: bool) -> None:
        self._commands = CommandRunner(shell, TIMEOUT_S, sudo=sudo, host=host) if shell else None
        self._next_start = next_start

    async def require_permission(self) -> None:
        commands, pid = await self._find()
        if commands.uses_sudo and not await commands.is_allowed_by_sudo(_make_argv("USR2", pid)):
            fix = "give its node a `service` in the cluster file, and grant what `watchkeeper config roles` prints"
            raise api.Refused(api.Reason("sudo does not allow a signal to HAProxy", fix=fix))
        if not commands.uses_sudo and (await commands.run(_make_argv("0", pid))).status:
            raise api.Refused(api.Reason("this user may not send a signal to HAProxy", fix="set `sudo = true`"))

    async def reload(self) -> None:
        """Send the signal that reloads HAProxy. Raises Refused or Unclear."""
        commands, pid = await self._find()
        commands.get_output(await commands.send_change(_make_argv("USR2", pid)))

    def format_command(self) -> str:
        if self._commands is None:
            raise api.Refused(NO_MASTER_REASON)
        return self._commands.format_command(["kill", "-USR2", "MASTER_PROCESS"])

    async def _find(self) -> tuple[CommandRunner, int]:
        loaded = await self._next_start.find_files(TIMEOUT_S)
        if self._commands is None or not loaded.has_master:
            raise api.Refused(NO_MASTER_REASON)
        return self._commands, loaded.master_pid


def _make_argv(signal: str, pid: int) -> list[str]:
    """Return the command that sends a signal. It uses the shell's `kill`, because procps may be missing."""
    return ["sh", "-c", f"kill -{signal} {pid}"]
