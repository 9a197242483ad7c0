"""The SQLite file of a recording. All tables have the same columns: a number, a period, data, and a checksum."""

import os
import re
import sqlite3
import struct
import zlib
from collections.abc import Iterable, Iterator
from contextlib import suppress
from enum import StrEnum
from math import inf
from pathlib import Path
from typing import Any, NamedTuple

from console.base.system.error import OperatorError
from console.base.system.files import format_file_uri, is_missing

FORMAT_VERSION = 1
SQLITE_APPLICATION_ID = int.from_bytes(b"WKRC")
BUSY_TIMEOUT_S = 2.0
INITIAL_UNPACK_BUDGET_BYTES = 16 * 2**20
COMPUTED_DATA_PATTERN = re.compile(rb"(?i)\b(AS|VIRTUAL|DEFAULT)\b")
"""What marks a view or column whose data is computed, and so is not limited by the size of the file."""
ALL_ROW_IDS = range(2**62)
SQLITE_ERRORS = (sqlite3.Error, UnicodeDecodeError)
"""The errors of a read or a write. The message of an error may contain bytes of a damaged file."""


class RecordingError(OperatorError):
    """A recording cannot be read or written."""


class Table(StrEnum):
    """The tables of a recording."""

    INFO = "info"
    SEGMENTS = "segments"
    SNAPSHOTS = "snapshots"
    SAMPLES = "samples"
    SUMMARIES = "summaries"
    EVENTS = "events"
    INCIDENTS = "incidents"
    ACTIONS = "actions"


class Row(NamedTuple):
    """One row of any table; times are seconds since 1970."""

    id: int
    start_s: float
    end_s: float
    data: bytes

    @property
    def checksum(self) -> int:
        return zlib.crc32(self.data, zlib.crc32(struct.pack("<qdd", self.id, self.start_s, self.end_s)))


class Database:
    """One connection. Reads skip damaged rows; writes raise sqlite3.Error."""

    def __init__(self, path: Path, options: str) -> None:
        self.path = path
        self.damaged_tables: set[Table] = set()
        """The tables in which a read has skipped something."""
        self.unpack_budget_bytes = INITIAL_UNPACK_BUDGET_BYTES
        """How much more may be unpacked than the size of the stored data justifies."""
        uri = f"{format_file_uri(path)}?{options}"
        self.connection = sqlite3.connect(uri, uri=True, timeout=BUSY_TIMEOUT_S, check_same_thread=False)

    @classmethod
    def open_for_reading(cls, path: Path) -> Database:
        """Open a recording, without needing write access or free disk space. Raises RecordingError."""
        _check_readable(path)
        # Without a write-ahead log there is no writer, and `mode=ro` would have to create files.
        has_log = Path(f"{path.resolve()}-wal").exists()
        database = None
        try:
            database = cls(path, "mode=ro" if has_log else "mode=ro&immutable=1")
            database.connection.execute("PRAGMA writable_schema=ON")  # otherwise SQLite refuses a truncated file
            database.connection.execute("BEGIN")  # all reads see the same state
            database.check_format()
        except (*SQLITE_ERRORS, RecordingError) as error:
            if database:
                database.close()
            if isinstance(error, RecordingError):
                raise
            raise RecordingError(
                f"Cannot read {path}: {error}. Check that it is a recording, and that it was copied completely"
            ) from None
        return database

    def close(self) -> None:
        self.connection.close()

    def read_pragma(self, name: str) -> int:
        return int(self.connection.execute(f"PRAGMA {name}").fetchone()[0])

    def check_format(self) -> None:
        """Raise RecordingError for the file of another program or of a newer version."""
        if self.read_pragma("application_id") != SQLITE_APPLICATION_ID:
            raise RecordingError(f"{self.path} is not a recording of Watchkeeper. Check the path")
        if (version := self.read_pragma("user_version")) > FORMAT_VERSION:
            raise RecordingError(
                f"Recording {self.path} has format {version}, newer than {FORMAT_VERSION}. Update Watchkeeper"
            )
        schema = self.connection.execute("SELECT CAST(sql AS BLOB) FROM sqlite_master")
        if any(COMPUTED_DATA_PATTERN.search(sql or b"") for (sql,) in schema):
            raise RecordingError(f"Cannot read {self.path}: its tables were altered. Use another copy")

    def create_tables(self, info: bytes) -> None:
        self.connection.execute("PRAGMA auto_vacuum=FULL")
        with self.connection:
            self.connection.execute("BEGIN")
            self.connection.execute(f"PRAGMA application_id={SQLITE_APPLICATION_ID}")
            self.connection.execute(f"PRAGMA user_version={FORMAT_VERSION}")
            for table in Table:
                self.connection.execute(
                    f"CREATE TABLE {table} (id INTEGER PRIMARY KEY, start_s REAL, end_s REAL, checksum INT, data BLOB)"
                )
            self.put(Table.INFO, [Row(0, 0.0, 0.0, info)])

    def put(self, table: Table, rows: Iterable[Row]) -> None:
        self.connection.executemany(
            f"INSERT OR REPLACE INTO {table} (id, start_s, end_s, data, checksum) VALUES (?, ?, ?, ?, ?)",
            ((*row, row.checksum) for row in rows),
        )

    def delete(self, table: Table, ids: range = ALL_ROW_IDS, before_s: float = inf) -> None:
        query = f"DELETE FROM {table} WHERE id >= ? AND id < ? AND end_s < ?"
        self.connection.execute(query, (ids.start, ids.stop, before_s))

    def find_next_id(self, table: Table) -> int:
        return int(self.connection.execute(f"SELECT ifnull(max(id), 0) + 1 FROM {table}").fetchone()[0])

    def read(self, table: Table, ids: range = ALL_ROW_IDS, start_s: float = -inf, end_s: float = inf) -> Iterator[Row]:
        """The intact rows with these numbers that overlap the period, in the order of their numbers."""
        for number, first_s, last_s, data, checksum in self._scan(table, ids, start_s, end_s):
            row = Row(number, first_s, last_s, data)
            if (type(first_s), type(last_s), type(data)) != (float, float, bytes) or row.checksum != checksum:
                self.damaged_tables.add(table)
            elif last_s >= start_s and first_s <= end_s:
                yield row

    def _scan(self, table: Table, ids: range, start_s: float, end_s: float) -> Iterator[Any]:
        next_id = ids.start
        try:
            for values in self._select(table, ids, "AND end_s >= ? AND start_s <= ? ORDER BY id", start_s, end_s):
                next_id = _check_id(values, range(next_id, ids.stop)) + 1
                yield values
        except SQLITE_ERRORS:
            self.damaged_tables.add(table)
            yield from self._salvage(table, next_id, ids.stop)

    def _salvage(self, table: Table, next_id: int, stop_id: int) -> Iterator[Any]:
        """Read row by row. At a damaged page, jump further and further, then read backwards to the damage."""
        jump = 0
        while next_id < stop_id:
            landing_id = min(next_id + jump, stop_id - 1)
            try:
                values = self._select_first(table, range(landing_id, stop_id), "ASC")
            except SQLITE_ERRORS:
                if landing_id == stop_id - 1:
                    return
                jump = 2 * jump + 1
                continue
            yield from reversed(list(self._read_backwards(table, range(next_id, landing_id))))
            if values is None:
                return
            yield values
            next_id = values[0] + 1
            jump = 0

    def _read_backwards(self, table: Table, ids: range) -> Iterator[Any]:
        with suppress(*SQLITE_ERRORS):
            while ids and (values := self._select_first(table, ids, "DESC")):
                ids = range(ids.start, values[0])
                yield values

    def _select_first(self, table: Table, ids: range, order: str) -> Any:
        values = self._select(table, ids, f"ORDER BY id {order} LIMIT 1").fetchone()
        if values:
            _check_id(values, ids)
        return values

    def _select(self, table: Table, ids: range, clauses: str, *parameters: float) -> sqlite3.Cursor:
        query = f"SELECT id, start_s, end_s, data, checksum FROM {table} WHERE id >= ? AND id < ? {clauses}"
        return self.connection.execute(query, (ids.start, ids.stop, *parameters))


def _check_id(values: Any, expected: range) -> int:
    """Return the number of a row, if it is an expected one.

    A damaged page may return any number, which could cause an endless loop.
    """
    if not isinstance(values[0], int) or values[0] not in expected:
        raise sqlite3.DatabaseError("rows are out of order")
    return values[0]


def _check_readable(path: Path) -> None:
    """Raise RecordingError if the file cannot be read.

    It must not be opened for this, because closing it would release the locks of a writer in this process.
    """
    if os.access(path, os.R_OK) and path.is_file():
        return
    if is_missing(path):
        raise RecordingError(f"There is no recording at {path}. An open console records, as does `watchkeeper record`")
    raise RecordingError(
        f"Cannot read {path}: it is not a file that this user may read. "
        "To share a recording, set `group` in [recording] and add the user to that group"
    )
