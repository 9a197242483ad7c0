"""Gives sudo the password of the operator, so that a privileged command is the same with or without one.

The shell that runs such a command first reads a function `sudo` and the password from its input.
An account can lock after three failures, and its password can be changed at any time. Therefore:

1. Commands get the password only after a new test on their host. Those that wait at the same time share one.
2. Tests take turns until one has succeeded, because hosts can share an account. Those of one machine always do.
3. If sudo has read the password and fails, it has rejected it, whatever its message is.
4. An attempt without a result may have counted, so that machine loses the password. After two in a row, all do.
5. Every reboot can cut a test off, so a host that has accepted the password keeps it once. Until some test succeeds,
   no other host has that exception, and the same machine has it again only after a success of its own.

Example: the password is changed, and then eight commands start on four hosts. One test fails, and none of them gets it.

PAM counts a rejected password as one failure, but sudo writes no log line about it. Commands that are already running
when the password is changed can each count a failure.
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

VERIFY_TIMEOUT_S = 15.0
SUDO_TIMEOUT_S = 12.0
"""The time limit of sudo in a test.

It is shorter, so that the host still reports whether sudo has read the password.
"""
SLOW_TEST_S = 3.0
QUESTION_MARK = "sudo has asked for the password"
FAILURE_MARK = "sudo: the password was not accepted"
FAILURE_STATUS = 1
TIMEOUT_STATUSES = (124, 137)
NOT_INSTALLED_STATUS = 127
REQUEST_PATTERN = re.compile(r"(password|authentication) is required")
REJECTION_PATTERN = re.compile(r"^sudo(-rs)?: .*(incorrect password|Authentication failed)", re.MULTILINE)
NO_RULES_PATTERN = re.compile(r"may not run sudo|not in the sudoers file|not allowed to run sudo|I'm afraid")
COUNTING_VERSION_PATTERN = re.compile(r"^sudo-rs|^Sudo version 1\.9\.9($|p)", re.MULTILINE)
"""The versions that, with `-n`, let PAM count a failed login for each command that would need a password."""
READ_SETUP_SCRIPT = 'IFS= read -r sudo_setup; eval "$sudo_setup"; '
"""Runs the first line of the input. `read` takes exactly one line, and leaves the rest to the command."""


class UnclearTestError(ShellError):
    """The host has answered, but sudo has neither accepted nor rejected the password."""


class RunsCommands(Protocol):
    """A connection, or its session for reads."""

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed: ...


class SudoAccess:
    """Runs commands with sudo on all hosts, and tests the password first. Its methods raise ShellError."""

    def __init__(self, passwords: SudoPasswords, get_shell: Callable[[str], RunsCommands]) -> None:
        self._passwords = passwords
        self._get_shell = get_shell
        self._needs_password: dict[str, bool] = {}
        self._forgets_password: dict[str, bool] = {}
        """Whether each host has sudo-rs with `timestamp_timeout=0`.

        That cannot be given a password together with a command.
        """
        self._hosts_with_askpass: set[str] = set()
        self._version_reads: dict[str, asyncio.Task[Completed]] = {}
        self._last_success_s = -inf
        self._tasks = TaskOwner()
        self._verifications: dict[str, asyncio.Task[bool]] = {}
        self._machine_names: dict[str, str] = {}
        self._sick_hosts: set[str] = set()
        """The hosts whose last test of the password had no result."""
        self._slow_hosts: set[str] = set()
        self._was_last_result_lost = False
        self._interrupted_s: dict[str, float] = {}
        """When a test was cut off on each machine, if none has succeeded there since."""
        self._turn_lock = asyncio.Lock()
        self._slow_turn_lock = asyncio.Lock()
        self._machine_locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    def has_password(self, host: str) -> bool:
        return self._passwords.get(host) is not None and not self._forgets_password.get(host)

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
        if result.status not in (0, NOT_INSTALLED_STATUS):  # it may be such a version, and is asked again
            self._version_reads.pop(host, None)
            return True
        if result.stdout.startswith("Sudo version "):
            self._hosts_with_askpass.add(host)
        return COUNTING_VERSION_PATTERN.search(result.stdout + result.stderr) is not None

    async def verify(self, host: str) -> bool:
        """Whether the host needs and accepts the password. A caller that gives up does not lose a rejection."""
        if self._passwords.get(host) is None:
            return False
        if host not in self._verifications or self._verifications[host].done():
            self._verifications[host] = self._tasks.start_shared(self._verify(host))
        return await wait_for_shared(self._verifications[host])

    async def prepare(self, host: str, command: HostCommand) -> tuple[Sequence[str], bytes]:
        """Return the command that starts a long-running program, and the beginning of its input."""
        password = await self._find_password(host) if command.uses_sudo else None
        return self._add_setup(host, command.full_argv, password) if password else (command.full_argv, b"")

    async def run(self, host: str, command: HostCommand, shell: RunsCommands) -> Completed:
        argv: Sequence[str] = command.full_argv
        if not _needs_sudo(command):
            return await shell.run(argv, timeout_s=command.timeout_s, stdin=command.stdin)
        password = await self._find_password(host)
        is_needed = password or self._passwords.is_needed
        setup = b""
        if is_needed or await self.counts_failures(host):
            argv, setup = self._add_setup(host, argv, password)
        result = await shell.run(argv, timeout_s=command.timeout_s, stdin=setup + command.stdin)
        if password and REJECTION_PATTERN.search(result.stderr):
            self._passwords.reject(host, password)
            password = None
        elif password and FAILURE_MARK in result.stderr:
            self._withdraw_password(host, password)
        if is_needed and not password and self._needs_password.get(host, True) and _is_rejection(result):
            return replace(result, stderr=f"sudo: {self._describe_missing_password(host)}\n")
        return result

    async def close(self) -> None:
        await self._tasks.close()

    def _add_setup(self, host: str, argv: Sequence[str], password: Secret | None) -> tuple[Sequence[str], bytes]:
        variables = {
            "sudo_password": password.reveal() if password else "",
            "sudo_has_askpass": "yes" if host in self._hosts_with_askpass else "",
            "sudo_password_mark": sudo.PASSWORD_MARK,
            "sudo_question_mark": QUESTION_MARK,
            "sudo_failure_mark": FAILURE_MARK,
        }
        return _add_functions(argv, variables)

    async def _call_function(self, host: str, argv: Sequence[str], password: Secret | None = None) -> Completed:
        argv, setup = self._add_setup(host, argv, password)
        return await self._get_shell(host).run(argv, timeout_s=VERIFY_TIMEOUT_S, stdin=setup)

    async def _find_password(self, host: str) -> Secret | None:
        with suppress(UnclearTestError):  # the parts of a script that need no password still work
            if await self.verify(host) and self.has_password(host):
                return self._passwords.accepted.get(host)
        return None

    def _describe_missing_password(self, host: str) -> str:
        if host in self._passwords.withheld_hosts:
            return "this new host has not got your password; name it again, and agree to send the password"
        if self._forgets_password.get(host):
            return "a password is required, which sudo-rs cannot be given with `timestamp_timeout=0`; raise that value"
        rejecting_host = self._passwords.rejecting_host
        if host in self._sick_hosts or rejecting_host in self._sick_hosts:
            return f"the password could not be tested; {sudo.ENTER_PASSWORD_FIX}"
        problem = f"{rejecting_host} did not accept the password" if rejecting_host else "no password was entered"
        return f"{problem}; {sudo.ENTER_PASSWORD_FIX}"

    async def _verify(self, host: str) -> bool:
        """Whether the password passes a test on this host, which waits for its turn (rule 2).

        With a password that has worked, slow hosts take turns among themselves, and delay no other.
        """
        requested_s = time.monotonic()
        if host not in self._passwords.accepted and not await self.needs_password(host):
            return False
        # A host that is down fails here, so it neither holds a lock nor loses the password.
        self._machine_names[host] = (await self._get_shell(host).run(["uname", "-n"])).stdout.strip() or host
        has_worked = self._passwords.get(host) in self._passwords.accepted.values()
        async with self._slow_turn_lock if has_worked and host in self._slow_hosts else self._turn_lock:
            if host not in self._passwords.accepted or self._last_success_s <= requested_s:
                return await self._test_password(host, requested_s)
        return await self._test_password(host, requested_s)

    async def _test_password(self, host: str, requested_s: float) -> bool:
        async with self._machine_locks[self._machine_names[host]]:
            if (password := self._passwords.get(host)) is None:
                return False
            if self._interrupted_s.get(self._machine_names[host], -inf) > requested_s:  # it may be going down
                raise UnclearTestError(f"{host}: the test of the sudo password was interrupted")
            started_s = time.monotonic()
            try:
                result = await self._call_function(host, ["verify_password", f"{SUDO_TIMEOUT_S:g}"], password)
            except ShellError:
                self._record_interruption(host, password)
                raise
            if time.monotonic() - started_s > SLOW_TEST_S:
                self._slow_hosts.add(host)
            else:
                self._slow_hosts.discard(host)
            self._record_test(host, password, result)
            if not result.status and host not in self._forgets_password and await self._needs_timestamp(host):
                self._forgets_password[host] = _is_rejection(
                    await self._call_function(host, ["test_timestamp"], password)
                )
            return not result.status

    async def _needs_timestamp(self, host: str) -> bool:
        return await self.counts_failures(host) and host not in self._hosts_with_askpass

    def _record_test(self, host: str, password: Secret, result: Completed) -> None:
        """Record whether sudo has accepted or rejected the password (rule 3). Raises UnclearTestError."""
        was_read = QUESTION_MARK in result.stdout
        self._sick_hosts.discard(host)
        if not result.status:
            if self._passwords.get(host) is password:  # another host may have rejected it meanwhile
                self._passwords.accepted[host] = password
            self._last_success_s = time.monotonic()
            self._was_last_result_lost = False
            self._interrupted_s.pop(self._machine_names[host], None)
        elif NO_RULES_PATTERN.search(result.stderr):
            self._passwords.accepted.pop(host, None)
            self._needs_password[host] = False
        elif _is_rejection(result) or (was_read and result.status == FAILURE_STATUS):
            self._passwords.reject(host, password)
            self._last_success_s = -inf
        else:
            self._sick_hosts.add(host)
            if was_read and result.status not in TIMEOUT_STATUSES:
                self._record_interruption(host, password)
            elif was_read or password not in self._passwords.accepted.values():
                self._withdraw_password(host, password)
            raise UnclearTestError(f"{host}: {describe_failure(replace(result, stdout=''))}")

    def _record_interruption(self, host: str, password: Secret) -> None:
        """Record that the connection was lost during a test, or that another process has ended sudo (rule 5)."""
        machine = self._machine_names[host]
        is_first = not self._was_last_result_lost and machine not in self._interrupted_s
        if not is_first or self._passwords.accepted.get(host) is not password:
            self._withdraw_password(host, password)
            return
        self._interrupted_s[machine] = time.monotonic()
        self._slow_hosts.add(host)
        self._last_success_s = -inf
        self._was_last_result_lost = True

    def _withdraw_password(self, host: str, password: Secret) -> None:
        """Stop using the password on the machine of this host (rule 4).

        Other machines keep it at first, because one that fails must not prevent a repair on them.
        """
        if not self._was_last_result_lost:
            for name, machine in self._machine_names.items():
                if machine == self._machine_names[host]:
                    self._passwords.accepted.pop(name, None)
        self._passwords.reject(host, password)
        self._sick_hosts.add(host)
        self._last_success_s = -inf
        self._was_last_result_lost = True


def _is_rejection(result: Completed) -> bool:
    return any(pattern.search(result.stderr) for pattern in (REJECTION_PATTERN, REQUEST_PATTERN))


def _is_answer_of_sudo(result: Completed) -> bool:
    """Whether sudo itself has answered. A host can also fail, as when it shuts down or cannot start a process."""
    is_unusable = NO_RULES_PATTERN.search(result.stdout + result.stderr) or sudo.TERMINAL_ERROR in result.stderr
    return result.status in (0, NOT_INSTALLED_STATUS) or bool(is_unusable) or _is_rejection(result)


def _split_environment(argv: Sequence[str]) -> tuple[Sequence[str], Sequence[str]]:
    """A leading `env NAME=VALUE …`, and the command. `env` cannot call a function, so it must start the shell."""
    environment = list(takewhile(lambda word: word == "env" or "=" in word, argv))
    return environment, argv[len(environment) :]


def _needs_sudo(command: HostCommand) -> bool:
    return command.uses_sudo or command.calls_sudo or _has_written_sudo(command.argv, command.stdin)


def _has_written_sudo(argv: Sequence[str], stdin: bytes) -> bool:
    """Whether a command or its script contains `sudo -n`.

    Commands in cluster files, and plugins that use `Shell.run`, can ask for the password only in this way.
    """
    _, argv = _split_environment(argv)
    match argv:
        case ["sh" | "/bin/sh", "-c", script, *_]:
            return "sudo -n " in script
        case ["sh" | "/bin/sh", "-s", *_]:
            return b"sudo -n " in stdin
    return tuple(argv[:2]) == ("sudo", "-n")


def _add_functions(argv: Sequence[str], variables: dict[str, str]) -> tuple[Sequence[str], bytes]:
    """The command that reads the function `sudo` first, and the line of its input that defines it."""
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
