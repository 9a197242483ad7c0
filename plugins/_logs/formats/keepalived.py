"""The lines of keepalived, which gives nearly all of them the priority `info`."""

import re
from collections.abc import Iterator

from console.api import LogEntry

from .levels import guess_level
from .records import Format, Record
from .times import C_TIME

STATE_PATTERN = re.compile(r"(?i)(?:Entering|Transition to) (\w++) STATE")
PRIORITY_PATTERN = re.compile(r"priority from (?P<old>\d{1,3}) to (?P<new>\d{1,3})")
INTERFACE_DOWN_PATTERN = re.compile(r"reports \S++ down")


def _parse(record: Record) -> Iterator[LogEntry]:
    message = record.summary
    state = STATE_PATTERN.search(message)
    is_down = (state and state[1] == "FAULT") or INTERFACE_DOWN_PATTERN.search(message)
    priority = PRIORITY_PATTERN.search(message)
    has_lost_priority = priority and int(priority["new"]) < int(priority["old"])
    level = "warning" if is_down or has_lost_priority else guess_level(message, record.first.level)
    yield record.make_entry(level, message, is_routine=bool(state or priority))


MESSAGE = Format(re.compile(rf"(?:(?P<time>{C_TIME}): )?"), _parse)
