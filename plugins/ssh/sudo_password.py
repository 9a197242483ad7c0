"""Gives sudo the password of the operator, so that a privileged command is the same with or without one.

The shell that runs such a command first reads a function `sudo` and the password from its input.
"""

import asyncio
import re
import shlex
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache
from itertools import takewhile
from math import inf
from pathlib import Path
from typing import Protocol

from msgspec.structs import replace

from console.api import Completed, HostCommand, Secret, ShellError, SudoPasswords, TaskOwner, wait_for_shared
from plugins._shared.host import sudo
from plugins._shared.host.output import describe_failure

VERIFIED_PERIOD_S = 10.0
"""After this time, one command tests the password before many use it at once: it may have been changed."""
VERIFY_TIMEOUT_S = 15.0
NOT_INSTALLED_STATUS = 127
REQUEST_PATTERN = re.compile(r"(password|authentication) is required")
REJECTION_PATTERN = re.compile(r"^sudo(-rs)?: .*(incorrect password|Authentication failed)", re.MULTILINE)
NO_RULES_PATTERN = re.compile(r"may not run sudo|not in the sudoers file|not allowed to run sudo|I'm afraid")
COUNTING_VERSION_PATTERN = re.compile(r"^sudo-rs|^Sudo version 1\.9\.9($|p)", re.MULTILINE)
"""With `-n`, these let PAM count a failed login for each command that would need a password."""
READ_SETUP_SCRIPT = 'IFS= read -r sudo_setup; eval "$sudo_setup"; '
"""`read` takes exactly one line, and leaves the rest of the input to the command."""


class UnclearTestError(ShellError):
    """The host has answered, but sudo has neither accepted nor rejected the password."""


class RunsCommands(Protocol):
    """A connection, or its session for reads."""

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed: ...


class SudoAccess:
    """sudo on all hosts. Its methods raise ShellError."""

    def __init__(self, passwords: SudoPasswords, get_shell: Callable[[str], RunsCommands]) -> None:
        self._passwords = passwords
        self._get_shell = get_shell
        self._needs_password: dict[str, bool] = {}
        self._version_reads: dict[str, asyncio.Task[Completed]] = {}
        self._verified_s: defaultdict[str, float] = defaultdict(lambda: -inf)
        self._tasks = TaskOwner()
        self._verifications: dict[str, asyncio.Task[bool]] = {}
        self._sick_hosts: set[str] = set()
        """Their last test of the password had no result."""
        self._attempt_lock = asyncio.Lock()

    def has_password(self, host: str) -> bool:
        return self._passwords.get(host) is not None

    async def needs_password(self, host: str) -> bool:
        """Whether a password would allow more than the rules without one."""
        if host not in self._needs_password:
            result = await self._call_function(host, ["ask_without_password", "-l", "-l"])
            if not result.status and sudo.needs_password(sudo.ANY_PROGRAM, result.stdout):
                result = await self._call_function(host, ["ask_without_password", "-v"])
            if not _is_answer_of_sudo(result):
                return False  # it is asked again at the next use
            self._needs_password[host] = REQUEST_PATTERN.search(result.stderr) is not None
            self._passwords.is_needed |= self._needs_password[host]
        return self._needs_password[host]

    async def counts_failures(self, host: str) -> bool:
        if host not in self._version_reads:
            self._version_reads[host] = self._tasks.start_shared(self._get_shell(host).run(["sudo", "--version"]))
        try:
            result = await wait_for_shared(self._version_reads[host])
        except ShellError:
            self._version_reads.pop(host, None)
            raise
        return COUNTING_VERSION_PATTERN.search(result.stdout + result.stderr) is not None

    async def verify(self, host: str) -> bool:
        """Whether the host needs and accepts the password. A caller that gives up does not lose a rejection."""
        if self._passwords.get(host) is None:
            return False
        if host in self._passwords.accepted and _is_recent(self._verified_s[host]):
            return True
        if host not in self._verifications or self._verifications[host].done():
            self._verifications[host] = self._tasks.start_shared(self._verify(host))
        return await wait_for_shared(self._verifications[host])

    async def prepare(self, host: str, command: HostCommand) -> tuple[Sequence[str], bytes]:
        """For a program that keeps running: the command to start, and the beginning of its input."""
        password = await self._find_password(host) if command.uses_sudo else None
        return _add_setup(command.full_argv, password) if password else (command.full_argv, b"")

    async def run(self, host: str, command: HostCommand, shell: RunsCommands) -> Completed:
        argv: Sequence[str] = command.full_argv
        if not _needs_sudo(command):
            return await shell.run(argv, timeout_s=command.timeout_s, stdin=command.stdin)
        password = await self._find_password(host)
        is_needed = password or self._passwords.is_needed
        setup = b""
        if is_needed or await self.counts_failures(host):
            argv, setup = _add_setup(argv, password)
        result = await shell.run(argv, timeout_s=command.timeout_s, stdin=setup + command.stdin)
        if password and REJECTION_PATTERN.search(result.stderr):
            self._passwords.reject(host, password)
            password = None
        if is_needed and not password and self._needs_password.get(host, True) and _is_rejection(result):
            return replace(result, stderr=f"sudo: {self._describe_missing_password(host)}\n")
        return result

    async def close(self) -> None:
        await self._tasks.close()

    async def _call_function(self, host: str, argv: Sequence[str], password: Secret | None = None) -> Completed:
        argv, setup = _add_setup(argv, password)
        return await self._get_shell(host).run(argv, timeout_s=VERIFY_TIMEOUT_S, stdin=setup)

    async def _find_password(self, host: str) -> Secret | None:
        with suppress(UnclearTestError):  # the parts of a script that need no password still work
            if await self.verify(host):
                return self._passwords.accepted.get(host)
        return None

    def _describe_missing_password(self, host: str) -> str:
        if host in self._passwords.withheld_hosts:
            return "this new host has not got your password; name it again, and agree to send the password"
        rejecting_host = self._passwords.rejecting_host
        if host in self._sick_hosts or rejecting_host in self._sick_hosts:
            return f"the password could not be tested; {sudo.ENTER_PASSWORD_FIX}"
        problem = f"{rejecting_host} did not accept the password" if rejecting_host else "no password was entered"
        return f"{problem}; {sudo.ENTER_PASSWORD_FIX}"

    async def _verify(self, host: str) -> bool:
        """Attempts that may fail are made one at a time, so that the first failure prevents the others.

        A sick host does not make the others wait while it tests a password that has worked before.
        """
        if host not in self._passwords.accepted and not await self.needs_password(host):
            return False
        await self._get_shell(host).run(["true"])  # a host that is down must not hold the lock
        if self._must_take_turns(host):
            async with self._attempt_lock:
                if self._must_take_turns(host):
                    return await self._try_password(host)
        return await self._try_password(host)

    def _must_take_turns(self, host: str) -> bool:
        if host in self._sick_hosts:
            return self._passwords.get(host) not in self._passwords.accepted.values()
        return host not in self._passwords.accepted or not any(map(_is_recent, self._verified_s.values()))

    async def _try_password(self, host: str) -> bool:
        """A password that has worked is forgotten only if sudo rejects it."""
        if (password := self._passwords.get(host)) is None:
            return False
        try:
            result = await self._call_function(host, ["verify_password"], password)
            if result.status and not _is_rejection(result) and not NO_RULES_PATTERN.search(result.stderr):
                raise UnclearTestError(f"{host}: {describe_failure(result)}")
        except ShellError:
            self._sick_hosts.add(host)
            if password not in self._passwords.accepted.values():  # it may be wrong, and the attempt may have counted
                self._passwords.reject(host, password)
            raise
        self._sick_hosts.discard(host)
        if not result.status:
            self._passwords.accepted[host] = password
            self._verified_s[host] = time.monotonic()
        elif NO_RULES_PATTERN.search(result.stderr):
            self._passwords.accepted.pop(host, None)
            self._needs_password[host] = False
        else:
            self._passwords.reject(host, password)
        return not result.status


def _is_rejection(result: Completed) -> bool:
    return any(pattern.search(result.stderr) for pattern in (REJECTION_PATTERN, REQUEST_PATTERN))


def _is_answer_of_sudo(result: Completed) -> bool:
    """False if the host has failed, for example because it shuts down or cannot start a process."""
    is_unusable = NO_RULES_PATTERN.search(result.stdout + result.stderr) or sudo.TERMINAL_ERROR in result.stderr
    return result.status in (0, NOT_INSTALLED_STATUS) or bool(is_unusable) or _is_rejection(result)


def _is_recent(time_s: float) -> bool:
    return time.monotonic() - time_s < VERIFIED_PERIOD_S


def _split_environment(argv: Sequence[str]) -> tuple[Sequence[str], Sequence[str]]:
    """A leading `env NAME=VALUE …`, and the command. `env` cannot call a function, so it must start the shell."""
    environment = list(takewhile(lambda word: word == "env" or "=" in word, argv))
    return environment, argv[len(environment) :]


def _needs_sudo(command: HostCommand) -> bool:
    return command.uses_sudo or command.calls_sudo or _has_written_sudo(command.argv, command.stdin)


def _has_written_sudo(argv: Sequence[str], stdin: bytes) -> bool:
    """Commands in cluster files, and plugins that use `Shell.run`, can ask for the password only in this way."""
    _, argv = _split_environment(argv)
    match argv:
        case ["sh" | "/bin/sh", "-c", script, *_]:
            return "sudo -n " in script
        case ["sh" | "/bin/sh", "-s", *_]:
            return b"sudo -n " in stdin
    return tuple(argv[:2]) == ("sudo", "-n")


def _add_setup(argv: Sequence[str], password: Secret | None) -> tuple[Sequence[str], bytes]:
    """The command that reads the function `sudo` first, and the line of its input that defines it."""
    variables = {"sudo_password": password.reveal() if password else "", "sudo_password_mark": sudo.PASSWORD_MARK}
    assignments = "".join(f"{name}={shlex.quote(value)}; " for name, value in variables.items())
    setup = assignments + _read_functions()
    environment, argv = _split_environment(argv)
    match argv:
        case [_, "-s", *_]:
            pass  # its input is its script
        case [program, "-c", script, *arguments]:
            argv = [program, "-c", READ_SETUP_SCRIPT + script, *arguments]
        case _:
            argv = ["sh", "-c", READ_SETUP_SCRIPT + '"$@"', "sh", *argv]
    return [*environment, *argv], f"{setup}\n".encode(errors="surrogateescape")


@cache
def _read_functions() -> str:
    """One line that defines the functions of sudo_password.sh."""
    lines = Path(__file__).with_suffix(".sh").read_text("ascii").splitlines()
    code = shlex.join(line for line in lines if line and not line.startswith("#"))
    return f"""eval "$(printf '%s\\n' {code})\""""
