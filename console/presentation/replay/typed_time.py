"""Times as an operator types them."""

import re
from datetime import UTC, datetime, time, timedelta

from console.base.system.error import OperatorError
from console.base.values.duration import Duration

TIME_FORMAT_HINT = "a time in UTC such as 03:10, 03:10:25 or 2026-11-23T03:10, or a distance such as -10m"
ONE_DAY = timedelta(days=1)
VALID_YEARS = range(1971, 9000)
"""The accepted years, which leave room to calculate periods around a time."""


def parse_time(text: str, reference: datetime, *, in_past: bool = False) -> datetime:
    """Parse a time as TIME_FORMAT_HINT describes it. Raises OperatorError.

    A time of day is the nearest one to `reference`, or with `in_past` the last one before it.
    """
    typed = text.strip().upper().removesuffix("UTC").rstrip()
    try:
        if re.match(r"\d\d?:", typed):
            at = _place_clock(time.fromisoformat(re.sub(r"^(?=\d:)", "0", typed)), reference, in_past)
        elif re.match(r"\d{4}-", typed):
            at = datetime.fromisoformat(typed)
            at = at if at.tzinfo else at.replace(tzinfo=UTC)
        elif typed[-1:].isalpha():  # a number alone could be an hour as well as seconds
            distance = timedelta(seconds=Duration(typed.lstrip("+-").removesuffix("AGO")))
            at = reference + distance if typed.startswith("+") else reference - distance
        else:
            at = None
        if at and at.year in VALID_YEARS:
            return at.astimezone(UTC)
    except ValueError, OverflowError:
        pass
    raise OperatorError(f"Cannot read the time '{text}': expected {TIME_FORMAT_HINT}")


def _place_clock(clock: time, reference: datetime, in_past: bool) -> datetime:
    at = datetime.combine(reference.date(), clock, clock.tzinfo or UTC)
    latest = reference if in_past else reference + ONE_DAY / 2
    return latest - (latest - at) % ONE_DAY
