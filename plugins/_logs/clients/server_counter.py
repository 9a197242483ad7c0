"""Adds up the answers of one server from its access log.

Invariant: a log counts only while it shows the present. Otherwise the server is not measured, and says why.

1. Most of the new lines must be in the combined format. Without a user agent, probes would pass for clients.
2. The newest line must be recent. Health checks never stop, so a silent log is buffered, rotated away, or a wrong one.
   Not every check is logged, so a log that was counted may be silent while its server is out of service, or fails.
3. Lines that were there at the first read, or that end such a silence, are old, and are not added.
4. Late lines still show whether clients came at their time.
5. A line that may be that of a client is never left out. If its site is unknown, or if lines in another format could
   be most of the clients, the server is not measured for a while.

Example: nginx writes its buffer once a minute. Each time, the lines end a silence, so none of them is ever counted.
"""

import math
import time

from console import api
from plugins._shared.host.facts import ReadError

from .access_log import AccessLog
from .new_lines import NewLineReader, NewLines

MAX_SILENCE_S = 12.0
"""The age at which a log is no longer current.

It exceeds the longest pause between health checks of an idle console.
"""
MAX_READ_PAUSE_S = 30.0
MAX_RETRY_PAUSE_S = 60.0
CLIENT_MEMORY_S = 120.0
DOUBT_DURATION_S = 60.0
UNREAD_PROBLEM = "the access log has not been read yet"


class ServerCounter:
    """The totals of one log. Its times are seconds of this machine's monotonic clock."""

    def __init__(self, log: AccessLog) -> None:
        self.log = log
        self.reader = NewLineReader(log)
        self.totals = api.Traffic()
        self.line_count = 0
        self.has_read_failed = False
        self.retry_s = -math.inf
        """When the next read is due after a failed one."""
        self.complete_until_s = -math.inf
        """The time of the newest line."""
        self.unreached_since_s = -math.inf
        """The start of the period, up to `complete_until_s`, in which the log has no request of a client or a probe."""
        self.reached_s = -math.inf
        """The time of the newest request of a client or a probe."""
        self.failed_check_s = -math.inf
        self.is_late = False
        """Whether the only problem of the log is the age of its lines."""
        self._problem = UNREAD_PROBLEM
        self._read_s = -math.inf
        self._excused_s = -math.inf
        self._retry_pause_s = 1.0
        self._is_current = False
        """Whether the last read found the known format and a recent line (rules 1 and 2 of this module)."""
        self._client_times: set[int] = set()
        self._clock_offset_s = 0.0
        self._doubt = ""
        """Why lines of clients may have been left out. It is the problem until `_doubt_until_s`."""
        self._doubt_until_s = -math.inf

    @property
    def problem(self) -> str | None:
        """Why the totals do not show the present; None if they do."""
        is_overdue = time.monotonic() - self._read_s > MAX_SILENCE_S
        return self._problem or (f"{self.log.path} was not read in time" if is_overdue else None)

    def count_client_seconds(self, since_s: float, until_s: float) -> int:
        """Count the seconds of this period in which the server answered a client, at most CLIENT_MEMORY_S ago."""
        return sum(since_s < each + self._clock_offset_s <= until_s for each in self._client_times)

    def excuse_silence(self) -> None:
        """Note that the server has nothing to log now (rule 2 of this module)."""
        if self.line_count:
            self._excused_s = time.monotonic()

    async def read(self) -> None:
        """Read the new lines, and add them to the totals. A failed read becomes the `problem`, and is not raised."""
        try:
            lines = await self.reader.read()
        except ReadError as problem:
            self._set_problem(str(problem))
            self._read_s = -math.inf
            self.has_read_failed = True
            self.retry_s = time.monotonic() + self._retry_pause_s
            self._retry_pause_s = min(MAX_RETRY_PAUSE_S, 2 * self._retry_pause_s)
            return
        self.has_read_failed = False
        self._retry_pause_s = 1.0
        now_s = time.monotonic()
        self._note_times(lines, now_s)
        self._note_doubts(lines, now_s)
        self._add_if_current(lines, now_s)
        self._read_s = now_s

    def _note_times(self, lines: NewLines, now_s: float) -> None:
        offset_s = now_s - lines.read_time
        self._clock_offset_s = offset_s
        client_times = self._client_times | lines.client_times
        self._client_times = {each for each in client_times if lines.read_time - each < CLIENT_MEMORY_S}
        if lines.known_count:
            self.complete_until_s = max(self.complete_until_s, lines.newest_time + offset_s)
            if lines.reached_time:
                self.reached_s = lines.reached_time + offset_s
            if lines.failed_check_time:
                self.failed_check_s = lines.failed_check_time + offset_s
            since_time = max(lines.reached_time, lines.first_time if lines.has_gap else 0)
            self.unreached_since_s = max(self.unreached_since_s, since_time + offset_s)

    def _note_doubts(self, lines: NewLines, now_s: float) -> None:
        """Suspend the counting for DOUBT_DURATION_S if lines of clients may have been left out (rule 5 of this module).

        After a gap, lines in another format do not suspend it: they may be old, or cut off.
        """
        if lines.unknown_site_time:
            unknown_site_s = lines.unknown_site_time + self._clock_offset_s
            self._suspend(self.log.unknown_site_problem, since_s=unknown_site_s)
        may_hide_most_clients = lines.unknown_count > lines.traffic.answered
        if may_hide_most_clients and _has_known_format(lines) and not lines.has_gap:
            self._suspend(f"some lines of {self.log.path} are not in the combined format", since_s=now_s)

    def _suspend(self, doubt: str, *, since_s: float) -> None:
        self._doubt = doubt
        self._doubt_until_s = since_s + DOUBT_DURATION_S

    def _add_if_current(self, lines: NewLines, now_s: float) -> None:
        """Add the lines to the totals if the log was current at the previous read, and still is. Update the problem.

        Only then are the lines known to be from the time between two reads. A read after a failure or a long pause
        counts as a first one.
        """
        is_first_read = now_s - self._read_s > MAX_READ_PAUSE_S
        was_current = self._is_current
        has_recent_line = now_s - max(self.complete_until_s, self._excused_s) <= MAX_SILENCE_S
        self._is_current = _has_known_format(lines) and has_recent_line

        problem = self._find_content_problem(lines, now_s)
        if problem is not None:
            self._set_problem(problem)
            return
        if not has_recent_line:
            self._note_silence(is_first_read=is_first_read)
            return
        if is_first_read:  # its lines are old, so the counting begins after them
            self._clear_problem()
            return
        ends_silence = not was_current
        if ends_silence or not lines.known_count:  # neither shows that lines arrive in time, so a problem remains
            return
        self._clear_problem()
        self.totals += lines.traffic
        self.line_count += lines.known_count

    def _find_content_problem(self, lines: NewLines, now_s: float) -> str | None:
        """Return why the lines cannot be counted, however recent they are; None if they can."""
        if not _has_known_format(lines):
            return f"{self.log.path} is not in the combined format"
        return self._doubt if now_s < self._doubt_until_s else None

    def _note_silence(self, *, is_first_read: bool) -> None:
        """Make the lack of recent lines the problem. If no line was ever understood, the earlier problem remains."""
        has_understood_line = self.complete_until_s > -math.inf
        if has_understood_line or is_first_read:
            self._set_problem(f"{self.log.path} has no recent line: it is buffered, or not in use", is_late=True)

    def _set_problem(self, problem: str, *, is_late: bool = False) -> None:
        self._problem = problem
        self.is_late = is_late

    def _clear_problem(self) -> None:
        self._problem = ""
        self.is_late = False


def _has_known_format(lines: NewLines) -> bool:
    """Whether at least half of the lines are in the combined format. That is also true if there are no lines."""
    return lines.known_count >= lines.unknown_count
