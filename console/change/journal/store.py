"""Appends records to the journal and reads them."""

import asyncio
import json
import os
import sqlite3
import threading
import time
import uuid
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from console.base.system.files import is_missing
from console.base.system.process import RECORD_ORIGIN_KEY
from console.base.values.masking import mask_values
from console.change.journal import events
from console.change.journal.anchor import ANCHOR_FILE, HashChainAnchor, write_syslog
from console.change.journal.body import encode_body, encode_whole_body, to_json_value
from console.change.journal.checkpoint import read_unfinished_run_records
from console.change.journal.database import (
    SELECT_NEWEST_SQL,
    connect,
    iter_rows,
    prepare_schema,
    read_first_or_last_body,
    read_last_seq,
)
from console.change.journal.files import (
    RESERVED_SPACE_BYTES,
    RESERVED_SPACE_FILE,
    detect_network_filesystem,
    ensure_private_file,
    ensure_private_folder,
    read_free_bytes,
    require_free_descriptors,
    reserve_space,
)
from console.change.journal.open_runs import find_run_records
from console.change.journal.record import (
    GENESIS_HASH,
    JournalError,
    Record,
    decode_record,
    hash_record,
    identify_writer,
    make_fields,
)
from console.change.journal.run_state import RunState, list_unfinished_runs

JOURNAL_FILE = "journal.sqlite3"
WRITE_TIMEOUT_S = 5.0
"""Timeout for one record; after it, the record is not written."""
CLOCK_TOLERANCE_S = 2.0
"""A wall clock set back by more than this is recorded."""
WRITE_TIMEOUT_SLICE_COUNT = 5
"""The number of parts in which the timeout is waited for, so that a suspension of this process uses up only one."""


class Journal:
    """The journal of one state directory; several consoles can write to it at the same time."""

    def __init__(self, folder: Path, cluster: str, connection: sqlite3.Connection, read_only_reason: str) -> None:
        self.cluster = cluster
        self.journal_id = str(read_first_or_last_body(connection, "ASC").get("journal_id", "")) or uuid.uuid4().hex
        self.read_only_reason = read_only_reason
        """Why the journal is read-only; empty if it is writable."""
        self._folder = folder
        self._connection = connection
        self._write_lock = threading.Lock()
        self._secrets: list[str] = []
        self._executor = ThreadPoolExecutor(max_workers=1, thread_name_prefix="journal")

    @classmethod
    def open(cls, folder: Path, cluster: str, read_only: bool = False) -> Journal:
        """Open or create the journal of a state directory. Raises JournalError with the fix."""
        require_free_descriptors()
        path = folder / JOURNAL_FILE
        if not read_only:
            ensure_private_folder(folder)
            if fstype := detect_network_filesystem(folder):
                raise JournalError(
                    f"{folder} is on {fstype}, but the journal needs a local disk. Choose one with --state-dir"
                )
            reserve_space(folder)
            ensure_private_file(path)
        try:
            connection = connect(path, read_only)
            try:
                if not read_only:
                    prepare_schema(connection)
                return cls(folder, cluster, connection, f"Journal {path} was opened read-only" if read_only else "")
            except BaseException:
                connection.close()
                raise
        except sqlite3.Error as error:
            raise make_read_error(path, error) from None

    @property
    def path(self) -> Path:
        return self._folder / JOURNAL_FILE

    async def write(self, event: events.JournalEvent, **fields: Any) -> Record:
        """Commit the record of an event, with further fields as in `make_fields`. Raises JournalError."""
        return await self.append(event.kind, detail=event.detail, **fields)

    def write_blocking(self, event: events.JournalEvent, **fields: Any) -> Record:
        return self.append_blocking(event.kind, detail=event.detail, **fields)

    async def append(self, kind: str, **fields: Any) -> Record:
        """Commit one record, even if the caller is cancelled; fields as `append_blocking`. Raises JournalError."""
        timed_out = threading.Event()
        loop = asyncio.get_running_loop()
        try:
            future = loop.run_in_executor(
                self._executor, lambda: self.append_blocking(kind, timed_out=timed_out, **fields)
            )
        except RuntimeError:
            raise JournalError(f"Journal {self.path} is closed") from None
        future.add_done_callback(lambda done: done.cancelled() or done.exception())  # the caller may be gone
        for _ in range(WRITE_TIMEOUT_SLICE_COUNT):
            await asyncio.wait([future], timeout=WRITE_TIMEOUT_S / WRITE_TIMEOUT_SLICE_COUNT)
            if future.done():
                return future.result()
        timed_out.set()
        raise JournalError(f"Cannot write to journal {self.path}: no success within {WRITE_TIMEOUT_S:g} s")

    def append_blocking(
        self, kind: str, detail: Mapping[str, Any] | None = None, timed_out: threading.Event | None = None, **given: Any
    ) -> Record:
        """Commit one record to disk, unless `timed_out` is set by then. Raises JournalError."""
        if self.read_only_reason:
            raise JournalError(self.read_only_reason)
        fields = self._prepare_fields(make_fields(kind, detail or None, **given))
        try:
            return self._commit([fields], timed_out)
        except (sqlite3.Error, OSError, ValueError) as error:  # ValueError: a forged seq has used the last number
            if issubclass(events.find_event_class(kind), events.Result) and self._is_full(error):
                return self._commit_from_reserve(fields, error)
            raise self._make_write_error(error) from None

    def append_all(self, records: Sequence[Mapping[str, Any]]) -> None:
        """Commit all these records or none; the fields have their stored names. Raises JournalError."""
        if self.read_only_reason:
            raise JournalError(self.read_only_reason)
        try:
            self._commit([self._prepare_fields(fields) for fields in records])
        except (sqlite3.Error, OSError, ValueError) as error:
            raise self._make_write_error(error) from None

    def read_records(self, after: int = 0) -> Iterator[Record]:
        """Every record after a seq, with corrupt ones marked. Raises JournalError."""
        with self._explain_read_errors():
            for row in iter_rows(self.path, after):
                yield decode_record(*row)

    def read_newest(self, count: int) -> Iterator[Record]:
        """The newest `count` records, oldest first. Raises JournalError."""
        with self._explain_read_errors():
            return self.read_records(read_last_seq(self.path, count))

    def read_unfinished_run_records(self) -> list[Record]:
        """The records of unfinished runs and runbooks of any age, in order. Raises JournalError."""
        with self._explain_read_errors():
            return read_unfinished_run_records(self.path, save=not self.read_only_reason)

    def update_checkpoint(self) -> None:
        """Read the records after the checkpoint in advance; an error is reported when they are needed."""
        with suppress(JournalError):
            self.read_unfinished_run_records()

    def read_run(self, run: str) -> list[Record]:
        """The records of a run; only for a finished one the whole journal is searched. Raises JournalError."""
        records = [record for record in self.read_unfinished_run_records() if record.run_id == run]
        return records or self.search_run(run)

    def search_run(self, run: str) -> list[Record]:
        """The intact records of a run or runbook, from the whole journal. Raises JournalError."""
        with self._explain_read_errors():
            return find_run_records(self.path, run)

    def list_unfinished_runs(self) -> list[RunState]:
        """Interrupted and running runs. Raises JournalError."""
        return list_unfinished_runs(self.read_unfinished_run_records())

    def add_secret(self, secret: str) -> None:
        """Replace this value by `***` in all records."""
        if secret:
            self._secrets.append(secret)

    def close(self) -> None:
        """Finish the current write and close the file."""
        self._executor.shutdown(wait=True)
        self._connection.close()

    def _prepare_fields(self, given: Mapping[str, Any]) -> dict[str, Any]:
        fields = to_json_value({name: value for name, value in given.items() if value is not None})
        # Like the writer of a record, these are never masked.
        unmasked = {name: fields.pop(name) for name in (events.KIND_KEY, RECORD_ORIGIN_KEY) if name in fields}
        return {**unmasked, **mask_values(fields, self._secrets)}

    def _commit(self, records: Sequence[Mapping[str, Any]], timed_out: threading.Event | None = None) -> Record:
        with self._lock_writes():
            connection = self._connection
            connection.execute("BEGIN IMMEDIATE")
            try:
                # Another console may have created the journal in the meantime: its id is used.
                first = read_first_or_last_body(connection, "ASC")
                head = read_first_or_last_body(connection, "DESC")
                self.journal_id = str(first.get("journal_id", "")) or self.journal_id
                now = datetime.now(UTC)
                if step := _detect_clock_step(head, now):
                    self._insert(self._prepare_fields(make_fields(step.kind, step.detail)), now)
                for fields in records:
                    record, prev = self._insert(fields, now)
                if timed_out and timed_out.is_set():
                    raise TimeoutError(f"no success within {WRITE_TIMEOUT_S:g} s")
                connection.execute("COMMIT")
            except BaseException:
                with suppress(sqlite3.Error):
                    connection.execute("ROLLBACK")
                raise
            anchor = HashChainAnchor(self.journal_id, record.seq, record.hash)
            with suppress(OSError, sqlite3.Error):  # the record is on disk; an old anchor is valid
                anchor.write(self._folder, lambda seq: prev if seq == record.seq - 1 else self._read_hash(seq))
        if isinstance(record.event, events.PlanFinished):
            anchor.send_to_syslog()
        return record

    def _insert(self, fields: Mapping[str, Any], now: datetime) -> tuple[Record, str]:
        """Insert the next record of the chain; return it and the hash of the one before."""
        head = self._connection.execute(SELECT_NEWEST_SQL).fetchone()
        last_seq, prev = head or (0, GENESIS_HASH)
        seq = last_seq + 1
        clock = {"@timestamp": now.isoformat(), "mono_ns": str(time.monotonic_ns())}
        position = {"seq": seq, "cluster": self.cluster, "journal_id": self.journal_id}
        encode = encode_whole_body if fields.get(events.KIND_KEY) in events.KINDS_KEPT_WHOLE else encode_body
        body = encode({**identify_writer(), **fields, **clock, **position})
        digest = hash_record(prev, body)
        self._connection.execute("INSERT INTO record VALUES (?, ?, ?, ?)", (seq, body, prev, digest))
        return decode_record(seq, prev, body, digest), prev.hex()

    def _read_hash(self, seq: int) -> str:
        row = self._connection.execute("SELECT hash FROM record WHERE seq = ?", (seq,)).fetchone()
        return bytes(row[0]).hex() if row else ""

    @contextmanager
    def _explain_read_errors(self) -> Iterator[None]:
        try:
            yield
        except sqlite3.Error as error:
            raise JournalError(f"Cannot read journal {self.path}: {error}. Run `watchkeeper journal verify`") from None

    @contextmanager
    def _lock_writes(self) -> Iterator[None]:
        """Let one thread write at a time: at exit, `append_blocking` and a pending `append` can overlap."""
        if not self._write_lock.acquire(timeout=WRITE_TIMEOUT_S):
            raise TimeoutError(f"another write has not finished within {WRITE_TIMEOUT_S:g} s")
        try:
            yield
        finally:
            self._write_lock.release()

    def _is_full(self, error: Exception) -> bool:
        """Whether the disk is full, which SQLite can also report as "disk I/O error"."""
        with suppress(OSError):
            return "full" in str(error) or read_free_bytes(self._folder) < RESERVED_SPACE_BYTES
        return False

    def _commit_from_reserve(self, fields: Mapping[str, Any], cause: Exception) -> Record:
        """Use the reserve to record a result on a full disk, then accept no more records."""
        (self._folder / RESERVED_SPACE_FILE).unlink(missing_ok=True)
        try:
            record = self._commit([fields])
        except (sqlite3.Error, OSError) as error:
            raise self._make_write_error(error) from None
        self.read_only_reason = f"Cannot write to journal {self.path}: {cause}. Free some space and restart the console"
        return record

    def _make_write_error(self, error: Exception) -> JournalError:
        message = f"Cannot write to journal {self.path}: {error}"
        if getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_READONLY_DBMOVED:
            message = f"{message}. The file was moved or deleted while open: restore it and restart the console"
            self.read_only_reason = message
            write_syslog(message)
        return JournalError(message)


def make_read_error(path: Path, error: sqlite3.Error) -> JournalError:
    """The error for a journal that cannot be opened."""
    if not is_missing(path) and not os.access(path, os.R_OK):
        return JournalError(f"Cannot read journal {path}: Permission denied. Run as its owner, or change --state-dir")
    return JournalError(
        f"Cannot read journal {path}: {error}. To start a new one, move the file and {ANCHOR_FILE} away"
    )


def _detect_clock_step(head: Mapping[str, Any], now: datetime) -> events.ClockStepped | None:
    """An extra record if the wall clock was set back; records are ordered by seq."""
    try:
        back_s = (datetime.fromisoformat(head["@timestamp"]) - now).total_seconds()
    except KeyError, TypeError, ValueError:
        return None
    return events.ClockStepped(back_s=back_s) if back_s > CLOCK_TOLERANCE_S else None


def export_records(path: Path) -> Iterator[str]:
    """Every record as one JSON line with its hash; `corrupt` gives the reason. Raises JournalError."""
    try:
        for row in iter_rows(path):
            record = decode_record(*row)
            fields = {**record.body, "seq": record.seq, "hash": row[3].hex()}
            if record.corruption_reason:
                fields["corrupt"] = record.corruption_reason
            yield json.dumps(fields, ensure_ascii=False)
    except sqlite3.Error as error:
        raise JournalError(f"Cannot export journal {path}: {error}. Run `watchkeeper journal verify`") from None
