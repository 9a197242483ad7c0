"""Decides which reads of a host can share an answer.

1. Equal reads share one that has not been sent yet, so each answer is newer than its question.
2. A read with a maximum age also takes an answer that was asked for within that time.
3. A read that watches files takes its last answer while they are unchanged, except in the check under the lease.
   sudo is also asked again for each plan, because its rules may come from a directory service.
4. A new connection ends the validity of all answers, and a change that of those which name nothing that they depend on.

Example: a server and a member on one machine both ask for its memory, and the host gets one read. A proof that asks
while that read is on its way gets a second one.
"""

import asyncio
import time
from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass
from math import inf

from msgspec.structs import replace

from console.api import Completed, HostCommand, ShellError
from plugins._shared.host.output import get_output_limit_bytes
from plugins._shared.host.sudo import find_denied_command, make_sudo_question

from .connection import HostConnection
from .read_session import ReadSession
from .stamps import make_file_stamp_argv, parse_file_stamp
from .sudo_password import SudoAccess

PASSWORD_REQUIRED_RESULT = Completed(status=1, stdout="", stderr="sudo: a password is required\n")
COLLECTING_PERIOD_S = 0.002
MAX_FAILURE_AGE_S = 5.0
"""How long a failed read is reused at most, because the operator may correct its cause at once."""
WATCHED_MAX_AGE_S = 1800.0
LASTING_READ_TIMEOUT_S = 10.0
"""The time limit of a read with a maximum age.

Callers share such a read, and each stops waiting at its own deadline.
"""


@dataclass
class _Answer:
    task: asyncio.Task[Completed]
    command: HostCommand
    sent_s: float | None = None

    @property
    def is_valid(self) -> bool:
        max_age_s = self.command.max_age_s
        if self.task.done():
            if self.task.cancelled() or self.task.exception():
                return False
            if self.task.result().status:
                max_age_s = min(max_age_s, MAX_FAILURE_AGE_S)
        return self.sent_s is None or time.monotonic() - self.sent_s < max_age_s


class HostReader:
    """Sends the reads and changes of one SSH destination, for all its nodes. Its methods raise ShellError."""

    def __init__(self, connection: HostConnection, sudo: SudoAccess) -> None:
        self.session = ReadSession(connection)
        self._connection = connection
        self._sudo = sudo
        self._answers: dict[Hashable, _Answer] = {}
        self._forgetting_count = 0
        self.complete_since_s = -inf
        """The start of the check under the lease. Reads of watched files from before it are repeated."""

    def forget_sudo_rules(self) -> None:
        """Let the next questions to sudo be asked again. Any thread may call this."""
        self._forgetting_count += 1

    async def send_read(self, command: HostCommand) -> Completed:
        return await self._avoid_failed_login(command) or await self._read(command)

    async def send_change(self, command: HostCommand) -> Completed:
        try:
            return await self._sudo.run(self._connection.spec, command, self._connection)
        finally:
            self._answers = {key: answer for key, answer in self._answers.items() if answer.command.depends_on}

    async def follow(self, command: HostCommand, take_line: Callable[[str], None]) -> None:
        if not await self._avoid_failed_login(command):
            argv, setup = await self._sudo.prepare(self._connection.spec, command)
            await self.session.follow(argv, setup, command.timeout_s, take_line)

    async def ask_sudo(self, options: Sequence[str], max_age_s: float, depends_on: str = "") -> Completed:
        return await self._read(make_sudo_question(options, max_age_s, depends_on))

    async def _avoid_failed_login(self, command: HostCommand) -> Completed | None:
        """The refusal of sudo, found without an attempt, on a host where that attempt would count as a failed login."""
        host = self._connection.spec
        runs_program = command.uses_sudo and not _asks_sudo(command)
        if not runs_program or self._sudo.has_password(host) or not await self._sudo.counts_failures(host):
            return None
        if denied := await find_denied_command(self, [command.sudo_arguments]):
            _, answer = denied
            return answer if answer and answer.stderr else PASSWORD_REQUIRED_RESULT
        return None

    async def _add_stamp(self, command: HostCommand) -> HostCommand:
        """The command, with its answer valid while the watched files are unchanged (rule 3).

        The files are looked at first, so an edit during the read causes another one.
        """
        paths = command.watched_paths
        look = HostCommand(argv=make_file_stamp_argv(paths), timeout_s=command.timeout_s, max_age_s=command.max_age_s)
        if stamp := parse_file_stamp(paths, await self._read(look)):
            depends_on = f"{self._forgetting_count} {stamp}" if _asks_sudo(command) else stamp
            return replace(command, max_age_s=WATCHED_MAX_AGE_S, depends_on=depends_on)
        return command

    async def _read(self, command: HostCommand) -> Completed:
        await self.session.open()
        if command.watched_paths:
            command = await self._add_stamp(command)
        if command.max_age_s:
            command = replace(command, timeout_s=LASTING_READ_TIMEOUT_S)
        has_password = self._sudo.has_password(self._connection.spec)
        key = command, get_output_limit_bytes(), self._connection.login_count, has_password
        self._answers = {known: answer for known, answer in self._answers.items() if answer.is_valid}
        answer = self._answers.get(key)
        if answer is None or (command.watched_paths and (answer.sent_s or inf) < self.complete_since_s):
            answer = self._start_read(key, command)
        task = answer.task
        await asyncio.wait([task])
        if task.cancelled():
            raise ShellError(f"{self._connection.name}: connection closed")
        return task.result()

    def _start_read(self, key: Hashable, command: HostCommand) -> _Answer:
        async def read() -> Completed:
            await asyncio.sleep(COLLECTING_PERIOD_S)
            answer.sent_s = time.monotonic()
            return await self._sudo.run(self._connection.spec, command, self.session)

        answer = _Answer(self._connection.tasks.start_shared(read()), command)
        self._answers[key] = answer
        return answer


def _asks_sudo(command: HostCommand) -> bool:
    return command.argv[0].startswith("-")
