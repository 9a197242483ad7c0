"""The commands that measure and enlarge each layer inside a node; all need root."""

import re

from console.api import Layer, LayerKind

LVM_REPORT_OPTIONS = ("--reportformat", "json", "--units", "b", "--nosuffix", "-o")


def make_read_size_argv(layer: Layer) -> list[str]:
    """Return the command that measures a layer; none for a disk, whose size every user can read."""
    return {
        LayerKind.DISK: [],
        LayerKind.PARTITION: ["sfdisk", "--json", layer.parent],
        LayerKind.PHYSICAL_VOLUME: ["pvs", *LVM_REPORT_OPTIONS, "pv_size,pe_start", layer.name],
        LayerKind.LOGICAL_VOLUME: ["lvs", *LVM_REPORT_OPTIONS, "segtype,lv_attr,vg_free,vg_extent_size", layer.name],
        LayerKind.XFS: ["xfs_growfs", "-n", layer.name],
        LayerKind.EXT4: ["dumpe2fs", "-h", layer.parent],
    }[layer.kind]


def make_grow_argvs(layer: Layer, size_bytes: int) -> list[list[str]]:
    """Return the commands that enlarge a layer. None of them can make it smaller.

    For a disk, they only let the kernel notice its new size.
    """
    match layer.kind:
        case LayerKind.DISK:
            scsi = re.fullmatch(r"/dev/(sd[a-z]+)", layer.name)
            # Any byte starts the scan, so sudo need not allow a shell.
            return [["dd", "if=/dev/zero", f"of=/sys/block/{scsi[1]}/device/rescan", "bs=1", "count=1"]] if scsi else []
        case LayerKind.PARTITION:
            # growpart informs the kernel only if it changes the table, which an interrupted run may have done.
            number = str(parse_partition_number(layer.name))
            return [["growpart", layer.parent, number], ["partx", "--update", "--nr", number, layer.parent]]
        case LayerKind.PHYSICAL_VOLUME:
            return [["pvresize", layer.name]]
        case LayerKind.LOGICAL_VOLUME:
            return [["lvextend", "--size", f"{size_bytes}b", layer.name]]
        case LayerKind.XFS:
            return [["xfs_growfs", "-d", layer.name]]
        case LayerKind.EXT4:
            return [["resize2fs", layer.parent]]


def parse_partition_number(device: str) -> int:
    """Return the number of a partition: 3 for /dev/sda3 and for /dev/nvme0n1p3."""
    return int(device[len(device.rstrip("0123456789")) :])
