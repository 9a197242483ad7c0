"""The level of an entry: by its name, by its syslog priority, or by the words of a text that has neither."""

import re

from console.api import Level
from plugins._shared.system_errors import find_system_error

LEVEL_BY_PRIORITY: tuple[Level, ...] = ("fatal", "error", "error", "error", "warning", "info", "info", "debug")
NAMES_BY_LEVEL: dict[Level, tuple[str, ...]] = {
    "fatal": ("emergency", "emerg", "fatal", "panic"),
    "error": ("alert", "critical", "crit", "severe", "error", "err"),
    "warning": ("warning", "warn"),
    "info": ("notice", "info"),
    "debug": ("debug", "trace"),
}
LEVEL_BY_NAME = {name: level for level, names in NAMES_BY_LEVEL.items() for name in names}
FAILURE_PATTERN = re.compile(
    r"(?<![\w/.=-])(?<!\b0 )(?<!\bno )"
    r"(?:errors?|failed|failure|fails|fatal|cannot|can't|could not|couldn't|unable|denied|refused|timed[ _]out|invalid"
    r"|unknown|unrecognized|not found|does(?: not|n't) exist|out of memory|killed|segfault|exception"
    r"|via signal)(?![\w/=-]|\.\w)"
)
"""The ordinary words for a failure, but not in a path or a count: `/error.log`, `0 failed`."""
MAX_SEARCHED_LENGTH = 500


def parse_level(name: str) -> Level:
    return LEVEL_BY_NAME.get(name.lower().rstrip("12345678"), "info")


def guess_level(text: str, stated: Level = "info") -> Level:
    """Return the stated level or, for `info`, the level that the words of the text suggest.

    A log service states `info` for everything that a program prints.
    """
    if stated != "info":
        return stated
    beginning = text[:MAX_SEARCHED_LENGTH]
    return "warning" if FAILURE_PATTERN.search(beginning.lower()) or find_system_error(beginning) else "info"
