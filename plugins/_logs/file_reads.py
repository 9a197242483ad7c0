"""Reads the end of a log file. The cost depends on what was added to it, and never on its size."""

from datetime import UTC, datetime

from msgspec.structs import replace

from console.api import LogExcerpt
from plugins._shared.host.file_owners import FIND_OWNER_FUNCTION
from plugins._shared.host.scripts import format_variables, load_script

from .files import COMPRESSED_SUFFIXES, FileStatus, LogFile
from .filters import IS_ROUTINE_FUNCTION
from .host import ROLES_FIX, SudoRules
from .jobs import DENIED_PROBLEM, Job, JobOutput
from .position import Position, count_bytes, find_end
from .reading import Reading, drop_partial_entry

SUDO_LINE_COUNT = 20_000
"""The number of lines that `tail` prints under sudo. It is part of installed rules, so it must not change."""
MAX_SEARCHED_BYTES = 4 * 2**20
"""How much of a log is searched when its routine lines are left out on the host."""
MAX_LINE_BYTES = 32 * 1024
MARGIN_SHARE = 1 / 8
"""This share of the limit is read again, because the file grows between its listing and its read."""
SELECT_PROGRAM = rf"""{IS_ROUTINE_FUNCTION}
function keep(line) {{
  if (!has_start && line ~ /[0-9]:[0-9][0-9]:[0-9]/) {{ print "start\t" line; has_start = 1 }}
  if (is_routine(line)) return
  kept[++last] = line; size += length(line) + 1
  while (size > limit) {{ size -= length(kept[++dropped]) + 1; delete kept[dropped] }}
}}
NR == 2 {{ first = held }}
NR > 2 {{ keep(held) }}
{{ total += length($0) + 1; sub(/^\r+/, ""); held = substr($0, 1, {MAX_LINE_BYTES}) }}
END {{
  is_cut = (total > window)
  if (NR > 1 && !is_cut && !dropped && !is_routine(first)) print "line\t" first
  for (number = dropped + 1; number <= last; number++) print "line\t" kept[number]
  print "counts\t" is_cut, dropped + 0, NR - 1
}}"""
"""Prints the newest lines that are not routine. The first line of a full window and the last line are incomplete."""
READ_SCRIPT = (
    format_variables(select_program=SELECT_PROGRAM, sudo_line_count=SUDO_LINE_COUNT)
    + FIND_OWNER_FUNCTION
    + load_script(__file__, "file_reads.sh")
)


def make_tail_argv(path: str) -> tuple[str, ...]:
    """Return the command that prints the end of a log. It is the only one that a rule for sudo has to allow."""
    return "tail", "-n", str(SUDO_LINE_COUNT), path


class FileRead:
    """One read of one file."""

    def __init__(self, file: LogFile, reading: Reading, rules: SudoRules) -> None:
        self._file = file
        self._reading = reading
        self._rules = rules
        self._excerpt = reading.make_excerpt(file.source.program, file.path, file.problem, file.fix)
        self._position = Position.decode(self._excerpt.position)
        self._is_filtered = bool(reading.routine_pattern)
        self._max_window_bytes = MAX_SEARCHED_BYTES if self._is_filtered else reading.limit_bytes
        self._access = self._choose_access(file.path, is_readable=file.is_readable)

    def make_job(self) -> Job | None:
        """Return the job that reads the file, or None if the file is unchanged or cannot be read."""
        if self._file.problem or not self._access or self._is_unchanged:
            return None
        limits = (str(self._window_bytes), str(self._reading.limit_bytes))
        previous = (self._previous_access, self._previous.path) if self._previous else ()
        arguments = [*limits, self._reading.routine_pattern, self._access, self._file.path, *previous]
        return Job(READ_SCRIPT, arguments, calls_sudo=bool({self._access, self._previous_access} & {"rule", "full"}))

    def parse(self, output: JobOutput | None) -> LogExcerpt:
        if not self._access and not self._file.problem:
            return replace(self._excerpt, problem=DENIED_PROBLEM, fix=ROLES_FIX)
        if output is None:
            return self._excerpt
        if "current" in output.list_values("failed") or not output.get_value("counts"):
            return self._describe_failure(output.error or DENIED_PROBLEM)
        lines = [line for line in (line.rstrip("\r") for line in output.list_values("line")) if line]
        self._reading = self._reading.adapt_zone(lines, self._written_at)
        known_count = self._position.count_known_lines(lines) if self._position else 0
        complete_since = None if known_count else self._find_gap_end(output, lines)
        new_lines = drop_partial_entry(lines) if complete_since else lines[known_count:]
        excerpt = replace(
            self._excerpt,
            position=self._find_position(lines).encode(),
            skipped_bytes=max(0, (self._added_bytes or 0) - count_bytes(new_lines)),
        )
        entries = self._reading.parse_lines(new_lines, excerpt.source, self._written_at)
        return self._reading.add_entries(excerpt, entries, complete_since)

    def _choose_access(self, path: str, *, is_readable: bool) -> str:
        """Return the way to read a file: `direct`, with `full` sudo, by a `rule` of sudo, or none (empty)."""
        if is_readable:
            return "direct"
        if self._rules.allows_everything:
            return "full"
        return "rule" if self._rules.allows(make_tail_argv(path)) else ""

    @property
    def _added_bytes(self) -> int | None:
        """The growth since the previous read; None at the first read, after a rotation, and in a closed folder."""
        status = self._file.status
        if not status or not self._position or self._position.file_identity != self._file.identity:
            return None
        added_bytes = status.size_bytes - self._position.file_bytes
        return added_bytes if added_bytes >= 0 else None

    @property
    def _is_unchanged(self) -> bool:
        status = self._file.status
        position = self._position
        return bool(status and position and self._added_bytes == 0 and status.modified_s == position.modified_s)

    @property
    def _window_bytes(self) -> int:
        if self._position is None or self._added_bytes is None:
            return self._max_window_bytes
        margin_bytes = int(self._max_window_bytes * MARGIN_SHARE)
        return min(self._max_window_bytes, self._added_bytes + self._position.overlap_bytes + margin_bytes)

    @property
    def _previous(self) -> FileStatus | None:
        """The rotated file, if the period and the window reach into it."""
        status = self._file.status
        previous = self._file.previous
        if not status or not previous or status.size_bytes >= self._window_bytes:
            return None
        if self._position and self._added_bytes is None and previous.modified_s < self._position.modified_s:
            return None  # the file was emptied without a copy
        return previous if previous.modified_s >= self._reading.since_s else None

    @property
    def _previous_access(self) -> str:
        previous = self._previous
        if previous is None or previous.path.endswith(COMPRESSED_SUFFIXES):
            return ""
        return self._choose_access(previous.path, is_readable=previous.is_readable)

    @property
    def _written_at(self) -> datetime:
        status = self._file.status
        return datetime.fromtimestamp(status.modified_s, UTC) if status else self._reading.clock.now

    def _find_gap_end(self, output: JobOutput, lines: list[str]) -> datetime | None:
        """Return the time from which the lines are complete, or None if none is missing before them."""
        is_cut, dropped_count, searched_count = map(int, output.get_value("counts").split())
        if dropped_count:
            return self._reading.find_start(lines, self._written_at)
        if self._is_filtered and self._window_bytes < self._max_window_bytes:
            return None  # routine lines have pushed the anchor out of a window that has all new lines
        if is_cut or (self._access == "rule" and searched_count >= SUDO_LINE_COUNT):
            return self._reading.find_start(output.list_values("start"), self._written_at)
        is_previous_missing = not self._previous_access or "previous" in output.list_values("failed")
        if self._previous and is_previous_missing and self._added_bytes is None:
            return datetime.fromtimestamp(self._previous.modified_s, UTC)
        return None

    def _find_position(self, lines: list[str]) -> Position:
        end = find_end(lines) if lines or self._position is None else self._position
        if status := self._file.status:
            identity = self._file.identity
            return replace(end, file_identity=identity, file_bytes=status.size_bytes, modified_s=status.modified_s)
        return end

    def _describe_failure(self, problem: str) -> LogExcerpt:
        if problem.startswith("No such file") and not self._file.source.is_required:
            return self._excerpt
        is_denied = problem == DENIED_PROBLEM
        if is_denied and self._access == "rule":  # the rule names another user than the owner of the file
            return replace(self._excerpt, problem=problem, fix=ROLES_FIX)
        fix = "let this user read it, such as with `setfacl`" if is_denied else "check the file and its file system"
        return replace(self._excerpt, problem=problem, fix=fix)
