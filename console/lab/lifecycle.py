"""Starts a lab, and stops it and deletes its files."""

import os
import shutil
import signal
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from types import FrameType

from console.lab import processes, programs
from console.lab.error import LabError
from console.lab.layout import choose_layout, get_lab_dir
from console.lab.programs import ProgressCallback
from console.lab.record import RECORD_FILE, LabRecord, load_record, load_record_in, lock_lab
from console.lab.start import start_lab
from console.lab.status import LabStatus, read_status


def up(
    name: str,
    state_dir: Path,
    report: ProgressCallback,
    traffic: bool = True,
    owned: bool = False,
    *,
    is_demo: bool = False,
) -> LabStatus:
    """Start a lab and wait until it is healthy; does nothing if it is already running.

    An `owned` lab stops when this process ends, even if it is killed. In the lab of a demo, the load balancers
    have state files.

    Raises LabError if it could not be started; its processes and files were removed.
    """
    home = get_lab_dir(name, state_dir)
    with _raise_on_signal():
        binaries = programs.find_mongod(report), programs.find_haproxy(report)
    state_dir.mkdir(mode=0o700, parents=True, exist_ok=True)  # private, because it also contains the journal
    home.parent.mkdir(mode=0o700, exist_ok=True)
    home.mkdir(mode=0o700, exist_ok=True)
    with lock_lab(home):
        with suppress(LabError):
            record = load_record(name, state_dir)
            if record.ready and record.processes["hosts"].read_state() == "running":
                report(f"lab {name} is already running")
                return read_status(record)
        with _raise_on_signal():
            try:
                _remove(home, keep=True)
                record = LabRecord(choose_layout(name, home), *binaries, owner_pid=os.getpid() if owned else None)
                start_lab(record, report=report, traffic=traffic, is_demo=is_demo)
                return read_status(record)
            except BaseException:
                _remove(home)
                raise


def down(name: str, state_dir: Path) -> bool:
    """Stop a lab and delete its files; return whether there was one. Raises LabError if another command is using it."""
    home = get_lab_dir(name, state_dir)
    if not home.exists():
        return False
    with lock_lab(home):
        _remove(home)
    return True


def _remove(home: Path, keep: bool = False) -> None:
    """Stop the lab's processes and delete its files; `keep` leaves the empty directory."""
    record = None
    with suppress(LabError):
        record = load_record_in(home)
    processes.stop_all(record.processes.values() if record else (), home)
    if record and record.layout.socket_dir != str(home):
        shutil.rmtree(record.layout.socket_dir, ignore_errors=True)
    # The record last, so that an interrupted removal can be repeated.
    for entry in sorted(home.iterdir(), key=lambda entry: entry.name == RECORD_FILE):
        if entry.is_dir():
            shutil.rmtree(entry)
        else:
            entry.unlink()
    if not keep:
        home.rmdir()
        with suppress(OSError):
            home.parent.rmdir()


@contextmanager
def _raise_on_signal() -> Iterator[None]:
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
    old_handlers = {number: signal.signal(number, stop) for number in numbers}
    try:
        yield
    finally:
        for number, handler in old_handlers.items():
            signal.signal(number, handler)
