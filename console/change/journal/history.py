"""Journal records as timeline entries."""

from collections.abc import Iterable, Iterator
from pathlib import Path

from console.change.journal import Journal, PastChange, Record, newest, past_changes
from console.cluster.events.timeline import Entry
from console.cluster.snapshot.activity import Activity
from console.cluster.text import clean

STATES = {
    "plan.confirmed": "started",
    "plan.resumed": "resumed",
    "plan.undoing": "rolling back",
    "plan.finished": "finished",
    "plan.abandoned": "closed",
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
SKIPPED = ("step.result",)
"""Answers to operations: the proof shows their effect."""
DETAILS: tuple[str, ...] = ("title", "does", "seen", "says", "answer")
"""Details that describe a record."""


def done(journal: Journal | None, folder: Path, cluster: str) -> tuple[Entry, ...]:
    """Entries for the newest records of a cluster, oldest first. Raises JournalError."""
    return tuple(entries(newest(journal, folder, cluster), cluster))


def entries(records: Iterable[Record], cluster: str) -> Iterator[Entry]:
    """One entry for each record of a cluster; a corrupt record is marked."""
    own = [record for record in records if record.body.get("cluster", cluster) == cluster]
    changes = {record.seq: change for change in past_changes(own) for record in change.records}
    for record in own:
        if record.kind not in SKIPPED:
            yield _entry(record, changes[record.seq])


def _entry(record: Record, change: PastChange) -> Entry:
    title, texts = f"{record.action or ''} {record.target or ''}".strip() or record.kind, DETAILS
    if stage := record.detail.get("stage"):
        title, texts = f"runbook stage {stage}", ("outcome", *DETAILS)
    # In the records of a runbook, `seen` is the state of the whole cluster.
    says = "; ".join(text for key in texts if isinstance(text := record.detail.get(key), str) and text)
    reason = f" ({record.reason})" if record.reason else ""
    step = f"step {record.step}: " if record.step else ""
    state = STATES.get(record.kind, record.kind.rpartition(".")[2])
    kind = record.kind.partition(".")[0]
    return Entry(
        at=record.at,
        kind={"plan": "action", "step": "step", "refused": "action", "runbook": "runbook"}.get(kind, "journal"),
        tier="action",
        subject=clean(record.target or ""),
        says=clean(
            f"{record.who}: {title}, {step}{says or state}{reason}" if not record.corrupt else record.corrupt, 400
        ),
        after="CORRUPT" if record.corrupt else clean(record.outcome or state) if kind == "plan" else state,
        who=clean(record.operator) or "?",
        run=change.run,
        title=clean(change.what),
        activity=Activity(clean(change.does), clean(change.target), change.effect),
        why=clean(change.why),
        outcome=clean(change.outcome),
    )
