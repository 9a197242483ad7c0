"""Verifies the journal: finds records that were changed, deleted or moved."""

import sqlite3
from collections.abc import Iterator, Mapping
from pathlib import Path

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.change.journal.anchor import HashChainAnchor
from console.change.journal.checkpoint import CHECKPOINT_FILE, read_checkpoint
from console.change.journal.database import iter_rows, read_last_seq, read_rows
from console.change.journal.open_runs import OpenRuns
from console.change.journal.record import GENESIS_HASH, decode_record, hash_record
from console.ports.protocols import JournalCopy, NotKept, ReadsBack


class JournalIntegrityProblem(Immutable):
    """One difference from the journal as it was written."""

    seq: int
    kind: str
    """One of changed, removed, reordered, rewritten, cut, unreadable and no-anchor."""
    message: str


class VerificationResult(Immutable):
    """What a verification found."""

    record_count: int
    head_hash: str
    problems: tuple[JournalIntegrityProblem, ...]

    @property
    def ok(self) -> bool:
        return not self.problems

    @property
    def exit_code(self) -> int:
        """The exit code of `journal verify`: 0 intact, 1 changed, 2 unreadable, 3 intact but without an anchor."""
        kinds = {problem.kind for problem in self.problems}
        if "unreadable" in kinds:
            return 2
        if kinds - {"no-anchor"}:
            return 1
        return 3 if kinds else 0


def verify_chain(path: Path) -> VerificationResult:
    """Check every record against the chain, and the head against the anchor. Never raises."""
    anchor = HashChainAnchor.read(path.parent)  # first, because another console may append records in the meantime
    try:
        result = _verify_records(path)
        if not result.record_count and anchor is None:
            return result
        return replace(result, problems=(*result.problems, *_check_anchor(path, anchor)))
    except (sqlite3.Error, OSError) as error:
        return VerificationResult(0, "", (_make_read_problem(path, error),))


async def verify_copies(
    path: Path, result: VerificationResult, copies: Mapping[str, JournalCopy]
) -> VerificationResult:
    """Compare the journal with its readable copies, and add the problems found."""
    try:
        first = next(iter_rows(path), None)
    except sqlite3.Error, OSError:
        return result
    journal_id = decode_record(*first).journal_id if first else ""
    problems = list(result.problems)
    for name, copy in copies.items():
        if not isinstance(copy, ReadsBack):
            continue
        try:
            head = await copy.head(journal_id)
            digest = _read_hash(path, head[0]) if head else None
            last_seq = read_last_seq(path)
        except sqlite3.Error as error:
            problems.append(_make_read_problem(path, error))
            break
        except NotKept as problem:
            problems.append(JournalIntegrityProblem(0, "no-anchor", f"cannot read copy {name}: {problem}"))
            continue
        if head and digest is None:
            text = f"the newest records were deleted: copy {name} has record {head[0]}, the journal ends at {last_seq}"
            problems.append(JournalIntegrityProblem(last_seq + 1, "cut", text))
        elif head and digest != head[1]:
            text = f"the chain was rewritten: record {head[0]} differs from that in copy {name}"
            problems.append(JournalIntegrityProblem(head[0], "rewritten", text))
    return replace(result, problems=tuple(problems))


def _verify_records(path: Path) -> VerificationResult:
    """Check the chain and the checkpoint, one record at a time. Raises sqlite3.Error."""
    checkpoint_seq, open_records = read_checkpoint(path)
    runs = OpenRuns(path)
    problems = list[JournalIntegrityProblem]()
    total = 0
    digest = b""
    expected_seq = 1
    expected_prev = GENESIS_HASH
    previous_moved = False
    for seq, prev, body, digest in iter_rows(path):
        total += 1
        if seq < 1:
            message = f"record {seq} was not written by a console: numbers start at 1"
            problems.append(JournalIntegrityProblem(seq, "reordered", message))
            continue
        record = decode_record(seq, prev, body, digest)
        if seq != expected_seq:
            problems.append(JournalIntegrityProblem(expected_seq, "removed", _describe_gap(expected_seq, seq)))
        own_seq = record.body.get("seq")
        if moved := isinstance(own_seq, int) and own_seq != seq and not record.corruption_reason:
            message = f"record {seq} was moved: it was written as record {own_seq}"
            problems.append(JournalIntegrityProblem(seq, "reordered", message))
        elif record.corruption_reason and hash_record(prev, body) != digest:
            message = f"record {seq} was changed: its content does not match its hash"
            problems.append(JournalIntegrityProblem(seq, "changed", message))
        elif prev != expected_prev and seq == expected_seq and not previous_moved:
            problems.append(JournalIntegrityProblem(seq, "rewritten", _describe_rewrite(seq)))
        if seq <= checkpoint_seq and not problems:
            runs.add(record)
        expected_seq = seq + 1
        expected_prev = digest
        previous_moved = moved
    if not problems and runs.records != open_records:
        message = f"{path.with_name(CHECKPOINT_FILE)} was changed and may hide unfinished runs: delete this file"
        problems.append(JournalIntegrityProblem(checkpoint_seq, "changed", message))
    return VerificationResult(total, digest.hex(), tuple(problems))


def _make_read_problem(path: Path, error: Exception) -> JournalIntegrityProblem:
    return JournalIntegrityProblem(0, "unreadable", f"cannot read journal {path}: {error}")


def _read_hash(path: Path, seq: int) -> str | None:
    """Return the hash of a record; None if there is no such record. Raises sqlite3.Error."""
    try:
        return next((row[3].hex() for row in read_rows(path, [seq])), None)
    except OverflowError:
        return None


def _describe_rewrite(seq: int) -> str:
    if seq == 1:
        return "record 1 does not start the chain: earlier records were deleted"
    return f"record {seq} does not match record {seq - 1}, which was replaced"


def _describe_gap(first: int, next_seq: int) -> str:
    last = next_seq - 1
    subject = f"record {first} is" if first == last else f"records {first} to {last} are"
    return f"{subject} missing: the record after {first - 1 or 'the start'} is {next_seq}"


def _check_anchor(path: Path, anchor: HashChainAnchor | None) -> Iterator[JournalIntegrityProblem]:
    if anchor is None:
        yield JournalIntegrityProblem(
            0, "no-anchor", "no readable anchor file: deleted newest records cannot be detected"
        )
        return
    last_seq = read_last_seq(path)
    if last_seq < anchor.seq:
        text = f"the newest records were deleted: the anchor has record {anchor.seq}, the journal ends at {last_seq}"
        yield JournalIntegrityProblem(last_seq + 1, "cut", text)
        return
    digest = _read_hash(path, anchor.seq)
    if digest and digest != anchor.hash:
        text = f"the chain was rewritten: record {anchor.seq} differs from that in the anchor"
        yield JournalIntegrityProblem(anchor.seq, "rewritten", text)
