"""CPU time of starts: `status`, and the console until it shows the Primary, next to a bare Textual application."""

import os
import statistics
import subprocess
import tempfile
from collections.abc import Iterator, Sequence

import psutil

from tests.bench.terminal import Terminal

RUNS = 7
PRIMARY = b"PRIMARY"
"""The console shows this state as soon as it has read which member is Primary."""


def starts(bare: Sequence[str], console: Sequence[str]) -> Iterator[tuple[str, str]]:
    """What is started, and the median of its CPU time."""
    status_s, bare_s, console_s = list[float](), list[float](), list[float]()
    for _ in range(RUNS):  # in turn, so that a noisy minute hits all
        status_s.append(_command([*console, "status"]))
        bare_s.append(_until(bare, b"Watchkeeper"))
        with tempfile.TemporaryDirectory(prefix="wk") as folder:  # no last known state
            console_s.append(_until([*console, "--state-dir", folder], PRIMARY))
    least, ours = statistics.median(bare_s), statistics.median(console_s)
    yield "status", f"{1000 * statistics.median(status_s):.0f} ms of CPU"
    yield "bare Textual app, until painted", f"{1000 * least:.0f} ms of CPU"
    yield "console, until the Primary is shown", f"{1000 * ours:.0f} ms of CPU ({ours / least:.2f} times)"


def _command(argv: Sequence[str]) -> float:
    """CPU time of a command and the programs that it starts."""
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONDONTWRITEBYTECODE"}
    started = subprocess.Popen(argv, stdout=subprocess.DEVNULL, env=environment)
    _, status, used = os.wait4(started.pid, 0)
    started.returncode = os.waitstatus_to_exitcode(status)
    if started.returncode:
        raise subprocess.CalledProcessError(started.returncode, argv)
    return used.ru_utime + used.ru_stime


def _until(argv: Sequence[str], needle: bytes) -> float:
    """CPU time of a console until it shows this text."""
    terminal = Terminal(argv)
    try:
        terminal.until(needle, 120)
        used = psutil.Process(terminal.process.pid).cpu_times()
    finally:
        terminal.close()
    return used.user + used.system + used.children_user + used.children_system
