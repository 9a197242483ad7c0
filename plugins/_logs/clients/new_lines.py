"""Reads what was added to an access log since the previous read."""

import shlex
from collections.abc import Sequence
from typing import NamedTuple

from console import api
from console.internal_api import COUNTED_PROBE_AGENT
from plugins._logs.sites.sharing import UNKNOWN_SITE_MARK
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import reject_malformed
from plugins._shared.host.scripts import load_script

from .access_log import AccessLog

READ_FUNCTIONS = load_script(__file__, "read_new_lines.sh")
COUNT_SCRIPT = load_script(__file__, "count_answers.sh")
MAX_BYTES_PER_READ = 2**20
"""The limit of one read, about 5,000 lines.

If there are more, the newest are a sample: the shares stay right, and the rates are too low.
"""


class NewLines(NamedTuple):
    """The numbers of one read. Times are Unix times by the clock of the host, or 0 without such a line."""

    read_time: int
    known_count: int
    unknown_count: int
    """The number of lines that are not in the combined format."""
    first_time: int
    newest_time: int
    reached_time: int
    """The time of the newest request of a client or a probe; both come through the load balancer."""
    failed_check_time: int
    """The time of the newest health check of the load balancer that has failed."""
    unknown_site_time: int
    """The time of the newest request that may be one of the application, or of another site."""
    served: int
    """The number of requests that were served. This count and the four after it include only clients."""
    redirected: int
    refused: int
    failed: int
    abandoned: int
    client_times: frozenset[int]
    """The seconds of the last two minutes in which a client was answered."""
    has_gap: bool
    """Whether the lines do not continue those of the previous read."""

    @property
    def traffic(self) -> api.Traffic:
        return api.Traffic(
            succeeded=self.served + self.redirected + self.refused,
            redirected=self.redirected,
            refused=self.refused,
            failed=self.failed,
            abandoned=self.abandoned,
        )


class NewLineReader:
    """Reads the new lines of one log, and keeps the position between two reads."""

    def __init__(self, log: AccessLog) -> None:
        self._log = log
        self._reading_command: Sequence[str] = ()
        self._position = ""

    @property
    def uses_sudo(self) -> bool:
        return "sudo" in self._reading_command[:1]

    async def read(self) -> NewLines:
        """Return the numbers of the new lines.

        After a ReadError the reader starts anew, because a rotation may have changed who can read.
        """
        try:
            self._reading_command = self._reading_command or await self._log.find_reading_command()
            return await self._count()
        except BaseException:
            self._reading_command = ()
            self._position = ""
            raise

    async def _count(self) -> NewLines:
        log = self._log
        sharing = await log.read_sharing()
        if sharing.problem:
            raise ReadError(sharing.problem)
        reader = shlex.join(("read_by_size", log.path, str(MAX_BYTES_PER_READ), self._position))
        if self.uses_sudo:
            reader = f"{shlex.join(self._reading_command)} | skip_by_time {shlex.quote(self._position)}"
        marked = sharing.add_filter(reader, log.check_path, header_line_count=1)
        script = f"export LC_ALL=C\n{READ_FUNCTIONS}{marked} | {COUNT_SCRIPT}"
        argv = ("sh", "-c", script, "sh", COUNTED_PROBE_AGENT, log.check_path, UNKNOWN_SITE_MARK, *log.ignored_texts)
        result = await log.commands.run(argv, calls_sudo=self.uses_sudo)
        with reject_malformed(f"cannot read {log.path}"):
            output = result.stdout.splitlines()
            if result.status or len(output) != 3 or (result.stderr and output[0].startswith("#")):
                raise ValueError(result.stderr.strip() or "unexpected output")
            self._position, continues = output[0].split()
            numbers = map(int, output[1].split())
            return NewLines._make((*numbers, frozenset(map(int, output[2].split())), continues == "0"))
