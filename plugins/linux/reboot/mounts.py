"""Whether the file systems below some paths would be mounted again at boot. The first rule that applies decides:

1. A line in /etc/fstab brings a mount back, unless its device is missing or another one. The source of a bind mount
   must come back too.
2. So does a mount unit that something starts. One that was made from /etc/fstab does not count: its line may be gone.
3. So does whatever mounted it before systemd began: the initial RAM disk, or the host of a container.
4. ZFS and autofs have tables of their own, so their mounts are not checked.
5. Any other mount would be missing.

Example: the data was moved to a new disk with `mount /dev/sdb /var/lib/mongodb`. After a reboot, that folder is empty.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import PurePosixPath

from console import api
from plugins._shared.host.facts import Fact
from plugins._shared.host.scripts import load_script
from plugins._shared.host.units import Properties, parse_properties

SCRIPT = load_script(__file__, "mounts.sh")
SYSTEM_MOUNT_PATTERN = re.compile(r"/(tmp|(proc|sys|dev|run(?!/media/|/mnt/))(/.*)?)?")
FIRST_UNIT = "systemd-journald.socket"
"""systemd starts it before all its mounts."""
MISSING_DEVICE = "missing"
UNKNOWN_DEVICE = "unknown"
BIND_PREFIX = "bind:"
FSTAB_FIX = "correct /etc/fstab"


class Mount(api.Immutable):
    """A present mount, or a line of /etc/fstab."""

    file_system: str
    device: str
    """Its path, MISSING_DEVICE, UNKNOWN_DEVICE, BIND_PREFIX and a folder, or `-` if it has none."""
    is_required: bool
    """The boot stops without it."""


class Mounts(api.Immutable):
    """Each by its mount point."""

    present: Mapping[str, Mount]
    fstab: Mapping[str, Mount]
    units: Mapping[str, Properties]


class MountTables(Fact[Mounts]):
    """What is mounted now, and what would be mounted at boot."""

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", SCRIPT

    def parse(self, result: api.Completed) -> Mounts:
        lines, *blocks = result.stdout.split("\n\n")
        tables: dict[str, dict[str, Mount]] = {"mounted": {}, "fstab": {}}
        for table, target, file_system, device, start in map(str.split, lines.splitlines()):
            tables[table][target.replace(r"\040", " ")] = Mount(file_system, device, start == "required")
        if not tables["mounted"]:
            raise ValueError("no mount is listed")
        units = {unit.get("Where") or unit["Id"]: unit for unit in map(parse_properties, blocks) if unit}
        return Mounts(tables["mounted"], tables["fstab"], units)


def judge_mounts(mounts: Mounts, paths: Sequence[str]) -> api.Verification:
    """The worst result of all mount points above these paths."""
    used = _find_mount_points(mounts, paths)
    devices = (mounts.fstab[point].device for point in used & mounts.fstab.keys())
    used |= _find_mount_points(
        mounts, [each.removeprefix(BIND_PREFIX) for each in devices if each.startswith(BIND_PREFIX)]
    )
    results = [_judge_mount(mounts, point) for point in sorted(used)]
    for outcome in (False, None, True):
        if equal := [result for result in results if result.is_passed is outcome]:
            return api.Verification(outcome, "; ".join(result.detail for result in equal), equal[0].fix)
    return api.Verification(True, "only the root file system is used")


def judge_boot_devices(mounts: Mounts) -> api.Verification:
    """The root file system is left out, because the boot loader names its device."""
    missing = {point for point, line in mounts.fstab.items() if line.is_required and line.device == MISSING_DEVICE}
    if points := missing - {"/"}:
        detail = f"the boot would stop, because the device for {api.join_names(points)} in /etc/fstab does not exist"
        return api.Verification(False, detail, f"{FSTAB_FIX}, or add the option nofail")
    unknown = {point for point, line in mounts.fstab.items() if line.is_required and line.device == UNKNOWN_DEVICE}
    if points := unknown - mounts.present.keys():
        return api.Verification(None, f"the device for {api.join_names(points)} in /etc/fstab cannot be looked up")
    return api.Verification(True, "/etc/fstab names no missing device")


def _find_mount_points(mounts: Mounts, paths: Sequence[str]) -> set[str]:
    """Without those of the system, and without optional lines that neither have a mount now nor would get one."""
    lines = (point for point, line in mounts.fstab.items() if line.is_required or line.device != MISSING_DEVICE)
    points = {folder for path in paths for folder in _list_folders(path)} & {*mounts.present, *lines}
    return {point for point in points if not SYSTEM_MOUNT_PATTERN.fullmatch(point)}


def _judge_mount(mounts: Mounts, point: str) -> api.Verification:
    if point in mounts.fstab:
        if defect := _find_line_defect(mounts.fstab[point], mounts.present.get(point)):
            return api.Verification(False, f"{point} is in /etc/fstab, but {defect}", FSTAB_FIX)
        return api.Verification(True, f"{point} is in /etc/fstab")
    unit = mounts.units.get(point, {})
    if _is_started_at_boot(unit):
        return api.Verification(True, f"{point} is mounted by {unit['Id']}")
    if unit and _get_start_time_us(unit) < _get_start_time_us(mounts.units.get(FIRST_UNIT, {})):
        return api.Verification(True, f"{point} is mounted before systemd starts")
    above = {mounts.present[folder].file_system for folder in _list_folders(point) if folder in mounts.present}
    if mounts.present[point].file_system == "zfs" or "autofs" in above:
        return api.Verification(None, f"{point} is mounted by ZFS or autofs, whose settings are not read")
    return api.Verification(False, f"{point} is not mounted by /etc/fstab", "add it to /etc/fstab")


def _find_line_defect(line: Mount, present: Mount | None) -> str:
    """Btrfs can span several devices, each of which mounts it."""
    if present is None:
        return "is not mounted now: a mount at boot would hide the files that are in use"
    if line.device == MISSING_DEVICE:
        return "its device does not exist"
    are_known = line.device.startswith("/") and present.device.startswith("/")
    if are_known and line.device != present.device and present.file_system != "btrfs":
        return f"with {line.device}, while {present.device} is mounted now"
    return ""


def _is_started_at_boot(unit: Properties) -> bool:
    file = unit.get("FragmentPath", "")
    has_lasting_file = bool(file) and "/transient/" not in file and unit.get("SourcePath") != "/etc/fstab"
    return has_lasting_file and any(unit.get(name) for name in ("WantedBy", "RequiredBy", "TriggeredBy"))


def _get_start_time_us(unit: Properties) -> int:
    return api.parse_digits(unit.get("ActiveEnterTimestampMonotonic", "")) or 0


def _list_folders(path: str) -> Iterator[str]:
    """The path itself, and all above it."""
    return map(str, (PurePosixPath(path), *PurePosixPath(path).parents))
