"""The commands that change servers at run time."""

from abc import ABC, abstractmethod
from collections.abc import Mapping
from functools import partial

from console.api import Admin, Backend, PoolMember, Refused, Unclear, wait_until
from plugins.haproxy.dynamic_servers import needs_experimental_mode

from .runtime import CommandNotSentError, NoAnswerError, RuntimeApi, format_entry, require_valid_address, split_options
from .state_file import StateFiles

DELETE_TIMEOUT_S = 20.0
"""Seconds to wait for the last connection of a server before deleting it."""
DELETE_RETRY_INTERVAL_S = 0.25


class ServerCommands(ABC):
    """Sends changes to the stats socket, and returns the commands for plans."""

    def __init__(self, name: str, runtime: RuntimeApi, state_files: StateFiles) -> None:
        self._name = name
        self._runtime = runtime
        self._state_files = state_files
        self._version = ""
        self._servers: Mapping[tuple[str, str], PoolMember] = {}
        """Servers by backend and name, as last read."""
        self._pools: Mapping[str, Backend] = {}

    async def set_admin(self, backend: str, server: str, admin: Admin) -> None:
        await self._save_and_change(backend, server, admin, self._make_state_command(backend, server, admin))

    def admin_command(self, backend: str, server: str, admin: Admin) -> str:
        command = self._make_state_command(backend, server, admin)
        saved = self._state_files.find_saved_state(backend, server)
        return f"{command}  # saved in {saved.path}" if saved and not saved.explain_refusal(admin) else command

    def _make_state_command(self, backend: str, server: str, admin: Admin) -> str:
        entry = format_entry(backend, server)
        change = f"set server {entry} state {admin.value}"
        if not self._has_agent(backend, server):
            return change
        # An agent that answers `ready` would end a drain or maintenance within its interval.
        return f"{change}; enable agent {entry}" if admin is Admin.READY else f"disable agent {entry}; {change}"

    async def set_agent_check(self, backend: str, server: str, *, enabled: bool) -> None:
        command = self.agent_check_command(backend, server, enabled=enabled)
        if enabled:  # the agent decides from now on, and a saved state would turn it off again
            await self._save_and_change(backend, server, Admin.READY, command)
        else:
            await self._change(command)

    def agent_check_command(self, backend: str, server: str, *, enabled: bool) -> str:
        verb = "enable" if enabled else "disable"
        return f"{verb} agent {format_entry(backend, server)}"

    async def end_sessions(self, backend: str, server: str) -> None:
        await self._change(self.end_sessions_command(backend, server))

    def end_sessions_command(self, backend: str, server: str) -> str:
        return f"shutdown sessions server {format_entry(backend, server)}"

    async def add_server(self, backend: str, server: str, *, address: str, weight: int, options: str) -> None:
        command = self.add_server_command(backend, server, address=address, weight=weight, options=options)
        await self._change(command, "New server registered.")

    def add_server_command(self, backend: str, server: str, *, address: str, weight: int, options: str) -> str:
        entry = format_entry(backend, server)
        words = ["add server", entry, require_valid_address(address), *split_options(options), f"weight {weight}"]
        return self._with_experimental_mode(" ".join(words))

    async def enable_check(self, backend: str, server: str) -> None:
        await self._change(self.enable_check_command(backend, server))

    def enable_check_command(self, backend: str, server: str) -> str:
        return f"enable health {format_entry(backend, server)}"

    async def delete_server(self, backend: str, server: str) -> None:
        """Delete a server; retried for DELETE_TIMEOUT_S while it has connections. Raises Refused or Unclear."""
        answer = await wait_until(
            partial(self._send, self.delete_server_command(backend, server)),
            DELETE_TIMEOUT_S,
            holds=lambda answer: "still has connections" not in answer,
            interval_s=DELETE_RETRY_INTERVAL_S,
        )
        if answer not in ("Server deleted.", "No such server."):
            raise Refused(f"{self._name}: {answer}")
        # A later server of this name must not start in maintenance.
        if problem := await self._save(backend, server, Admin.READY):
            raise Unclear(f"{self._name}: {problem}")

    def delete_server_command(self, backend: str, server: str) -> str:
        return self._with_experimental_mode(f"del server {format_entry(backend, server)}")

    async def set_weight(self, backend: str, server: str, weight: int) -> None:
        await self._change(self.weight_command(backend, server, weight))

    def weight_command(self, backend: str, server: str, weight: int) -> str:
        # Never in percent: that silently rounds a small weight down to 0.
        return f"set server {format_entry(backend, server)} weight {weight}"

    def _has_agent(self, backend: str, server: str) -> bool:
        """Whether the server has an agent check, or will have one when it is added."""
        entry = self._servers.get((backend, server))
        pool = self._pools.get(backend)
        return entry.agent is not None if entry else pool is not None and pool.agents

    def _with_experimental_mode(self, command: str) -> str:
        return f"experimental-mode on; {command}" if needs_experimental_mode(self._version) else command

    async def _save_and_change(self, backend: str, server: str, admin: Admin, command: str) -> None:
        """Save a server's state in the state file, and then send the command.

        The file comes first, so that a reload in between already has the new state. The command is sent even if the
        file cannot be written: a full disk must not prevent a drain, nor its end.
        """
        files = self._state_files
        problem = await self._save(backend, server, admin)
        before = self._servers.get((backend, server))
        try:
            await self._change(command)
        except Refused:
            if before and not problem:
                await files.save(backend, server, before.admin)
            raise
        finally:
            files.mark_outdated()
        if problem:
            raise Unclear(f"the next reload of {self._name} may revert this change: {problem}")

    async def _save(self, backend: str, server: str, admin: Admin) -> str | None:
        """Save a server's state, and return why that has failed, or None.

        Everything is read again first, because the file gets all running states.
        """
        files = self._state_files
        if not (files.find_own_path(backend) or files.config_problem):
            return None
        return await self._read_again() or await files.save(backend, server, admin)

    @abstractmethod
    async def _read_again(self) -> str:
        """Read the process, haproxy.cfg and the state files; return why the process could not be read."""

    async def _change(self, command: str, success: str = "") -> None:
        answer = await self._send(command)
        # An empty answer means success, except for commands with a success message, which may follow a warning.
        has_succeeded = answer.endswith(success) if success else not answer
        if not has_succeeded:
            raise Refused(f"{self._name}: {answer or 'empty answer'}")

    async def _send(self, command: str) -> str:
        try:
            output = await self._runtime.send(command)
        except CommandNotSentError as problem:
            raise Refused(f"cannot send the command to {self._name}: {problem}") from None
        except NoAnswerError as problem:
            raise Unclear(f"'{command}' was sent to {self._name}: {problem}") from None
        # Two commands on one line may fail for the same reason.
        answer = "\n".join(dict.fromkeys(filter(None, map(str.strip, output.splitlines()))))
        if answer == "Permission denied":
            raise Refused(f"{self._name}: {answer}; add `level admin` to the `stats socket` line in haproxy.cfg")
        return answer
