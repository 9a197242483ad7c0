"""Sends every record, in order, to the journal copies in the cluster file, which the journal's owner cannot edit.

A copy never delays a change: one that does not answer catches up later. The position of each copy is in a file beside
the journal, which one console at a time can lock.
"""

import asyncio
import fcntl
import os
import sqlite3
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import partial
from hashlib import sha256
from itertools import islice
from pathlib import Path

import msgspec
from msgspec import field
from msgspec.structs import replace

from console.base.secrets import describe_error
from console.base.system.files import to_file_name
from console.base.system.tasks import TaskOwner, run_together
from console.base.values.immutable import Immutable
from console.base.values.text import parse_digits, pluralize
from console.change.journal.database import count_rows, iter_rows
from console.change.journal.files import ensure_private_file
from console.change.journal.record import JournalError, decode_record
from console.change.journal.store import Journal
from console.cluster.findings.console_state import report_journal_copy_behind, report_journal_forked
from console.cluster.snapshot import Finding
from console.ports.protocols import CopiedRecord, Forked, JournalCopy, NotKept

BATCH_TIMEOUT_S = 5.0
BATCH_SIZE = 50
POLL_INTERVAL_S = 0.5
RETRY_DELAY_S = 5.0


class JournalCopyStatus(Immutable, kw_only=True):
    """State of one journal copy."""

    name: str
    last_record_number: int = field(name="seq", default=0)
    """The number of the newest record in the copy."""
    missing_count: int = field(name="behind", default=0)
    problem: str = ""
    has_diverged: bool = field(name="forked", default=False)
    """Whether the copy has a different record with the same number. Nothing more is sent to it then."""

    @property
    def findings(self) -> tuple[Finding, ...]:
        if self.has_diverged:
            return tuple(report_journal_forked(self.name, self.summary))
        return tuple(report_journal_copy_behind(self.name, self.summary)) if self.problem else ()

    @property
    def summary(self) -> str:
        if self.has_diverged:
            return f"journal copy {self.name} contains a DIFFERENT journal: {self.problem}"
        if self.missing_count:
            reason = f": {self.problem}" if self.problem else ""
            return f"journal copy {self.name} lacks {pluralize(self.missing_count, 'record')}{reason}"
        return f"journal copy {self.name} has all {self.last_record_number} records"


class JournalCopier(msgspec.Struct):
    """Sends new records to every copy independently."""

    journal: Journal
    copies: Mapping[str, JournalCopy]
    states: dict[str, JournalCopyStatus] = msgspec.field(default_factory=dict)
    _tasks: TaskOwner = msgspec.field(default_factory=TaskOwner)
    _locks: dict[str, asyncio.Lock] = msgspec.field(default_factory=dict)

    def start(self) -> None:
        """Start one task per copy."""
        for name in self.copies:
            self._tasks.keep_running(f"copying the journal to {name}", partial(self._keep_syncing, name))

    async def close(self) -> None:
        """Send once more to each copy, then stop."""
        await self._tasks.close()
        await self.sync_all()

    async def sync_all(self) -> tuple[JournalCopyStatus, ...]:
        """Send every copy its missing records."""
        return await run_together(*(self.sync(name) for name in self.copies))

    async def _keep_syncing(self, name: str) -> None:
        while True:
            state = await self.sync(name)
            await asyncio.sleep(RETRY_DELAY_S if state.problem else POLL_INTERVAL_S)

    async def sync(self, name: str) -> JournalCopyStatus:
        """Send a copy its missing records in batches; never raises."""
        path = self._locate_position_file(name)
        async with self._locks.setdefault(name, asyncio.Lock()):
            with _open_position_file(path) as (handle, has_lock):
                if handle is None:
                    state = JournalCopyStatus(name=name, problem=f"cannot read or write {path}")
                elif has_lock:
                    state = await self._send_missing(name, handle)
                else:  # another console is sending
                    state = await asyncio.to_thread(self._read_state, name, handle)
            self.states[name] = state
            return state

    def _locate_position_file(self, name: str) -> Path:
        """Return the path of a copy's position file. Similar names, such as `a.b` and `a_b`, get different files."""
        file_name = to_file_name(name)
        if sum(to_file_name(other) == file_name for other in self.copies) > 1:
            file_name += f"-{sha256(name.encode()).hexdigest()[:8]}"
        return self.journal.path.parent / f"journal.copy.{file_name}"

    async def _send_missing(self, name: str, handle: int) -> JournalCopyStatus:
        state = await asyncio.to_thread(self._read_state, name, handle)
        while state.missing_count and not state.problem:
            try:
                batch = await asyncio.to_thread(self._read_batch, state.last_record_number)
                if not batch:
                    break
                async with asyncio.timeout(BATCH_TIMEOUT_S):
                    await self.copies[name].keep(batch)
                last = batch[-1]
                _write_position(handle, f"{last.journal_id} {last.seq} {last.hash}\n")
            except TimeoutError:
                return replace(state, problem=f"no answer within {BATCH_TIMEOUT_S:g} s")
            except (NotKept, sqlite3.Error, OSError) as problem:
                return replace(state, problem=str(problem) or type(problem).__name__)
            except Forked as fork:
                return replace(state, problem=str(fork), has_diverged=True)
            except Exception as error:  # noqa: BLE001 - a plugin may raise anything
                return replace(state, problem=f"plugin error: {describe_error(error)}")
            state = JournalCopyStatus(
                name=name, last_record_number=last.seq, missing_count=max(0, state.missing_count - len(batch))
            )
        return state

    def _read_state(self, name: str, handle: int) -> JournalCopyStatus:
        """Read the position of a copy and count the newer records; a new journal starts at 0."""
        fields = os.pread(handle, 4096, 0).decode("ascii", "replace").split()
        seq = (parse_digits(fields[1]) or 0) if len(fields) == 3 and fields[0] == self.journal.journal_id else 0
        try:
            return JournalCopyStatus(
                name=name, last_record_number=seq, missing_count=count_rows(self.journal.path, seq)
            )
        except (sqlite3.Error, OSError) as error:
            return JournalCopyStatus(name=name, last_record_number=seq, problem=f"cannot read the journal: {error}")

    def _read_batch(self, after: int) -> list[CopiedRecord]:
        batch = []
        for seq, prev, body, digest in islice(iter_rows(self.journal.path, after), BATCH_SIZE):
            record = decode_record(seq, prev, body, digest)
            batch.append(
                CopiedRecord(
                    journal_id=self.journal.journal_id,
                    seq=seq,
                    at=record.at,
                    kind=record.kind,
                    cluster=record.cluster,
                    target=record.target or "",
                    hash=record.hash or digest.hex(),
                    prev=prev.hex(),
                    body=body.decode("utf-8", "replace"),
                )
            )
        return batch


@contextmanager
def _open_position_file(path: Path) -> Iterator[tuple[int | None, bool]]:
    """Open a position file; yield its descriptor, or None, and whether this console has locked it."""
    try:
        ensure_private_file(path)
        descriptor = os.open(path, os.O_RDWR | os.O_CLOEXEC)
    except OSError, JournalError:
        yield None, False
        return
    try:
        has_lock = False
        with suppress(OSError):
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            has_lock = True
        yield descriptor, has_lock
    finally:
        os.close(descriptor)


def _write_position(descriptor: int, text: str) -> None:
    os.pwrite(descriptor, text.encode("ascii").ljust(160), 0)
