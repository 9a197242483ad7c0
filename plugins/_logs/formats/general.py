"""Lines of any other program: common time stamps and level names, and the tracebacks of Python and Java."""

import re
from collections.abc import Iterator

from console.api import Level, LogEntry

from .levels import LEVEL_BY_NAME, guess_level, parse_level
from .records import Format, Line, Record
from .times import C_TIME, DAY_FIRST_TIME, ISO_TIME, SYSLOG_TIME

HEAD_PATTERN = re.compile(
    rf'(?:(?:\[|time="?|ts=|\d++:[A-Z] )?(?P<time>{ISO_TIME}|{DAY_FIRST_TIME}|{C_TIME}|{SYSLOG_TIME})[\]":]*+[ |-]*+)?'
)
NAMES = "|".join(LEVEL_BY_NAME)
LEVEL_PATTERN = re.compile(
    r"(?:\[[^\]]{0,60}\] ++|[\w.]++ - |[\w.-]++: |\d++ ){0,3}?"
    rf"(?:(?i:\[({NAMES}) *+\]|({NAMES}):|level=({NAMES})\b)|({NAMES.upper()})\b)[ :|-]*+"
)
"""A level at the beginning of a line, after a process, thread or logger. Later words may come from a client."""
TRACEBACK_START = "Traceback (most recent call last):"
USAGE_HINT_PATTERN = re.compile(r"[Tt]ry '\S++ --help'")
CONTINUATION_PATTERN = re.compile(
    r"\s|#\d++ |Stack trace:|Caused by: |During handling of the above|The above exception was|\[stacktrace\]"
    rf'|"?[}})\]]|{USAGE_HINT_PATTERN.pattern}'
)
EXCEPTION_PATTERN = re.compile(
    r'(?:Caused by: |Exception in thread "[^"]*+" )?(?>(?:\w++[.\\])*)(?P<exception>\w+(?:Error|Exception)(?::.*|$))'
)
SYNTAX_ERROR_PLACE_PATTERN = re.compile(r'  File "(?:[^"/]*+/)*+(?P<file>[^"]++)", line (?P<line>\d++)')
"""The place of a syntax error in Python. Unlike a frame of a traceback, it names no function."""


def split_level(text: str) -> tuple[Level | None, str]:
    """The level that a line states, and its rest."""
    found = LEVEL_PATTERN.match(text)
    return (parse_level("".join(found.groups(""))), text[found.end() :]) if found else (None, text)


def _parse(record: Record) -> Iterator[LogEntry]:
    level, message = split_level(record.summary)
    if exception := _find_exception([message, *record.lines[1:]]):
        is_bare = message == TRACEBACK_START or EXCEPTION_PATTERN.match(message)
        message = exception if is_bare else f"{exception} ({message})"
        level = level or "error"
    elif len(record.lines) > 1 and USAGE_HINT_PATTERN.match(record.lines[-1]):
        level = "fatal"  # the program has refused its options
    elif CONTINUATION_PATTERN.match(record.lines[0]):
        level = level or "info"  # the beginning of its entry was not read
    yield record.make_entry(level or guess_level(message, record.first.level), message)


def _find_exception(lines: list[str]) -> str | None:
    """Return the last exception in these lines: in Java the original cause, and in Python the unhandled one."""
    for index, line in reversed(list(enumerate(lines))):
        if found := EXCEPTION_PATTERN.match(line):
            return found["exception"] + _describe_syntax_error_place(lines[:index])
    return lines[-1] if TRACEBACK_START in lines and not lines[-1].startswith(" ") else None


def _describe_syntax_error_place(earlier_lines: list[str]) -> str:
    """Return the place of a syntax error, such as ` (shop.conf, line 7)`, or an empty text.

    Python prints the place above the exception, before the indented source line.
    """
    line = next((line for line in reversed(earlier_lines) if not line.startswith("    ")), "")
    place = SYNTAX_ERROR_PLACE_PATTERN.fullmatch(line)
    return f" ({place['file']}, line {place['line']})" if place else ""


def _is_traceback(record: Record, line: Line) -> bool:
    """Whether a line belongs to the traceback of this record.

    A traceback follows the error that announces it. In Python it ends with a line that is not indented.
    """
    last = record.lines[-1]
    if last.startswith(" "):
        return TRACEBACK_START in record.lines and not line.text.startswith(("[", *"0123456789"))
    if line.text != TRACEBACK_START and not EXCEPTION_PATTERN.match(line.text):
        return False
    is_announced = len(record.lines) == 1 and split_level(record.summary)[0] in ("fatal", "error", "warning")
    return is_announced or last.endswith(":")


LINE = Format(HEAD_PATTERN, _parse, is_continued_by=_is_traceback)
