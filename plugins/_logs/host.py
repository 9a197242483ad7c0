"""A host whose logs are read: its commands, its clock, and what sudo allows there."""

import math
import posixpath
import time
from collections.abc import Sequence

from console.api import Immutable, Shell
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.sudo import ANY_PROGRAM, needs_password

from .clock import HostClock
from .jobs import JOB_TIMEOUT_S, Job, JobOutput, run_jobs

CACHE_TTL_S = 60.0
PROGRAM_FOLDERS = ("/usr/bin", "/bin", "/usr/local/bin", "/snap/bin")
DENIED_PROBLEM = "Permission denied"
ROLES_FIX = "`watchkeeper config roles` prints what is needed"


class SudoRules(Immutable):
    """The output of `sudo -l -l`. No command is tried without a rule, because sudo reports a refusal to root."""

    listing: str = ""

    def allows(self, argv: Sequence[str]) -> bool:
        commands = (" ".join((posixpath.join(folder, argv[0]), *argv[1:])) for folder in PROGRAM_FOLDERS)
        return any(not needs_password(command, self.listing) for command in commands)

    @property
    def allows_everything(self) -> bool:
        return self.allows([ANY_PROGRAM])


class LogHost:
    """Its methods raise ReadError."""

    def __init__(self, shell: Shell, name: str) -> None:
        self.commands = CommandRunner(shell, JOB_TIMEOUT_S + 3, sudo=True, host=name)
        self.clock = HostClock()
        self._rules = SudoRules()
        self._rules_read_s = -math.inf

    async def run(self, jobs: Sequence[Job]) -> list[JobOutput]:
        return await run_jobs(self.commands, self.clock, jobs)

    async def read_sudo_rules(self) -> SudoRules:
        if time.monotonic() - self._rules_read_s > CACHE_TTL_S:
            [output] = await self.run([Job("sudo -n -l -l")])
            self._rules = SudoRules(output.text)
            self._rules_read_s = time.monotonic()
        return self._rules
