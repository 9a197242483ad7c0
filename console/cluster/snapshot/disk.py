"""The storage below a data directory."""

from enum import StrEnum

from msgspec import field

from console.cluster.base.immutable import Immutable, Uncompared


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
    """For a logical volume: the unused space of its group."""
    extent_bytes: int = 1
    """For a logical volume: its size is a multiple of this."""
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
