"""When each MongoDB series gets its last fixes, as listed at https://endoflife.date/mongodb."""

from datetime import date

END_OF_LIFE = {
    "4.2": date(2023, 4, 30),
    "4.4": date(2024, 2, 29),
    "5.0": date(2024, 10, 31),
    "6.0": date(2025, 7, 31),
    "7.0": date(2027, 8, 31),
    "8.0": date(2029, 10, 31),
    "8.1": date(2025, 9, 30),
    "8.2": date(2026, 7, 31),
}


def end_of_life(version: str) -> date | None:
    """The date for a version such as `8.0.23`; None for a series that is not listed."""
    return END_OF_LIFE.get(".".join(version.split(".")[:2]))
