"""A host whose logs are read: its commands, its clock, and what sudo allows there."""

import math
import posixpath
import time
from collections.abc import Sequence

from console.api import Immutable, Shell, run_together
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.sudo import ANY_PROGRAM, needs_password, read_rules

from .clock import HostClock, LocalTime
from .jobs import JOB_TIMEOUT_S, Job, JobOutput, run_job

CACHE_TTL_S = 60.0
CLOCK_TTL_S = 1.0
"""Listing the logs and reading them follow each other, and need the clock only once."""
PROGRAM_FOLDERS = ("/usr/bin", "/bin", "/usr/local/bin", "/snap/bin")
ROLES_FIX = "`watchkeeper config roles` prints what is needed"


class SudoRules(Immutable):
    """What sudo allows this user, by the output of `sudo -l -l`.

    No command is tried without a rule, because sudo reports a refusal to root.
    """

    listing: str = ""

    def allows(self, argv: Sequence[str]) -> bool:
        commands = (" ".join((posixpath.join(folder, argv[0]), *argv[1:])) for folder in PROGRAM_FOLDERS)
        return any(not needs_password(command, self.listing) for command in commands)

    @property
    def allows_everything(self) -> bool:
        return self.allows([ANY_PROGRAM])


class LogHost:
    """Runs the jobs that read logs on one host, and measures its clock. Its methods raise ReadError."""

    def __init__(self, shell: Shell, name: str) -> None:
        self.commands = CommandRunner(shell, JOB_TIMEOUT_S, sudo=True, host=name)
        self.clock = HostClock()
        self._rules = SudoRules()
        self._rules_read_s = -math.inf
        self._clock_read_s = -math.inf

    async def run(self, jobs: Sequence[Job]) -> list[JobOutput]:
        """Run the jobs side by side, and return their outputs.

        The clock is read beside them, which also tells a job that hangs from a host that does not answer.
        """
        if not jobs:
            return []
        outputs, _ = await run_together(
            run_together(*(run_job(self.commands, job) for job in jobs)), self._read_clock()
        )
        return list(outputs)

    async def read_sudo_rules(self) -> SudoRules:
        if time.monotonic() - self._rules_read_s > CACHE_TTL_S:
            self._rules = SudoRules((await read_rules(self.commands)).stdout)
            self._rules_read_s = time.monotonic()
        return self._rules

    async def _read_clock(self) -> None:
        if time.monotonic() - self._clock_read_s < CLOCK_TTL_S:
            return
        sent_s = time.time()
        try:
            host_time = await self.commands.read_fact(LocalTime())
        except ReadError as problem:
            if self.commands.host_label in str(problem):
                raise
            raise ReadError(f"{self.commands.host_label}: {problem}") from None
        self.clock.measure(host_time, sent_s, time.time())
        self._clock_read_s = time.monotonic()
