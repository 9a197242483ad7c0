"""The flag of one server: an empty file, which is all that its web server looks at.

A second file, with the suffix `.maint`, tells maintenance from a drain. It means nothing without the first.
"""

import math
import posixpath
import time
from collections.abc import Sequence
from contextlib import suppress

from console import api
from plugins._shared.host.facts import Fact, ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.scripts import load_script
from plugins._shared.host.sudo import SudoCommand

READ_SCRIPT = load_script(__file__, "read_flag.sh")
SUDO_CHECK_INTERVAL_S = 30.0
"""How often sudo is asked whether it allows the commands. Each question adds a line to the log of the host."""


class FlagFiles(Fact[tuple[api.Admin, bool]]):
    """The state of a server, and whether this user may change the folder of its flag."""

    path: str

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", READ_SCRIPT, "sh", self.path

    def parse(self, result: api.Completed) -> tuple[api.Admin, bool]:
        state, access = result.stdout.split()
        return api.Admin(state), access == "writable"


class FlagState(api.Immutable, kw_only=True):
    """The result of one read."""

    admin: api.Admin = api.Admin.READY
    """The state of the server. Unless `is_known`, it is the last one that was read."""
    is_known: bool = False
    problem: str = ""
    """Why it cannot be read, or else why it cannot be changed."""


class Flag:
    """Reads, sets and removes the flag on one host."""

    def __init__(self, commands: CommandRunner, path: str) -> None:
        self.path = path
        self.state = FlagState()
        self._commands = commands
        self._sudo_problem: str | None = None
        self._sudo_checked_s = -math.inf

    async def read(self) -> FlagState:
        """Update `state`, and return it. Never raises."""
        try:
            admin, is_writable = await self._commands.read_fact(FlagFiles(self.path))
            self.state = FlagState(admin=admin, is_known=True, problem=await self._find_write_problem(is_writable))
        except ReadError as problem:
            self.state = FlagState(admin=self.state.admin, problem=str(problem))
        return self.state

    async def set_state(self, admin: api.Admin) -> None:
        """Set or remove the files for this state.

        What the load balancer sees is changed by a single command. Raises Refused or Unclear.
        """
        first, second = self._list_commands(admin)
        await self._commands.change(first)
        if admin is api.Admin.READY:
            with suppress(api.Refused):  # the file that is left means nothing
                await self._commands.change(second)
        else:
            await self._commands.change(second)

    def format_commands(self, admin: api.Admin) -> str:
        return " && ".join(map(self._commands.format_command, self._list_commands(admin)))

    async def list_permissions(self) -> Sequence[api.Permission]:
        return await self._commands.list_permissions([SudoCommand(argv) for argv in self._list_all_commands()])

    def _list_commands(self, admin: api.Admin) -> tuple[Sequence[str], Sequence[str]]:
        maint_path = f"{self.path}.maint"
        if admin is api.Admin.READY:
            return ("rm", "-f", self.path), ("rm", "-f", maint_path)
        first = ("touch", maint_path) if admin is api.Admin.MAINT else ("rm", "-f", maint_path)
        return first, ("touch", self.path)

    def _list_all_commands(self) -> list[Sequence[str]]:
        return [*self._list_commands(api.Admin.MAINT), *self._list_commands(api.Admin.READY)]

    async def _find_write_problem(self, is_writable: bool) -> str:
        if not self._commands.uses_sudo:
            fix = "set `sudo = true` in the [[balancers]] table"
            return "" if is_writable else f"this user may not write to {posixpath.dirname(self.path)}: {fix}"
        if time.monotonic() >= self._sudo_checked_s + SUDO_CHECK_INTERVAL_S:
            self._sudo_problem = await self._commands.find_sudo_problem(self._list_all_commands())
            self._sudo_checked_s = time.monotonic()
        return self._sudo_problem or ""
