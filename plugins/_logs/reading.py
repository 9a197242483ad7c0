"""What all logs have in common during one read of a node: its limits, and the way from lines to an excerpt."""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from copy import copy
from datetime import UTC, datetime, timedelta
from itertools import groupby

from msgspec.structs import replace

from console.api import Immutable, LogEntry, LogExcerpt, LogRequest
from plugins._shared.mongod_masking import mask_log_line

from .clock import HostClock
from .formats import parse_log, times
from .formats.prefixes import remove_prefixes
from .position import TIME_PATTERN

MAX_EXCERPT_BYTES = 256 * 1024
MAX_TAIL_BYTES = 512 * 1024
"""The limit when a number of lines is requested, which may be 1,000."""
MAX_WRITE_DELAY = timedelta(minutes=2)
MONGOD_RECORD_PATTERN = re.compile(r'\{"t": ?\{"\$date"')


class Reading(Immutable):
    """One read of a node. Times are by the clock of its host, until `add_entries` converts them."""

    request: LogRequest
    clock: HostClock
    routine_pattern: str

    @property
    def since_s(self) -> float:
        return max(0.0, self.clock.now.timestamp() - self.request.period_s)

    @property
    def limit_bytes(self) -> int:
        return MAX_TAIL_BYTES if self.request.line_count else MAX_EXCERPT_BYTES

    def is_routine(self, line: str) -> bool:
        return bool(self.routine_pattern and re.search(self.routine_pattern, line))

    def make_excerpt(self, source: str, location: str, problem: str = "", fix: str = "") -> LogExcerpt:
        """Return an excerpt without entries.

        It has the previous position, so that a failed read repeats nothing later.
        """
        node = self.request.node
        position = self.request.positions.get(location, "")
        return LogExcerpt(node=node, source=source, location=location, position=position, problem=problem, fix=fix)

    def add_entries(
        self, excerpt: LogExcerpt, entries: Sequence[LogEntry], complete_since: datetime | None
    ) -> LogExcerpt:
        """Return the excerpt with those entries that lie in the requested period, by the console's clock.

        What is missing from before the period does not count as skipped.
        """
        since_s = self.since_s
        offset = self.clock.offset
        wanted = tuple(replace(entry, at=entry.at - offset) for entry in entries if entry.at.timestamp() >= since_s)
        if complete_since is None or complete_since.timestamp() < since_s:
            return replace(excerpt, entries=wanted, skipped_bytes=0)
        return replace(excerpt, entries=wanted, complete_since=complete_since - offset)

    def parse_lines(self, lines: Sequence[str], source: str, written_at: datetime) -> list[LogEntry]:
        """Return the entries of these lines. `written_at` is the time for lines that have none."""
        if self.request.line_count and any(map(MONGOD_RECORD_PATTERN.search, lines)):
            lines = list(map(mask_log_line, lines))
        entries: list[LogEntry] = []
        explained = ((line, self._explain(line, source)) for line in lines)
        for is_explained, group in groupby(explained, key=lambda pair: pair[1] is not None):
            if is_explained:
                entries += [entry for _, entry in group if entry]
            else:
                others = [line for line, _ in group]
                has_time = any(map(TIME_PATTERN.search, others))
                now = entries[-1].at if entries and not has_time else written_at
                parsed = parse_log("\n".join(others), source=source, zone=self.clock.zone, now=now)
                entries += self._restore_prefixes(parsed, others) if has_time and self.request.line_count else parsed
        return entries

    def adapt_zone(self, lines: Sequence[str], written_at: datetime) -> Reading:
        """Read times without a zone as UTC if only then the last line fits the time at which its file was written.

        PHP and containers often use UTC on a host that does not.
        """
        utc_clock = copy(self.clock)
        utc_clock.zone = UTC
        for reading in (self, replace(self, clock=utc_clock)):
            if abs(reading.find_start(lines[::-1], written_at) - written_at) <= MAX_WRITE_DELAY:
                return reading
        return self

    def find_start(self, lines: Sequence[str], written_at: datetime) -> datetime:
        """The time of the first line that has one."""
        entries = self.parse_lines([next(filter(TIME_PATTERN.search, lines), "")], "", written_at)
        return entries[0].at if entries else written_at

    def _restore_prefixes(self, entries: Sequence[LogEntry], lines: Sequence[str]) -> Iterator[LogEntry]:
        """Yield the entries with the prefix of their log service, which the parser has removed.

        Without it, a printed line may have no time.
        """
        clock = times.HostClock(self.clock.zone, self.clock.now)
        prefixes = {}
        for line in lines:
            parts = remove_prefixes(line, "", clock)
            prefixes[parts.at, parts.text.partition("\n")[0]] = line.removesuffix(parts.text)
        for entry in entries:
            first_line = entry.text.partition("\n")[0]
            default = "" if TIME_PATTERN.search(first_line) else f"{entry.at:%Y-%m-%dT%H:%M:%S%z} "
            prefix = prefixes.get((entry.at, first_line), prefixes.get((None, first_line), default))
            yield replace(entry, text=prefix + entry.text)

    def _explain(self, line: str, source: str) -> LogEntry | None:
        """Return the entry that a plugin of the node makes of a line, or None if none knows the line.

        A record of mongod is left to its parser, unless its JSON is to be printed.
        """
        if '"$date"' in line and not (self.request.line_count and MONGOD_RECORD_PATTERN.search(line)):
            return None
        for plugin in self.request.explainers:
            with suppress(Exception):  # a plugin may raise anything
                if record := plugin.explained(line):
                    message = f"{record.message} {record.details}".strip()
                    at = record.at.astimezone(UTC)
                    return LogEntry(at=at, level=record.level, source=source, message=message, text=line)
        return None


def drop_partial_entry(lines: Sequence[str]) -> Sequence[str]:
    """Return the lines from the first one with a time. Lines cut from a longer log may begin inside an entry."""
    return lines[next((index for index, line in enumerate(lines) if TIME_PATTERN.search(line)), 0) :]
