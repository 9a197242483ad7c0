"""Watchkeeper as its users see it: an open console and single commands, each in a process of its own."""

import json
import os
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Self

from tests.outages.machine import wait_for

REPOSITORY = Path(__file__).parents[2]
COMMAND_DEADLINE_S = 180.0
SETUP_FINDINGS = ("no-access-control", "version-end-of-life", "requires-")
"""Codes and prefixes of findings that are true of the test clusters without any fault."""


@dataclass(frozen=True)
class Finding:
    code: str
    subject: str
    message: str = field(default="", compare=False)
    is_consequence: bool = False
    next_step: str = field(default="", compare=False)

    def __str__(self) -> str:
        return f"{self.code} {self.subject}"


@dataclass(frozen=True)
class Reading:
    """What Watchkeeper shows from this moment of the monotonic clock on."""

    at_s: float
    verdict: str
    answers: dict[str, str] = field(default_factory=dict)
    findings: tuple[Finding, ...] = ()
    resting: bool = False
    request_state: str = ""
    """The answer for requests, with waiting and recovering as states of their own."""
    failed_requests: int = 0
    """The count that is shown beside this answer."""

    @classmethod
    def parse(cls, document: dict[str, Any]) -> Self:
        findings = (
            Finding(entry["code"], entry["subject"], entry["says"], bool(entry["cause"]), entry["next"]["says"])
            for entry in document["findings"]
        )
        requests = document["service"]["requests"]
        return cls(
            time.monotonic(),
            document["verdict"],
            {name: document["service"][name]["result"] for name in ("requests", "writes")},
            tuple(finding for finding in findings if not finding.code.startswith(SETUP_FINDINGS)),
            document.get("resting", False),
            requests["state"],
            requests["outcomes"]["failed"] if requests["outcomes"] else 0,
        )

    def __str__(self) -> str:
        answers = (f"{name} {result}" for name, result in self.answers.items())
        return ", ".join((self.verdict, *answers, str(self.findings[0]) if self.findings else "no finding"))


@contextmanager
def open_console(cluster_file: Path) -> Iterator[list[Reading]]:
    """After its first verdict, yield the growing list of all that a console with the default intervals shows."""
    readings = [Reading(time.monotonic(), "READING")]

    def collect() -> None:
        for line in process.stdout:
            readings.append(Reading.parse(json.loads(line)))

    with _start(cluster_file, "tests.outages.follower", cluster_file, cluster_file.parent / "state") as process:
        collector = threading.Thread(target=collect)
        collector.start()
        try:
            wait_for(lambda: readings[-1].verdict != "READING" or not collector.is_alive())
            assert readings[-1].verdict != "READING", "the console did not read the cluster"
            yield readings
            assert collector.is_alive(), "the console ended by itself"
        finally:
            process.kill()
            collector.join()


@contextmanager
def start_command(cluster_file: Path, *arguments: str) -> Iterator[subprocess.Popen[str]]:
    with _start(cluster_file, "console", *arguments, "--json", "--cluster", cluster_file) as process:
        yield process


def run_command(cluster_file: Path, *arguments: str) -> tuple[int, dict[str, Any]]:
    """Return the exit code and the JSON document of a command."""
    with start_command(cluster_file, *arguments) as process:
        output, _ = process.communicate(timeout=COMMAND_DEADLINE_S)
    assert output, f"`{' '.join(arguments)}` printed nothing and exited with {process.returncode}"
    return process.returncode, json.loads(output)


def read_timeline(cluster_file: Path) -> list[dict[str, Any]]:
    with start_command(cluster_file, "timeline") as process:
        output, _ = process.communicate(timeout=COMMAND_DEADLINE_S)
    assert process.returncode == 0, f"`timeline` exited with {process.returncode}"
    return [json.loads(line) for line in output.splitlines()]


@contextmanager
def _start(cluster_file: Path, module: str, *arguments: str | Path) -> Iterator[subprocess.Popen[str]]:
    folder = cluster_file.parent
    environment = {**os.environ, "XDG_CONFIG_HOME": str(folder), "WATCHKEEPER_STATE_DIR": str(folder / "state")}
    command = [sys.executable, "-m", module, *arguments]
    with subprocess.Popen(
        command, cwd=REPOSITORY, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True
    ) as process:
        try:
            yield process
        finally:
            process.kill()
