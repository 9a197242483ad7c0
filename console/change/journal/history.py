"""Journal records as timeline entries."""

from collections.abc import Iterable, Iterator
from datetime import datetime
from pathlib import Path

from console.change.journal import Journal, PastChange, Record, list_past_changes, read_newest_records
from console.change.journal.past_changes import MAX_RECORDS
from console.cluster.events.timeline_entry import TimelineEntry
from console.cluster.snapshot.activity import Activity
from console.cluster.text import clean

LOOKBACK_RECORD_COUNT = 500
"""A run may have begun before a period, and the records of a takeover have the earlier times of their origin."""
STATE_LABELS = {
    "plan.confirmed": "started",
    "plan.resumed": "resumed",
    "plan.undoing": "rolling back",
    "plan.finished": "finished",
    "plan.abandoned": "closed",
    "plan.taken_over": "taken over",
    "runbook.taken_over": "taken over",
    "step.intent": "running",
    "step.verified": "proved",
    "step.undo": "rolling back",
    "step.undone": "rolled back",
    "step.reconciled": "checked",
    "refused": "refused",
    "hold.begun": "recorded as out of service",
    "hold.ended": "recorded as back in service",
    "plugin.tried": "plugin tested",
}
"""State of a run or step, by kind of record."""
SKIPPED_RECORD_KINDS = ("step.result",)
"""Answers to operations: the proof shows their effect."""
DESCRIPTION_KEYS: tuple[str, ...] = ("title", "does", "seen", "says", "answer")
"""Details that describe a record."""


def read_timeline(journal: Journal | None, folder: Path, cluster: str) -> tuple[TimelineEntry, ...]:
    """Entries for the newest records of a cluster, oldest first. Raises JournalError."""
    return tuple(to_timeline_entries(read_newest_records(journal, folder, cluster), cluster))


def read_timeline_since(folder: Path, cluster: str, start: datetime) -> tuple[TimelineEntry, ...]:
    """The same for all records from a time on, and some before it. Raises JournalError."""
    count = MAX_RECORDS
    while len(records := read_newest_records(None, folder, cluster, count)) >= count:
        if all(record.at < start for record in records[:LOOKBACK_RECORD_COUNT]):
            break
        count *= 2
    return tuple(to_timeline_entries(records, cluster))


def to_timeline_entries(records: Iterable[Record], cluster: str) -> Iterator[TimelineEntry]:
    """One entry for each record of a cluster; a corrupt record is marked."""
    own = [record for record in records if record.body.get("cluster", cluster) == cluster]
    changes = {record.seq: change for change in list_past_changes(own) for record in change.records}
    for record in own:
        if record.kind not in SKIPPED_RECORD_KINDS:
            yield _make_entry(record, changes[record.seq])


def _make_entry(record: Record, change: PastChange) -> TimelineEntry:
    title, keys = f"{record.action or ''} {record.target or ''}".strip() or record.kind, DESCRIPTION_KEYS
    if stage := record.detail.get("stage"):
        title, keys = f"runbook stage {stage}", ("outcome", *DESCRIPTION_KEYS)
    # In the records of a runbook, `seen` is the state of the whole cluster.
    summary = "; ".join(text for key in keys if isinstance(text := record.detail.get(key), str) and text)
    reason = f" ({record.reason})" if record.reason else ""
    step = f"step {record.step}: " if record.step else ""
    state = STATE_LABELS.get(record.kind, record.kind.rpartition(".")[2])
    kind = record.kind.partition(".")[0]
    message = record.corruption_reason or f"{record.user}: {title}, {step}{summary or state}{reason}"
    return TimelineEntry(
        at=record.at,
        kind={"plan": "action", "step": "step", "refused": "action", "runbook": "runbook"}.get(kind, "journal"),
        tier="action",
        subject=clean(record.target or ""),
        message=clean(message, 400),
        after="CORRUPT" if record.corruption_reason else clean(record.outcome or state) if kind == "plan" else state,
        operator=clean(record.operator) or "?",
        run_id=change.run_id,
        title=clean(change.action_and_target),
        activity=Activity(clean(change.action), clean(change.target), change.effect),
        reason=clean(change.reason),
        outcome=clean(change.outcome),
    )
