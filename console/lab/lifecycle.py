"""Starts a lab, and stops it and deletes its files."""

import shutil
import signal
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from types import FrameType

from console.lab import processes, programs
from console.lab import status as lab_status
from console.lab.error import LabError
from console.lab.layout import choose, directory
from console.lab.record import FILE, Record, load, locked
from console.lab.start import Say, start
from console.lab.status import LabStatus


def up(name: str, state_dir: Path, say: Say, traffic: bool = True, owned: bool = False) -> LabStatus:
    """Start a lab and wait until it is healthy; does nothing if it is already running.

    An `owned` lab stops when this process ends, even if it is killed.

    Raises:
        LabError: it could not be started; its processes and files were removed.
    """
    home = directory(name, state_dir)
    with _interruptible():
        binaries = programs.mongod(say), programs.haproxy(say)
    state_dir.mkdir(mode=0o700, parents=True, exist_ok=True)  # private, because it also contains the journal
    home.parent.mkdir(mode=0o700, exist_ok=True)
    home.mkdir(mode=0o700, exist_ok=True)
    with locked(home):
        with suppress(LabError):
            record = load(name, state_dir)
            if record.ready and processes.life(record.processes["hosts"]) == "running":
                say(f"lab {name} is already running")
                return lab_status.of(record)
        with _interruptible():
            try:
                _remove(home, keep=True)
                record = Record(choose(name, home), *binaries)
                start(record, say=say, traffic=traffic, owned=owned)
                return lab_status.of(record)
            except BaseException:
                _remove(home)
                raise


def down(name: str, state_dir: Path) -> bool:
    """Stop a lab and delete its files; return whether there was one.

    Raises:
        LabError: another command is using it.
    """
    home = directory(name, state_dir)
    if not home.exists():
        return False
    with locked(home):
        _remove(home)
    return True


def _remove(home: Path, keep: bool = False) -> None:
    """Stop the lab's processes and delete its files; `keep` leaves the empty directory."""
    record = None
    with suppress(LabError):
        record = load(home.name, home.parent.parent)
    processes.end_all(record.processes.values() if record else (), home)
    if record and record.layout.sockets != str(home):
        shutil.rmtree(record.layout.sockets, ignore_errors=True)
    # The record last, so that an interrupted removal can be repeated.
    for entry in sorted(home.iterdir(), key=lambda entry: entry.name == FILE):
        if entry.is_dir():
            shutil.rmtree(entry)
        else:
            entry.unlink()
    if not keep:
        home.rmdir()
        with suppress(OSError):
            home.parent.rmdir()


@contextmanager
def _interruptible() -> Iterator[None]:
    """Turn the first SIGINT, SIGTERM or SIGHUP into an exception; ignore others during the clean-up."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return

    stopping = False

    def stop(number: int, _frame: FrameType | None) -> None:
        nonlocal stopping
        if not stopping:
            stopping = True
            raise KeyboardInterrupt if number == signal.SIGINT else SystemExit(128 + number)

    numbers = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    before = {number: signal.signal(number, stop) for number in numbers}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
