"""Whether a line of /etc/fstab would give the mount that is in use now. The first rule that applies decides:

1. It fails if its device is missing or another one, if it names another type, or if it would make the mount read-only.
2. It is not checked if its device cannot be compared, or may stay encrypted.
3. It is not checked with an option that is neither generic nor in use now: one unknown option fails the mount.

Example: the disk has ext4, but the line was copied from a host with xfs. Rule 1 fails.
"""

import re

from console import api

MISSING_DEVICE = "missing"
UNKNOWN_DEVICE = "unknown"
BIND_PREFIX = "bind:"
FSTAB_FIX = "correct /etc/fstab"
GENERIC_OPTION_PATTERN = re.compile(
    r"defaults|ro|rw|a?sync|dirsync|nofail|_netdev|owner|group|silent|loud|nosymfollow|[xX]-.*|comment=.*|\w*context=.*"
    r"|(no)?(auto|dev|exec|suid|users?|mand|iversion|(dir|rel|strict)?atime|lazytime)"
)
HIDDEN_OPTION_PATTERN = re.compile(
    r"acl|user_xattr|barrier(=1)?|nodiscard|data=ordered|errors=(continue|remount-ro)|commit=\d+"
    r"|umask=\d+|subvol=.+|compress=(zstd|zlib|lzo)|discard"
)
"""Usual options that the kernel lists in another form, or not at all if they are its default."""


class Mount(api.Immutable):
    """A present mount, or a line of /etc/fstab."""

    file_system: str
    device: str
    """Its path, MISSING_DEVICE, UNKNOWN_DEVICE, BIND_PREFIX and a folder, or `-` if it has none."""
    is_required: bool
    """Whether the boot stops without it."""
    options: tuple[str, ...] = ()
    """The mount options. They are known only with the path of a device."""
    may_stay_locked: bool = False
    """Whether it is encrypted, and /etc/crypttab is not seen to open it without a person."""

    @property
    def has_device(self) -> bool:
        return self.device.startswith("/")


def judge_line(point: str, line: Mount, present: Mount | None) -> api.Verification:
    """Check that the line of /etc/fstab would bring back a mount that a service uses."""
    if defect := _find_difference(line, present) or find_mount_error(line, present):
        return api.Verification(False, f"{point} is in /etc/fstab, but {defect}", FSTAB_FIX)
    if doubt := find_doubt(line, present):
        return api.Verification(None, f"{point} is in /etc/fstab, but {doubt}")
    return api.Verification(True, f"{point} is in /etc/fstab")


def find_mount_error(line: Mount, present: Mount | None) -> str | None:
    """Why the mount would fail; None if that is not proved."""
    if line.device == MISSING_DEVICE:
        return "its device does not exist"
    if present and line.has_device and line.device == present.device and not _suits_type(line, present.file_system):
        return f"its line has the type {line.file_system}, and its device has {present.file_system}"
    return None


def find_doubt(line: Mount, present: Mount | None) -> str | None:
    """Why the mount might fail; None if nothing suggests that."""
    if line.device == UNKNOWN_DEVICE:
        return "its device cannot be looked up"
    if line.may_stay_locked:
        return "it is encrypted, and /etc/crypttab has no line that unlocks it with a key"
    if not line.has_device:
        return None
    if present is None or not present.has_device or _has_other_device(line, present):
        return "its device is not seen to be mounted now, so its type and options are untried"
    untried = [option for option in line.options if option not in present.options and not _is_usual(option)]
    return f"its option {untried[0]} is not in use now, and may be invalid" if untried else None


def _find_difference(line: Mount, present: Mount | None) -> str | None:
    if present is None:
        return "is not mounted now: a mount at boot would hide the files that are in use"
    if _has_other_device(line, present):
        return f"with {line.device}, while {present.device} is mounted now"
    if "ro" in line.options and "rw" in present.options:
        return "as read-only, while it is writable now"
    return None


def _has_other_device(line: Mount, present: Mount) -> bool:
    """Whether the line names another device than the mounted one. Each of the devices of a Btrfs mounts it."""
    return line.has_device and present.has_device and line.device != present.device and present.file_system != "btrfs"


def _suits_type(line: Mount, present_type: str) -> bool:
    """Whether the type in a line can mount the present file system.

    The driver of ext4 also mounts its predecessors, and all drivers outside the kernel appear as `fuseblk`.
    """
    types = line.file_system.split(",")
    is_predecessor = "ext4" in types and present_type in ("ext2", "ext3")
    return present_type in (*types, "fuseblk") or "auto" in types or is_predecessor


def _is_usual(option: str) -> bool:
    return bool(GENERIC_OPTION_PATTERN.fullmatch(option) or HIDDEN_OPTION_PATTERN.fullmatch(option))
