"""RevokedHostKeys: host keys that are always rejected, even if they are in known_hosts."""

import subprocess
from collections.abc import Iterable, Sequence
from io import BytesIO, TextIOWrapper
from pathlib import Path

from console.api import copy_safe_environment, read_limited

from .library import asyncssh

REVOCATION_LIST_MAGIC_BYTES = b"SSHKRL\n\0"
"""The first bytes of a list created by `ssh-keygen -k`."""
COMMAND_TIMEOUT_S = 5.0
MAX_FILE_BYTES = 16 * 2**20


def read_revoked_keys(paths: Iterable[Path], trusted: Sequence[asyncssh.SSHKey]) -> list[asyncssh.SSHKey]:
    """All keys of a text list, or those of the trusted keys that are in a binary list.

    Raises ValueError for an unreadable list, in which case OpenSSH trusts no host.
    """
    keys = list[asyncssh.SSHKey]()
    for path in paths:
        try:
            content = read_limited(path, MAX_FILE_BYTES)
            if content.startswith(REVOCATION_LIST_MAGIC_BYTES):
                keys += [key for key in trusted if _is_revoked(path, key)]
            else:
                lines = (line.strip() for line in TextIOWrapper(BytesIO(content), "utf-8", "replace"))
                keys += [asyncssh.import_public_key(line) for line in lines if line and not line.startswith("#")]
        except (OSError, ValueError, subprocess.SubprocessError) as problem:
            raise ValueError(f"cannot read RevokedHostKeys {path}, so no host key is trusted: {problem}") from None
    return keys


def _is_revoked(path: Path, key: asyncssh.SSHKey) -> bool:
    argv = ["ssh-keygen", "-Q", "-f", str(path), "/dev/stdin"]
    result = subprocess.run(
        argv,
        input=key.export_public_key(),
        capture_output=True,
        check=False,
        timeout=COMMAND_TIMEOUT_S,
        env=copy_safe_environment(),
    )
    if result.returncode not in (0, 1):
        raise ValueError(result.stderr.decode("utf-8", "replace").strip())
    return result.returncode == 1
