"""Finds the layers below a directory in the answers of findmnt and lsblk. Raises Refused or one of MALFORMED."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from console.api import DiskFacts, Layer, LayerKind, LayerSize, Refused, clean

FIND_MOUNT_COMMAND = ("findmnt", "--json", "--bytes", "--output", "TARGET,FSTYPE,MAJ:MIN,SIZE,USED,OPTIONS", "--target")
LIST_DEVICES_COMMAND = ("lsblk", "--json", "--bytes", "--paths", "--output", "NAME,TYPE,SIZE,MAJ:MIN")
FILE_SYSTEMS = {"xfs": LayerKind.XFS, "ext4": LayerKind.EXT4}
SUPPORTED_LAYOUT_PATTERN = re.compile(r"(disk|loop)( part)?( lvm)?")
SAFE_PATH_PATTERN = re.compile(r"/[\w./@+-]*", re.ASCII)
"""The paths that are accepted. They become arguments of sudo, and parts of its rules."""

BlockDevice = Mapping[str, Any]


def parse_layout(path: str, mounts: str, devices: str, *, skips_layers_below_lvm: bool) -> DiskFacts:
    """Return the layers below a directory, the lowest first.

    Each layer has the size of its device. With `skips_layers_below_lvm`, anything may be below the volume.
    """
    mount = json.loads(mounts)["filesystems"][-1]  # a later mount hides an earlier one
    if mount["fstype"] not in FILE_SYSTEMS:
        raise Refused(f"{path} is on {clean(mount['fstype'])}, and only XFS and ext4 can be enlarged: do it by hand")
    if "ro" in mount["options"].split(","):
        raise Refused(f"{path} is mounted read-only: check the kernel log for errors of the disk")
    stacks = list(_find_stacks(json.loads(devices)["blockdevices"], mount["maj:min"].strip()))
    if not stacks:
        raise Refused(f"lsblk does not show the device of {path}: enlarge it where that device is visible")
    top = stacks[0][-1]
    layers = [] if skips_layers_below_lvm else _list_lower_layers(path, stacks)
    if top["type"] == "lvm":
        layers.append(_make_layer(LayerKind.LOGICAL_VOLUME, top))
    elif skips_layers_below_lvm:
        raise Refused(f"{path} is not on a logical volume: choose another plugin in the `disk` table")
    layers.append(LayerSize(Layer(FILE_SYSTEMS[mount["fstype"]], mount["target"], top["name"]), int(top["size"])))
    for found in layers:
        if not SAFE_PATH_PATTERN.fullmatch(found.layer.name):
            raise Refused(f"the path {clean(found.layer.name)} has unusual characters: enlarge it by hand")
    return DiskFacts(path=path, layers=tuple(layers), usable_bytes=int(mount["size"]), used_bytes=int(mount["used"]))


def list_disks_of_size(devices: str, size_bytes: int) -> list[str]:
    disks = json.loads(devices)["blockdevices"]
    return [disk["name"] for disk in disks if disk["type"] == "disk" and int(disk["size"]) == size_bytes]


def _find_stacks(devices: Sequence[BlockDevice], number: str) -> Iterator[tuple[BlockDevice, ...]]:
    """Each way from a disk up to the device with this number."""
    for device in devices:
        if device["maj:min"].strip() == number:
            yield (device,)
        yield from ((device, *upper) for upper in _find_stacks(device.get("children", ()), number))


def _list_lower_layers(path: str, stacks: Sequence[Sequence[BlockDevice]]) -> list[LayerSize]:
    stack = stacks[0]
    types = [device["type"] for device in stack]
    if len(stacks) > 1 or not SUPPORTED_LAYOUT_PATTERN.fullmatch(" ".join(types)):
        layout = clean(" on ".join(reversed(types))) + (f", across {len(stacks)} devices" if stacks[1:] else "")
        fix = (
            'set `disk = { plugin = "lvm" }` to use free space of its group'
            if types[-1] == "lvm"
            else "enlarge it by hand"
        )
        raise Refused(f"the layout below {path} is not supported ({layout}): {fix}")
    layers = [_make_layer(LayerKind.DISK, stack[0])]
    if "part" in types:
        layers.append(_make_layer(LayerKind.PARTITION, stack[1], stack[0]["name"]))
    if "lvm" in types:
        layers.append(_make_layer(LayerKind.PHYSICAL_VOLUME, stack[-2]))
    return layers


def _make_layer(kind: LayerKind, device: BlockDevice, parent: str = "") -> LayerSize:
    return LayerSize(Layer(kind, device["name"], parent), int(device["size"]))
