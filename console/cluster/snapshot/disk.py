"""The storage below a data directory."""

from enum import StrEnum

from msgspec import field

from console.base.values.bytesize import format_bytes
from console.base.values.immutable import Immutable, Uncompared

DISK_LIMIT_PERCENT = 90
MIN_FREE_BYTES = 256 * 2**20
"""The free space below which a nearly full disk counts as full.

A database reserves journal files of 100 MB, and a failed start may delete them, so a full disk can have that much free.
"""
MIN_FREE_INODES = 100


class DataDiskUsage(Immutable, kw_only=True):
    """The file system of a member's data directory, as its host reports it."""

    path: str
    used_bytes: int
    free_bytes: int
    """The free space, without what is reserved for root."""
    inodes: int = 0
    """The number of inodes; 0 if the file system has no limit."""
    free_inodes: int = 0

    @property
    def usable_bytes(self) -> int:
        return self.used_bytes + self.free_bytes

    @property
    def lacks_space(self) -> bool:
        return self.free_bytes < MIN_FREE_BYTES and 100 * self.used_bytes > DISK_LIMIT_PERCENT * self.usable_bytes

    @property
    def lacks_inodes(self) -> bool:
        return self.inodes > 0 and self.free_inodes < MIN_FREE_INODES

    @property
    def is_full(self) -> bool:
        return self.lacks_space or self.lacks_inodes

    def describe(self) -> str:
        """Return a text with the free space, or with the free inodes if only these are lacking.

        Space comes first, because a full XFS also reports that it has no inodes.
        """
        if self.lacks_inodes and not self.lacks_space:
            return f"{self.path} has {self.free_inodes} of {self.inodes} inodes free"
        return f"{self.path} has {format_bytes(self.free_bytes)} of {format_bytes(self.usable_bytes)} free"


class LayerKind(StrEnum):
    """The kinds of storage that can be enlarged. The values are stored."""

    DISK = "disk"
    PARTITION = "partition"
    PHYSICAL_VOLUME = "physical volume"
    LOGICAL_VOLUME = "logical volume"
    XFS = "XFS"
    EXT4 = "ext4"


class Layer(Immutable):
    """One device or file system inside a node."""

    kind: LayerKind
    name: str
    """The path of the device, or the mount point."""
    parent: str = ""
    """The device that holds a partition or a file system."""

    def __str__(self) -> str:
        is_file_system = self.kind in (LayerKind.XFS, LayerKind.EXT4)
        return f"{self.kind} at {self.name}" if is_file_system else f"{self.kind} {self.name}"


class LayerSize(Immutable):
    """A layer with its size, as read inside the node."""

    layer: Layer
    size_bytes: int
    offset_bytes: int = 0
    """Where a partition, or the data of a physical volume, begins in the layer below."""
    free_bytes: int = 0
    """The unused space of the volume group; only for a logical volume."""
    extent_bytes: int = 1
    """The unit of which the size of a logical volume is a multiple."""
    max_bytes: int | None = None
    limit_reason: str = ""
    """Why it cannot exceed `max_bytes`."""


class DiskFacts(Immutable, kw_only=True):
    """The layers below a data directory, from the lowest one that its plugin can enlarge to the file system."""

    path: str
    layers: tuple[LayerSize, ...]
    usable_bytes: int
    """The size of the file system as `df` shows it."""
    used_bytes: Uncompared[int]
    hypervisor_disk_bytes: int | None = field(default=None, name="volume_bytes")
    """The size of the disk as its hypervisor reports it."""

    def find_layer(self, layer: Layer) -> LayerSize | None:
        return next((found for found in self.layers if found.layer == layer), None)

    @property
    def resize_target_layer(self) -> LayerSize:
        """The layer whose size an operator gives: the logical volume if there is one, otherwise the disk."""
        return next((found for found in self.layers if found.layer.kind is LayerKind.LOGICAL_VOLUME), self.layers[0])
