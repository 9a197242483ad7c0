"""Runs the commands of service managers, container engines and hypervisors on one host, and explains their errors."""

import asyncio
import shlex
import time
from collections.abc import Sequence

from console.api import Completed, Context, Permission, Refused, Shell, ShellError, Unclear
from plugins._shared.host.output import message_of
from plugins._shared.host.sudo import REFUSED, SUDO, Needed, as_run, permissions, sudoers_line, sudoers_rule, unallowed

REACH_S = 2.0
"""Extra seconds for the host to answer after the deadline of the command."""
RIGHTS_FOR_S = 5.0
"""Seconds for which the result of a check of sudo rights is reused."""


class Unread(Exception):
    """A value could not be read; the message has the reason."""


class Commands:
    """Runs the commands of one node, on its own host or a configured one."""

    def __init__(self, context: Context, deadline_s: float, *, host: str = "", sudo: bool = False) -> None:
        if deadline_s <= 0:
            raise ValueError("deadline_s must be more than 0")
        if context.shells is None:
            raise ValueError("the cluster file has no [shell] table, which is needed to run commands")
        name = host or context.hosts.get(context.name, "" if context.hosts else context.name)
        if not name:
            raise ValueError(f"{context.name} has no shell, which is needed to run commands: set `ssh` of the node")
        self.node = context.name
        self.where = host or context.name
        self.host = name.rpartition(",")[2]
        """The name of the host; several nodes may be on one."""
        self._shell: Shell = context.shells.on(name)
        self._deadline_s = deadline_s
        self._sudo = sudo
        self._rights: dict[tuple[tuple[str, ...], ...], tuple[float, str]] = {}

    async def read(self, argv: Sequence[str], *, statuses: Sequence[int] = (0,)) -> str:
        """The output of a command. Raises Unread if its exit status is not one of `statuses`."""
        done = await self.completed(argv)
        if done.status not in statuses:
            raise Unread(await self._problem(argv, done))
        return done.stdout

    async def completed(self, argv: Sequence[str]) -> Completed:
        """The result of a reading command with any exit status. Raises Unread if it did not finish."""
        try:
            return await self._run(argv)
        except TimeoutError:
            raise Unread(f"no answer within {self._deadline_s:g} s") from None
        except ShellError as problem:
            raise Unread(str(problem)) from None

    async def log(self, argv: Sequence[str]) -> Completed:
        """The result of a command that prints a log. Raises ShellError with the fix if it fails."""
        done = await self._finished(argv)
        if done.status:
            raise ShellError(f"{self.where}: {await self._problem(argv, done)}")
        return done

    async def change(self, argv: Sequence[str]) -> str:
        """Run a command that changes something, and return what it prints. Raises Refused or Unclear."""
        words = self.words(argv)
        try:
            done = await self._run(words)
        except TimeoutError:
            late = f"did not finish within {self._deadline_s:g} s"
            raise Unclear(f"'{shlex.join(words)}' on {self.where} {late}") from None
        except ShellError as problem:
            raise Unclear(f"'{shlex.join(words)}' on {self.where}: {problem}") from None
        if done.status:
            raise Refused(f"{self.where}: {await self._problem(words, done)}")
        return done.stdout

    def words(self, argv: Sequence[str]) -> list[str]:
        """The command with `sudo -n` if it is configured."""
        return list(as_run(argv, sudo=self._sudo))

    def line(self, argv: Sequence[str]) -> str:
        """The command as typed into a shell."""
        return shlex.join(self.words(argv))

    async def forbidden(self, argvs: Sequence[Sequence[str]], pattern: str = "") -> str:
        """Why sudo does not allow one of these commands, found without running it; empty: all are allowed.

        `pattern` is a regular expression for the arguments if these commands are only examples.

        Raises:
            Unread: the host could not be queried.
        """
        if not self._sudo or not argvs:
            return ""
        key = tuple(map(tuple, argvs))
        if (known := self._rights.get(key)) and time.monotonic() - known[0] < RIGHTS_FOR_S:
            return known[1]
        found = await self._forbidden(argvs, pattern)
        self._rights[key] = (time.monotonic(), found)
        return found

    async def permissions(self, commands: Sequence[Needed]) -> tuple[Permission, ...]:
        """The lines for sudoers that allow these commands; none if they run without sudo."""
        return await permissions(self._finished, self.host, commands) if self._sudo else ()

    async def membership(self, group: str, note: str) -> tuple[Permission, ...]:
        """The command that adds the user to a group."""
        where = f"root shell on {self.host}"
        try:
            user = (await self.read(["id", "-un"])).strip()
        except Unread as problem:
            return (Permission(where=where, problem=str(problem)),)
        return (Permission(where=where, text=shlex.join(["usermod", "--append", "--groups", group, user]), note=note),)

    async def _finished(self, argv: Sequence[str]) -> Completed:
        """The result of a reading command. Raises ShellError."""
        try:
            return await self.completed(argv)
        except Unread as problem:
            raise ShellError(str(problem)) from None

    async def _forbidden(self, argvs: Sequence[Sequence[str]], pattern: str) -> str:
        found = await unallowed(self.completed, argvs)
        if found is None:
            return ""
        argv, done = found
        if done is None:
            return await self._unallowed(argv, " (its rule asks for a password)", pattern)
        if done.stderr.strip() and not REFUSED.search(done.stderr):
            return await self._problem([*SUDO, *argv], done)
        return await self._unallowed(argv, pattern=pattern)

    async def _problem(self, argv: Sequence[str], done: Completed) -> str:
        """The error of a failed command, with the fix if it is known."""
        said = message_of(done) or f"exit status {done.status}"
        if REFUSED.search(done.stderr):
            return await self._unallowed(argv[len(SUDO) :] if tuple(argv[: len(SUDO)]) == SUDO else argv)
        if done.status == 127 or "command not found" in done.stderr:
            missing = "sudo" if list(argv[:2]) == list(SUDO) and "sudo" in said else argv[0]
            return f"{missing} is not installed on {self.where} ({said})"
        return said

    async def _unallowed(self, argv: Sequence[str], because: str = "", pattern: str = "") -> str:
        try:
            line = await sudoers_line(self.completed, argv, pattern)
        except Unread:
            line = ""
        fix = f"add to sudoers: `{line}`" if line else f"add to sudoers for this user: `{sudoers_rule(argv)}`"
        return f"sudo does not allow this command without a password; {fix}{because}"

    async def _run(self, argv: Sequence[str]) -> Completed:
        async with asyncio.timeout(self._deadline_s + REACH_S):
            return await self._shell.run(argv, timeout_s=self._deadline_s)
