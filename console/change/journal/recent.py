"""The journal as a list of changes: one for each run, with who, what, why and the result."""

from collections.abc import Iterable
from contextlib import closing
from datetime import datetime
from pathlib import Path

from console.change.journal.process import alive
from console.change.journal.record import Record
from console.change.journal.store import FILE, Journal
from console.change.journal.unfinished import OWNED
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot.activity import Effect

RECORDS = 2000
"""Limit for the number of records that are read."""
STARTS = (*OWNED, "runbook.began", "runbook.resumed")
"""Records of a run that is running; without an end after them it was interrupted."""
ENDS = {"plan.finished": "done", "plan.abandoned": "closed", "refused": "refused", "runbook.finished": "done"}
"""Records that end a run, with the default outcome."""
RUNBOOK = {"unwound": "rolled back", "stopped": "partial"}
"""The outcomes of a runbook that a change calls otherwise."""


class PastChange(Immutable, kw_only=True):
    """One change, completed, refused or interrupted; or one record outside a run."""

    at: datetime
    """Start of the run."""
    who: str
    does: str
    effect: Effect = Effect.OTHER
    target: str = ""
    title: str = ""
    """The title of its plan, with the new values: `Resize db2 to 3 GiB`; empty if the journal has none."""
    why: str
    """The operator's reason."""
    outcome: str
    """done, rolled back, failed, partial, unknown, refused, closed, interrupted; empty while it runs.

    Of a record outside a run: recorded or CORRUPT.
    """
    says: str = ""
    """How it ended."""
    run: str
    cluster: str = ""
    records: tuple[Record, ...] = ()

    @property
    def reason(self) -> str:
        """The operator's reason, or why the change was refused."""
        return (self.says if self.outcome == "refused" else "") or self.why

    @property
    def what(self) -> str:
        """The action and its target: `drain app2`."""
        return f"{self.does} {self.target}".strip()


def recent(journal: Journal | None, folder: Path, cluster: str, target: str) -> tuple[PastChange, ...]:
    """Changes to a node, newest first; without an open journal its file is read. Raises JournalError."""
    return changes_to(newest(journal, folder, cluster), cluster, target)


def newest(journal: Journal | None, folder: Path, cluster: str) -> list[Record]:
    """The newest records in order; without an open journal its file is read. Raises JournalError."""
    if journal is not None:
        return list(journal.newest(RECORDS))
    if not (folder / FILE).exists():
        return []
    with closing(Journal.open(folder, cluster, read_only=True)) as read:
        return list(read.newest(RECORDS))


def changes_to(records: Iterable[Record], cluster: str, target: str) -> tuple[PastChange, ...]:
    """The changes to one node, newest first, without corrupt records."""
    own = (r for r in records if r.target == target and r.body.get("cluster", cluster) == cluster and not r.corrupt)
    return past_changes(own)


def past_changes(records: Iterable[Record]) -> tuple[PastChange, ...]:
    """One change for each run of an action or runbook, and for each record outside a run, newest first."""
    runs: dict[str, list[Record]] = {}
    for record in records:
        runs.setdefault(_run(record) or f"record {record.seq}", []).append(record)
    return tuple(_past(found) for found in reversed(runs.values()))


def _run(record: Record) -> str:
    return "" if record.corrupt else record.run or str(record.detail.get("runbook_run") or "")


def _past(records: list[Record]) -> PastChange:
    first = records[0]
    # A run can begin with a record about its lease, which has no action.
    named = next((record for record in records if record.run and record.action), first)
    start = next((record for record in reversed(records) if record.kind in STARTS), None)
    # A refused attempt to resume a run does not end it.
    ends = (r for r in reversed(records) if r.kind in ENDS and (start is None or r.kind != "refused"))
    end = next((record for record in ends if start is None or record.seq > start.seq), None)
    runbook = str(first.detail.get("runbook") or "") if first.kind.startswith("runbook.") else ""
    return PastChange(
        at=first.at,
        who=first.operator,
        does=f"runbook {runbook}" if runbook else named.action or first.kind,
        effect=named.effect,
        target=named.target or "",
        title="" if runbook else next((str(r.detail["title"]) for r in records if r.detail.get("title")), ""),
        why=next((record.reason for record in records if record.reason), ""),
        outcome=_outcome(records, start, end),
        says=first.corrupt or str((end or records[-1]).detail.get("says") or ""),
        run=_run(first),
        cluster=str(first.body.get("cluster", "")),
        records=tuple(records),
    )


def _outcome(records: list[Record], start: Record | None, end: Record | None) -> str:
    if records[0].corrupt:
        return "CORRUPT"
    if end is None:
        return "recorded" if start is None else "" if alive(start.body) else "interrupted"
    outcome = end.outcome or str(end.detail.get("outcome") or "") or ENDS[end.kind]
    if end.kind == "plan.finished" and outcome == "done" and any(r.kind == "plan.undoing" for r in records):
        return "rolled back"
    return RUNBOOK.get(outcome, outcome)
