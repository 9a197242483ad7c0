"""Whether the file systems below some paths would be mounted again at boot. The first rule that applies decides:

1. A line in /etc/fstab brings a mount back, if it passes the rules of fstab.py. The source of a bind mount must come
   back too.
2. So does a mount unit that the boot starts. One that was made from /etc/fstab does not count: its line may be gone.
3. So does whatever mounted it before systemd began: the initial RAM disk, or the host of a container.
4. ZFS and autofs have tables of their own, so their mounts are not checked.
5. Any other mount would be missing.

Example: the data was moved to a new disk with `mount /dev/sdb /var/lib/mongodb`. After a reboot, that folder is empty.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import PurePosixPath

from msgspec.structs import replace

from console import api
from plugins._shared.host.boot_starters import is_started_at_boot, list_starters
from plugins._shared.host.facts import Fact, FactReader
from plugins._shared.host.scripts import load_script
from plugins._shared.host.units import Properties, parse_properties

from .fstab import BIND_PREFIX, FSTAB_FIX, MISSING_DEVICE, Mount, find_doubt, find_mount_error, judge_line

SCRIPT = load_script(__file__, "mounts.sh")
SYSTEM_MOUNT_PATTERN = re.compile(r"/(tmp|(proc|sys|dev|run(?!/media/|/mnt/))(/.*)?)?")
FIRST_UNIT = "systemd-journald.socket"
"""A unit that systemd starts before all its mounts, so an earlier mount was made before systemd began."""


class Mounts(api.Immutable):
    """The present mounts, the lines of /etc/fstab and the mount units, each by its mount point."""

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
        for table, target, *values in map(str.split, lines.splitlines()):
            point = target.replace(r"\040", " ")
            if table == "locked":
                tables["fstab"][point] = replace(tables["fstab"][point], may_stay_locked=True)
            else:
                tables[table][point] = _parse_mount(*values)
        if not tables["mounted"]:
            raise ValueError("no mount is listed")
        units = {unit.get("Where") or unit["Id"]: unit for unit in map(parse_properties, blocks) if unit}
        return Mounts(tables["mounted"], tables["fstab"], units)


async def judge_mounts(host: FactReader, mounts: Mounts, paths: Sequence[str]) -> api.Verification:
    """The worst result of all mount points above these paths. Raises ReadError."""
    used = _find_mount_points(mounts, paths)
    devices = (mounts.fstab[point].device for point in used & mounts.fstab.keys())
    used |= _find_mount_points(
        mounts, [each.removeprefix(BIND_PREFIX) for each in devices if each.startswith(BIND_PREFIX)]
    )
    results = [await _judge_mount(host, mounts, point) for point in sorted(used)]
    for outcome in (False, None, True):
        if equal := [result for result in results if result.is_passed is outcome]:
            return api.Verification(outcome, "; ".join(result.detail for result in equal), equal[0].fix)
    return api.Verification(True, "only the root file system is used")


def judge_boot_devices(mounts: Mounts) -> api.Verification:
    """Check that the boot finds the devices of all lines that it requires.

    The root file system is left out, because the boot loader names its device.
    """
    required = {point: line for point, line in mounts.fstab.items() if line.is_required and point != "/"}
    errors = []
    doubts = []
    for point, line in required.items():
        if error := find_mount_error(line, mounts.present.get(point)):
            errors.append(f"the boot would stop at {point} in /etc/fstab, because {error}")
        elif doubt := find_doubt(line, mounts.present.get(point)):
            doubts.append(f"the boot requires {point} in /etc/fstab, but {doubt}")
    if errors:
        return api.Verification(False, "; ".join(errors), f"{FSTAB_FIX}, or add the option nofail")
    if doubts:
        return api.Verification(None, "; ".join(doubts))
    return api.Verification(True, "/etc/fstab names no missing device")


def _parse_mount(file_system: str, device: str, start: str, options: str = "") -> Mount:
    return Mount(file_system, device, start == "required", tuple(filter(None, options.split(","))))


def _find_mount_points(mounts: Mounts, paths: Sequence[str]) -> set[str]:
    """Return the mount points above these paths.

    Those of the system are left out, and so are optional lines that neither have a mount now nor would get one.
    """
    lines = (point for point, line in mounts.fstab.items() if line.is_required or line.device != MISSING_DEVICE)
    points = {folder for path in paths for folder in _list_folders(path)} & {*mounts.present, *lines}
    return {point for point in points if not SYSTEM_MOUNT_PATTERN.fullmatch(point)}


async def _judge_mount(host: FactReader, mounts: Mounts, point: str) -> api.Verification:
    if point in mounts.fstab:
        return judge_line(point, mounts.fstab[point], mounts.present.get(point))
    unit = mounts.units.get(point, {})
    is_started = _has_lasting_file(unit) and await is_started_at_boot(host, list_starters(unit))
    if is_started:
        return api.Verification(True, f"{point} is mounted by {unit['Id']}")
    if is_started is None:
        return api.Verification(None, f"{point} is mounted by {unit['Id']}, which the boot may not start")
    if unit and _get_start_time_us(unit) < _get_start_time_us(mounts.units.get(FIRST_UNIT, {})):
        return api.Verification(True, f"{point} is mounted before systemd starts")
    above = {mounts.present[folder].file_system for folder in _list_folders(point) if folder in mounts.present}
    if mounts.present[point].file_system == "zfs" or "autofs" in above:
        return api.Verification(None, f"{point} is mounted by ZFS or autofs, whose settings are not read")
    return api.Verification(False, f"{point} is not mounted by /etc/fstab", "add it to /etc/fstab")


def _has_lasting_file(unit: Properties) -> bool:
    file = unit.get("FragmentPath", "")
    return bool(file) and "/transient/" not in file and unit.get("SourcePath") != "/etc/fstab"


def _get_start_time_us(unit: Properties) -> int:
    return api.parse_digits(unit.get("ActiveEnterTimestampMonotonic", "")) or 0


def _list_folders(path: str) -> Iterator[str]:
    """The path itself, and all above it."""
    return map(str, (PurePosixPath(path), *PurePosixPath(path).parents))
