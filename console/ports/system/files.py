"""Guards against files that are too large, or that other users can change."""

import os
import stat
from pathlib import Path


def read_limited(path: Path, limit_bytes: int) -> bytes:
    """The contents of a file. Raises OSError, and ValueError with the fix if it exceeds the limit."""
    with path.open("rb") as file:
        raw = file.read(limit_bytes + 1)
    if len(raw) > limit_bytes:
        raise ValueError(f"larger than {limit_bytes // 1024} KiB: check that this is the right file, or shorten it")
    return raw


def describe_world_writable_risk(path: Path) -> str:
    """Why every user of this machine can change a file, and how to prevent it; empty if they cannot.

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
    return ""
