"""Verifies the journal: finds records that were changed, deleted or moved."""

import sqlite3
from collections.abc import Iterator, Mapping
from pathlib import Path

from msgspec.structs import replace

from console.change.journal.anchor import Anchor
from console.change.journal.checkpoint import FILE as CHECKPOINT
from console.change.journal.checkpoint import read_checkpoint
from console.change.journal.database import last, read_rows, rows
from console.change.journal.open_runs import OpenRuns
from console.change.journal.record import GENESIS, Record, chain, decode
from console.cluster.base.immutable import Immutable
from console.ports.protocols import JournalCopy, NotKept, ReadsBack


class Problem(Immutable):
    """One difference from the journal as it was written."""

    seq: int
    kind: str
    """changed, removed, reordered, rewritten, cut, unreadable or no-anchor."""
    says: str


class VerificationResult(Immutable):
    """What a verification found."""

    records: int
    head: str
    problems: tuple[Problem, ...]

    @property
    def ok(self) -> bool:
        """Whether no problem was found."""
        return not self.problems

    @property
    def exit_code(self) -> int:
        """0 intact, 1 changed, 2 unreadable, 3 intact but without an anchor to compare with."""
        kinds = {problem.kind for problem in self.problems}
        if "unreadable" in kinds:
            return 2
        if kinds - {"no-anchor"}:
            return 1
        return 3 if kinds else 0


def verify(path: Path) -> VerificationResult:
    """Check every record against the chain, and the head against the anchor. Never raises."""
    anchor = Anchor.read(path.parent)  # first, because another console may append records in the meantime
    try:
        result = _verify_records(path)
        if not result.records and anchor is None:
            return result
        return replace(result, problems=(*result.problems, *_anchor_problems(path, anchor)))
    except (sqlite3.Error, OSError) as error:
        return VerificationResult(0, "", (Problem(0, "unreadable", f"cannot read journal {path}: {error}"),))


async def verify_copies(
    path: Path, verdict: VerificationResult, copies: Mapping[str, JournalCopy]
) -> VerificationResult:
    """Compare the journal with its readable copies, and add the problems found."""
    try:
        first = next(rows(path), None)
    except (sqlite3.Error, OSError):
        return verdict
    journal_id = str(decode(*first).body.get("journal_id", "")) if first else ""
    problems = list(verdict.problems)
    for name, copy in copies.items():
        if not isinstance(copy, ReadsBack):
            continue
        try:
            head = await copy.head(journal_id)
            digest, last_seq = _read_hash(path, head[0]) if head else None, last(path)
        except sqlite3.Error as error:
            problems.append(Problem(0, "unreadable", f"cannot read journal {path}: {error}"))
            break
        except NotKept as problem:
            problems.append(Problem(0, "no-anchor", f"cannot read copy {name}: {problem}"))
            continue
        if head and digest is None:
            says = f"the newest records were deleted: copy {name} has record {head[0]}, the journal ends at {last_seq}"
            problems.append(Problem(last_seq + 1, "cut", says))
        elif head and digest != head[1]:
            says = f"the chain was rewritten: record {head[0]} differs from that in copy {name}"
            problems.append(Problem(head[0], "rewritten", says))
    return replace(verdict, problems=tuple(problems))


def _verify_records(path: Path) -> VerificationResult:
    """Check the chain and the checkpoint, one record at a time. Raises sqlite3.Error."""
    checkpoint_seq, open_records = read_checkpoint(path)
    runs, problems = OpenRuns(path), list[Problem]()
    total, digest = 0, b""
    expected_seq, expected_prev, previous_moved = 1, GENESIS, False
    for seq, prev, body, digest in rows(path):
        total += 1
        if seq < 1:
            problems.append(Problem(seq, "reordered", f"record {seq} was not written by a console: numbers start at 1"))
            continue
        record = decode(seq, prev, body, digest)
        if seq != expected_seq:
            problems.append(Problem(expected_seq, "removed", _removed(expected_seq, seq)))
        own_seq = _own_seq(record)
        if moved := own_seq not in (None, seq):
            problems.append(Problem(seq, "reordered", f"record {seq} was moved: it was written as record {own_seq}"))
        elif record.corrupt and chain(prev, body) != digest:
            problems.append(Problem(seq, "changed", f"record {seq} was changed: its content does not match its hash"))
        elif prev != expected_prev and seq == expected_seq and not previous_moved:
            problems.append(Problem(seq, "rewritten", _rewritten(seq)))
        if seq <= checkpoint_seq and not problems:
            runs.add(record)
        expected_seq, expected_prev, previous_moved = seq + 1, digest, moved
    if not problems and runs.records != open_records:
        message = f"{path.with_name(CHECKPOINT)} was changed and may hide interrupted runs: delete this file"
        problems.append(Problem(checkpoint_seq, "changed", message))
    return VerificationResult(total, digest.hex(), tuple(problems))


def _read_hash(path: Path, seq: int) -> str | None:
    """None if there is no such record. Raises sqlite3.Error."""
    try:
        return next((row[3].hex() for row in read_rows(path, [seq])), None)
    except OverflowError:
        return None


def _own_seq(record: Record) -> int | None:
    """The seq in the record itself; None if the record is corrupt."""
    own = record.body.get("seq")
    return own if isinstance(own, int) and not record.corrupt else None


def _rewritten(seq: int) -> str:
    if seq == 1:
        return "record 1 does not start the chain: earlier records were deleted"
    return f"record {seq} does not match record {seq - 1}, which was replaced"


def _removed(first: int, next_there: int) -> str:
    last = next_there - 1
    which = f"record {first} is" if first == last else f"records {first} to {last} are"
    return f"{which} missing: the record after {first - 1 or 'the start'} is {next_there}"


def _anchor_problems(path: Path, anchor: Anchor | None) -> Iterator[Problem]:
    if anchor is None:
        yield Problem(0, "no-anchor", "no readable anchor file: deleted newest records cannot be detected")
        return
    last_seq = last(path)
    if last_seq < anchor.seq:
        says = f"the newest records were deleted: the anchor has record {anchor.seq}, the journal ends at {last_seq}"
        yield Problem(last_seq + 1, "cut", says)
        return
    digest = _read_hash(path, anchor.seq)
    if digest and digest != anchor.hash:
        says = f"the chain was rewritten: record {anchor.seq} differs from that in the anchor"
        yield Problem(anchor.seq, "rewritten", says)
