"""Finds the format of each line, and joins the lines that belong together."""

import re
from collections.abc import Iterable
from datetime import datetime, timedelta

from console.api import LogEntry

from . import (
    access,
    apache,
    general,
    haproxy,
    journal,
    json_lines,
    keepalived,
    kernel,
    mongod,
    monolog,
    nginx,
    php,
    php_fpm,
)
from .records import Format, Line, Record
from .times import HostClock

FORMATS = (
    *(nginx.ERROR, mongod.RECORD, apache.ERROR, php_fpm.MESSAGE, php_fpm.SLOW_REQUEST, php.MESSAGE, monolog.LINE),
    *(haproxy.ALERT, haproxy.CONNECTION, access.REQUEST, json_lines.OBJECT),
)
"""The formats that are recognized in any log."""
FORMAT_BY_SOURCE = {
    "haproxy": haproxy.MESSAGE,
    "keepalived": keepalived.MESSAGE,
    "kernel": kernel.MESSAGE,
    "systemd": journal.SYSTEMD,
}
"""The format of a line that matches none of FORMATS, by the program that has written it."""
MAX_RECORD_LINES = 200
MAX_RECORD_DURATION = timedelta(seconds=1)


def parse_lines(lines: Iterable[Line], clock: HostClock) -> list[LogEntry]:
    records = _date_first_records(_join_lines(lines, clock))
    return [entry for record in records for entry in record.format.parse(record)]


def _join_lines(lines: Iterable[Line], clock: HostClock) -> list[Record]:
    """Join lines to records.

    The lines of several processes may alternate, so each process continues its own last record.
    """
    records: list[Record] = []
    last_records: dict[tuple[str, str], Record] = {}
    for wrapped in lines:
        line = php_fpm.unwrap_worker_output(wrapped, clock)
        if not line.text.strip():
            continue
        record = _start_record(line, clock, records[-1].at if records else clock.now)
        last = last_records.get((line.source, line.process))
        if last and _is_continuation(last, record):
            last.lines += record.lines
            del last.lines[MAX_RECORD_LINES - 1 : -1]  # the last line may have the exception
        else:
            if records and haproxy.is_copy(records[-1], record):
                records.pop()
            records.append(record)
            last_records[line.source, line.process] = record
    return records


def _start_record(line: Line, clock: HostClock, previous_at: datetime) -> Record:
    """Return the record that begins with this line.

    The time of a log service is preferred, because it has a zone and no client can write it.
    """
    lines = line.text.split("\n")
    log_format, head = _find_format(lines[0], line.source)
    at = line.at
    if not at and log_format is json_lines.OBJECT:
        at = json_lines.find_time(lines[0], clock)
    elif not at:
        at = clock.parse(_get_stamp(head))
    return Record(log_format, head, line, lines, at or previous_at, has_time=at is not None)


def _find_format(text: str, source: str) -> tuple[Format, re.Match[str]]:
    for log_format in (*FORMATS, FORMAT_BY_SOURCE.get(source.lower(), general.LINE)):
        if head := log_format.head.match(text):
            return log_format, head
    raise AssertionError("the last format matches every line")


def _get_stamp(head: re.Match[str]) -> str:
    return (head["time"] or "") if "time" in head.re.groupindex else ""


def _is_continuation(last: Record, record: Record) -> bool:
    line = record.first
    if line.at and abs(line.at - last.at) > MAX_RECORD_DURATION:
        return False
    if last.format.is_continued_by and last.format.is_continued_by(last, line):
        return True
    if _get_stamp(record.head) or record.format in FORMATS:
        return False
    if general.CONTINUATION_PATTERN.match(line.text):
        return True
    return last.format.is_multiline and not general.split_level(line.text)[0]


def _date_first_records(records: list[Record]) -> list[Record]:
    """Give the records before the first time stamp its time, and return the records to keep.

    The rest of an entry whose beginning was not read is dropped, because it may begin in a secret.
    """
    count = next((index for index, record in enumerate(records) if record.has_time), 0)
    if not count:
        return records
    undated = records[:count]
    for record in undated:
        record.at = records[count].at
    if records[count].format.is_multiline:
        undated = [record for record in undated if record.format is not general.LINE]
    return undated + records[count:]
