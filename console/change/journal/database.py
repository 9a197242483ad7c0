"""The journal's SQLite file. It uses journal_mode=DELETE and synchronous=EXTRA: with WAL, writes to a deleted file
succeed silently, and some SQLite releases have the WAL-reset bug."""

import json
import sqlite3
from collections.abc import Iterable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

from console.base.system.files import format_file_uri
from console.change.journal.body import MAX_RECORD_BYTES
from console.change.journal.record import SCHEMA_VERSION, JournalError

RecordRow = tuple[int, bytes, bytes, bytes]
"""A row of the table: the record's number, the hash of the one before, its body, and its own hash."""

BUSY_TIMEOUT_S = 5.0
"""Time to wait for a write by another console."""
ROWS_PER_PAGE = 500
"""Rows per query: the lock is released in between, so that a slow reader does not block writers."""

CREATE_TABLE_SQL = (
    "CREATE TABLE IF NOT EXISTS record"
    " (seq INTEGER PRIMARY KEY, body BLOB NOT NULL, prev BLOB NOT NULL, hash BLOB NOT NULL)"
)
MIN_SQLITE_FOR_STRICT_TABLES = (3, 37)
"""The first SQLite with STRICT tables, which existing journals may have. All statements here work with 3.26."""


def _select_column(name: str) -> str:
    """Return the SQL that reads a column as bytes, or as empty if it is too large.

    A manipulated file may contain other types.
    """
    return f"CASE WHEN length({name}) > {MAX_RECORD_BYTES} THEN x'' ELSE ifnull(CAST({name} AS BLOB), x'') END"


COLUMNS_SQL = ", ".join(map(_select_column, ("prev", "body", "hash")))
SELECT_PAGE_SQL = f"SELECT seq, {COLUMNS_SQL} FROM record WHERE seq > ? ORDER BY seq LIMIT ?"
SELECT_NEWEST_SQL = f"SELECT seq, {_select_column('hash')} FROM record ORDER BY seq DESC LIMIT 1"
MIN_SEQUENCE_NUMBER = -(2**63)


def connect(path: Path, read_only: bool) -> sqlite3.Connection:
    """Open the file; readers open it writable too, which SQLite needs to roll back an interrupted write."""
    uri = f"{format_file_uri(path)}?mode=rw"
    connection = sqlite3.connect(uri, uri=True, timeout=BUSY_TIMEOUT_S, isolation_level=None, check_same_thread=False)
    try:
        if sqlite3.sqlite_version_info < MIN_SQLITE_FOR_STRICT_TABLES:
            connection.execute("PRAGMA writable_schema=ON")  # makes it ignore the keyword that it does not know
        connection.execute(f"PRAGMA query_only={int(read_only)}")
        connection.execute("PRAGMA synchronous=EXTRA")
    except UnicodeDecodeError as error:  # SQLite's message contains the bytes of a damaged schema
        connection.close()
        raise sqlite3.DatabaseError("the file is damaged") from error
    except sqlite3.Error:
        connection.close()
        raise
    return connection


def prepare_schema(connection: sqlite3.Connection) -> None:
    """Create the table and check the modes. Raises JournalError if a power failure could lose records."""
    modes = [connection.execute(f"PRAGMA {pragma}").fetchone()[0] for pragma in ("journal_mode=DELETE", "synchronous")]
    if modes != ["delete", 3]:
        raise JournalError(f"SQLite uses journal_mode {modes[0]}, synchronous {modes[1]}; expected delete and 3")
    connection.execute(CREATE_TABLE_SQL)
    newest = read_first_or_last_body(connection, "DESC")
    schema = newest.get("schema")
    version = newest.get("software.version", "of another version")
    if isinstance(schema, int) and schema > SCHEMA_VERSION:
        raise JournalError(
            f"Cannot write to the journal: Watchkeeper {version} has written to it with schema {schema}, newer than "
            f"{SCHEMA_VERSION}. Update Watchkeeper, or use --read-only"
        )


def read_first_or_last_body(connection: sqlite3.Connection, order: str) -> dict[str, Any]:
    """Body of the first (ASC) or newest (DESC) record; empty if there is none or it cannot be read."""
    row = connection.execute(f"SELECT {_select_column('body')} FROM record ORDER BY seq {order} LIMIT 1").fetchone()
    try:
        body = json.loads(row[0]) if row else {}
    except ValueError, TypeError, RecursionError:
        return {}
    return body if isinstance(body, dict) else {}


def count_rows(path: Path, after: int) -> int:
    """Number of rows after a seq. Raises sqlite3.Error."""
    with closing(connect(path, read_only=True)) as connection:
        count: int = connection.execute("SELECT count(*) FROM record WHERE seq > ?", (after,)).fetchone()[0]
        return count


def read_last_seq(path: Path, skipped_count: int = 0) -> int:
    """Seq of the newest row, without the newest `skipped_count`; 0 if there is none. Raises sqlite3.Error."""
    with closing(connect(path, read_only=True)) as connection:
        query = "SELECT seq FROM record ORDER BY seq DESC LIMIT 1 OFFSET ?"
        row = connection.execute(query, (min(skipped_count, 2**62),)).fetchone()
        return int(row[0]) if row else 0


def read_rows(path: Path, seqs: Iterable[int]) -> Iterator[RecordRow]:
    """The rows with these numbers, without missing ones. Raises sqlite3.Error."""
    with closing(connect(path, read_only=True)) as connection:
        for seq in seqs:
            yield from connection.execute(f"SELECT seq, {COLUMNS_SQL} FROM record WHERE seq = ?", (seq,)).fetchall()


def find_rows(path: Path, text: str) -> Iterator[RecordRow]:
    """The rows whose body contains this JSON string. Raises sqlite3.Error."""
    encoded = json.dumps(text, ensure_ascii=False).encode("utf-8", "replace")
    return (row for row in iter_rows(path, 0) if encoded in row[2])


def iter_rows(path: Path, after: int = MIN_SEQUENCE_NUMBER) -> Iterator[RecordRow]:
    """Every row after a seq, in the order of seq. Raises sqlite3.Error."""
    with closing(connect(path, read_only=True)) as connection:
        while page := connection.execute(SELECT_PAGE_SQL, (after, ROWS_PER_PAGE)).fetchall():
            for row in page:
                if row[0] <= after:  # a damaged index, which could cause an endless loop
                    raise sqlite3.DatabaseError(f"record {row[0]} follows record {after}: the file is damaged")
                after = row[0]
                yield row
