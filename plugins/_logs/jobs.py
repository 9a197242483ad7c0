"""The scripts that list and read logs. Each is a read of its own, so one that hangs loses no other result."""

import base64
from collections.abc import Sequence

from msgspec.structs import replace

from console.api import Immutable
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import TRUNCATION_MARK, describe_failure, override_output_limit

JOB_TIMEOUT_S = 6
MAX_JOB_OUTPUT_BYTES = 2 * 2**20
SHELL_ARGV = ("sh", "-s")
OUTPUT_MARK = "output-of-job"
DENIED_PROBLEM = "Permission denied"


class Job(Immutable):
    """A constant script. All values are arguments, so that no text from a host becomes a command."""

    script: str
    arguments: Sequence[str] = ()
    needs_root: bool = False
    calls_sudo: bool = False
    is_text: bool = False
    """Whether the output can travel without base64, which saves two processes.

    The output must then have no lines of a file, and the script no `exit`.
    """

    def as_root(self) -> Job:
        """Return this job as one that runs as root, which needs a user whom sudo allows everything."""
        return replace(self, needs_root=True)


class JobOutput(Immutable):
    """Both outputs of a job. Its script begins each line with a label and a tab; other lines are errors."""

    text: str = ""
    is_complete: bool = True

    def list_values(self, label: str) -> list[str]:
        prefix = f"{label}\t"
        return [line.removeprefix(prefix) for line in self.text.split("\n") if line.startswith(prefix)]

    def get_value(self, label: str) -> str:
        return next(iter(self.list_values(label)), "")

    @property
    def error(self) -> str:
        """The last error, without the program and the path before it."""
        if not self.is_complete:
            return f"no answer within {JOB_TIMEOUT_S} s"
        errors = [line for line in self.text.split("\n") if line and "\t" not in line]
        return errors[-1].rpartition(": ")[2] if errors else ""


async def run_job(commands: CommandRunner, job: Job) -> JobOutput:
    """Run a job, and return its output. A failure is part of the output, and is not raised.

    Base64 keeps the invalid bytes of a log, which the text of a command's output would lose.
    """
    body = f"{{\n{job.script}\n}} </dev/null 2>&1{';' if job.is_text else ' | base64 &&'}"
    script = f"cd /; unset TZ; echo {OUTPUT_MARK}; {body} echo {OUTPUT_MARK}\n"
    try:
        # sudo is asked first, because the rules may have changed.
        if job.needs_root and not await commands.is_allowed_by_sudo(SHELL_ARGV):
            return JobOutput(DENIED_PROBLEM)
        with override_output_limit(MAX_JOB_OUTPUT_BYTES):
            argv = [*SHELL_ARGV, "--", *job.arguments]
            result = await commands.run(argv, privileged=job.needs_root, stdin=script, calls_sudo=job.calls_sudo)
    except ReadError:
        return JobOutput(is_complete=False)
    if TRUNCATION_MARK in result.stdout:
        return JobOutput("the answer is too large")
    try:
        _, rest = result.stdout.split(f"{OUTPUT_MARK}\n", 1)
        output, _ = rest.rsplit(OUTPUT_MARK, 1)
        return JobOutput(output if job.is_text else base64.b64decode(output).decode(errors="backslashreplace"))
    except ValueError:
        return JobOutput(describe_failure(result) if result.stderr.strip() else "the answer is incomplete")
