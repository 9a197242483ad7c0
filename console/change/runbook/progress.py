"""Progress of a runbook run, read from the journal."""

import os
from collections.abc import Iterable, Mapping
from datetime import datetime
from pathlib import Path
from typing import Any

import msgspec

from console.change.journal import Journal, Record
from console.change.journal.open_runs import FINAL_RUNBOOK_OUTCOMES
from console.change.journal.process import alive
from console.change.model.action import Reversal, Value
from console.change.model.plan import PlanError
from console.change.runbook.error import RunbookError
from console.change.runbook.format import Runbook
from console.cluster.base.times import format_time
from console.ports.protocols import MALFORMED

BEGAN, RESUMED, TARGETS, REACHED, STARTED, ENDED, FINISHED = (
    f"runbook.{word}" for word in ("began", "resumed", "targets", "reached", "started", "ended", "finished")
)
PROBLEM, ANSWERED, PAUSED, CONTINUED, ASKED, APPROVED, UNWINDING = (
    f"runbook.{word}" for word in ("problem", "answered", "paused", "continued", "asked", "approved", "unwinding")
)
REPEATED = "runbook.repeated"
"""A completed change is no longer in effect: its stage, and the checks after it, are repeated."""
COMPLETED = ("done", "skipped", "left out")


class Progress(msgspec.Struct, kw_only=True):
    """One run of a runbook."""

    id: str
    runbook: Runbook
    values: dict[str, Value]
    cluster: str
    who: str
    reason: str
    began: datetime
    first_seq: int = 0
    """Number of its first record."""
    targets: dict[str, tuple[str, ...]] = msgspec.field(default_factory=dict)
    """Targets of each `each` that was reached, by its key."""
    ended: dict[str, str] = msgspec.field(default_factory=dict)
    """Outcome of each stage by its key: done, skipped, left out, failed, refused or stopped."""
    runs: dict[tuple[str, str], str] = msgspec.field(default_factory=dict)
    """The newest run, by stage key and target."""
    reversals: dict[tuple[str, str], Reversal | None] = msgspec.field(default_factory=dict)
    """The action that restores the state before the stage, by stage key and target; None: impossible."""
    seen: Mapping[str, Any] = msgspec.field(default_factory=dict)
    """State of the cluster at the last comparison."""
    ours: set[str] = msgspec.field(default_factory=set)
    """Nodes that this run has changed since then."""
    reached: str = ""
    """Key of the newest stage that was reached."""
    boot_ids: dict[str, str] = msgspec.field(default_factory=dict)
    """Boot ID of each target's host when its first stage was reached; empty: unknown."""
    changed_at: dict[str, datetime] = msgspec.field(default_factory=dict)
    """When the last change of each target began."""
    outcome: str = ""
    """Outcome of the run; empty while it has not ended."""
    unwinding: bool = False
    """The run is being rolled back."""
    owner: Mapping[str, Any] = msgspec.field(default_factory=dict)
    """The process that started or resumed it."""

    @property
    def over(self) -> bool:
        """Whether it has ended and cannot be resumed."""
        return self.outcome in FINAL_RUNBOOK_OUTCOMES

    def passed(self, key: str) -> bool:
        """Whether the stage is completed, skipped or left out."""
        return self.ended.get(key) in COMPLETED

    def repeat(self, change: tuple[str, str], stages: Iterable[str]) -> None:
        """Forget a change, by stage key and target, and that these stages are completed."""
        self.runs.pop(change, None)
        for key in stages:
            self.ended.pop(key, None)

    @property
    def resumable(self) -> bool:
        """Whether it was interrupted or stopped, and no console runs it now."""
        return not self.over and (bool(self.outcome) or not alive(self.owner))

    @property
    def elsewhere(self) -> bool:
        """Whether it is running in another console."""
        return not self.outcome and alive(self.owner) and self.owner.get("process.pid") != os.getpid()

    @property
    def says(self) -> str:
        """One line for the operator."""
        ended = sum(self.passed(key) for key in self.ended)
        state = f"{'rollback ' if self.unwinding else ''}not finished, {ended} stage{'s' * (ended != 1)} completed"
        state = "rolled back" if self.outcome == "unwound" else self.outcome or state
        began = format_time(self.began, "minutes")
        return f"{self.id}: {self.runbook.name} on {self.cluster} by {self.who}, {began}: {state}"


def progress(records: Iterable[Record]) -> list[Progress]:
    """All runbook runs in the journal, oldest first, without unreadable ones."""
    found: dict[str, Progress] = {}
    for record in records:
        if not record.kind.startswith("runbook.") or record.corrupt:
            continue
        id = str(record.detail.get("runbook_run", ""))
        if record.kind == BEGAN and (begun := _new(id, record)):
            found[id] = begun
        elif id in found:
            try:
                _apply(found[id], record)
            except MALFORMED:
                del found[id]
                continue
            if record.kind == RESUMED:
                found[id].owner = record.body
    return list(found.values())


def named(records: Iterable[Record], id: str) -> Progress:
    """The run with this id. Raises PlanError with the ids of unfinished runs."""
    there = {one.id: one for one in progress(records)}
    if id not in there:
        open_ones = ", ".join(one.id for one in there.values() if not one.over) or "none"
        raise PlanError(f"no runbook run '{id}' in this journal; unfinished runs: {open_ones}")
    return there[id]


def read_progress(journal: Journal, id: str) -> Progress:
    """As `named`; the whole journal is read only if the run is not unfinished. Raises PlanError or JournalError."""
    unfinished = (run for run in progress(journal.read_open_records()) if run.id == id)
    return next(unfinished, None) or named(journal.records(), id)


def read_changes(journal: Journal, run: Progress) -> list[Record]:
    """The records of the changes of a run, also of older ones that it has resumed. Raises JournalError."""
    ids = set(run.runs.values())
    records = [record for record in journal.records(run.first_seq) if record.run in ids]
    older_ids = ids - {record.run for record in records if record.kind == "plan.confirmed"}
    return [record for id in older_ids for record in journal.read_run(id) if record.seq <= run.first_seq] + records


def runbook_of(began: Record) -> Runbook:
    """The runbook of a run. Raises RunbookError if this version cannot read it."""
    detail = began.detail
    name = str(detail.get("runbook", ""))
    file = Path(str(detail.get("file", f"{name}.toml")))  # TOML or Markdown, by its suffix
    return Runbook.decode(name, str(detail.get("text", "")), file)


def _new(id: str, record: Record) -> Progress | None:
    detail = record.detail
    try:
        runbook, values = runbook_of(record), dict(detail.get("values") or {})
    except (RunbookError, *MALFORMED):  # from another version: cannot be resumed
        return None
    return Progress(
        id=id,
        runbook=runbook,
        values=values,
        cluster=str(record.body.get("cluster", "")),
        who=record.who,
        reason=record.reason or "",
        began=record.at,
        first_seq=record.seq,
        owner=record.body,
    )


def _apply(run: Progress, record: Record) -> None:
    kind, detail = record.kind, record.detail
    key = str(detail.get("stage", ""))
    if kind == TARGETS:
        run.targets[key] = tuple(str(name) for name in detail.get("targets") or ())
    elif kind == REACHED:
        run.reached = key
        run.ended.pop(key, None)
        if "boot_id" in detail:
            run.boot_ids[key.split("/")[1]] = str(detail["boot_id"])
    elif kind == STARTED:
        _started(run, (key, str(detail.get("target", ""))), detail)
        run.changed_at[str(detail.get("target", ""))] = record.at
    elif kind == REPEATED:
        run.repeat((key, str(detail.get("target", ""))), detail.get("stages") or ())
    elif kind == ENDED:
        run.ended[key] = str(detail.get("outcome", ""))
        run.ours |= _names(detail, "ours")
    elif kind in (FINISHED, RESUMED):
        run.outcome = str(detail.get("outcome", ""))
    elif kind == UNWINDING:
        run.unwinding = True
    if detail.get("compared"):
        run.seen, run.ours = detail.get("seen") or {}, set()


def _started(run: Progress, place: tuple[str, str], detail: Mapping[str, Any]) -> None:
    run.runs.pop(place, None)  # keeps the order in which they ran
    run.runs[place] = str(detail.get("run", ""))
    run.ours |= _names(detail, "ours")
    back = detail.get("way_back")
    if place not in run.reversals:
        run.reversals[place] = (
            Reversal(action=back["action"], target=back["target"], parameters=tuple(back["parameters"].items()))
            if back
            else None
        )


def _names(detail: Mapping[str, Any], field_: str) -> set[str]:
    return {str(name) for name in detail.get(field_) or ()}
