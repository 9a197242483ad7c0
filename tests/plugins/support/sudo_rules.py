"""Asks a real sudo what it allows with only the given rules, in a mount namespace with an /etc/sudoers of its own."""

import os
import shlex
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

import pytest

WITH_ROOTS = f"{os.environ['PATH']}:/usr/sbin:/sbin"
VISUDO = shutil.which("visudo", path=WITH_ROOTS)
needs_visudo = pytest.mark.skipif(VISUDO is None, reason="visudo is not installed (package sudo)")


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
