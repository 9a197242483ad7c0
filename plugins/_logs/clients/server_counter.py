"""Adds up the answers of one server from its access log.

Invariant: a log counts only while it shows the present. Otherwise the server is not measured, and says why.

1. Most of the new lines must be in the combined format. Without a user agent, probes would pass for clients.
2. The newest line must be recent. Health checks never stop, so a silent log is buffered, rotated away, or a wrong one.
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
        self._retry_pause_s = 1.0
        self._is_current = False
        self._client_times: set[int] = set()
        self._clock_offset_s = 0.0
        self._doubt = ""
        self._doubt_until_s = -math.inf

    @property
    def problem(self) -> str | None:
        """Why the totals do not show the present; None if they do."""
        is_overdue = time.monotonic() - self._read_s > MAX_SILENCE_S
        return self._problem or (f"{self.log.path} was not read in time" if is_overdue else None)

    def count_client_seconds(self, since_s: float, until_s: float) -> int:
        """Count the seconds of this period in which the server answered a client, at most CLIENT_MEMORY_S ago."""
        return sum(since_s < each + self._clock_offset_s <= until_s for each in self._client_times)

    async def read(self) -> None:
        """Read the new lines, and add them to the totals. A failed read becomes the `problem`, and is not raised."""
        try:
            lines = await self.reader.read()
        except ReadError as problem:
            self._problem = str(problem)
            self.is_late = False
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
        self._add(lines, now_s)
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
        """Suspend the counting if lines of clients may have been left out (rule 5 of this module).

        After a gap, lines in another format do not suspend it: they may be old, or cut off.
        """
        if lines.unknown_site_time:
            self._doubt = self.log.unknown_site_problem
            self._doubt_until_s = lines.unknown_site_time + self._clock_offset_s + DOUBT_DURATION_S
        if not lines.has_gap and lines.known_count >= lines.unknown_count > lines.traffic.answered:
            self._doubt = f"some lines of {self.log.path} are not in the combined format"
            self._doubt_until_s = now_s + DOUBT_DURATION_S

    def _add(self, lines: NewLines, now_s: float) -> None:
        """Add the lines to the totals if the log shows the present. Otherwise, note why it does not."""
        is_first_read = now_s - self._read_s > MAX_READ_PAUSE_S
        was_current = self._is_current and not is_first_read
        has_known_format = lines.known_count >= lines.unknown_count
        self._is_current = has_known_format and now_s - self.complete_until_s <= MAX_SILENCE_S
        if not has_known_format:
            self._problem = f"{self.log.path} is not in the combined format"
            self.is_late = False
        elif now_s < self._doubt_until_s:
            self._problem = self._doubt
            self.is_late = False
        elif not self._is_current:
            if self.complete_until_s > -math.inf or is_first_read:  # otherwise the format remains the reason
                self._problem = f"{self.log.path} has no recent line: it is buffered, or not in use"
                self.is_late = True
        elif is_first_read:
            self._problem = ""
            self.is_late = False
        elif was_current and lines.known_count:
            self._problem = ""
            self.is_late = False
            self.totals += lines.traffic
            self.line_count += lines.known_count
