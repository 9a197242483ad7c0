"""Durations as an operator types and reads them."""

import re
from typing import Self

from console.base.values.number import NUMBER_PATTERN, parse_number

SECONDS_PER_UNIT = {
    **dict.fromkeys(("ms", "millisecond", "milliseconds"), 0.001),
    **dict.fromkeys(("s", "sec", "secs", "second", "seconds"), 1),
    **dict.fromkeys(("m", "min", "mins", "minute", "minutes"), 60),
    **dict.fromkeys(("h", "hr", "hrs", "hour", "hours"), 3600),
    **dict.fromkeys(("d", "day", "days"), 86400),
    **dict.fromkeys(("w", "week", "weeks"), 7 * 86400),
}
AMOUNT_AND_UNIT_PATTERN = re.compile(rf"({NUMBER_PATTERN})\s*([a-z]+)\s*")
DURATION_FORMAT_HINT = "a duration such as 90s, 30min, 2h or 2h30m"


class Duration(float):
    """Seconds, from a number or a text such as `2h30m`."""

    def __new__(cls, text: str | int | float) -> Self:
        """Parse a duration. Raises ValueError if the text is not one."""
        if isinstance(text, int | float):
            return super().__new__(cls, text)
        typed = text.strip().lower()
        if re.fullmatch(NUMBER_PATTERN, typed):
            return super().__new__(cls, parse_number(typed))
        if not re.fullmatch(f"({AMOUNT_AND_UNIT_PATTERN.pattern})+", typed):
            raise ValueError(text)
        parts = [
            (parse_number(amount), SECONDS_PER_UNIT.get(unit))
            for amount, unit in AMOUNT_AND_UNIT_PATTERN.findall(typed)
        ]
        if any(not unit for _, unit in parts) or len({unit for _, unit in parts}) < len(parts):
            raise ValueError(text)
        return super().__new__(cls, sum(amount * (unit or 0) for amount, unit in parts))


def format_rounded_duration(seconds: float) -> str:
    """A duration, rounded to one unit: `42 s`, `5 min`, `3 h`, `12 d`."""
    for unit, unit_s in (("d", 86400), ("h", 3600), ("min", 60)):
        if seconds >= 2 * unit_s:
            return f"{seconds / unit_s:.0f} {unit}"
    return f"{seconds:.0f} s"


def format_duration(seconds: float) -> str:
    """An exact duration: `2 h 30 min`, `1 d`, `1 min 30 s`."""
    parts = []
    for unit, unit_s in (("d", 86400), ("h", 3600), ("min", 60)):
        count, seconds = divmod(seconds, unit_s)
        parts += [f"{count:.0f} {unit}"] if count else []
    return " ".join([*parts, *([f"{seconds:g} s"] if seconds or not parts else [])])


def format_measured_duration(seconds: float, *, is_exact: bool = False) -> str:
    """Format a measured time: `11 s`, `2 min 5 s`, `3 h`.

    It has tenths of a second below 2 s, and with `is_exact` below 2 min.
    """
    if seconds < (120 if is_exact else 2):
        return f"{seconds:.1f} s"
    return format_duration(round(seconds)) if 120 <= seconds < 7200 else format_rounded_duration(seconds)


def format_short_duration(seconds: float) -> str:
    """Format a time that is usually less than a second: `40 ms`, `1.5 s`, `42 s`, `5 min`."""
    if seconds < 1:
        return f"{seconds * 1000:.0f} ms"
    return f"{seconds:.1f} s" if seconds < 10 else format_rounded_duration(seconds)
