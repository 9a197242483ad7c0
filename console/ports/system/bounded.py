"""Reads files up to a limit, because the size of a device or pipe is unknown."""

from pathlib import Path


def head(path: Path, limit_bytes: int) -> bytes:
    """All of a file. Raises OSError, and ValueError with the fix if it is larger."""
    with path.open("rb") as file:
        raw = file.read(limit_bytes + 1)
    if len(raw) > limit_bytes:
        raise ValueError(f"larger than {limit_bytes // 1024} KiB: check that this is the right file, or shorten it")
    return raw
