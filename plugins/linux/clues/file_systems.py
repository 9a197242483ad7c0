"""Local file systems that are full, have no inodes left, or have become read-only."""

from collections.abc import Iterator
from pathlib import PurePosixPath

from console.api import Clue, ClueKind, Resource
from plugins.linux.clues.report import NUMBER, Report, format_size

MAX_FREE_SHARE = 0.02
MAX_FREE_BYTES = 200 * 2**20
MAX_FREE_INODES = 1000
"""The absolute limits beside the share, which alone is not enough: 2% of a large disk last for a long time."""
WRITTEN_PATHS = ("/tmp", "/var/log", "/var/lib/mongodb", "/var/lib/mongo", "/var/lib/nginx", "/var/lib/php/sessions")
UNUSED_PATHS = ("/boot", "/efi", "/run/user")
"""The paths to which no service writes."""


def list_file_system_clues(report: Report) -> Iterator[Clue]:
    """Yield the clues about file systems. One with several mount points is named by the shortest one."""
    mounts = sorted(report.find_rows("mounts", r"(\S+) (r[ow]) (r[ow]) (/.*)"), key=lambda row: len(row[3]))
    declared = {path: mode for mode, path in report.find_rows("fstab", "(r[ow]) (.+)")}
    written = {_find_mount(path, [row[3] for row in mounts]) for path in (*WRITTEN_PATHS, report.node.data_path)}
    usage = {row[-1]: row[:-1] for row in report.find_rows("space", f"{NUMBER} " * 5 + "(/.*)")}
    measured = set()
    for device, mount_mode, device_mode, escaped in mounts:
        path = escaped.replace(r"\040", " ")
        if "ro" in (mount_mode, device_mode):
            # After an error, the kernel makes the device read-only and leaves the mount as it is.
            if declared.get(escaped, "rw" if escaped in written else mount_mode) == "rw":
                yield _make_clue(path, "is read-only", None)
        elif path in usage and device not in measured:
            measured.add(device)
            yield from _list_shortages(path, *map(int, usage[path]))


def _find_mount(path: str, mounts: list[str]) -> str:
    return max(filter(PurePosixPath(path).is_relative_to, mounts), key=len, default="")


def _list_shortages(
    path: str, block_bytes: int, blocks: int, free_blocks: int, inodes: int, free_inodes: int
) -> Iterator[Clue]:
    if free_blocks < blocks * MAX_FREE_SHARE and free_blocks * block_bytes < MAX_FREE_BYTES:
        text = f"is full: {format_size(free_blocks * block_bytes)} of {format_size(blocks * block_bytes)} free"
        yield _make_clue(path, text, Resource.SPACE)
    elif free_inodes < min(inodes * MAX_FREE_SHARE, MAX_FREE_INODES):  # a full XFS also reports no free inodes
        yield _make_clue(path, f"is out of inodes: {free_inodes} of {inodes} free", Resource.INODES)


def _make_clue(path: str, text: str, resource: Resource | None) -> Clue:
    name = "the root file system" if path == "/" else path
    return Clue(
        kind=ClueKind.RESOURCE,
        source="df" if resource else "mount",
        subject=path,
        text=f"{name} {text}",
        resource=resource,
        is_main=not path.startswith(UNUSED_PATHS),
    )
