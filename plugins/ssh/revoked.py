"""RevokedHostKeys: host keys that are always rejected, even if they are in known_hosts."""

import subprocess
from collections.abc import Iterable, Sequence
from io import BytesIO, TextIOWrapper
from pathlib import Path

from console.api import copy_safe_environment, read_limited

from .library import asyncssh

BINARY = b"SSHKRL\n\0"
"""The first bytes of a list created by `ssh-keygen -k`."""
DEADLINE_S = 5.0
LIMIT_BYTES = 16 * 2**20


def revoked(lists: Iterable[Path], trusted: Sequence[asyncssh.SSHKey]) -> list[asyncssh.SSHKey]:
    """All keys of a text list, or those of the trusted keys that are in a binary list.

    Raises ValueError for an unreadable list, in which case OpenSSH trusts no host.
    """
    found = list[asyncssh.SSHKey]()
    for path in lists:
        try:
            content = read_limited(path, LIMIT_BYTES)
            if content.startswith(BINARY):
                found += [key for key in trusted if _listed(path, key)]
            else:
                lines = (line.strip() for line in TextIOWrapper(BytesIO(content), "utf-8", "replace"))
                found += [asyncssh.import_public_key(line) for line in lines if line and not line.startswith("#")]
        except (OSError, ValueError, subprocess.SubprocessError) as problem:
            raise ValueError(f"cannot read RevokedHostKeys {path}, so no host key is trusted: {problem}") from None
    return found


def _listed(path: Path, key: asyncssh.SSHKey) -> bool:
    argv = ["ssh-keygen", "-Q", "-f", str(path), "/dev/stdin"]
    done = subprocess.run(
        argv,
        input=key.export_public_key(),
        capture_output=True,
        check=False,
        timeout=DEADLINE_S,
        env=copy_safe_environment(),
    )
    if done.returncode not in (0, 1):
        raise ValueError(done.stderr.decode("utf-8", "replace").strip())
    return done.returncode == 1
