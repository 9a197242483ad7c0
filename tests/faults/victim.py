"""Runs `watchkeeper run` in its own process, to be raced and killed."""

import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from console.change.values.events import EventKind

BUSY = "Could not acquire the lease"
"""What is said on a machine so busy that the set did not acknowledge in time: it is no result of a test."""


def without_hosts(cluster_file: Path, folder: Path) -> Path:
    """The same cluster file without [shell], which these tests do not need: consoles start faster."""
    tables = re.split(r"(?m)^(?=\[)", cluster_file.read_text())
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    lean = folder / "cluster.toml"
    of_hosts = ("[shell]", "[application]", "[nodes.service]", "[nodes.size]")
    lean.write_text("".join(table for table in tables if not table.startswith(of_hosts)))
    return lean


class Victim:
    """One invocation with its own state directory."""

    def __init__(self, cluster_file: Path, state_dir: Path, words: Sequence[str], reason: str = "a test") -> None:
        self.began_s = time.monotonic()
        self._first = ""
        self.process = subprocess.Popen(
            [
                sys.executable,
                "-m",
                "console",
                "run",
                *words,
                "--reason",
                reason,
                "--json",
                "--cluster",
                str(cluster_file),
            ],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            env={**os.environ, "WATCHKEEPER_STATE_DIR": str(state_dir)},
        )

    def first_word_s(self) -> float:
        """Wait for its first event; seconds since its start."""
        assert self.process.stdout
        self._first = self.process.stdout.readline()
        return time.monotonic() - self.began_s

    @property
    def refused(self) -> bool:
        """Its first event was a refusal, or it ended without one."""
        return not self._first or json.loads(self._first)["kind"] == EventKind.REFUSED

    def kill(self) -> None:
        """Kill it with SIGKILL."""
        self.process.kill()
        self.process.communicate()

    def events(self) -> list[dict[str, Any]]:
        """Wait for its end; returns all its output."""
        out, err = self.process.communicate(timeout=120)
        assert "Traceback" not in err, err
        return [json.loads(line) for line in (self._first + out).splitlines()]
