"""Local files: reading with a limit, atomic writing, and whether other users can change them."""

import grp
import os
import re
import shutil
import stat
import tempfile
from contextlib import suppress
from pathlib import Path
from urllib.parse import quote


def expand_home(path: str | Path) -> Path:
    """Replace `~` or `~USER`. An unknown user stays, as in a shell."""
    return Path(os.path.expanduser(path))  # noqa: PTH111 - `Path.expanduser` raises RuntimeError for it


def to_file_name(name: str) -> str:
    """Return a name as a file name, with `_` for each special character.

    Letters are in UTF-8 on disk, because the locale may lack them.
    """
    return os.fsdecode(re.sub(r"[^\w-]", "_", name).encode())


def is_missing(path: Path) -> bool:
    """Whether nothing exists at this path.

    A path in a directory that this user cannot read is not missing, although `Path.exists` returns False for it.
    """
    try:
        path.stat()
    except (OSError, ValueError) as error:
        return not isinstance(error, PermissionError)
    return False


def read_limited(path: Path, limit_bytes: int) -> bytes:
    """The contents of a file. Raises OSError, and ValueError with the fix if it exceeds the limit."""
    with path.open("rb") as file:
        raw = file.read(limit_bytes + 1)
    if len(raw) > limit_bytes:
        raise ValueError(f"larger than {limit_bytes // 1024} KiB: check that this is the right file, or shorten it")
    return raw


def write_atomically(path: Path, content: str | bytes, *, keep_permissions: bool = False, sync: bool = True) -> None:
    """Create or replace a file that only its owner can read. Raises OSError, and then the file is unchanged.

    With `keep_permissions`, it gets the group, mode and access control lists of the existing file instead.
    Without `sync`, the content may be lost in a power failure.
    """
    descriptor, name = tempfile.mkstemp(prefix=f".{path.name}.", dir=path.parent)
    temporary = Path(name)
    try:
        with os.fdopen(descriptor, "wb") as file:
            os.fchmod(descriptor, 0o600)  # whatever the umask is
            if keep_permissions:
                _copy_ownership(path.stat(), descriptor)
                shutil.copystat(path, temporary)
            file.write(content.encode() if isinstance(content, str) else content)
            file.flush()
            if sync:
                os.fsync(descriptor)
        temporary.replace(path)
    finally:
        temporary.unlink(missing_ok=True)


def find_unwritable_reason(path: Path) -> str | None:
    """Why this user cannot replace the file and keep its permissions; None if they can."""
    file = path.resolve()
    if not os.access(file, os.W_OK) or not file.is_file():
        return "you may not write to it"
    if _is_mount_point(file):
        return "it is mounted as a single file (mount its directory instead)"
    if not os.access(file.parent, os.W_OK):
        return "you may not write to its directory"
    if os.geteuid() == 0:
        return None
    status = file.stat()
    folder = file.parent.stat()
    if folder.st_mode & stat.S_ISVTX and os.geteuid() not in (status.st_uid, folder.st_uid):
        return "only its owner may replace it in this directory"
    inherits_group = folder.st_mode & stat.S_ISGID and folder.st_gid == status.st_gid
    if _has_group_rights(status) and not inherits_group and status.st_gid not in (os.getegid(), *os.getgroups()):
        return f"you are not in its group {_find_group_name(status.st_gid)} (change that with `chgrp`)"
    return None


def _copy_ownership(status: os.stat_result, descriptor: int) -> None:
    """Give the open file the group of the old file, and also its owner if this process is root.

    Only the members of a group may give a file to it. Another group will do if that changes nobody's rights.
    """
    try:
        os.fchown(descriptor, status.st_uid if os.geteuid() == 0 else -1, status.st_gid)
    except PermissionError:
        if _has_group_rights(status) or status.st_uid != os.geteuid():
            raise


def _has_group_rights(status: os.stat_result) -> bool:
    """Whether the rights of the group differ from those of other users."""
    return (status.st_mode & stat.S_IRWXG) >> 3 != status.st_mode & stat.S_IRWXO


def _find_group_name(group_id: int) -> str:
    with suppress(KeyError):
        return grp.getgrgid(group_id).gr_name
    return str(group_id)


def _is_mount_point(file: Path) -> bool:
    """Whether the file itself is mounted. `Path.is_mount` misses a mount within one file system."""
    escaped = re.sub(rb"[ \t\n\\]", lambda match: b"\\%03o" % ord(match[0]), bytes(file))
    with suppress(OSError):
        return any(line.split()[4] == escaped for line in Path("/proc/self/mountinfo").read_bytes().splitlines())
    return False


def describe_world_writable_risk(path: Path) -> str | None:
    """Why every user of this machine can change a file, and how to prevent it; None if they cannot.

    Raises OSError.
    """
    file = path.resolve()
    if file.stat().st_mode & stat.S_IWOTH:
        return f"every user of this machine can change it. Run `chmod o-w {file}`"
    for folder in (*path.absolute().parents, *file.parents):
        mode = folder.stat().st_mode
        replaceable = mode & stat.S_IWOTH and not mode & stat.S_ISVTX  # as in /tmp, where only owners replace files
        if replaceable and os.access(folder, os.W_OK):  # not on a read-only filesystem
            return f"every user of this machine can replace it. Run `chmod o-w {folder}`"
    return None


def format_file_uri(path: Path) -> str:
    """Return the `file://` URI of a path. `Path.as_uri` does the same, but loads an HTTP client."""
    return f"file://{quote(bytes(path.absolute()))}"
