"""The prefixes that syslog, journalctl and container engines put before a line."""

import re
from functools import lru_cache

from .levels import LEVEL_BY_NAME, LEVEL_BY_PRIORITY
from .records import Line
from .times import SYSLOG_TIME, TIME_OF_DAY, HostClock

ZONED_TIME = rf"\d{{4}}-\d\d-\d\dT{TIME_OF_DAY}(?:Z|[+-]\d\d:?\d\d)"
CONTAINER_PATTERN = re.compile(
    r"(?:[\w.-]++ ++\| )?(?P<time>\d{4}-\d\d-\d\dT[\d:]{8}\.\d{7,9}(?:Z|[+-]\d\d:\d\d))(?: std(?:out|err) [FP])?(?: |$)"
)
"""The prefix of a container engine. It is recognized by its nanoseconds, which only container engines write."""
SYSLOG_PATTERN = re.compile(
    rf"(?:<(?P<priority>\d{{1,3}})>)?(?P<time>{SYSLOG_TIME}|{ZONED_TIME}) (?:(?P<host>[\w.-]++) )?"
    r"(?P<program>[\w./()@-]++)(?:\[(?P<process>\d++)\])?:(?: |$)"
)
RFC_5424_PATTERN = re.compile(
    rf"<(?P<priority>\d{{1,3}})>1 (?P<time>{ZONED_TIME}) \S++ (?P<program>\S++) (?P<process>\S++) \S++ "
    r"(?:-|(?>(?:\[[^\]]*+\])+)) ?"
)
TIME_PATTERN = re.compile(rf"(?P<time>{ZONED_TIME}) ")
SOURCE_BY_PROGRAM = {
    "apache": "Apache",
    "httpd": "Apache",
    "haproxy": "HAProxy",
    "keepalived": "keepalived",
    "php-fpm": "PHP-FPM",
}


def remove_prefixes(text: str, source: str, clock: HostClock) -> Line:
    at = None
    if container := CONTAINER_PATTERN.match(text):
        at = clock.parse(container["time"])
        text = text[container.end() :]
    if (syslog := SYSLOG_PATTERN.match(text) or RFC_5424_PATTERN.match(text)) and _names_program(syslog):
        level = LEVEL_BY_PRIORITY[int(syslog["priority"]) % 8] if syslog["priority"] else "info"
        text = text[syslog.end() :].replace("#012", "\n")  # rsyslog escapes line breaks
        at = at or clock.parse(syslog["time"])
        return Line(text, name_source(syslog["program"]), at, level, syslog["process"] or "")
    if stamp := TIME_PATTERN.match(text):
        return Line(text[stamp.end() :], source, at or clock.parse(stamp["time"]))
    return Line(text, source, at)


def _names_program(prefix: re.Match[str]) -> bool:
    """Whether a match really is a prefix of syslog.

    `TIME ERROR db: text` and `TIME PHP Warning: text` only look like `TIME HOST PROGRAM: text`.
    """
    if prefix["process"]:
        return True
    return all(word and word.lower() not in LEVEL_BY_NAME for word in prefix.group("host", "program"))


@lru_cache(maxsize=64)
def name_source(program: str) -> str:
    """One name for a program in all its logs: `PHP-FPM` for `php-fpm8.2`."""
    return next((name for start, name in SOURCE_BY_PROGRAM.items() if program.lower().startswith(start)), program)
