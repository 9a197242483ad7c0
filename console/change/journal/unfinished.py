"""Interrupted runs: after `kill -9` or a power failure, with an unknown result, or stopped between two steps.

A run that was stopped between two steps (`partial`) blocks no other change, because all its changes were verified.
"""

from collections.abc import Iterable
from datetime import UTC, datetime

from console.change.journal.body import was_cut
from console.change.journal.process import alive
from console.change.journal.record import Record
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot.activity import Effect

ENDS = ("plan.finished", "plan.abandoned")
BEGINS = ("plan.confirmed", "plan.resumed", "plan.undoing")
INTENTS = ("step.intent", "step.undo")
OWNED = (*BEGINS, *INTENTS)
"""Records that only the process of the run writes; after a resume this is another process."""


class Unfinished(Immutable, kw_only=True):
    """One run, interrupted or not."""

    run: str
    cluster: str
    action: str
    effect: Effect = Effect.OTHER
    target: str
    who: str
    reason: str
    plan_hash: str
    began: datetime
    steps: int
    proved: int
    """Number of verified steps."""
    intent: str
    """Description of the last started step; empty if none started."""
    command: str
    step: int
    """Number of the last started step; 0 if none started."""
    begun: int
    """Highest number of a started step; 0 if none started."""
    intent_kind: str
    """Kind of the last intent: step.intent or step.undo; empty if there is none."""
    answered: bool
    """The last operation was answered; its effect may still be unknown."""
    running: bool
    """Its process is alive, in this console or another."""
    ended: str
    """done, failed, partial, unknown or abandoned; empty if it has not ended."""
    ending: str
    """Message of its end."""
    changed: bool = False
    """Some step has sent a change, not only waited."""

    @property
    def blocks(self) -> bool:
        """Whether its target must not be changed before the run is resumed, rolled back or closed."""
        return self.ended != "partial"

    @property
    def says(self) -> str:
        """One line for the operator."""
        ago_s = (datetime.now(UTC) - self.began).total_seconds()
        ago = f"{ago_s / 60:.0f} min ago" if ago_s >= 90 else f"{ago_s:.0f} s ago"
        at = f"after step {self.proved} of {self.steps}" if self.proved else "before its first step was completed"
        what = f"run {self.run}: {self.action} {self.target} by {self.who}, started {ago}"
        if self.running:
            return f"{what}, running in another console"
        if self.ended == "partial":
            return f"{what}, stopped {at}; last started: {self.intent or 'none'}"
        if self.ended:
            return f"{what}, outcome {self.ended}: {self.ending}"
        doing = "" if not self.intent else f"; last started: {self.intent}"
        known = "" if not self.intent else (" (answered)" if self.answered else " (no answer)")
        undoing = "during its rollback, " if self.intent_kind == "step.undo" else ""
        return f"{what}, interrupted {undoing}{at}{doing}{known}"


def unfinished(records: Iterable[Record]) -> list[Unfinished]:
    """Runs that have not ended, have an unknown result, or were stopped and left a change; oldest first."""
    runs = _runs(records)
    return [
        left
        for number, left in enumerate(runs, 1)
        if left.ended in ("", "unknown")
        or (left.ended == "partial" and left.changed and not any(_replaces(later, left) for later in runs[number:]))
    ]


def run_named(records: Iterable[Record], run: str) -> Unfinished | None:
    """The run with this id, whatever its outcome."""
    return next((left for left in _runs(records) if left.run == run), None)


def completed_runs(records: Iterable[Record]) -> set[str]:
    """The ids of all runs that have completed their plan."""
    return {left.run for left in _runs(records) if left.ended == "done"}


def confirmed_plan(records: Iterable[Record], run: str) -> object:
    """The stored plan of a run; None if the journal does not have all of it."""
    kept = (r.detail.get("plan") for r in records if r.run == run and r.kind == "plan.confirmed" and not r.corrupt)
    plan = next(kept, None)
    return None if was_cut(plan) else plan


def _replaces(later: Unfinished, left: Unfinished) -> bool:
    """Whether a later change has completed what a stopped run has left, so that it needs no attention."""
    same = (later.cluster, later.target) == (left.cluster, left.target)
    completed = later.ended == "done" and later.intent_kind != "step.undo"
    restores = later.effect.puts_back or later.effect is Effect.RESTART
    return same and completed and (later.action == left.action or restores)


def _runs(records: Iterable[Record]) -> list[Unfinished]:
    runs: dict[str, list[Record]] = {}
    for record in records:
        if record.run and not record.corrupt:
            runs.setdefault(record.run, []).append(record)
    return [_unfinished(own) for own in runs.values() if any(record.kind in OWNED for record in own)]


def _unfinished(records: list[Record]) -> Unfinished:
    owned = [record for record in records if record.kind in OWNED]
    first = owned[0]
    intents = [record for record in owned if record.kind in INTENTS]
    intent = intents[-1] if intents else None
    steps = first.detail.get("steps")
    end = next((r for r in reversed(records) if r.kind in ENDS and r.seq > owned[-1].seq), None)
    return Unfinished(
        run=first.run or "",
        cluster=str(first.body.get("cluster", "")),
        action=first.action or "",
        effect=first.effect,
        target=first.target or "",
        who=first.who,
        reason=first.reason or "",
        plan_hash=first.plan_hash or "",
        began=first.at,
        steps=steps if isinstance(steps, int) else 0,
        proved=len({r.step for r in records if r.kind == "step.verified" and r.outcome == "success"}),
        intent=str(intent.detail.get("does", "")) if intent else "",
        command=str(intent.detail.get("command", "")) if intent else "",
        step=intent.step or 0 if intent else 0,
        begun=max((record.step or 0 for record in intents), default=0),
        intent_kind=intent.kind if intent else "",
        answered=intent is not None and any(r.kind == "step.result" and r.seq > intent.seq for r in records),
        running=end is None and alive(owned[-1].body),
        ended="" if end is None else "abandoned" if end.kind == "plan.abandoned" else end.outcome or "done",
        ending=str(end.detail.get("says", "")) if end else "",
        changed=any(record.detail.get("command") for record in intents),
    )
