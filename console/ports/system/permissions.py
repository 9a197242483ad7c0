"""Finds files that other users can change: they decide what is executed."""

import os
import stat
from pathlib import Path


def changeable_by_anyone(path: Path) -> str:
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
