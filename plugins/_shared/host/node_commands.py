"""Runs commands on one host, with a deadline and with sudo, and decides what their failures mean.

A read that fails has changed nothing, so it is a refusal. A change whose answer is lost is unclear.
"""

import asyncio
import shlex
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from copy import copy
from pathlib import Path
from typing import Self

from msgspec.structs import replace

from console.api import (
    MALFORMED,
    Completed,
    Context,
    Permission,
    Refused,
    ScriptStep,
    Shell,
    ShellError,
    Unclear,
    describe_timeout,
)
from plugins._shared.host import sudo
from plugins._shared.host.output import describe_failure
from plugins._shared.host.sudo import SUDO_PREFIX, SudoCommand

TIMEOUT_MARGIN_S = 2.0
"""Extra seconds for the host to answer after the deadline of the command."""
SUDO_CACHE_TTL_S = 5.0
NEW_GROUP_NOTE = "Restart consoles that are open: a new group applies from the next login."


class ReadError(Refused, ShellError):
    """A value could not be read; the message has the reason. Ports that may raise either base can let it pass."""


class CommandRunner:
    """One host. If sudo is configured, every change uses it, and a read only if it is `privileged`."""

    def __init__(
        self, shell: Shell, deadline_s: float, *, sudo: bool = False, host: str = "", label: str = "", node: str = ""
    ) -> None:
        self.shell = shell
        self.host = host.rpartition(",")[2]
        """The name of the host, without jump hosts; several nodes may be on one."""
        self.host_label = label or self.host
        """How errors name the host."""
        self.node = node
        self._deadline_s = deadline_s
        self._sudo_prefix: tuple[str, ...] = SUDO_PREFIX if sudo else ()
        self._sudo_cache: dict[tuple[tuple[str, ...], ...], tuple[float, str]] = {}
        self._has_sudo_rs: bool | None = None

    @property
    def uses_sudo(self) -> bool:
        return bool(self._sudo_prefix)

    def as_user(self, user: str) -> Self:
        """The same host, where changes and privileged reads run as this user, through sudo."""
        runner = copy(self)
        runner._sudo_prefix = (*SUDO_PREFIX, "-u", user)
        return runner

    def with_deadline(self, deadline_s: float) -> Self:
        runner = copy(self)
        runner._deadline_s = deadline_s
        return runner

    async def run(self, argv: Sequence[str], *, privileged: bool = False, stdin: str = "") -> Completed:
        """The result of a reading command, with any exit status. Raises ReadError if it did not finish."""
        try:
            return await self._run(self.make_full_argv(argv) if privileged else argv, stdin)
        except TimeoutError:
            raise ReadError(describe_timeout(self._deadline_s)) from None
        except ShellError as problem:
            raise ReadError(str(problem)) from None

    async def read(self, argv: Sequence[str], *, privileged: bool = False, statuses: Sequence[int] = (0,)) -> str:
        """The output of a command. Raises ReadError with the fix if its exit status is not one of `statuses`."""
        full_argv = self.make_full_argv(argv) if privileged else argv
        result = await self.run(full_argv)
        if result.status not in statuses:
            raise ReadError(await self._describe_failure(full_argv, result))
        return result.stdout

    async def read_log(self, argv: Sequence[str], *, privileged: bool = False) -> Completed:
        """Both outputs of a command that prints a log. Raises ReadError with the host and the fix."""
        full_argv = self.make_full_argv(argv) if privileged else argv
        result = await self.run(full_argv)
        if result.status:
            raise ReadError(f"{self.host_label}: {await self._describe_failure(full_argv, result)}")
        return result

    def get_output(self, result: Completed) -> str:
        """Raises ReadError with the host and the program's own error. It suggests no sudo rule, unlike `read`."""
        if result.status:
            raise ReadError(f"{self.host_label}: {describe_failure(result)}")
        return result.stdout

    async def change(self, argv: Sequence[str], *, statuses: Sequence[int] = (0,), is_first: bool = True) -> None:
        """Raises Refused if the exit status is not one of `statuses`, and Unclear if the command did not finish.

        Only the first command of a change can be refused: after it, something has changed, so a failure is unclear.
        """
        result = await self.send_change(argv, error_prefix=f"'{self.format_command(argv)}' on {self.host_label}: ")
        if result.status not in statuses:
            error = Refused if is_first else Unclear
            raise error(f"{self.host_label}: {await self._describe_failure(self.make_full_argv(argv), result)}")

    async def send_change(self, argv: Sequence[str], *, stdin: str = "", error_prefix: str = "") -> Completed:
        """The result of a change, with any exit status. Raises Unclear if it did not finish."""
        try:
            return await self._run(self.make_full_argv(argv), stdin)
        except TimeoutError:
            message = f"did not finish within {self._deadline_s:g} s"
            raise Unclear(f"'{self.format_command(argv)}' on {self.host_label} {message}") from None
        except ShellError as problem:
            raise Unclear(f"{error_prefix}{problem}" if error_prefix else str(problem)) from None

    def make_full_argv(self, argv: Sequence[str]) -> list[str]:
        """The command with `sudo -n` if it is configured."""
        return [*self._sudo_prefix, *argv]

    def format_command(self, argv: Sequence[str]) -> str:
        """The command as typed into a shell."""
        return shlex.join(self.make_full_argv(argv))

    async def can_pass_spaces(self) -> bool:
        """Whether an argument of a privileged command may contain a space; sudo-rs has no rule for it.

        Use another form only if it may not: installed rules name the form with spaces.
        """
        if self.uses_sudo and self._has_sudo_rs is None:
            with suppress(ReadError):  # the command itself then reports it
                environment = await sudo.read_sudo_version(self.run)
                self._has_sudo_rs = environment is not None and environment.is_sudo_rs
        return not self._has_sudo_rs

    async def is_allowed_by_sudo(self, argv: Sequence[str]) -> bool:
        """Ask without running the command, because sudo reports a refused one to root. Raises ReadError."""
        user_option = self._sudo_prefix[len(SUDO_PREFIX) :]
        return not await sudo.find_denied_command(self.run, [(*user_option, *argv)])

    async def find_sudo_problem(self, argvs: Sequence[Sequence[str]], pattern: str = "") -> str:
        """Why sudo does not allow one of these commands, found without running it; empty: all are allowed.

        `pattern` is a regular expression for the arguments if these commands are only examples.

        Raises:
            ReadError: the host could not be queried.
        """
        if not self.uses_sudo or not argvs:
            return ""
        key = tuple(map(tuple, argvs))
        if (cached := self._sudo_cache.get(key)) and time.monotonic() - cached[0] < SUDO_CACHE_TTL_S:
            return cached[1]
        refusal = await self._query_sudo(argvs, pattern)
        self._sudo_cache[key] = (time.monotonic(), refusal)
        return refusal

    async def require_sudo(self, argv: Sequence[str]) -> None:
        """Raises Refused with the fix unless this command is allowed."""
        if refusal := await self.find_sudo_problem([argv]):
            raise Refused(refusal)

    async def list_permissions(self, commands: Sequence[SudoCommand]) -> tuple[Permission, ...]:
        """The lines for sudoers that allow these commands; none if they run without sudo."""
        return await sudo.list_sudo_permissions(self.run, self.host, commands) if self.uses_sudo else ()

    async def list_group_permissions(self, group: str, note: str) -> tuple[Permission, ...]:
        """The command that adds the user to a group."""
        location = f"root shell on {self.host}"
        try:
            user = (await self.read(["id", "-un"])).strip()
        except ReadError as problem:
            return (Permission(where=location, problem=str(problem), host=self.host),)
        command = shlex.join(["usermod", "--append", "--groups", group, user])
        for_group = (
            "for user in $(getent passwd | cut -d: -f1); do if id -nGz $user | grep -qzxF {group}; "
            f"then usermod --append --groups {group} $user; fi; done"
        )
        note = f"{note} {NEW_GROUP_NOTE}"
        step = ScriptStep(
            name="membership",
            description=f"Add the account's users to the group {group}. {note}",
            functions_path=str(Path(__file__).with_name("grant_membership.sh")),
            arguments=(group,),
        )
        permission = Permission(
            where=location, text=command, note=note, unix_group_template=for_group, host=self.host, step=step, user=user
        )
        return (permission,)

    async def _query_sudo(self, argvs: Sequence[Sequence[str]], pattern: str) -> str:
        denied = await sudo.find_denied_command(self.run, argvs)
        if denied is None:
            return ""
        argv, result = denied
        if result is None:
            return await self._describe_denial(argv, " (its rule asks for a password), or type `:sudo`", pattern)
        if result.stderr.strip() and not sudo.DENIAL_PATTERN.search(result.stderr):
            return await self._describe_failure([*SUDO_PREFIX, *argv], result)
        return await self._describe_denial(argv, pattern=pattern)

    async def _describe_failure(self, argv: Sequence[str], result: Completed) -> str:
        """The error of a failed command, with the fix if it is known."""
        message = describe_failure(result)
        uses_sudo = tuple(argv[: len(SUDO_PREFIX)]) == SUDO_PREFIX
        if sudo.DENIAL_PATTERN.search(result.stderr):
            return await self._describe_denial(argv[len(SUDO_PREFIX) :] if uses_sudo else argv)
        if result.status == 127 or "command not found" in result.stderr:
            return f"{argv[0]} is not installed on {self.host_label} ({message})"
        return message

    async def _describe_denial(self, argv: Sequence[str], suffix: str = "", pattern: str = "") -> str:
        try:
            environment = await sudo.read_sudo_environment(self.run, SudoCommand(argv))
        except ReadError:
            environment = None
        if environment is None:
            fix = f"add to sudoers for this user: `{sudo.format_sudoers_rule(argv)}`"
        elif unsupported := environment.find_unsupported_argument(argv[1:]):
            fix = unsupported
        elif environment.risk:
            fix = f"{environment.risk}: read what `watchkeeper config roles` prints before you add a rule"
        else:
            fix = f"add to sudoers: `{environment.format_sudoers_line(argv[1:], pattern)}`"
        return f"sudo does not allow this command without a password; {fix}{suffix}"

    async def _run(self, argv: Sequence[str], stdin: str) -> Completed:
        async with asyncio.timeout(self._deadline_s + TIMEOUT_MARGIN_S):
            result = await self.shell.run(argv, timeout_s=self._deadline_s, stdin=stdin.encode())
        stderr = sudo.SYNTAX_WARNING_PATTERN.sub("", result.stderr)
        if result.status and stderr.rstrip().endswith(sudo.TERMINAL_ERROR):
            stderr = f"{stderr.rstrip()}; add to sudoers: `{await sudo.make_terminal_line(self.run)}`"
        return replace(result, stderr=stderr)


def make_node_runner(context: Context, deadline_s: float, *, host: str = "", sudo: bool = False) -> CommandRunner:
    """For the plugin of a node, on its own host or a configured one. Raises ValueError for invalid settings."""
    if deadline_s <= 0:
        raise ValueError("deadline_s must be more than 0")
    if context.shells is None:
        raise ValueError("the cluster file has no [shell] table, which is needed to run commands")
    name = host or context.hosts.get(context.name, "" if context.hosts else context.name)
    if not name:
        raise ValueError(f"{context.name} has no shell, which is needed to run commands: set `ssh` of the node")
    shell = context.shells.on(name)
    return CommandRunner(shell, deadline_s, sudo=sudo, host=name, label=host or context.name, node=context.name)


@contextmanager
def reject_malformed(subject: str) -> Iterator[None]:
    """Raises ReadError, beginning with `subject`, if the block converts an answer of another shape than expected."""
    try:
        yield
    except MALFORMED as problem:
        raise ReadError(f"{subject}: {problem}") from None
