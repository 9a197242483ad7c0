"""Runs several scripts on a host at the same time and in one command, so that one that hangs loses no other result."""

import base64
import re
import secrets
import shlex
import time
from collections import defaultdict
from collections.abc import Sequence

from console.api import Immutable
from plugins._shared.host.node_commands import CommandRunner, ReadError, reject_malformed
from plugins._shared.host.output import TRUNCATION_MARK, describe_failure, override_output_limit

from .clock import CLOCK_COMMAND, HostClock

JOB_TIMEOUT_S = 6
MAX_JOB_OUTPUT_BYTES = 2**20
START_FUNCTION = """start() {
  number=$1 script=$2; shift 2
  { printf '%s\\n' "$sudo_setup" |
      timeout -k 1 "$seconds" sh -c 'IFS= read -r sudo_setup; eval "$sudo_setup"; '"$script" sh "$@" 2>&1
    printf '\\n%s %s' "$mark" $?
  } </dev/null | base64 -w 3000 | awk -v label="$mark $number" '{ print label, $0; fflush() }' &
}"""
"""Short lines are written atomically. Base64 keeps invalid bytes, and lets no log imitate the output of another job.

With a sudo password, the shell plugin sets `sudo_setup` to the line that makes `sudo -n` work.
"""
TIMEOUT_STATUSES = ("124", "137")


class Job(Immutable):
    """A constant script. All values are arguments, so that no text from a host becomes a command."""

    script: str
    arguments: Sequence[str] = ()

    def as_root(self) -> "Job":
        """Only for a user whom sudo allows everything. It is asked first, because the rules may have changed."""
        script = 'script=$1; shift; sudo -n -l sh -s >/dev/null && printf %s "$script" | sudo -n sh -s -- "$@"'
        return Job(script, [self.script, *self.arguments])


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


async def run_jobs(commands: CommandRunner, clock: HostClock, jobs: Sequence[Job]) -> list[JobOutput]:
    """The output of each job. The same command measures the clock. Raises ReadError."""
    if not jobs:
        return []
    mark = secrets.token_hex(8)  # no log has it
    sent_s = time.time()
    with override_output_limit(len(jobs) * MAX_JOB_OUTPUT_BYTES):
        result = await commands.run(["sh", "-s"], stdin=_make_script(jobs, mark))
    received_s = time.time()
    parts = defaultdict(list)
    for label, value in re.findall(rf"{mark} (\w+) (.*)\n", result.stdout):
        parts[label].append(value)
    if len(parts["clock"]) != 2 or TRUNCATION_MARK in result.stdout:
        reason = describe_failure(result) if result.stderr.strip() else "the answer is incomplete"
        raise ReadError(f"{commands.host_label}: {reason}")
    with reject_malformed(f"unexpected answer of {commands.host_label}"):
        clock.measure(parts["clock"], sent_s, received_s)
        return [_decode(parts[str(number)], mark) for number in range(len(jobs))]


def _make_script(jobs: Sequence[Job], mark: str) -> str:
    """A process that waits for a disk cannot be killed. It holds only the pipe to `cat`, and not the SSH session."""
    starts = "\n".join(shlex.join(["start", str(index), job.script, *job.arguments]) for index, job in enumerate(jobs))
    return f"""cd /; unset TZ; mark={mark} seconds={JOB_TIMEOUT_S}
for program in awk base64 find; do
  command -v $program >/dev/null || {{ echo "$program is not installed" >&2; exit 1; }}
done
{START_FUNCTION}
echo "$mark clock {CLOCK_COMMAND}"
( exec 2>/dev/null
{starts}
) | timeout {JOB_TIMEOUT_S + 1} cat
echo "$mark clock {CLOCK_COMMAND}"
"""


def _decode(parts: Sequence[str], mark: str) -> JobOutput:
    output = base64.b64decode("".join(parts)).decode(errors="backslashreplace")
    text, end, status = output.rpartition(f"\n{mark} ")
    return JobOutput(text) if end and status not in TIMEOUT_STATUSES else JobOutput(is_complete=False)
