"""Commands in a process of their own, on the lab."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

from console import lab as labs
from tests.conftest import RunningLab


class Shell:
    """Runs watchkeeper with its own state directory."""

    def __init__(self, lab: RunningLab, state_dir: Path) -> None:
        self.lab = lab
        self.environment = {**os.environ, "WATCHKEEPER_STATE_DIR": str(state_dir)}
        self.cluster = lab.status.cluster_file

    def start(self, *words: str) -> subprocess.Popen[str]:
        return subprocess.Popen(
            [sys.executable, "-X", "faulthandler", "-m", "console", *words, "--cluster", self.cluster],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            env=self.environment,
        )

    def __call__(self, *words: str) -> tuple[int, str, str]:
        process = self.start(*words)
        try:
            out, err = process.communicate(timeout=90)
        except subprocess.TimeoutExpired as timeout:
            process.send_signal(signal.SIGABRT)  # it prints the stacks of its threads, and ends
            timeout.add_note("".join(process.communicate(timeout=10)))
            raise
        assert "Traceback" not in err
        return process.returncode, out, err

    def status(self) -> dict[str, Any]:
        code, out, err = self("status", "--json")
        assert code == 0, err
        document: dict[str, Any] = json.loads(out)
        return document

    def admins(self, server: str) -> set[str]:
        [found] = [s for s in self.status()["app_servers"] if s["name"] == server]
        return {pool["admin"] for pool in found["pools"]}

    def failed_requests(self) -> int:
        report: dict[str, Any] = labs.read_traffic_report(self.lab.name, self.lab.state_dir)
        return int(report["failed"])


def events(out: str) -> list[dict[str, Any]]:
    return [json.loads(line) for line in out.splitlines()]
