"""The log of PHP-FPM, the output of its workers in it, and its slow log."""

import re
from collections.abc import Iterator

from console.api import LogEntry

from .levels import parse_level
from .records import Format, Line, Record
from .times import DAY_FIRST_TIME, HostClock

SOURCE = "PHP-FPM"
STAMP = rf"\[(?P<time>{DAY_FIRST_TIME})\] "
HEAD_PATTERN = re.compile(STAMP + r"(?P<level>[A-Z]++): (?:pid \d++, \w++\(\), line \d++: )?")
WORKER_OUTPUT_PATTERN = re.compile(
    rf'(?:{STAMP}WARNING:|\[WARNING\]) \[pool [^\]]++\] child (?P<process>\d++) said into std(?:err|out): "'
)
SCRIPT_PATTERN = re.compile(r""", script '[^']*+' \(request: "(?P<request>[^"?]*+)(?:.*"\))?""")
SLOW_HEAD_PATTERN = re.compile(STAMP + r" (?P<pool>\[pool [^\]]++\]) pid \d++")
SLOW_FRAME_PATTERN = re.compile(r"(?m)^\[0x[0-9a-f]++\] (\S++) (.*)")


def unwrap_worker_output(line: Line, clock: HostClock) -> Line:
    """The line as the worker has printed it, which may have any format; other lines are unchanged."""
    found = WORKER_OUTPUT_PATTERN.match(line.text)
    if not found:
        return line
    text = line.text[found.end() :].removesuffix(", pipe is closed").removesuffix('"')
    return Line(text, "PHP", line.at or clock.parse(found["time"] or ""), "warning", found["process"])


def _parse(record: Record) -> Iterator[LogEntry]:
    message = record.summary
    request = ""
    if script := SCRIPT_PATTERN.search(message):
        request = script["request"]
        message = message.replace(script.group(), "")
    yield record.make_entry(parse_level(record.head["level"]), message, source=SOURCE, request=request)


def _parse_slow_request(record: Record) -> Iterator[LogEntry]:
    """Yield the entry of a slow request. Its first frame is the call in which the request waits."""
    frame = SLOW_FRAME_PATTERN.search(record.body)
    place = f" in {frame[1]} at {frame[2].rpartition('/')[2]}" if frame else ""
    yield record.make_entry("warning", f"{record.head['pool']} slow request{place}", source=SOURCE)


MESSAGE = Format(HEAD_PATTERN, _parse)
SLOW_REQUEST = Format(SLOW_HEAD_PATTERN, _parse_slow_request, is_multiline=True)
