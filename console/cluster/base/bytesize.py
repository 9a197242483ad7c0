"""Amounts of memory as an operator types and reads them."""

import math
import re
from typing import Self

from console.cluster.base.number import PATTERN, number

UNITS = {
    "b": 1,
    "byte": 1,
    "bytes": 1,
    "kb": 10**3,
    "mb": 10**6,
    "gb": 10**9,
    "tb": 10**12,
    **dict.fromkeys(("k", "ki", "kib"), 2**10),
    **dict.fromkeys(("m", "mi", "mib"), 2**20),
    **dict.fromkeys(("g", "gi", "gib"), 2**30),
    **dict.fromkeys(("t", "ti", "tib"), 2**40),
}
"""`8G` is 8 GiB, as in systemd, Docker and Java; `8GB` is decimal."""
SIZE = re.compile(rf"({PATTERN})\s*([a-z]*)")
LEAST_BARE = 2**20
"""A smaller number without a unit is not meant as bytes."""
EXPECTED = "an amount with its unit such as 512MiB or 8GiB"


class ByteSize(int):
    """Whole bytes, from a number or a text such as `8GiB`."""

    def __new__(cls, text: str | int | float) -> Self:
        """Raises ValueError if the text is not an amount."""
        if isinstance(text, float) and not math.isfinite(text):
            raise ValueError(text)
        if isinstance(text, int | float):
            return super().__new__(cls, text)
        found = SIZE.fullmatch(text.strip().lower())
        if not found or (found[2] and found[2] not in UNITS):
            raise ValueError(text)
        size_bytes = round(number(found[1]) * UNITS[found[2] or "b"])
        if not found[2] and 0 < size_bytes < LEAST_BARE:
            raise ValueError(text)
        return super().__new__(cls, size_bytes)


def exactly(size_bytes: int) -> str:
    """The exact amount in the largest possible unit: `8 GiB`, `1495 MiB`, `1000 GB`, else plain bytes."""
    shown = (amount(size_bytes), *(f"{size_bytes // UNITS[unit.lower()]} {unit}" for unit in ("MiB", "GB", "MB")))
    return next((text for text in shown if ByteSize(text) == size_bytes), f"{size_bytes} bytes")


def amount(size_bytes: int) -> str:
    """Rounded, in the largest binary unit: `8 GiB`, `1.5 GiB`, `512 MiB`."""
    for unit, size in (("GiB", 2**30), ("MiB", 2**20), ("KiB", 2**10)):
        if size_bytes >= size:
            return f"{size_bytes / size:.2f}".rstrip("0").rstrip(".") + f" {unit}"
    return f"{size_bytes} bytes"
