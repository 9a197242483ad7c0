"""Which file of a host a process means by a path, from the tables of mounts that every user may read in /proc."""

import re
from collections.abc import Sequence
from pathlib import PurePosixPath

from console import api
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import TRUNCATION_MARK

DELETED_SUFFIX = "//deleted"
OCTAL_ESCAPE_PATTERN = re.compile(r"\\([0-7]{3})")
MOUNT_PATTERN = re.compile(r"^\d+ \d+ (\S+) (\S+) (\S+) .*?- (\S+)", re.MULTILINE)


class Mount(api.Immutable):
    """One line of /proc/PID/mountinfo."""

    device: str
    source: str
    """The path within the file system of that device."""
    point: str
    file_system: str


class MountView(api.Immutable):
    """The mounts of a process beside those of its host."""

    process_mounts: tuple[Mount, ...]
    host_mounts: tuple[Mount, ...]

    def to_host_path(self, path: str) -> str | None:
        """The path of that file on the host; None if it has none, like a file in the image of a container."""
        mount = _find_mount(self.process_mounts, path)
        if mount is None:
            return None
        location = _locate(self.process_mounts, path)
        if location == _locate(self.host_mounts, path):
            return path
        if mount.file_system == "overlay" and mount.point == "/":
            return None
        source = PurePosixPath(_move(path, mount.point, mount.source.removesuffix(DELETED_SUFFIX)))
        enclosing = (each for each in self.host_mounts if source.is_relative_to(each.source))
        candidates = (_move(str(source), each.source, each.point) for each in enclosing)
        return next((each for each in candidates if _locate(self.host_mounts, each) == location), None)

    def is_outdated(self, path: str) -> bool:
        """Whether the host's file was replaced after it was mounted, so that the process still sees the old one."""
        mount = _find_mount(self.process_mounts, path)
        return mount is not None and mount.source.endswith(DELETED_SUFFIX)

    def is_mount_point(self, path: str) -> bool:
        return any(mount.point == path for mount in self.process_mounts)


async def read_mount_view(commands: CommandRunner, pid: int) -> MountView | None:
    """Return the mounts of a process and of its host.

    The result is None if a table is not complete, as for a process that has entered a chroot. Raises ReadError.
    """
    reads = (commands.run(["cat", f"/proc/{name}/mountinfo"]) for name in (pid, "self"))
    results = await api.run_together(*reads)
    if any(result.status or TRUNCATION_MARK in result.stdout for result in results):
        return None
    process_mounts, host_mounts = (parse_mounts(result.stdout) for result in results)
    if not all({"/", "/proc"} <= {mount.point for mount in table} for table in (process_mounts, host_mounts)):
        return None
    return MountView(process_mounts, host_mounts)


def parse_mounts(text: str) -> tuple[Mount, ...]:
    return tuple(Mount(*map(_unescape, fields)) for fields in MOUNT_PATTERN.findall(text))


def _unescape(text: str) -> str:
    return OCTAL_ESCAPE_PATTERN.sub(lambda match: chr(int(match[1], 8)), text)


def _find_mount(mounts: Sequence[Mount], path: str) -> Mount | None:
    """The mount that has this path; of several at one place, the last one."""
    enclosing = [mount for mount in reversed(mounts) if PurePosixPath(path).is_relative_to(mount.point)]
    return max(enclosing, key=lambda mount: len(mount.point), default=None)


def _locate(mounts: Sequence[Mount], path: str) -> tuple[str, str] | None:
    """The device of a file, and its path there."""
    mount = _find_mount(mounts, path)
    if mount is None:
        return None
    return mount.device, _move(path, mount.point, mount.source.removesuffix(DELETED_SUFFIX))


def _move(path: str, old_folder: str, new_folder: str) -> str:
    return str(new_folder / PurePosixPath(path).relative_to(old_folder))
