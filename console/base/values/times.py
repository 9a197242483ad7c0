"""Dates and times as people read them, always in UTC; `zone=False` is for columns whose title names the zone."""

from datetime import UTC, datetime
from typing import Literal

from console.base.values.duration import format_rounded_duration

TimePrecision = Literal["minutes", "seconds", "milliseconds"]


def format_date(at: datetime) -> str:
    """Return the date in UTC: `2026-11-23`."""
    return at.astimezone(UTC).date().isoformat()


def format_time_of_day(at: datetime, precision: TimePrecision = "seconds", *, zone: bool = True) -> str:
    """Return the time without its date: `03:00:00 UTC`."""
    return at.astimezone(UTC).time().isoformat(precision) + (" UTC" if zone else "")


def format_time(
    at: datetime, precision: TimePrecision = "seconds", now: datetime | None = None, *, zone: bool = True
) -> str:
    """Return date and time: `2026-11-23 03:00:00 UTC`.

    The date is left out if it is that of `now`. So do not pass `now` for a text that is stored.
    """
    clock = format_time_of_day(at, precision, zone=zone)
    return clock if now and format_date(now) == format_date(at) else f"{format_date(at)} {clock}"


def format_time_with_age(at: datetime, now: datetime) -> str:
    """Return a time with its age: `03:00:00 UTC, 5 min ago`.

    `now` is the time of a snapshot, which may be a little older than `at`.
    """
    return f"{format_time(at, now=now)}, {format_rounded_duration(max(0.0, (now - at).total_seconds()))} ago"
