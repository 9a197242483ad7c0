"""The behaviours of every plugin for copies of the journal."""

import json
import uuid
from collections.abc import Awaitable, Callable, Sequence
from datetime import UTC, datetime
from hashlib import sha256
from typing import cast

from msgspec import field
from msgspec.structs import replace

from console.cli.contract.behaviour import PluginFixture, Suite, expect, expect_equal, expect_error
from console.ports.protocols import CopiedRecord, Forked, JournalCopy, ReadsBack

LONG_RECORD_LINE_COUNT = 7000
"""Lines in the longest text of a record, close to the limit of 64 KiB per record."""


def make_record(
    journal_id: str, seq: int, kind: str = "journal.tried", *, cluster: str = "trial", detail: str = ""
) -> CopiedRecord:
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


class JournalFixture(PluginFixture, kw_only=True):
    """A permanent copy, and a function that reads back the IDs and hashes of one journal in order, if possible."""

    tested_plugin: JournalCopy
    read_back: Callable[[str], Awaitable[Sequence[tuple[str, str]]]] | None = None
    detects_forks: bool = True
    """Whether the copy detects a different record with the same number; a write-only log does not."""
    journal_id: str = field(default_factory=lambda: f"trial-{uuid.uuid4().hex[:12]}")

    async def expect_stored(self, records: Sequence[CopiedRecord]) -> None:
        """Expect exactly these records in order, if the copy can be read back."""
        if self.read_back is None:
            return
        stored = list(await self.read_back(self.journal_id))
        expected = [(record.id, record.hash) for record in records]
        if not self.detects_forks:
            stored = list(dict.fromkeys(stored))
        expect(stored == expected, f"expected {expected}, found {stored}")


JOURNAL_SUITE: Suite[JournalFixture] = Suite("journal")


@JOURNAL_SUITE.register_behaviour(changes=True)
async def records_are_stored_in_order(subject: JournalFixture) -> None:
    records = [make_record(subject.journal_id, seq) for seq in (1, 2, 3)]
    await subject.tested_plugin.keep(records)
    await subject.expect_stored(records)


@JOURNAL_SUITE.register_behaviour(changes=True)
async def an_existing_record_can_be_sent_again(subject: JournalFixture) -> None:
    fresh = replace(subject, journal_id=f"{subject.journal_id}-again")
    records = [make_record(fresh.journal_id, seq) for seq in (1, 2)]
    await fresh.tested_plugin.keep(records[:1])
    await fresh.tested_plugin.keep(records)
    await fresh.expect_stored(records)


@JOURNAL_SUITE.register_behaviour(changes=True)
async def a_long_record_with_non_ascii_text_and_the_next_one_are_stored(subject: JournalFixture) -> None:
    fresh = replace(subject, journal_id=f"{subject.journal_id}-long")
    long = make_record(fresh.journal_id, 1, cluster="Prüfstand [A] 50 %", detail="äöü\n" * LONG_RECORD_LINE_COUNT)
    records = [long, make_record(fresh.journal_id, 2)]
    await fresh.tested_plugin.keep(records)
    await fresh.expect_stored(records)


@JOURNAL_SUITE.register_behaviour(needs=(ReadsBack,), changes=True)
async def the_newest_record_can_be_read_back(subject: JournalFixture) -> None:
    fresh = replace(subject, journal_id=f"{subject.journal_id}-head")
    reader = cast(ReadsBack, fresh.tested_plugin)
    expect(await reader.head(fresh.journal_id) is None, "expected no record of an unknown journal")
    records = [make_record(fresh.journal_id, seq) for seq in range(1, 12)]
    await fresh.tested_plugin.keep(records)
    expect_equal(await reader.head(fresh.journal_id), (records[-1].seq, records[-1].hash))


async def _detects_forks(subject: JournalFixture) -> bool:
    return subject.detects_forks


@JOURNAL_SUITE.register_behaviour(changes=True, when=_detects_forks)
async def a_different_record_with_the_same_number_is_a_fork(subject: JournalFixture) -> None:
    fresh = replace(subject, journal_id=f"{subject.journal_id}-fork")
    await fresh.tested_plugin.keep([make_record(fresh.journal_id, 1)])
    request = fresh.tested_plugin.keep([make_record(fresh.journal_id, 1, kind="journal.forged")])
    reason = await expect_error(request, Forked, "expected a fork to be reported, but the record was accepted")
    expect(reason.strip(), "expected a reason for the fork")
