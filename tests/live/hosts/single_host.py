"""One booted host without a network, for tests that need systemd but no cluster."""

import os
import time
import uuid
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from console.api import Completed
from plugins._shared.host.local import LocalShell
from tests.live.hosts import base, machine

BOOT_TIMEOUT_S = 120.0


class SingleHost(LocalShell):
    """As a shell, it runs commands as the user `ops`, who has no sudo rules."""

    def __init__(self, process: machine.Process, group_name: str) -> None:
        self._process = process
        self.group_name = group_name

    def make_entry_command(self) -> list[str]:
        return machine.make_entry_command(self._process)

    def run_as_root(self, script: str) -> str:
        result = machine.run(self._process, ["sh", "-ec", script], patience_s=BOOT_TIMEOUT_S)
        assert result.returncode == 0, result.stderr
        return result.stdout

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
        user = ["setpriv", "--reuid=ops", "--regid=ops", "--init-groups", "--reset-env"]
        command = [*self.make_entry_command(), *user, *argv]
        return await super().run(command, timeout_s=timeout_s, stdin=stdin)

    def on(self, host: str) -> SingleHost:
        return self

    async def close(self) -> None:
        """It keeps no connection."""


@contextmanager
def boot_single_host(folder: Path) -> Iterator[SingleHost]:
    init = machine.INIT_SCRIPT.replace("cpuacct;", "cpuacct pids;")
    for name, text in {machine.INIT: init, "/etc/machine-id": f"{uuid.uuid4().hex}\n"}.items():
        path = folder / "upper" / name.lstrip("/")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)
    tag = f"single{os.getpid()}"
    process = machine.prepare(base.ready(print), folder, "host", tag)
    try:
        machine.boot(folder)
        deadline = time.monotonic() + BOOT_TIMEOUT_S
        while not _has_booted(process):
            assert time.monotonic() < deadline, (folder / "console.log").read_text()
            time.sleep(0.5)
        yield SingleHost(process, f"{tag}-host")
    finally:
        machine.power_off(process)
        machine.leave_groups(f"{tag}-host")


def _has_booted(process: machine.Process) -> bool:
    if machine.leader(process) is None:
        return False
    return machine.run(process, ["systemctl", "is-system-running"]).stdout.strip() in ("running", "degraded")
