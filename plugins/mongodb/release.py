"""The release of a server, and when it gets its last fixes (https://endoflife.date/mongodb)."""

from datetime import date

from pymongo.common import MIN_SUPPORTED_SERVER_VERSION, MIN_SUPPORTED_WIRE_VERSION

from .configuration import Document

WIRE_VERSIONS = {"4.4": 9, "5.0": 13, "6.0": 17, "7.0": 21, "8.0": 25, "9.0": 29}
"""`maxWireVersion` of the first release in each series; it increases by one with each release."""
OLD_RELEASE_BY_WIRE_VERSION = {6: "3.6", 7: "4.0", 8: "4.2"}
"""The releases that are too old to be supported, by their `maxWireVersion`."""
END_OF_LIFE_DATES = {
    "4.2": date(2023, 4, 30),
    "4.4": date(2024, 2, 29),
    "5.0": date(2024, 10, 31),
    "6.0": date(2025, 7, 31),
    "7.0": date(2027, 8, 31),
    "8.0": date(2029, 10, 31),
    "8.1": date(2025, 9, 30),
    "8.2": date(2026, 7, 31),
}


def infer_release(hello: Document) -> str | None:
    """The release, such as `8.1`; None for a series not in this table."""
    wire = int(hello.get("maxWireVersion", 0))
    if not min(WIRE_VERSIONS.values()) <= wire <= max(WIRE_VERSIONS.values()):
        return None
    series, first = max((pair for pair in WIRE_VERSIONS.items() if pair[1] <= wire), key=lambda pair: pair[1])
    # From 5.0 on, each release adds one: 26 is 8.1, because 8.0 has 25.
    return f"{series.partition('.')[0]}.{wire - first}" if wire > WIRE_VERSIONS["5.0"] - 1 else "4.4"


def describe_unsupported_version(wire_version: int | None) -> str | None:
    """Why a server with this `maxWireVersion` cannot be read; None if it is new enough, or has not answered."""
    if not wire_version or wire_version >= MIN_SUPPORTED_WIRE_VERSION:
        return None
    version = OLD_RELEASE_BY_WIRE_VERSION.get(wire_version, f"before {MIN_SUPPORTED_SERVER_VERSION}")
    return f"MongoDB {version} is not supported: upgrade it to {MIN_SUPPORTED_SERVER_VERSION} or newer"


def get_end_of_life(version: str) -> date | None:
    """The date for a version such as `8.0.23`; None for a series that is not listed."""
    return END_OF_LIFE_DATES.get(".".join(version.split(".")[:2]))
