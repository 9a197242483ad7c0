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
from hashlib import sha256
from itertools import islice
from pathlib import Path

import msgspec
from msgspec.structs import replace

from console.change.journal.database import count, rows
from console.change.journal.files import make_file
from console.change.journal.record import JournalError, decode
from console.change.journal.store import Journal
from console.cluster.base.immutable import Immutable
from console.cluster.diagnoses.own_state import journal_copy_behind, journal_forked
from console.cluster.snapshot import Finding
from console.cluster.text import parse_digits
from console.ports.protocols import CopiedRecord, Forked, JournalCopy, NotKept
from console.ports.secrets import describe_error

DEADLINE_S = 5.0
"""Timeout for one batch."""
BATCH = 50
LOOK_EVERY_S = 0.5
AGAIN_S = 5.0
"""Delay before a retry after an error."""


class CopyState(Immutable, kw_only=True):
    """State of one journal copy."""

    name: str
    seq: int = 0
    """Its newest record."""
    behind: int = 0
    """Number of missing records."""
    problem: str = ""
    forked: bool = False
    """It has a different record with the same number: nothing more is sent."""

    @property
    def findings(self) -> tuple[Finding, ...]:
        """Its problems, as findings."""
        if self.forked:
            return tuple(journal_forked(self.name, self.says))
        return tuple(journal_copy_behind(self.name, self.says)) if self.problem else ()

    @property
    def says(self) -> str:
        """One line for the operator."""
        if self.forked:
            return f"journal copy {self.name} contains a DIFFERENT journal: {self.problem}"
        if self.behind:
            because = f": {self.problem}" if self.problem else ""
            return f"journal copy {self.name} lacks {self.behind} record{'s' * (self.behind != 1)}{because}"
        return f"journal copy {self.name} has all {self.seq} records"


class Copier(msgspec.Struct):
    """Sends new records to every copy independently."""

    journal: Journal
    copies: Mapping[str, JournalCopy]
    states: dict[str, CopyState] = msgspec.field(default_factory=dict)
    _tasks: list[asyncio.Task[None]] = msgspec.field(default_factory=list)
    _turns: dict[str, asyncio.Lock] = msgspec.field(default_factory=dict)

    def start(self) -> None:
        """Start one task per copy."""
        self._tasks = [asyncio.create_task(self._follow(name)) for name in self.copies]

    async def close(self) -> None:
        """Send once more to each copy, then stop."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await self.turn_all()

    async def turn_all(self) -> tuple[CopyState, ...]:
        """Send every copy its missing records."""
        return tuple(await asyncio.gather(*(self.turn(name) for name in self.copies)))

    async def _follow(self, name: str) -> None:
        while True:
            state = await self.turn(name)
            await asyncio.sleep(AGAIN_S if state.problem else LOOK_EVERY_S)

    async def turn(self, name: str) -> CopyState:
        """Send a copy its missing records in batches; never raises."""
        path = self._position_file(name)
        async with self._turns.setdefault(name, asyncio.Lock()):
            with _pointer(path) as (pointer, alone):
                if pointer is None:
                    state = CopyState(name=name, problem=f"cannot read or write {path}")
                elif alone:
                    state = await self._sent(name, pointer)
                else:  # another console is sending
                    state = await asyncio.to_thread(self._read, name, pointer)
            self.states[name] = state
            return state

    def _position_file(self, name: str) -> Path:
        """Names that differ only in special characters, such as `a.b` and `a_b`, get different files."""
        file_name = _file_name(name)
        if sum(_file_name(other) == file_name for other in self.copies) > 1:
            file_name += f"-{sha256(name.encode()).hexdigest()[:8]}"
        return self.journal.path.parent / f"journal.copy.{file_name}"

    async def _sent(self, name: str, pointer: int) -> CopyState:
        state = await asyncio.to_thread(self._read, name, pointer)
        while state.behind and not state.problem:
            try:
                batch = await asyncio.to_thread(self._batch, state.seq)
                if not batch:
                    break
                async with asyncio.timeout(DEADLINE_S):
                    await self.copies[name].keep(batch)
                last = batch[-1]
                _write(pointer, f"{last.journal_id} {last.seq} {last.hash}\n")
            except TimeoutError:
                return replace(state, problem=f"no answer within {DEADLINE_S:g} s")
            except (NotKept, sqlite3.Error, OSError) as problem:
                return replace(state, problem=str(problem) or type(problem).__name__)
            except Forked as fork:
                return replace(state, problem=str(fork), forked=True)
            except Exception as broken:  # noqa: BLE001 - a plugin may raise anything
                return replace(state, problem=f"plugin error: {describe_error(broken)}")
            state = CopyState(name=name, seq=last.seq, behind=max(0, state.behind - len(batch)))
        return state

    def _read(self, name: str, pointer: int) -> CopyState:
        """Read its position and count the newer records; a new journal starts at 0."""
        words = os.pread(pointer, 4096, 0).decode("ascii", "replace").split()
        seq = (parse_digits(words[1]) or 0) if len(words) == 3 and words[0] == self.journal.journal_id else 0
        try:
            return CopyState(name=name, seq=seq, behind=count(self.journal.path, seq))
        except (sqlite3.Error, OSError) as error:
            return CopyState(name=name, seq=seq, problem=f"cannot read the journal: {error}")

    def _batch(self, after: int) -> list[CopiedRecord]:
        found = []
        for seq, prev, body, digest in islice(rows(self.journal.path, after), BATCH):
            record = decode(seq, prev, body, digest)
            found.append(
                CopiedRecord(
                    journal_id=self.journal.journal_id,
                    seq=seq,
                    at=record.at,
                    kind=record.kind,
                    cluster=str(record.body.get("cluster", "")),
                    target=record.target or "",
                    hash=record.hash or digest.hex(),
                    prev=prev.hex(),
                    body=body.decode("utf-8", "replace"),
                )
            )
        return found


@contextmanager
def _pointer(path: Path) -> Iterator[tuple[int | None, bool]]:
    """Open a position file; yield its descriptor, or None, and whether this console has locked it."""
    try:
        make_file(path)
        descriptor = os.open(path, os.O_RDWR | os.O_CLOEXEC)
    except (OSError, JournalError):
        yield None, False
        return
    try:
        alone = False
        with suppress(OSError):
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            alone = True
        yield descriptor, alone
    finally:
        os.close(descriptor)


def _write(descriptor: int, text: str) -> None:
    os.pwrite(descriptor, text.encode("ascii").ljust(160), 0)


def _file_name(name: str) -> str:
    return "".join(character if character.isalnum() or character in "-_" else "_" for character in name)
