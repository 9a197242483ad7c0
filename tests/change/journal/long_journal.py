"""Fills a journal quickly, and without a checkpoint, as a released version leaves it."""

import json
import sqlite3
from collections.abc import Iterable, Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any
from uuid import uuid4

from console.change.journal.database import SELECT_NEWEST_SQL
from console.change.journal.record import GENESIS_HASH, hash_record


def append_bodies(path: Path, bodies: Iterable[Mapping[str, Any]]) -> None:
    """Append records in one transaction."""
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute("PRAGMA synchronous=OFF")
        last_seq, prev = connection.execute(SELECT_NEWEST_SQL).fetchone() or (0, GENESIS_HASH)
        for seq, fields in enumerate(bodies, last_seq + 1):
            body = json.dumps({"@timestamp": "2026-01-01T00:00:00+00:00", **fields, "seq": seq}).encode()
            digest = hash_record(prev, body)
            connection.execute("INSERT INTO record VALUES (?, ?, ?, ?)", (seq, body, prev, digest))
            prev = digest


def repeat_run(path: Path, bodies: Sequence[Mapping[str, Any]], record_count: int) -> None:
    """Append copies of one run with new ids."""
    ids = (uuid4().hex for _ in range(record_count // len(bodies)))
    append_bodies(path, ({**body, "plan.id": run} for run in ids for body in bodies))
