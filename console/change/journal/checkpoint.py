"""The checkpoint file lists the records of unfinished runs, so that those of finished runs are read only once.

It is only a cache. Records after it are always read, whichever version wrote them; without a checkpoint that matches
the journal, all records are read.
"""

import hashlib
import logging
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

import msgspec
from msgspec import field

from console.base.system.files import read_limited, write_atomically
from console.base.values.immutable import Immutable
from console.change.journal.database import iter_rows, read_last_seq, read_rows
from console.change.journal.files import lock_folder
from console.change.journal.open_runs import OpenRuns
from console.change.journal.record import Record, decode_record

CHECKPOINT_FILE = "journal.checkpoint"
FORMAT_VERSION = 1
"""The version of the file's format. Increase it when OpenRuns selects other records."""
MAX_FILE_BYTES = 4 * 2**20
RECORDS_PER_CHECKPOINT = 100
SLOW_READ_RECORD_COUNT = 20_000
"""The number of records from which a read prints a warning. Reading so many takes about a second."""


class Checkpoint(Immutable):
    """The content of the file."""

    version: int
    last_seq: int = field(name="seq")
    """The newest record that it covers."""
    unfinished_run_seqs: tuple[int, ...] = field(name="open_seqs")
    digest: str
    """SHA-256 of the hashes of all these records."""


def read_unfinished_run_records(path: Path, *, save: bool) -> list[Record]:
    """The records of all unfinished runs and runbooks; `save` updates the checkpoint. Raises sqlite3.Error."""
    start, records = read_checkpoint(path)
    runs = OpenRuns(path, records)
    newest = None
    intact = True
    for expected_seq, row in enumerate(iter_rows(path, start), start + 1):
        if expected_seq - start == SLOW_READ_RECORD_COUNT:  # without a handler, Python prints warnings to stderr
            logging.getLogger(__name__).warning(
                "Reading %d journal records to find unfinished runs", read_last_seq(path) - start
            )
        newest = decode_record(*row)
        # A damaged or missing record may begin a run, and may be restored from a backup.
        intact = intact and newest.seq == expected_seq and not newest.corruption_reason
        runs.add(newest)
    records = runs.records
    if save and intact and newest and newest.seq - start >= RECORDS_PER_CHECKPOINT:
        seqs = tuple(record.seq for record in records)
        checkpoint = Checkpoint(FORMAT_VERSION, newest.seq, seqs, _hash_records([*records, newest]))
        with suppress(OSError), lock_folder(path.parent):  # an older checkpoint stays valid
            write_atomically(path.with_name(CHECKPOINT_FILE), msgspec.json.encode(checkpoint))
    return records


def read_checkpoint(path: Path) -> tuple[int, list[Record]]:
    """The position and the records of a journal's checkpoint; 0 and none if it is unusable. Raises sqlite3.Error."""
    try:
        checkpoint = msgspec.json.decode(read_limited(path.with_name(CHECKPOINT_FILE), MAX_FILE_BYTES), type=Checkpoint)
        seqs = [*checkpoint.unfinished_run_seqs, checkpoint.last_seq]
        records = [decode_record(*row) for row in read_rows(path, seqs)]
    except OSError, ValueError, OverflowError, RecursionError, msgspec.DecodeError:
        return 0, []
    complete = [record.seq for record in records if not record.corruption_reason] == seqs
    if checkpoint.version == FORMAT_VERSION and complete and checkpoint.digest == _hash_records(records):
        return checkpoint.last_seq, records[:-1]
    return 0, []


def _hash_records(records: Iterable[Record]) -> str:
    return hashlib.sha256(" ".join(record.hash for record in records).encode()).hexdigest()
