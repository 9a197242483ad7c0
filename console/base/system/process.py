"""Whether the process that wrote a record, or that holds the lock file of this machine, still runs."""

import hashlib
import json
import os
import platform
from collections.abc import Mapping
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any

lazy import psutil

RECORD_ORIGIN_KEY = "origin"
"""The key of a record that a takeover has copied; its value says who wrote it first, when, and with which hash."""
START_TICKS_INDEX = 19
"""`starttime` of proc_pid_stat(5), counted from the field after the name."""
START_TIME_TOLERANCE_S = 1.5
"""Tolerance for the start time of a process: the kernel reports its own start in whole seconds."""


@cache
def identify_process() -> Mapping[str, Any]:
    """Identity of this process, unique even if its process id is reused."""
    return {
        "host.name": platform.node(),
        "process.pid": os.getpid(),
        "process.start": _read_start_s(os.getpid()),
        "boot_id": read_boot_id(),
    }


def is_writer_alive(body: Mapping[str, Any]) -> bool:
    """Whether the process that wrote this record still runs."""
    if RECORD_ORIGIN_KEY in body or body.get("host.name") != platform.node() or body.get("boot_id") != read_boot_id():
        return False
    try:
        pid = int(body["process.pid"])
        same = abs(_read_start_s(pid) - float(body["process.start"])) < START_TIME_TOLERANCE_S
        return same and psutil.Process(pid).status() != psutil.STATUS_ZOMBIE
    except psutil.Error, KeyError, TypeError, ValueError:
        return False


def has_writer_exited(body: Mapping[str, Any]) -> bool:
    """Whether the process that wrote this record ran on this machine, and has ended."""
    return body.get("host.name") == platform.node() and not is_writer_alive(body)


def read_boot_id() -> str:
    """Identity of this boot: process ids from before it are meaningless."""
    with suppress(OSError):
        return Path("/proc/sys/kernel/random/boot_id").read_text("ascii").strip()
    return str(psutil.boot_time())


def _read_start_s(pid: int) -> float:
    """Start of a process in seconds since boot, independent of changes to the wall clock."""
    with suppress(OSError):  # on Linux, a console then need not load psutil
        fields_after_name = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
        return round(int(fields_after_name[START_TICKS_INDEX]) / os.sysconf("SC_CLK_TCK"), 3)
    return round(float(psutil.Process(pid).create_time() - psutil.boot_time()), 3)


def list_crashed_runs(folder: Path, cluster: str) -> tuple[str, ...]:
    """Return the runs of this machine that died with the lock, or could not release their lease.

    The lock file is read without locking it.
    """
    content = _peek_at_lock_file(folder, cluster)
    process = content.get("process")
    if not isinstance(process, dict):  # written by an earlier version
        return ()
    return tuple(run for run in content.get("runs", ()) if run != content.get("run") or has_writer_exited(process))


def describe_lock_holder(folder: Path, cluster: str) -> str | None:
    """Describe the change that holds the lock on this machine, or return None if none does.

    The file is only read, because taking the lock as a test could make a real run be refused.
    """
    content = _peek_at_lock_file(folder, cluster)
    process = content.get("process")
    is_held = content.get("run") and isinstance(process, dict) and is_writer_alive(process)
    return f"{content.get('says', 'unknown')} on this machine" if is_held else None


def _peek_at_lock_file(folder: Path, cluster: str) -> dict[str, Any]:
    """Return the content of the lock file without locking it, or nothing if it cannot be read."""
    try:
        handle = os.open(locate_lock_file(folder, cluster), os.O_RDONLY | os.O_NOFOLLOW | os.O_CLOEXEC)
    except OSError:
        return {}
    content = read_lock_file(handle)
    os.close(handle)
    return content


def locate_lock_file(folder: Path, cluster: str) -> Path:
    return folder / f"turn-{hashlib.sha256(cluster.encode()).hexdigest()[:12]}.lock"


def read_lock_file(handle: int) -> dict[str, Any]:
    with suppress(OSError, ValueError, RecursionError):
        content = json.loads(os.pread(handle, 65536, 0))
        return content if isinstance(content, dict) else {}
    return {}
