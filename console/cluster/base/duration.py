"""Durations as an operator types and reads them."""

import re
from typing import Self

from console.cluster.base.number import PATTERN, number

UNITS_S = {
    **dict.fromkeys(("ms", "millisecond", "milliseconds"), 0.001),
    **dict.fromkeys(("s", "sec", "secs", "second", "seconds"), 1),
    **dict.fromkeys(("m", "min", "mins", "minute", "minutes"), 60),
    **dict.fromkeys(("h", "hr", "hrs", "hour", "hours"), 3600),
    **dict.fromkeys(("d", "day", "days"), 86400),
    **dict.fromkeys(("w", "week", "weeks"), 7 * 86400),
}
PART = re.compile(rf"({PATTERN})\s*([a-z]+)\s*")
EXPECTED = "a duration such as 90s, 30min, 2h or 2h30m"


class Duration(float):
    """Seconds, from a number or a text such as `2h30m`."""

    def __new__(cls, text: str | int | float) -> Self:
        """Raises ValueError if the text is not a duration."""
        if isinstance(text, int | float):
            return super().__new__(cls, text)
        typed = text.strip().lower()
        if re.fullmatch(PATTERN, typed):
            return super().__new__(cls, number(typed))
        if not re.fullmatch(f"({PART.pattern})+", typed):
            raise ValueError(text)
        parts = [(number(amount), UNITS_S.get(unit)) for amount, unit in PART.findall(typed)]
        if any(not unit for _, unit in parts) or len({unit for _, unit in parts}) < len(parts):
            raise ValueError(text)
        return super().__new__(cls, sum(amount * (unit or 0) for amount, unit in parts))


def span(seconds: float) -> str:
    """A time in one unit: 42 s, 5 min, 3 h, 12 d."""
    for unit, size in (("d", 86400), ("h", 3600), ("min", 60)):
        if seconds >= 2 * size:
            return f"{seconds / size:.0f} {unit}"
    return f"{seconds:.0f} s"


def spelled(seconds: float) -> str:
    """A time in all its units: `2 h 30 min`, `1 d`, `1 min 30 s`."""
    parts = []
    for unit, size in (("d", 86400), ("h", 3600), ("min", 60)):
        count, seconds = divmod(seconds, size)
        parts += [f"{count:.0f} {unit}"] if count else []
    return " ".join([*parts, *([f"{seconds:g} s"] if seconds or not parts else [])])
