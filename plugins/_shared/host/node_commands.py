"""Runs commands on one host, with a deadline and with sudo, and decides what their failures mean.

A read that fails has changed nothing, so it is a refusal. A change whose answer is lost is unclear.
"""

import asyncio
import shlex
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from copy import copy
from pathlib import Path
from typing import Protocol, Self, runtime_checkable

from msgspec.structs import replace

from console.api import (
    MALFORMED,
    Completed,
    Context,
    HostCommand,
    Permission,
    Reason,
    ReasonCode,
    Refused,
    ScriptStep,
    Shell,
    ShellError,
    Unclear,
    clean,
    describe_timeout,
    send_change,
    send_read,
)
from plugins._shared.host import sudo
from plugins._shared.host.facts import Fact, LoginName, ReadError
from plugins._shared.host.output import MAX_EXCERPT_LENGTH, TRUNCATION_MARK, describe_failure
from plugins._shared.host.sudo import SudoCommand

TIMEOUT_MARGIN_S = 2.0
"""Extra seconds for the host to answer after the deadline of the command."""
NEW_GROUP_NOTE = "Restart consoles that are open: a new group applies from the next login."


@runtime_checkable
class FollowsOutput(Protocol):
    """A shell that can follow a log without occupying a session that a change may need."""

    async def follow(self, command: HostCommand, take_line: Callable[[str], None]) -> None:
        """Pass on each line of a command that changes nothing. It may return at any time. Raises ShellError."""


class CommandRunner:
    """Runs commands on one host. If sudo is configured, every change uses it, and a read only if it is `privileged`."""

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
        self.uses_sudo = sudo
        self._sudo_user = ""
        self._masks_keys = False
        self._watched_paths: tuple[str, ...] = ()

    def as_user(self, user: str) -> Self:
        """The same host, where changes and privileged reads run as this user, through sudo."""
        runner = copy(self)
        runner.uses_sudo = True
        runner._sudo_user = user
        return runner

    def with_deadline(self, deadline_s: float) -> Self:
        runner = copy(self)
        runner._deadline_s = deadline_s
        return runner

    def with_masked_keys(self) -> Self:
        """Return a runner that masks private keys, for commands that can print a configuration or its errors."""
        runner = copy(self)
        runner._masks_keys = True
        return runner

    def with_watched_file(self, path: str, *related: str) -> Self:
        """Return a runner for reads that depend only on these files.

        Such a read is repeated after a change, and under the lease.
        """
        runner = copy(self)
        runner._watched_paths = (path, *related) if path.startswith("/") else ()
        return runner

    async def read_fact[ValueT](self, fact: Fact[ValueT]) -> ValueT:
        """Return the value of a fact.

        Raises ReadError if its command hangs, fails, or prints too much or something unexpected.
        """
        command = replace(self.make_command(fact.make_argv(), privileged=fact.needs_root), max_age_s=fact.max_age_s)
        result = await self._read_completely(command, None if fact.may_fail else (0,))
        with reject_malformed(f"unexpected output of {command.argv[0]} on {self.host_label or 'the host'}"):
            return fact.parse(result)

    async def run(
        self, argv: Sequence[str], *, privileged: bool = False, stdin: str = "", calls_sudo: bool = False
    ) -> Completed:
        """The result of a command that changes nothing, with any exit status. Raises ReadError if it did not finish."""
        command = self.make_command(argv, privileged=privileged, stdin=stdin)
        return await self._read(replace(command, calls_sudo=calls_sudo))

    async def read(
        self, argv: Sequence[str], *, privileged: bool = False, statuses: Sequence[int] = (0,), calls_sudo: bool = False
    ) -> str:
        """The output of a command. Raises ReadError with the fix if its exit status is not one of `statuses`."""
        command = replace(self.make_command(argv, privileged=privileged), calls_sudo=calls_sudo)
        return (await self._read_completely(command, statuses)).stdout

    async def read_log(self, argv: Sequence[str], *, privileged: bool = False) -> Completed:
        """Both outputs of a command that prints a log. Raises ReadError with the host and the fix."""
        command = self.make_command(argv, privileged=privileged)
        result = await self._read(command)
        if result.status:
            raise ReadError(f"{self.host_label}: {await self._describe_failure(command, result)}")
        return result

    async def ask_sudo(self, options: Sequence[str], max_age_s: float, depends_on: str = "") -> Completed:
        question = sudo.make_sudo_question(options, max_age_s, depends_on)
        return await self._read(replace(question, timeout_s=self._deadline_s))

    def get_output(self, result: Completed) -> str:
        """Return the output of a command that has succeeded.

        Otherwise it raises ReadError with the host and the program's own error. Unlike `read`, it suggests no sudo
        rule.
        """
        if result.status:
            raise ReadError(f"{self.host_label}: {describe_failure(result)}")
        return result.stdout

    async def change(self, argv: Sequence[str], *, statuses: Sequence[int] = (0,), is_first: bool = True) -> None:
        """Run a command that changes the host.

        Raises Refused if the exit status is not one of `statuses`, and Unclear if the command did not finish. Only the
        first command of a change can be refused: after it, something has changed, so a failure is unclear.
        """
        result = await self.send_change(argv, error_prefix=f"'{self.format_command(argv)}' on {self.host_label}: ")
        if result.status not in statuses:
            error = Refused if is_first else Unclear
            raise error(f"{self.host_label}: {await self._describe_failure(self.make_command(argv), result)}")

    async def send_change(self, argv: Sequence[str], *, stdin: str = "", error_prefix: str = "") -> Completed:
        """The result of a change, with any exit status. Raises Unclear if it did not finish."""
        try:
            return await self._send(send_change, self.make_command(argv, stdin=stdin))
        except TimeoutError:
            message = f"'{self.format_command(argv)}' on {self.host_label} did not finish within {self._deadline_s:g} s"
            raise Unclear(Reason(message, ReasonCode.NO_ANSWER)) from None
        except ShellError as problem:
            raise Unclear(f"{error_prefix}{problem}" if error_prefix else str(problem)) from None

    def make_command(self, argv: Sequence[str], *, privileged: bool = True, stdin: str = "") -> HostCommand:
        return HostCommand(
            argv=tuple(argv),
            stdin=stdin.encode(errors="surrogateescape"),
            timeout_s=self._deadline_s,
            uses_sudo=privileged and self.uses_sudo,
            sudo_user=self._sudo_user if privileged else "",
            masks_keys=self._masks_keys,
            watched_paths=self._watched_paths,
        )

    def format_command(self, argv: Sequence[str]) -> str:
        """The command as typed into a shell."""
        return shlex.join(_get_typed_argv(self.make_command(argv)))

    async def can_pass_spaces(self) -> bool:
        """Whether an argument of a privileged command may contain a space; sudo-rs has no rule for it.

        Use another form only if it may not: installed rules name the form with spaces.
        """
        if self.uses_sudo:
            with suppress(ReadError):  # the command itself then reports it
                environment = await self.read_fact(sudo.SudoVersion())
                return environment is None or not environment.is_sudo_rs
        return True

    async def is_allowed_by_sudo(self, argv: Sequence[str]) -> bool:
        """Whether sudo allows a command.

        It is not run, because sudo reports a refused one to root. Raises ReadError.
        """
        return not await sudo.find_denied_command(self, [self.make_command(argv).sudo_arguments])

    async def find_sudo_problem(self, argvs: Sequence[Sequence[str]], pattern: str = "") -> str | None:
        """Why sudo does not allow one of these commands, found without running it; None: all are allowed.

        `pattern` is a regular expression for the arguments if these commands are only examples.

        Raises:
            ReadError: the host could not be queried.
        """
        if not self.uses_sudo or not argvs:
            return None
        denied = await sudo.find_denied_command(self, argvs)
        if denied is None:
            return None
        argv, result = denied
        if result is None:
            return await self._describe_denial(argv, " (its rule asks for a password), or type `:sudo`", pattern)
        if result.stderr.strip() and not sudo.DENIAL_PATTERN.search(result.stderr):
            return await self._describe_failure(self.make_command(argv), result)
        return await self._describe_denial(argv, pattern=pattern)

    async def require_sudo(self, argv: Sequence[str]) -> None:
        """Raises Refused with the fix unless this command is allowed."""
        if refusal := await self.find_sudo_problem([argv]):
            raise Refused(refusal)

    async def list_permissions(self, commands: Sequence[SudoCommand]) -> tuple[Permission, ...]:
        """The lines for sudoers that allow these commands; none if they run without sudo."""
        return await sudo.list_sudo_permissions(self, self.host, commands) if self.uses_sudo else ()

    async def list_group_permissions(self, group: str, note: str) -> tuple[Permission, ...]:
        """The command that adds the user to a group."""
        location = f"root shell on {self.host}"
        try:
            user = await self.read_fact(LoginName())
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

    async def _describe_failure(self, command: HostCommand, result: Completed) -> str:
        """The error of a failed command, with the fix if it is known."""
        message = describe_failure(result)
        if sudo.DENIAL_PATTERN.search(result.stderr):
            return await self._describe_denial(command.argv)
        if result.status == 127 or "command not found" in result.stderr:
            return f"{_get_typed_argv(command)[0]} is not installed on {self.host_label} ({message})"
        return message

    async def _describe_denial(self, argv: Sequence[str], suffix: str = "", pattern: str = "") -> str:
        try:
            environment = await sudo.read_sudo_environment(self, SudoCommand(argv))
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

    async def _read_completely(self, command: HostCommand, statuses: Sequence[int] | None) -> Completed:
        result = await self._read(command)
        if statuses is not None and result.status not in statuses:
            raise ReadError(await self._describe_failure(command, result))
        if TRUNCATION_MARK in result.stdout:
            raise ReadError(f"the output of {command.argv[0]} is too large")
        return result

    async def _read(self, command: HostCommand) -> Completed:
        try:
            return await self._send(send_read, command)
        except TimeoutError:
            raise ReadError(describe_timeout(self._deadline_s)) from None
        except ShellError as problem:
            raise ReadError(str(problem)) from None

    async def _send(
        self, send: Callable[[Shell, HostCommand], Awaitable[Completed]], command: HostCommand
    ) -> Completed:
        async with asyncio.timeout(self._deadline_s + TIMEOUT_MARGIN_S):
            result = await send(self.shell, command)
        stderr = sudo.SYNTAX_WARNING_PATTERN.sub("", result.stderr)
        if result.status and stderr.rstrip().endswith(sudo.TERMINAL_ERROR):
            stderr = f"{stderr.rstrip()}; add to sudoers: `{await sudo.make_terminal_line(self)}`"
        return replace(result, stderr=stderr)


def _get_typed_argv(command: HostCommand) -> list[str]:
    return replace(command, masks_keys=False).full_argv


def make_node_runner(context: Context, deadline_s: float, *, host: str = "", sudo: bool = False) -> CommandRunner:
    """Return the runner for the plugin of a node, on the node's own host or on `host`.

    Raises ValueError for invalid settings.
    """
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
        raise ReadError(f"{subject}: {clean(str(problem), MAX_EXCERPT_LENGTH)}") from None
