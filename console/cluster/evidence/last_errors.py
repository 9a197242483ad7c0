"""Finds the errors with which a process has ended.

1. Its last error is the newest of the most severe ones just before its end. An error about a request comes last among
   these, because the web server in front of an ended application logs one for each request.
2. What the same program logged as an error right before that belongs to it, because a cause precedes its effects. A
   process that fails at each start may need some seconds to end after its first error.
3. A warning counts only if the process is known to have failed by itself, and only as its very last problem.
4. A process that was ended from outside had no error. Only the kernel, or a fatal entry, can say why it ended.
5. In a crash loop, the errors in its own log come first, because any other may precede one of its ends by chance.
   They have the order in which the last failed start has logged them. Those that it did not log come after them.

Example: mongod starts after a power cut, warns of its lock file, cannot write its PID file, and exits with status 1.
Only the PID file is quoted. If it had been killed, nothing would be.
"""

from collections.abc import Collection, Mapping
from datetime import datetime, timedelta

from console.base.values.immutable import Immutable
from console.cluster.evidence.grouping import GroupKey
from console.cluster.evidence.log_entries import PROBLEM_LEVELS, LogEntry
from console.cluster.evidence.reports import ErrorTally

CLOSE_TIME = timedelta(seconds=12)
"""The time within which most faults are noticed, and a failing process ends."""
SAME_FAILURE_TIME = timedelta(seconds=3)
"""The longest time between the entries of one failure."""


class ProcessEnd(Immutable, kw_only=True):
    """The end of the program that runs a node."""

    node: str
    at: datetime
    program: str = ""
    """Its name, if the host has reported the end."""
    is_own_failure: bool | None = None
    """Whether it ended by an error of its own; None if only its closed port shows the end."""
    restart_count: int = 0
    is_hidden_crash_loop: bool = False
    """Whether a process manager restarts it. Its starts are then not counted, and `at` may not be its newest end."""


def select_last_errors(
    end: ProcessEnd, newest_entries: Mapping[GroupKey, LogEntry], keys_in_own_log: Collection[GroupKey]
) -> list[GroupKey]:
    """Return the errors with which a process has ended, from among the new errors of its node."""
    entries = {key: entry for key, entry in newest_entries.items() if _may_explain(entry, end)}
    own_errors = {key: entry for key, entry in entries.items() if key in keys_in_own_log and entry.level != "warning"}
    if end.restart_count and own_errors:
        entries = own_errors
    if not entries:
        return []
    # Of entries with the same time, `max` takes the first.
    last = max(reversed(entries.values()), key=lambda e: (-PROBLEM_LEVELS.index(e.level), not e.request, e.at))
    return [key for key, entry in entries.items() if entry is last or _is_same_failure(entry, last, end)]


def date_errors_of_last_start(own_tallies: Mapping[GroupKey, ErrorTally]) -> dict[GroupKey, datetime]:
    """When the last failed start first logged each of its errors; empty if the log does not show where starts end.

    A service manager logs each end as a routine entry. Only the first time of an error counts, because a second worker
    may repeat the cause after the first one has had its effect.
    """
    ends = [at for tally in own_tallies.values() if tally.newest.is_routine for at in tally.exact_times]
    errors = sorted(
        (at, key) for key, tally in own_tallies.items() if not tally.newest.is_routine for at in tally.exact_times
    )
    last_end = max(ends, default=None)
    last_at = max((at for at, _ in errors if last_end and at <= last_end), default=None)
    if last_at is None:
        return {}
    since = max([last_at - CLOSE_TIME, *(at for at in ends if at < last_at)])
    return {key: at for at, key in reversed(errors) if since < at <= last_at}


def _may_explain(entry: LogEntry, end: ProcessEnd) -> bool:
    if entry.is_routine or (entry.level == "warning" and not end.is_own_failure):
        return False
    was_killed = end.is_own_failure is False and not end.restart_count
    if was_killed and entry.level != "fatal" and entry.source != "kernel":
        return False
    period = SAME_FAILURE_TIME if was_killed else CLOSE_TIME
    return end.at - period <= entry.at <= end.at + SAME_FAILURE_TIME


def _is_same_failure(entry: LogEntry, last: LogEntry, end: ProcessEnd) -> bool:
    period = CLOSE_TIME if end.restart_count else SAME_FAILURE_TIME
    return entry.level != "warning" and entry.source == last.source and abs(last.at - entry.at) <= period
