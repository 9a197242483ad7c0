"""Asks a real sudo what it allows with only the given rules, in a mount namespace with an /etc/sudoers of its own."""

import os
import shlex
import shutil
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

import pytest

from console.api import Completed
from plugins._shared.host.local import LocalShell

WITH_ROOTS = f"{os.environ['PATH']}:/usr/sbin:/sbin"
VISUDO = shutil.which("visudo", path=WITH_ROOTS)
needs_visudo = pytest.mark.skipif(VISUDO is None, reason="visudo is not installed (package sudo)")
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


def check(folder: Path, lines: str) -> Path:
    """The file with these lines; `visudo -c` accepts it."""
    path = folder / "sudoers"
    path.unlink(missing_ok=True)
    path.write_text(f"{lines}\n")
    path.chmod(0o440)
    assert VISUDO
    done = subprocess.run([VISUDO, "-c", "-f", str(path)], capture_output=True, text=True, check=False)
    assert done.returncode == 0, lines + done.stderr
    return path


def refused(sudoers: Path, user: str, commands: Sequence[Sequence[str]]) -> list[str]:
    """The commands that these rules do not allow; nothing is run."""
    asked = [shlex.join(["sudo", "-n", "-l", "-U", user, *argv]) for argv in commands]
    script = "".join(f"{line} >/dev/null 2>&1; echo $?\n" for line in asked)
    bound = f"mount --bind {shlex.quote(str(sudoers))} /etc/sudoers || exit 9\n{script}"
    done = subprocess.run(["unshare", "--mount", "sh", "-c", bound], capture_output=True, text=True, check=False)
    if done.returncode == 9 or "unshare: " in done.stderr:
        pytest.skip(f"a mount namespace needs root: {done.stderr.strip()}")
    codes = done.stdout.split()
    assert len(codes) == len(commands), done
    return [shlex.join(argv) for argv, code in zip(commands, codes, strict=True) if code != "0"]


class UserShell(LocalShell):
    """This machine for the user `nobody`, whose real sudo has only the rules that a test installs.

    `mounts` has replacements by the path that they replace.
    """

    def __init__(
        self, folder: Path, mounts: Mapping[str, Path] | None = None, *, hides_processes: bool = False
    ) -> None:
        self._hides_processes = hides_processes
        self._folder = folder
        (folder / "backups").mkdir(exist_ok=True)
        self._mounts = {"/etc/sudoers": folder / "sudoers", "/var/backups": folder / "backups", **(mounts or {})}
        self.log_path = folder / "sudo.log"
        self.install("")
        probe = ["unshare", "--mount", "mount", "--bind", folder / "sudoers", "/etc/sudoers"]
        if subprocess.run(probe, capture_output=True, check=False).returncode:
            pytest.skip("needs the permission to mount")

    def install(self, lines: str) -> None:
        check(self._folder, f"Defaults logfile={self.log_path}, loglinelen=0, !syslog, !fqdn\n{lines}")

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
        mounts = [shlex.join(["mount", "--bind", str(source), target]) for target, source in self._mounts.items()]
        if self._hides_processes:
            mounts.append("mount -t proc -o hidepid=2 proc /proc")
        become = 'exec setsid --wait setpriv --reuid nobody --regid 65534 --clear-groups "$@"'
        script = " && ".join(["cd /", *mounts, become])
        entry = ["unshare", "--mount", "sh", "-c", script, "sh", "env", "PATH=/usr/local/sbin:/usr/bin:/bin"]
        return await super().run([*entry, *argv], timeout_s=timeout_s, stdin=stdin)

    def on(self, host: str) -> UserShell:
        return self

    async def close(self) -> None:
        """Nothing to close."""
