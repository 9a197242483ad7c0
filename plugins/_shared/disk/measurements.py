"""The exact size and the limit of each layer, from the output of its tool. Raises Refused or one of MALFORMED."""

import json
import re
from collections.abc import Callable, Mapping

from msgspec.structs import replace

from console.api import LayerKind, LayerSize, Refused

from .commands import parse_partition_number

MAX_PRIMARY_PARTITION = 4
MAX_32_BIT_COUNT = 2**32
"""Limits the sectors in an MBR, and the blocks of an ext4 without the feature 64bit."""


def _parse_partition(found: LayerSize, output: str) -> LayerSize:
    table = json.loads(output[output.index("{") :])["partitiontable"]  # after a warning that the disk has grown
    sector_bytes = int(table.get("sectorsize", 512))
    starts = {entry["node"]: int(entry["start"]) * sector_bytes for entry in table["partitions"]}
    found = replace(found, offset_bytes=starts[found.layer.name])
    if max(starts.values()) > found.offset_bytes:
        reason = "another partition follows it: move that, or give the data its own disk"
        return replace(found, max_bytes=found.size_bytes, limit_reason=reason)
    if table["label"] == "gpt":
        return found
    if table["label"] != "dos" or parse_partition_number(found.layer.name) > MAX_PRIMARY_PARTITION:
        reason = "only GPT and primary MBR partitions are supported: enlarge it by hand"
        return replace(found, max_bytes=found.size_bytes, limit_reason=reason)
    max_bytes = MAX_32_BIT_COUNT * sector_bytes - found.offset_bytes
    return replace(found, max_bytes=max_bytes, limit_reason="this is the limit of an MBR: convert it to GPT")


def _parse_physical_volume(found: LayerSize, output: str) -> LayerSize:
    [row] = _parse_report(output)
    return replace(found, size_bytes=int(row["pv_size"]), offset_bytes=int(row["pe_start"]))


def _parse_logical_volume(found: LayerSize, output: str) -> LayerSize:
    segments = _parse_report(output)
    if any(row["segtype"] != "linear" or not row["lv_attr"].startswith("-") for row in segments):
        raise Refused(f"{found.layer.name} is not a linear volume without snapshots: enlarge it by hand")
    return replace(found, free_bytes=int(segments[0]["vg_free"]), extent_bytes=int(segments[0]["vg_extent_size"]))


def _parse_report(output: str) -> list[dict[str, str]]:
    [rows] = json.loads(output)["report"][0].values()
    return list(rows)


def _parse_xfs(found: LayerSize, output: str) -> LayerSize:
    [(block_bytes, blocks)] = re.findall(r"^data\s*=\s*bsize=(\d+)\s+blocks=(\d+)", output, re.MULTILINE)
    return replace(found, size_bytes=int(block_bytes) * int(blocks))


def _parse_ext4(found: LayerSize, output: str) -> LayerSize:
    fields = dict(line.partition(":")[::2] for line in output.splitlines())
    if "error" in fields["Filesystem state"]:
        raise Refused(f"{found.layer} has errors: repair it with e2fsck first")
    block_bytes = int(fields["Block size"])
    found = replace(found, size_bytes=block_bytes * int(fields["Block count"]))
    if "64bit" in fields["Filesystem features"].split():
        return found
    return replace(found, max_bytes=MAX_32_BIT_COUNT * block_bytes, limit_reason="it lacks the feature 64bit")


PARSER_BY_LAYER_KIND: Mapping[LayerKind, Callable[[LayerSize, str], LayerSize]] = {
    LayerKind.PARTITION: _parse_partition,
    LayerKind.PHYSICAL_VOLUME: _parse_physical_volume,
    LayerKind.LOGICAL_VOLUME: _parse_logical_volume,
    LayerKind.XFS: _parse_xfs,
    LayerKind.EXT4: _parse_ext4,
}
