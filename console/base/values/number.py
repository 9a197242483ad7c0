"""Numbers as people type them."""

import re

NUMBER_PATTERN = r"\d{1,18}(?:[.,]\d+)?"
"""At most 18 digits, with an optional fraction after a point or a comma."""
THOUSANDS_PATTERN = re.compile(r"[1-9]\d{0,2},\d{3}")


def parse_number(text: str) -> float:
    """Parse `8.5` or `8,5`. Raises ValueError, also for `8,500`, which can mean 8500 or 8.5."""
    if THOUSANDS_PATTERN.fullmatch(text.strip()):
        raise ValueError(text)
    return float(text.replace(",", "."))
