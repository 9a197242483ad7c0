"""Journal records, and the runs that colleagues have shared, as timeline entries."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from pathlib import Path

from msgspec.structs import replace

from console.base.values.text import clean
from console.base.values.times import format_time
from console.change.journal import Journal, Record, RunState, events, list_past_changes
from console.change.journal.past_changes import MAX_RECORDS, open_for_reading, read_newest_changes, read_newest_records
from console.change.journal.stage_numbers import describe_stage_key
from console.cluster.events.timeline_entry import TimelineEntry
from console.cluster.snapshot.activity import Activity

LOOKBACK_RECORD_COUNT = 500
"""The number of records before a period that are read with it.

A run may have begun before the period, and the records of a takeover have the earlier times of their origin.
"""
STATE_LABELS: dict[type[events.JournalEvent], str] = {
    events.PlanConfirmed: "started",
    events.PlanUndoing: "rolling back",
    events.PlanAbandoned: "closed",
    events.PlanTakenOver: "taken over",
    events.RunbookTakenOver: "taken over",
    events.StepIntent: "running",
    events.StepVerified: "proved",
    events.StepUndo: "rolling back",
    events.StepUndone: "rolled back",
    events.StepWarning: "warning",
    events.StepReconciled: "checked",
    events.HoldBegun: "recorded as out of service",
    events.HoldEnded: "recorded as back in service",
    events.PluginTried: "plugin tested",
}
"""The state of a run or step after a record; for the others it is the last word of their kind."""
ENTRY_KIND_BY_TOPIC = {"plan": "action", "refused": "action", "step": "step", "runbook": "runbook"}
"""The kind of a timeline entry, by the first word of the kind of its record."""


class JournalHistory:
    """The newest changes of one cluster and its unfinished runs, with their timeline entries."""

    def __init__(self, folder: Path, cluster: str, *, is_recent: bool = False) -> None:
        """Begin without records. With `is_recent`, only the newest are kept, so that a long journal costs no time."""
        self.changes: tuple[RunState, ...] = ()
        self.entries: tuple[TimelineEntry, ...] = ()
        self.omission = ""
        """Which changes are left out, and how to see them; empty if none are."""
        self._is_recent = is_recent
        self._folder = folder
        self._cluster = cluster
        self._records: list[Record] = []
        self._last_seq: int | None = None
        """The newest record that was read, of any cluster; None before the first read."""

    def read_new(self, journal: Journal | None) -> None:
        """Add what has been written since the last call. Raises JournalError."""
        with open_for_reading(self._folder, journal) as opened:
            new = self._read_after_last(opened) if opened else []
        self._records += (record for record in new if record.may_belong_to(self._cluster))
        if self._is_recent:
            del self._records[:-MAX_RECORDS]
        if new or any(change.running for change in self.changes):  # its process may have died
            self.entries = tuple(to_timeline_entries(self._records, self._cluster))
            self.changes = list_past_changes(self._records)

    def _read_after_last(self, journal: Journal) -> list[Record]:
        if self._last_seq is None:
            last_seq = max((record.seq for record in journal.read_newest(1)), default=0)
            records = self._read_first_time(journal)
        else:
            last_seq = self._last_seq
            records = list(journal.read_records(last_seq))
        self._last_seq = max([last_seq, *(record.seq for record in records)])
        return records

    def _read_first_time(self, journal: Journal) -> list[Record]:
        if self._is_recent:
            return list(journal.read_newest(MAX_RECORDS))
        newest = read_newest_changes(journal, self._folder, self._cluster)
        if not newest.has_older:
            return newest.records
        self.omission = (
            f"Changes before {format_time(newest.changes[-1].at)} are not shown."
            " `watchkeeper journal show --changes --last N` lists them."
        )
        records = {record.seq: record for record in (*journal.read_unfinished_run_records(), *newest.records)}
        return [records[seq] for seq in sorted(records)]


def read_timeline_since(folder: Path, cluster: str, start: datetime) -> tuple[TimelineEntry, ...]:
    """Entries for all records from a time on, and some before it, oldest first. Raises JournalError."""
    count = MAX_RECORDS
    while len(records := read_newest_records(None, folder, count)) >= count:
        if all(record.at < start for record in records[:LOOKBACK_RECORD_COUNT]):
            break
        count *= 2
    return tuple(to_timeline_entries(records, cluster))


def to_timeline_entries(records: Iterable[Record], cluster: str) -> Iterator[TimelineEntry]:
    """One entry for each record of a cluster; a corrupt record is marked."""
    own = [record for record in records if record.may_belong_to(cluster)]
    changes = {record.seq: change for change in list_past_changes(own) for record in change.records}
    for record in own:
        # The proof shows the effect of an operation that was sent.
        if not isinstance(record.event, events.StepResult) or record.event.is_withdrawn:
            yield _make_entry(record, changes[record.seq])


def add_shared_changes(
    changes: Sequence[RunState], entries: Sequence[TimelineEntry], shared: Iterable[RunState]
) -> tuple[tuple[RunState, ...], tuple[TimelineEntry, ...]]:
    """The changes and entries of a journal, with those of the team's runs that it does not have."""
    known = {change.run_id for change in changes} | {entry.run_id for entry in entries}
    others = [change for change in shared if change.run_id not in known]
    return (*changes, *others), (*entries, *(entry for change in others for entry in _make_summary_entries(change)))


def _make_summary_entries(change: RunState) -> Iterator[TimelineEntry]:
    """The start and the end of a run whose records are in another journal."""
    reason = f" ({change.reason})" if change.reason else ""
    subject = f"{change.operator}: {change.action_and_target}"
    yield _make_run_entry(change, change.at, "action", "started", f"{subject}, started{reason}")
    if change.ended_at:
        result = ". ".join(filter(None, (change.outcome, change.client_impact)))
        yield _make_run_entry(change, change.ended_at, "action", clean(change.outcome), f"{subject}, {result}")


def _make_entry(record: Record, change: RunState) -> TimelineEntry:
    event = record.event
    title = f"{record.action or ''} {record.target or ''}".strip() or record.kind
    if isinstance(event, events.StageEvent) and event.stage:
        title = f"runbook {describe_stage_key(event.stage)}"
    stage_outcome = event.outcome if isinstance(event, events.StageEnded) else ""
    summary = "; ".join(filter(None, (stage_outcome, *record.texts)))
    reason = f" ({record.reason})" if record.reason else ""
    step = f"step {record.step}: " if record.step else ""
    state = STATE_LABELS.get(type(event), record.kind.rpartition(".")[2])
    topic = record.kind.partition(".")[0]
    after = clean(record.outcome or state) if topic == "plan" else state
    message = record.corruption_reason or f"{record.user}: {title}, {step}{summary or state}{reason}"
    kind = ENTRY_KIND_BY_TOPIC.get(topic, "journal")
    entry = _make_run_entry(change, record.at, kind, "CORRUPT" if record.corruption_reason else after, message)
    return replace(entry, subject=clean(record.target or ""), operator=clean(record.operator) or "?")


def _make_run_entry(change: RunState, at: datetime, kind: str, state: str, message: str) -> TimelineEntry:
    return TimelineEntry(
        at=at,
        kind=kind,
        tier="action",
        subject=clean(change.target),
        message=clean(message, 400),
        after=state,
        operator=clean(change.operator) or "?",
        run_id=change.run_id,
        title=clean(change.action_and_target),
        activity=Activity(clean(change.action), clean(change.target), change.effect),
        reason=clean(change.reason),
        outcome=clean(change.outcome),
    )
