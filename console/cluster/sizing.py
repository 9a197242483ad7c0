"""An application vendor's sizing table, by number of users; the numbers come from its plugin."""

from collections.abc import Sequence

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.cluster.snapshot import Node, Size

MIB = 2**20
GIB = 2**30
GB = 10**9
"""A decimal gigabyte. Vendors' tables count in these, and a machine shows a little less than it was sold with."""


class Need(Immutable, kw_only=True):
    """The minimum resources of one node."""

    cpus: int
    memory_bytes: int
    memory_most_bytes: int
    """The upper end where the vendor gives a range, else the same."""
    disk_bytes: int


def add_needs(needs: Sequence[Need]) -> Need:
    """What several nodes need on one machine."""
    return Need(**{name: sum(getattr(need, name) for need in needs) for name in Need.__struct_fields__})


class SizingRow(Immutable, kw_only=True):
    """The requirements up to a number of users."""

    users: int
    app: Need
    member: Need


class Sizing(Immutable, kw_only=True):
    """A vendor's whole table, the smallest row first."""

    source: str
    """Where the vendor publishes it."""
    rows: tuple[SizingRow, ...]

    def row(self, users: int) -> SizingRow | None:
        """The first row that covers this number of users; None if there is none."""
        return next((row for row in self.rows if users <= row.users), None)


MIN_CACHE_BYTES = 256 * MIB
MONGOD_OVERHEAD_BYTES = GIB
"""Memory that mongod needs in addition to its cache."""


def compute_max_cache_bytes(memory_bytes: int) -> int:
    return max(MIN_CACHE_BYTES, memory_bytes - MONGOD_OVERHEAD_BYTES)


def compute_default_cache_bytes(memory_bytes: int) -> int:
    """The WiredTiger cache that MongoDB chooses by default: half of the memory above 1 GiB, in whole MiB."""
    return max(MIN_CACHE_BYTES, (memory_bytes - GIB) // 2 // MIB * MIB)


def get_effective_size(node: Node) -> Size:
    """The node's own limits, or else the resources of its host."""
    size = node.size or Size()
    return replace(
        size,
        cpus=node.cpus if size.cpus is None else size.cpus,
        memory_bytes=node.memory_bytes if size.memory_bytes is None else size.memory_bytes,
    )


def list_undersized_resources(node: Node, need: Need) -> list[str]:
    """The resources that are too small, as text; unknown ones are left out."""
    size = get_effective_size(node)
    shortfalls = []
    if size.cpus is not None and size.cpus < need.cpus:
        shortfalls.append(f"{size.cpus:g} of {need.cpus} CPUs")
    if size.memory_bytes is not None and size.memory_bytes < need.memory_bytes:
        shortfalls.append(f"{format_gb(size.memory_bytes)} of {format_gb(need.memory_bytes)} memory")
    if node.disk_bytes is not None and node.disk_bytes < need.disk_bytes:
        shortfalls.append(f"{format_gb(node.disk_bytes)} of {format_gb(need.disk_bytes)} disk")
    return shortfalls


def is_size_unknown(node: Node) -> bool:
    return get_effective_size(node).cpus is None or get_effective_size(node).memory_bytes is None


def format_gb(size: float) -> str:
    """Return bytes as decimal gigabytes, such as `12 GB` or `3.9 GB`."""
    return f"{size / GB:.0f} GB" if size >= 10 * GB else f"{size / GB:.1f} GB".replace(".0 ", " ")
