"""The behaviours of every plugin for copies of the journal."""

import json
import uuid
from collections.abc import Awaitable, Callable, Sequence
from datetime import UTC, datetime
from hashlib import sha256
from typing import cast

from msgspec import field
from msgspec.structs import replace

from console.cluster.base.immutable import Immutable
from console.contract.behaviour import Suite, expect
from console.ports.protocols import CopiedRecord, Forked, JournalCopy, ReadsBack

LONG = 7000
"""Lines in the longest text of a record, close to the limit of 64 KiB per record."""


def example(
    journal_id: str, seq: int, kind: str = "journal.tried", *, cluster: str = "trial", detail: str = ""
) -> CopiedRecord:
    """A record of the journal with that ID."""
    fields = {"detail": detail, "event.kind": kind, "event.outcome": "success", "journal_id": journal_id, "seq": seq}
    body = json.dumps(fields, ensure_ascii=False, separators=(",", ":"))
    return CopiedRecord(
        journal_id=journal_id,
        seq=seq,
        at=datetime.now(UTC).replace(microsecond=0),
        kind=kind,
        cluster=cluster,
        target="",
        hash=sha256(body.encode()).hexdigest(),
        prev="0" * 64,
        body=body,
    )


class JournalSubject(Immutable, kw_only=True):
    """A copy, and a function that reads back the IDs and hashes of one journal in order, if possible."""

    port: JournalCopy
    read: Callable[[str], Awaitable[Sequence[tuple[str, str]]]] | None = None
    compares: bool = True
    """It detects a different record with the same number; a write-only log does not."""
    journal_id: str = field(default_factory=lambda: f"trial-{uuid.uuid4().hex[:12]}")

    async def restore(self) -> None:
        """Nothing to restore: copies are permanent."""

    async def expect_kept(self, records: Sequence[CopiedRecord], *, at_most_once: bool) -> None:
        """Raises Broken if the copy does not have exactly these records in order; skipped if it cannot be read back."""
        if self.read is None:
            return
        found = list(await self.read(self.journal_id))
        wanted = [(record.id, record.hash) for record in records]
        if not at_most_once:
            found = list(dict.fromkeys(found))
        expect(found == wanted, f"expected {wanted}, found {found}")


JOURNAL: Suite[JournalSubject] = Suite("journal")


@JOURNAL.behaviour(changes=True)
async def records_are_stored_in_order(subject: JournalSubject) -> None:
    records = [example(subject.journal_id, seq) for seq in (1, 2, 3)]
    await subject.port.keep(records)
    await subject.expect_kept(records, at_most_once=subject.compares)


@JOURNAL.behaviour(changes=True)
async def an_existing_record_can_be_sent_again(subject: JournalSubject) -> None:
    fresh = replace(subject, journal_id=f"{subject.journal_id}-again")
    records = [example(fresh.journal_id, seq) for seq in (1, 2)]
    await fresh.port.keep(records[:1])
    await fresh.port.keep(records)
    await fresh.expect_kept(records, at_most_once=subject.compares)


@JOURNAL.behaviour(changes=True)
async def a_long_record_with_non_ascii_text_and_the_next_one_are_stored(subject: JournalSubject) -> None:
    fresh = replace(subject, journal_id=f"{subject.journal_id}-long")
    long = example(fresh.journal_id, 1, cluster="Prüfstand [A] 50 %", detail="äöü\n" * LONG)
    records = [long, example(fresh.journal_id, 2)]
    await fresh.port.keep(records)
    await fresh.expect_kept(records, at_most_once=subject.compares)


@JOURNAL.behaviour(needs=(ReadsBack,), changes=True)
async def the_newest_record_can_be_read_back(subject: JournalSubject) -> None:
    fresh = replace(subject, journal_id=f"{subject.journal_id}-head")
    reader = cast(ReadsBack, fresh.port)
    expect(await reader.head(fresh.journal_id) is None, "expected no record of an unknown journal")
    records = [example(fresh.journal_id, seq) for seq in range(1, 12)]
    await fresh.port.keep(records)
    head, wanted = await reader.head(fresh.journal_id), (records[-1].seq, records[-1].hash)
    expect(head == wanted, f"expected {wanted}, got {head}")


async def _compares(subject: JournalSubject) -> bool:
    return subject.compares


@JOURNAL.behaviour(changes=True, when=_compares)
async def a_different_record_with_the_same_number_is_a_fork(subject: JournalSubject) -> None:
    fresh = replace(subject, journal_id=f"{subject.journal_id}-fork")
    await fresh.port.keep([example(fresh.journal_id, 1)])
    try:
        await fresh.port.keep([example(fresh.journal_id, 1, kind="journal.forged")])
    except Forked as fork:
        expect(str(fork).strip(), "expected a reason for the fork")
    else:
        expect(False, "expected a fork to be reported, but the record was accepted")
