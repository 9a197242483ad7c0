"""Reads the journal of a unit, with what systemd says about it, and the warnings of the kernel."""

from datetime import UTC, datetime

from msgspec.structs import replace

from console.api import Immutable, LogEntry, LogExcerpt
from plugins._shared.host.units import JOURNAL_GROUP

from .filters import IS_ROUTINE_FUNCTION
from .formats import parse_journal
from .formats.journal import list_journal_lines
from .host import SudoRules
from .jobs import DENIED_PROBLEM, Job, JobOutput
from .reading import Reading

MAX_SEARCHED_ENTRIES = 5000
MAX_OUTPUT_BYTES = 640 * 1024
"""The limit for one read of a journal. About half of the output is cursors and names of fields."""
FIELDS = "MESSAGE,PRIORITY,SYSLOG_IDENTIFIER,_PID,_TRANSPORT"
SELECT_PROGRAM = rf"""{IS_ROUTINE_FUNCTION}
function get_field(name,  parts) {{
  match($0, "\"" name "\" *: *\"[^\"]*"); split(substr($0, RSTART, RLENGTH), parts, "\""); return parts[4]
}}
{{
  if (NR == 1) print "cursor\t" get_field("__CURSOR")
  time = get_field("__REALTIME_TIMESTAMP")
  if (get_field("__CURSOR") == ENVIRON["cursor"] || time / 1000000 < since) exit
  message = $0; gsub(/\\"/, "\"", message)
  is_wanted = !is_routine(message)
  if (is_wanted) {{ size += length($0); count++ }}
  if (size > {MAX_OUTPUT_BYTES} || count > limit || NR == {MAX_SEARCHED_ENTRIES}) {{ print "cut\t" time; exit }}
  if (is_wanted) print "line\t" $0
}}"""
READ_SCRIPT = rf"""since=$1 limit=$2; export cursor="$3" routine="$4"; shift 4
journalctl --quiet --no-pager --all --reverse --lines={MAX_SEARCHED_ENTRIES} --output=json \
  --output-fields={FIELDS} "$@" | awk -v since="$since" -v limit="$limit" '{SELECT_PROGRAM}'"""
"""Reads the journal backwards until the previous cursor, so that the newest entries are within the limits."""


class JournalSource(Immutable):
    """The journal of a unit; without a unit, that of the kernel."""

    program: str
    unit: str = ""


class JournalRead:
    """One read of one journal."""

    def __init__(self, source: JournalSource, reading: Reading, rules: SudoRules, *, is_readable: bool) -> None:
        self._unit = source.unit
        self._reading = reading
        self._rules = rules
        self._is_readable = is_readable
        self._excerpt = reading.make_excerpt(source.program, source.unit or source.program)

    def make_job(self) -> Job | None:
        """Return the job that reads the journal, or None if this user may not read it."""
        # `--dmesg` would leave out the messages from before a reboot.
        matches = [f"--unit={self._unit}"] if self._unit else ["--priority=warning", "_TRANSPORT=kernel"]
        limits = (f"{self._reading.since_s:.3f}", str(self._reading.request.line_count or MAX_SEARCHED_ENTRIES))
        job = Job(READ_SCRIPT, [*limits, self._excerpt.position, self._reading.routine_pattern, *matches], is_text=True)
        if self._is_readable:
            return job
        return job.as_root() if self._rules.allows_everything else None

    def parse(self, output: JobOutput | None) -> LogExcerpt:
        if output is None:
            return replace(self._excerpt, problem=DENIED_PROBLEM, fix=f"add the user to the group {JOURNAL_GROUP}")
        cursor = output.get_value("cursor")
        if output.error and not cursor:
            return replace(self._excerpt, problem=output.error, fix="check `journalctl` on the host")
        text = "".join(f"{line}\n" for line in reversed(output.list_values("line")))
        cut = output.get_value("cut")
        return self._reading.add_entries(
            replace(self._excerpt, position=cursor or self._excerpt.position),
            self._parse_entries(text),
            datetime.fromtimestamp(int(cut) / 1e6, UTC) if cut else None,
        )

    def _parse_entries(self, text: str) -> list[LogEntry]:
        """Return the entries of a journal.

        If a number of lines was requested, their texts have the form of `journalctl --output=short-iso-precise`.
        """
        source = self._excerpt.source
        if not self._reading.request.line_count:
            return parse_journal(text, source=source)
        lines = [
            f"{line.at:%Y-%m-%dT%H:%M:%S.%f%z} {self._excerpt.node} {line.source}[{line.process or 0}]: {line.text}"
            for line in list_journal_lines(text, source)
        ]
        return self._reading.parse_lines(lines, source, self._reading.clock.now)
