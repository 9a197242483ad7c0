"""One change at a time for all consoles with the same state directory: a lock that ends with its process.

The locked file names the run that holds the lock with its process, and dead runs: their process died while holding
it, or they have ended and could not release their lease.
"""

import fcntl
import json
import os
from contextlib import suppress
from pathlib import Path

import msgspec

from console.base.system.process import identify_process, locate_lock_file, read_lock_file
from console.change.journal.record import JournalError, identify_writer


class HostLockTaken(Exception):
    """Another console holds the lock; the message names run and action."""


class HostLock(msgspec.Struct):
    """The lock on this machine, held until `release`."""

    run_id: str
    crashed_run_ids: tuple[str, ...]
    """The runs of this machine that have left a lease behind, which can be taken over."""
    _handle: int

    @classmethod
    def acquire(cls, folder: Path, cluster: str, run: str, change: str) -> HostLock:
        """Acquire the lock. Raises HostLockTaken if another console holds it, or JournalError."""
        path = locate_lock_file(folder, cluster)
        try:
            handle = os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
            try:
                fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
                lock = cls(
                    run, tuple(other for other in read_lock_file(handle).get("runs", ()) if other != run), handle
                )
                lock._write([*lock.crashed_run_ids, run], run, change)
            except BlockingIOError:
                holder = read_lock_file(handle)
                os.close(handle)
                raise HostLockTaken(f"{holder.get('says', 'unknown')} in another console on this machine") from None
            except OSError:
                os.close(handle)
                raise
        except OSError as error:
            raise JournalError(f"Cannot lock journal directory {folder}: {error.strerror}") from None
        return lock

    @property
    def is_held(self) -> bool:
        """Whether the file still exists: another console would lock a new one."""
        return os.fstat(self._handle).st_nlink > 0

    def release(self, *, forget_dead: bool, leaves_lease: bool = False) -> None:
        """Release the lock; unless `forget_dead`, the dead runs stay recorded.

        A run that leaves its lease behind becomes one of them, so that it does not block the next change from here.
        """
        runs = [] if forget_dead else list(self.crashed_run_ids)
        if leaves_lease:
            runs.append(self.run_id)
        with suppress(OSError):  # closing the handle releases the lock in any case
            self._write(runs, "", "")
        os.close(self._handle)

    def _write(self, runs: list[str], holder: str, change: str) -> None:
        description = f"{change} (run {self.run_id}, by {identify_writer()['user.name']})"
        content = {"runs": runs, "says": description, "run": holder, "process": dict(identify_process())}
        text = json.dumps(content).encode() if runs else b""
        os.pwrite(self._handle, text, 0)
        os.ftruncate(self._handle, len(text))
        os.fsync(self._handle)
