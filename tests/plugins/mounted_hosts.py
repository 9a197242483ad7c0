"""Two hosts whose /mnt is a folder of the test, in mount namespaces, so that printed lines run unchanged."""

import os
import subprocess
from collections.abc import Sequence
from pathlib import Path

from console import api
from console.change.actions.nodes.instructions import format_copy
from tests.memory.nodes import MemoryShell

NOBODY = 65534
AS_NOBODY = ("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups")
ENTER_HOST = ("unshare", "--mount", "sh", "-c", 'mount --bind "$0" /mnt && cd /mnt && exec "$@"')
SSH_FUNCTION = """ssh() {
    [ "$1" != -t ] || shift
    unshare --mount sh -c 'sudo() { "$@"; }; mount --bind "$0" /mnt && cd /mnt && eval "$1"' "$HOSTS/$1" "$2"
}"""


class MountedHost(MemoryShell):
    """The console reads it as a user without rights."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        folder.mkdir()

    def write(self, name: str, text: str) -> Path:
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> api.Completed:
        return self.run_as_root(*AS_NOBODY, *argv)

    def run_as_root(self, *argv: str) -> api.Completed:
        done = subprocess.run([*ENTER_HOST, self.folder, *argv], capture_output=True, text=True, check=False)
        return api.Completed(status=done.returncode, stdout=done.stdout, stderr=done.stderr)


class MountedHosts:
    """pw2 stays, and pw4 is new."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.pw2 = MountedHost(folder / "pw2")
        self.pw4 = MountedHost(folder / "pw4")

    def copy(self, *paths: str) -> str:
        """Enter the lines that copy them. Returns the error; empty if they have succeeded."""
        script = "  \n".join([SSH_FUNCTION, *format_copy("pw2", "pw4", paths)])  # as a screen pads them
        environment = {**os.environ, "HOSTS": str(self._folder)}
        done = subprocess.run(["sh", "-c", script], env=environment, capture_output=True, text=True, check=False)
        return f"{done.returncode}: {done.stderr}" if done.returncode else ""
