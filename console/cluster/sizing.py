"""An application vendor's sizing table, by number of users; the numbers come from its plugin."""

from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Node, Size

MIB, GIB = 2**20, 2**30
GB = 10**9
"""Vendors' tables count in powers of ten, and a machine shows a little less than it was sold with."""


class Need(Immutable, kw_only=True):
    """What one node of one tier needs at least."""

    cpus: int
    memory_bytes: int
    memory_most_bytes: int
    """The upper end where the vendor gives a range, else the same."""
    disk_bytes: int


class SizingRow(Immutable, kw_only=True):
    """What is needed up to so many users."""

    users: int
    app: Need
    member: Need


class Sizing(Immutable, kw_only=True):
    """A vendor's whole table, the smallest row first."""

    source: str
    """Where the vendor publishes it."""
    rows: tuple[SizingRow, ...]

    def row(self, users: int) -> SizingRow | None:
        """The row for so many users; None when the table ends before."""
        return next((row for row in self.rows if users <= row.users), None)


LEAST_CACHE_BYTES = 256 * MIB


def cache_for(memory_bytes: int) -> int:
    """The WiredTiger cache that MongoDB chooses by default: half of the memory above 1 GiB, in whole MiB."""
    return max(LEAST_CACHE_BYTES, (memory_bytes - GIB) // 2 // MIB * MIB)


def held(node: Node) -> Size:
    """What a node may use: by its size where it has one, else what the host has."""
    size = node.size or Size()
    return Size(
        cpus=node.cpus if size.cpus is None else size.cpus,
        memory_bytes=node.memory_bytes if size.memory_bytes is None else size.memory_bytes,
        cache_bytes=size.cache_bytes,
        workers=size.workers,
    )


def lacks(node: Node, need: Need) -> list[str]:
    """What a node has too little of; for unknown values see `unread`."""
    has, found = held(node), []
    if has.cpus is not None and has.cpus < need.cpus:
        found.append(f"{has.cpus:g} of {need.cpus} CPUs")
    if has.memory_bytes is not None and has.memory_bytes < need.memory_bytes:
        found.append(f"{gb(has.memory_bytes)} of {gb(need.memory_bytes)} memory")
    if node.disk_bytes is not None and node.disk_bytes < need.disk_bytes:
        found.append(f"{gb(node.disk_bytes)} of {gb(need.disk_bytes)} disk")
    return found


def unread(node: Node) -> bool:
    """Its size is unknown."""
    return held(node).cpus is None or held(node).memory_bytes is None


def gb(count: float) -> str:
    """`12 GB`, `3.9 GB`."""
    return f"{count / GB:.0f} GB" if count >= 10 * GB else f"{count / GB:.1f} GB".replace(".0 ", " ")
