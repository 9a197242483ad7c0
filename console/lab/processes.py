"""Starts the lab's processes in the background, identifies them by pid and start time, and stops them."""

import os
import random
import resource
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Literal

import msgspec

from console.cluster.snapshot import Size
from console.lab import service_status

INHERITED_ENV_VARS = ("HOME", "LD_LIBRARY_PATH", "LOGNAME", "PATH", "SHELL", "TMPDIR", "TZ", "USER")
"""What the processes of a lab inherit: other variables may contain secrets of real clusters."""
LAB_DIR_ENV_VAR = "WATCHKEEPER_LAB_DIR"  # in the environment of every process of a lab, and of what those start
GRACE_PERIOD_S = 1.0  # a mongod that hands over first needs longer, but its data is about to be removed
KILL_TIMEOUT_S = 10.0

ProcessState = Literal["running", "paused", "dead"]


class LabProcess(msgspec.Struct, frozen=True):
    """A process of the lab, identified by pid and start time, because pids are reused."""

    pid: int
    start_ticks: int  # after the boot, from /proc: setting the clock does not move it

    def read_state(self) -> ProcessState:
        """Return whether it still runs, is stopped by a signal, or is gone."""
        stat = service_status.read_process_stat(self.pid)
        if stat is None or stat[0] == "X" or stat[1] != self.start_ticks:
            return "dead"
        return "paused" if stat[0] in "Tt" else "running"

    def is_alive(self) -> bool:
        return service_status.is_alive(self.pid, self.start_ticks)

    def send_signal(self, number: signal.Signals) -> None:
        """Send a signal, unless another process has its pid by now."""
        if self.is_alive():
            with suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def terminate(self) -> None:
        """Ask the process to end, even if it is paused."""
        self.send_signal(signal.SIGTERM)
        self.send_signal(signal.SIGCONT)


def make_python_argv(module: str, *arguments: str) -> list[str]:
    """Return the command line of a child process that is a module of this package."""
    return [sys.executable, "-P", "-m", f"console.lab.{module}", *arguments]


def start(argv: list[str], home: Path, log: str, size: Size | None = None) -> LabProcess:
    """Start a process that outlives this one, within a size, its output going to `<home>/<log>.log`.

    Raises OSError if the program can't be executed.
    """
    source = str(Path(__file__).parents[2])
    search_path = os.pathsep.join(filter(None, [source, os.environ.get("PYTHONPATH")]))
    inherited = {name: os.environ[name] for name in INHERITED_ENV_VARS if name in os.environ}
    with (home / f"{log}.log").open("ab") as output, _limit_cpus(size):
        child = subprocess.Popen(
            argv,
            cwd=home,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
            env={**inherited, LAB_DIR_ENV_VAR: str(home), "PYTHONPATH": search_path, "LC_ALL": "C"},
        )
    if size and size.memory_bytes:
        # RLIMIT_DATA, not RLIMIT_AS: mongod reserves 2.7 GB of address space and dies of a limit on that.
        with suppress(ProcessLookupError):
            resource.prlimit(child.pid, resource.RLIMIT_DATA, (size.memory_bytes, size.memory_bytes))
    process = identify(child.pid)
    # Wait for it, so that a killed node does not stay as a zombie of a long-lived parent such as the console.
    threading.Thread(target=child.wait, daemon=True, name=f"wait-{log}").start()
    return process


@contextmanager
def _limit_cpus(size: Size | None) -> Iterator[None]:
    """Limit this thread to the size's CPUs; a child process that starts meanwhile inherits the limit."""
    before = os.sched_getaffinity(0)
    if size and size.cpus:
        chosen = random.sample(sorted(before), min(int(size.cpus), len(before)))  # not the first for every node
        os.sched_setaffinity(0, chosen)
    try:
        yield
    finally:
        os.sched_setaffinity(0, before)


def identify(pid: int) -> LabProcess:
    """Return the process that has this pid now."""
    stat = service_status.read_process_stat(pid)
    return LabProcess(pid, stat[1] if stat else 0)


def stop_all(started: Iterable[LabProcess], home: Path) -> None:
    """Stop these processes and all others of this lab, and wait until they have ended."""
    targets = {process for process in (*started, *_find_marked(home)) if process.pid != os.getpid()}
    for process in targets:
        process.terminate()
    wait_for_state(targets, "dead", GRACE_PERIOD_S)
    targets.update(_find_marked(home))
    for process in targets:
        process.send_signal(signal.SIGKILL)
    wait_for_state(targets, "dead", KILL_TIMEOUT_S)


def yield_until_timeout(timeout_s: float, interval_s: float = 0.02) -> Iterator[None]:
    """Yield at once, and then after each interval until the timeout has passed."""
    deadline_s = time.monotonic() + timeout_s
    yield
    while time.monotonic() <= deadline_s:
        time.sleep(interval_s)
        yield


def wait_for_state(targets: Collection[LabProcess], state: ProcessState, timeout_s: float) -> bool:
    """Return whether all these processes have reached the state in time."""
    return any(all(process.read_state() == state for process in targets) for _ in yield_until_timeout(timeout_s, 0.005))


def _find_marked(home: Path) -> Iterator[LabProcess]:
    """Yield the other processes whose environment marks them as part of this lab."""
    mark = f"{LAB_DIR_ENV_VAR}={home}".encode()
    for entry in Path("/proc").iterdir():
        if entry.name.isdigit() and int(entry.name) != os.getpid():
            with suppress(OSError):
                if mark in (entry / "environ").read_bytes().split(b"\0"):
                    yield identify(int(entry.name))
