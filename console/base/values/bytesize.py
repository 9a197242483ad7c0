"""Amounts of memory as an operator types and reads them."""

import math
import re
from typing import Self

from console.base.values.number import NUMBER_PATTERN, THOUSANDS_PATTERN, parse_number

BYTES_PER_UNIT = {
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
"""The size of each unit. `8G` is 8 GiB, as in systemd, Docker and Java; `8GB` is decimal."""
BINARY_UNITS = ((2**30, "GiB"), (2**20, "MiB"), (2**10, "KiB"))
SIZE_PATTERN = re.compile(rf"({NUMBER_PATTERN})\s*([a-z]*)")
MIN_UNITLESS_BYTES = 2**20
"""The smallest amount that may be typed without a unit; a smaller number is not meant as bytes."""
SIZE_FORMAT_HINT = "an amount with its unit such as 512MiB or 8GiB"


class ByteSize(int):
    """Whole bytes, from a number or a text such as `8GiB`."""

    def __new__(cls, text: str | int | float) -> Self:
        """Parse an amount of bytes. Raises ValueError if the text is not one."""
        if isinstance(text, float) and not math.isfinite(text):
            raise ValueError(text)
        if isinstance(text, int | float):
            return super().__new__(cls, text)
        match = SIZE_PATTERN.fullmatch(text.strip().lower())
        if not match or (match[2] and match[2] not in BYTES_PER_UNIT):
            raise ValueError(text)
        size_bytes = round(parse_number(match[1]) * BYTES_PER_UNIT[match[2] or "b"])
        if not match[2] and 0 < size_bytes < MIN_UNITLESS_BYTES:
            raise ValueError(text)
        return super().__new__(cls, size_bytes)


def describe_ambiguous_size(text: str) -> str | None:
    """What to type instead of a size such as `8.192M`, which is 8 GiB in many languages; None for any other text.

    It is only for what is typed now. In a file or a journal, a point always begins a fraction.
    """
    match = SIZE_PATTERN.fullmatch(text.strip().lower())
    if not (match and match[2] in BYTES_PER_UNIT and THOUSANDS_PATTERN.fullmatch(match[1].replace(".", ","))):
        return None
    whole = re.sub(r"[.,\s]", "", text)
    fraction = format_exact_bytes(ByteSize(text.replace(",", "."))).replace(" ", "")
    return f"'{text}' has two meanings; type {whole}, or {fraction} for the fraction"


def format_exact_bytes(size_bytes: int) -> str:
    """The exact amount in the largest possible unit: `8 GiB`, `1495 MiB`, `1000 GB`, else plain bytes."""
    truncated = (f"{size_bytes // BYTES_PER_UNIT[unit.lower()]} {unit}" for unit in ("MiB", "GB", "MB"))
    candidates = (format_bytes(size_bytes), *truncated)
    return next((text for text in candidates if ByteSize(text) == size_bytes), f"{size_bytes} bytes")


def format_bytes(size_bytes: int) -> str:
    """Return a rounded amount in the largest binary unit: `8 GiB`, `1.5 GiB`, `512 MiB`."""
    size, unit = choose_unit(size_bytes)
    return f"{size_bytes / size:.2f}".rstrip("0").rstrip(".") + f" {unit}"


def format_short_bytes(size_bytes: int) -> str:
    """Return an amount for a narrow column, with three digits if possible: `23.5 GiB`, `126 GiB`, `1000 MiB`."""
    size, unit = choose_unit(size_bytes)
    decimals = max(0, 3 - len(str(size_bytes // size)))
    return f"{round(size_bytes / size, decimals):g} {unit}"


def format_data_size(size_bytes: int) -> str:
    """Return an amount with one decimal place, unless its unit is bytes: `10.0 GiB`, `724 bytes`."""
    size, unit = choose_unit(size_bytes)
    return f"{size_bytes} {unit}" if size == 1 else f"{size_bytes / size:.1f} {unit}"


def choose_unit(size_bytes: int) -> tuple[int, str]:
    """The size and the name of the largest binary unit that fits into this amount."""
    return next(((size, unit) for size, unit in BINARY_UNITS if size_bytes >= size), (1, "bytes"))
