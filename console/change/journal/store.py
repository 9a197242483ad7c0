"""Appends records to the journal and reads them."""

import asyncio
import json
import sqlite3
import threading
import time
import uuid
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from console.change.journal.anchor import FILE as ANCHOR
from console.change.journal.anchor import Anchor, write_syslog
from console.change.journal.body import encode, plain, redacted
from console.change.journal.checkpoint import read_open_records
from console.change.journal.database import HEAD, body_of, connect, find_start, prepare, rows
from console.change.journal.files import (
    RESERVE,
    RESERVE_BYTES,
    free_bytes,
    keep_reserve,
    make_file,
    make_folder,
    network_filesystem,
)
from console.change.journal.open_runs import find_run_records
from console.change.journal.record import GENESIS, JournalError, Record, chain, decode, writer
from console.change.journal.unfinished import Unfinished, unfinished

FILE = "journal.sqlite3"
DEADLINE_S = 5.0
"""Timeout for one record; after it, the record is not written."""
CLOCK_STEP_S = 2.0
"""A wall clock set back by more than this is recorded."""
RESULTS = (
    *("step.result", "step.verified", "step.undone", "step.reconciled"),
    *("plan.finished", "plan.abandoned", "session.lost"),
)
"""Results, which may use the reserve if the disk is full; an intent is refused instead."""
DEADLINE_PARTS = 5
"""The deadline of a record passes in parts, so that a suspension of this process uses up only one."""


class Journal:
    """The journal of one state directory; several consoles can write to it at the same time."""

    def __init__(self, folder: Path, cluster: str, connection: sqlite3.Connection, read_only_because: str) -> None:
        self.cluster = cluster
        self.journal_id = str(body_of(connection, "ASC").get("journal_id", "")) or uuid.uuid4().hex
        self.read_only_because = read_only_because
        """Why the journal is read-only; empty if it is writable."""
        self._folder = folder
        self._connection = connection
        self._write_lock = threading.Lock()
        self._secrets: list[str] = []
        self._thread = ThreadPoolExecutor(max_workers=1, thread_name_prefix="journal")

    @classmethod
    def open(cls, folder: Path, cluster: str, read_only: bool = False, *, allow_network_fs: bool = False) -> "Journal":
        """Open or create the journal of a state directory. Raises JournalError with the fix."""
        path, fstype = folder / FILE, ""
        if not read_only:
            make_folder(folder)
            if (fstype := network_filesystem(folder)) and not allow_network_fs:
                raise JournalError(
                    f"{folder} is on {fstype}, but the journal needs a local disk. Choose one with --state-dir"
                )
            keep_reserve(folder)
            make_file(path)
        try:
            connection = connect(path, read_only)
            try:
                if not read_only:
                    prepare(connection)
                journal = cls(folder, cluster, connection, f"Journal {path} was opened read-only" * read_only)
            except BaseException:
                connection.close()
                raise
        except sqlite3.Error as error:
            raise read_error(path, error) from None
        if fstype:
            journal.append_now("journal.network_fs_allowed", detail={"fstype": fstype})
        return journal

    @property
    def path(self) -> Path:
        """Path of its file."""
        return self._folder / FILE

    async def append(self, kind: str, **fields: Any) -> Record:
        """Commit one record, even if the caller is cancelled; fields as `append_now`. Raises JournalError."""
        timed_out = threading.Event()
        loop = asyncio.get_running_loop()
        try:
            written = loop.run_in_executor(self._thread, lambda: self.append_now(kind, timed_out=timed_out, **fields))
        except RuntimeError:
            raise JournalError(f"Journal {self.path} is closed") from None
        written.add_done_callback(lambda done: done.cancelled() or done.exception())  # the caller may be gone
        for _ in range(DEADLINE_PARTS):
            await asyncio.wait([written], timeout=DEADLINE_S / DEADLINE_PARTS)
            if written.done():
                return written.result()
        timed_out.set()
        raise JournalError(f"Cannot write to journal {self.path}: no success within {DEADLINE_S:g} s")

    def append_now(
        self,
        kind: str,
        *,
        run: str | None = None,
        action: str | None = None,
        effect: str | None = None,
        target: str | None = None,
        step: int | None = None,
        outcome: str | None = None,
        reason: str | None = None,
        plan_hash: str | None = None,
        detail: Mapping[str, Any] | None = None,
        timed_out: threading.Event | None = None,
    ) -> Record:
        """Commit one record to disk. Raises JournalError if that fails.

        Nothing is committed once `timed_out` is set.
        """
        if self.read_only_because:
            raise JournalError(self.read_only_because)
        given = {
            "plan.id": run,
            "event.action": action,
            "event.effect": effect,
            "target.name": target,
            "step.no": step,
            "event.outcome": outcome,
            "event.reason": reason,
            "plan.hash": plan_hash,
            "detail": detail or None,
        }
        fields = plain({name: value for name, value in given.items() if value is not None})
        fields = {"event.kind": kind, **redacted(fields, self._secrets)}
        try:
            return self._commit(fields, timed_out)
        except (sqlite3.Error, OSError, ValueError) as error:  # ValueError: a forged seq has used the last number
            if kind in RESULTS and self._is_full(error):
                return self._from_reserve(fields, error)
            raise self._unwritable(error) from None

    def records(self, after: int = 0) -> Iterator[Record]:
        """Every record after a seq, with corrupt ones marked. Raises JournalError."""
        with self._explain_read_errors():
            for row in rows(self.path, after):
                yield decode(*row)

    def newest(self, count: int) -> Iterator[Record]:
        """The newest `count` records in order, as `records`. Raises JournalError."""
        with self._explain_read_errors():
            return self.records(find_start(self.path, count))

    def read_open_records(self) -> list[Record]:
        """The records of unfinished runs and runbooks of any age, in order. Raises JournalError."""
        with self._explain_read_errors():
            return read_open_records(self.path, save=not self.read_only_because)

    def update_checkpoint(self) -> None:
        """Read the records after the checkpoint in advance; an error is reported when they are needed."""
        with suppress(JournalError):
            self.read_open_records()

    def read_run(self, run: str) -> list[Record]:
        """The records of a run; only for a finished one the whole journal is searched. Raises JournalError."""
        records = [record for record in self.read_open_records() if record.run == run]
        with self._explain_read_errors():
            return records or find_run_records(self.path, run)

    def unfinished(self) -> list[Unfinished]:
        """Interrupted and running runs. Raises JournalError."""
        return unfinished(self.read_open_records())

    def redact(self, secret: str) -> None:
        """Replace this value by `***` in all records."""
        if secret:
            self._secrets.append(secret)

    def close(self) -> None:
        """Finish the current write and close the file."""
        self._thread.shutdown(wait=True)
        self._connection.close()

    def _commit(self, fields: Mapping[str, Any], timed_out: threading.Event | None = None) -> Record:
        with self._exclusive():
            connection = self._connection
            connection.execute("BEGIN IMMEDIATE")
            try:
                # Another console may have created the journal in the meantime: its id is used.
                first, head = body_of(connection, "ASC"), body_of(connection, "DESC")
                self.journal_id = str(first.get("journal_id", "")) or self.journal_id
                now = datetime.now(UTC)
                if step := _clock_step(head, now):
                    self._insert(step, now)
                record, prev = self._insert(fields, now)
                if timed_out and timed_out.is_set():
                    raise TimeoutError(f"no success within {DEADLINE_S:g} s")
                connection.execute("COMMIT")
            except BaseException:
                with suppress(sqlite3.Error):
                    connection.execute("ROLLBACK")
                raise
            anchor = Anchor(self.journal_id, record.seq, record.hash)
            with suppress(OSError, sqlite3.Error):  # the record is on disk; an old anchor is valid
                anchor.write(self._folder, lambda seq: prev if seq == record.seq - 1 else self._hash_at(seq))
        if record.kind == "plan.finished":
            anchor.to_syslog()
        return record

    def _insert(self, fields: Mapping[str, Any], now: datetime) -> tuple[Record, str]:
        """Insert the next record of the chain; return it and the hash of the one before."""
        head = self._connection.execute(HEAD).fetchone()
        before, prev = head or (0, GENESIS)
        seq = before + 1
        clock = {"@timestamp": now.isoformat(), "mono_ns": str(time.monotonic_ns())}
        place = {"seq": seq, "cluster": self.cluster, "journal_id": self.journal_id}
        body = encode({**writer(), **fields, **clock, **place})
        digest = chain(prev, body)
        self._connection.execute("INSERT INTO record VALUES (?, ?, ?, ?)", (seq, body, prev, digest))
        return decode(seq, prev, body, digest), prev.hex()

    def _hash_at(self, seq: int) -> str:
        row = self._connection.execute("SELECT hash FROM record WHERE seq = ?", (seq,)).fetchone()
        return bytes(row[0]).hex() if row else ""

    @contextmanager
    def _explain_read_errors(self) -> Iterator[None]:
        try:
            yield
        except sqlite3.Error as error:
            raise JournalError(f"Cannot read journal {self.path}: {error}. Run `watchkeeper journal verify`") from None

    @contextmanager
    def _exclusive(self) -> Iterator[None]:
        """One record at a time: at exit, `append_now` and a pending `append` can overlap."""
        if not self._write_lock.acquire(timeout=DEADLINE_S):
            raise TimeoutError(f"another write has not finished within {DEADLINE_S:g} s")
        try:
            yield
        finally:
            self._write_lock.release()

    def _is_full(self, error: Exception) -> bool:
        """Whether the disk is full, which SQLite can also report as "disk I/O error"."""
        with suppress(OSError):
            return "full" in str(error) or free_bytes(self._folder) < RESERVE_BYTES
        return False

    def _from_reserve(self, fields: Mapping[str, Any], full: Exception) -> Record:
        """Use the reserve to record a result on a full disk, then accept no more records."""
        (self._folder / RESERVE).unlink(missing_ok=True)
        try:
            record = self._commit(fields)
        except (sqlite3.Error, OSError) as error:
            raise self._unwritable(error) from None
        self.read_only_because = f"Cannot write to journal {self.path}: {full}. Free some space and restart the console"
        return record

    def _unwritable(self, error: Exception) -> JournalError:
        says = f"Cannot write to journal {self.path}: {error}"
        if getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_READONLY_DBMOVED:
            says = f"{says}. The file was moved or deleted while open: restore it and restart the console"
            self.read_only_because = says
            write_syslog(says)
        return JournalError(says)


def read_error(path: Path, error: sqlite3.Error) -> JournalError:
    """The error for a journal that cannot be opened."""
    return JournalError(f"Cannot read journal {path}: {error}. To start a new one, move the file and {ANCHOR} away")


def _clock_step(head: Mapping[str, Any], now: datetime) -> dict[str, Any] | None:
    """Fields of an extra record if the wall clock was set back; records are ordered by seq."""
    try:
        back_s = (datetime.fromisoformat(head["@timestamp"]) - now).total_seconds()
    except (KeyError, TypeError, ValueError):
        return None
    return {"event.kind": "journal.clock_stepped", "detail": {"back_s": back_s}} if back_s > CLOCK_STEP_S else None


def export(path: Path) -> Iterator[str]:
    """Every record as one JSON line with its hash; `corrupt` gives the reason. Raises JournalError."""
    try:
        for row in rows(path):
            record = decode(*row)
            known = {**record.body, "seq": record.seq, "hash": row[3].hex()}
            yield json.dumps({**known, "corrupt": record.corrupt} if record.corrupt else known, ensure_ascii=False)
    except sqlite3.Error as error:
        raise JournalError(f"Cannot export journal {path}: {error}. Run `watchkeeper journal verify`") from None
