"""The error log of Apache, and what it prints when it starts."""

import re
from collections.abc import Iterator

from console.api import LogEntry

from .levels import guess_level, parse_level
from .php import parse_stderr
from .records import Format, Line, Record
from .times import C_TIME

HEAD_PATTERN = re.compile(
    rf"\[(?P<time>{C_TIME})\] \[(?:(?P<module>[\w-]*+):)?(?P<level>[a-z]++\d?)\] (?:\[pid [^\]]*+\] )?"
    r"|(?=(?:\(\d++\)[^:]++: )?AH\d{5}: )"
)
FIELDS_PATTERN = re.compile(
    r"(?:\((?P<number>-?\d++)\)(?P<error>[^:]++): )?(?:\[client [^\]]*+\] |\[remote (?P<remote>[^\]]*+)\] )?"
    r"(?:(?P<code>AH\d{5}): )?"
)
PEER_PATTERN = re.compile(r"(?<!\S)[\w.-]++:\d++")
CRASH_PATTERN = re.compile(r"\bexit signal ")
"""Apache logs a crashed worker only as a notice. It does not log the signals with which it ends one itself."""
STDERR_CODE = "AH01071"
ESCAPE_PATTERN = re.compile(r'\\([nt"\\])')
ESCAPED_CHARACTERS = {"n": "\n", "t": "\t", '"': '"', "\\": "\\"}


def _parse(record: Record) -> Iterator[LogEntry]:
    body = record.body.partition(", referer: ")[0]
    found = FIELDS_PATTERN.match(body)
    assert found  # all its parts are optional
    fields = found.groupdict("")
    message = body[found.end() :]
    module = record.head["module"] or ""
    if fields["code"] == STDERR_CODE:
        yield from parse_stderr(record, _unescape(message.removeprefix("Got error '").removesuffix("'")))
        return
    if module.startswith("php"):
        yield from parse_stderr(record, f"PHP message: {_unescape(message)}")
        return
    peer = fields["remote"]
    if module == "proxy" and fields["error"] and (address := PEER_PATTERN.search(message)):
        peer = peer or address.group()
    if fields["error"]:
        message = f"{fields['error']}: {message}"
    level = parse_level(record.head["level"] or ("info" if guess_level(message) == "info" else "error"))
    if level == "info" and CRASH_PATTERN.search(message):
        level = "error"
    yield record.make_entry(level, message, source="Apache", code=fields["code"], peer=peer)


def _unescape(text: str) -> str:
    return ESCAPE_PATTERN.sub(lambda found: ESCAPED_CHARACTERS[found[1]], text)


def _is_explanation(record: Record, line: Line) -> bool:
    """Whether a line is the reason for the error before it.

    At its start, Apache prints place and reason as two lines.
    """
    return not record.head["time"] and record.lines[-1].endswith(":")


ERROR = Format(HEAD_PATTERN, _parse, is_continued_by=_is_explanation)
