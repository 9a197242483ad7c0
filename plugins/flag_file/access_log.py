"""Counts the requests of one server in its access log, for the proof of a drain or a return.

Before each read, a request of the console writes a mark into the log. Silence counts only between two marks, so a
wrong file, a buffer or a rotation can never look like a server without clients.
"""

import secrets
import shlex
import time
from collections.abc import Awaitable, Callable, Sequence

from console.internal_api import COUNTED_PROBE_AGENT, SERIES_PROBE_AGENT, LoggedRequests
from plugins._logs.clients.access_log import AccessLog
from plugins._logs.sites.sharing import UNKNOWN_SITE_MARK, Sharing
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import reject_malformed
from plugins._shared.host.scripts import load_script

from .web_server_lines import TEST_AGENT

COUNT_SCRIPT = load_script(__file__, "count_requests.sh")


class LogCounter:
    """Counts the requests that one server logs from now on. `send_mark` sends a request with the given user agent."""

    def __init__(self, log: AccessLog, send_mark: Callable[[str], Awaitable[object]]) -> None:
        self.earlier_check_count = 0
        """The health checks in the lines before the count began."""
        self._log = log
        self._send_mark = send_mark
        self._mark = f"{TEST_AGENT}-{secrets.token_hex(6)}-"
        self._sent_s: list[float] = []
        self._reading_command: Sequence[str] = ()

    async def read(self) -> LoggedRequests:
        try:
            self._reading_command = self._reading_command or await self._log.find_reading_command()
            sharing = await self._log.read_sharing()
            self._sent_s.append(time.monotonic())
            await self._send_mark(f"{self._mark}{len(self._sent_s)}")
            *numbers, unknown_site_count = await self._count(sharing)
        except ReadError as problem:
            return LoggedRequests(problem=str(problem))
        quiet_mark, last_mark, requests, failed_checks, passed_checks, self.earlier_check_count, series, http2 = numbers
        if not 0 < last_mark <= len(self._sent_s):
            return LoggedRequests(problem=f"{self._log.path} does not show a test request with its user agent")
        is_quiet = 0 < quiet_mark <= last_mark
        return LoggedRequests(
            request_count=requests,
            quiet_s=self._sent_s[last_mark - 1] - self._sent_s[quiet_mark - 1] if is_quiet else 0.0,
            failed_check_count=failed_checks,
            passed_check_count=passed_checks,
            series_count=series,
            has_http2=bool(http2),
            sharing_problem=sharing.unknown_site_problem if unknown_site_count else sharing.problem,
        )

    async def _count(self, sharing: Sharing) -> list[int]:
        """The numbers that count_requests.sh prints. Raises ReadError."""
        log = self._log
        script = f"{sharing.add_filter(shlex.join(self._reading_command), log.check_path)} | {COUNT_SCRIPT}"
        agents = (COUNTED_PROBE_AGENT, SERIES_PROBE_AGENT)
        arguments = (self._mark, log.check_path, *agents, UNKNOWN_SITE_MARK, *log.ignored_texts)
        calls_sudo = self._reading_command[0] == "sudo"
        result = await log.commands.run(("sh", "-c", script, "sh", *arguments), calls_sudo=calls_sudo)
        with reject_malformed(f"cannot read {log.path}"):
            numbers = [int(word) for word in result.stdout.split()]
            if result.status or len(numbers) != 9 or (result.stderr and not any(numbers)):
                raise ValueError(result.stderr.strip() or "unexpected output")
            return numbers
