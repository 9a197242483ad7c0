"""Converts between the state of a run and its shared summary."""

from collections.abc import Callable, Iterable, Sequence

from console.base.values.outcome import Outcome
from console.base.values.text import clean
from console.change.journal import Record, RunState, events, list_past_changes
from console.change.journal.run_state import list_unfinished_runs
from console.change.journal.stage_numbers import describe_stage_key, format_stage_number, get_rolled_back_key
from console.change.sharing.packing import GrowingContent, pack_ended_run
from console.cluster.snapshot.activity import read_effect
from console.watch.team.summaries import ChangeSummary, SharedRun, compute_digest

MIN_LISTED_CHANGES = 100
"""The size of the groups in which older changes leave the summary.

They leave in groups because all others are written again when the first one leaves.
"""


def make_shared_run(
    id: str,
    records: Sequence[Record],
    owner: str,
    ttl_s: float,
    read_plan_input: Callable[[str], bytes],
    growing: GrowingContent,
) -> tuple[SharedRun, bytes] | None:
    """Summary and content of a run; None if it has not started."""
    runs = {run.run_id: run for run in reversed(list_past_changes(records))}
    start = next((r for r in records if isinstance(r.event, events.Opening) and r.run_or_runbook_id == id), None)
    if start is None:
        return None
    main = runs[id]
    is_unfinished = not main.outcome.is_final if main.is_runbook else bool(list_unfinished_runs(records))
    shared = [record for record in records if record.event.new_owner is None]
    content = growing.pack(shared, read_plan_input) if is_unfinished else pack_ended_run(shared)
    changes = [run for run in runs.values() if run is not main]
    omitted_count = max(0, len(changes) // MIN_LISTED_CHANGES - 1) * MIN_LISTED_CHANGES
    work = SharedRun(
        main_change=_make_line(main),
        changes=tuple(map(_make_line, changes[omitted_count:])),
        is_runbook=main.is_runbook,
        progress_text=clean(_describe_position(main)),
        owner=owner,
        journal_id=start.journal_id,
        is_unfinished=is_unfinished,
        heartbeat_ttl_s=ttl_s if main.running else 0.0,
        content_digest=compute_digest(content) if content else "",
    )
    return work, content


def list_shared_changes(runs: Iterable[SharedRun]) -> list[RunState]:
    """Return the changes in the summaries of shared runs, without records, newest first."""
    changes = {
        line.run: RunState(
            at=line.at,
            ended_at=line.ended_at,
            operator=line.operator,
            action=line.action,
            effect=read_effect(line.effect),
            target=line.target,
            title=line.title,
            summary_parameters=line.parameters,
            reason=line.reason,
            outcome=Outcome(line.outcome) if line.outcome or work.is_running else Outcome.INTERRUPTED,
            message=f"{'taken over by' if work.former_journal_ids else 'in the journal of'} {work.owner}",
            client_impact=line.client_impact,
            run_id=line.run,
        )
        for work in runs
        for line in work.all_changes
    }
    return sorted(changes.values(), key=lambda change: change.at, reverse=True)


def _make_line(change: RunState) -> ChangeSummary:
    return ChangeSummary(
        run=change.run_id,
        started_at_s=change.at.timestamp(),
        operator=change.operator,
        action=change.action,
        effect=str(change.effect),
        target=change.target,
        title=clean(change.title),
        parameters=tuple((name, clean(value)) for name, value in change.summary_parameters),
        reason=clean(change.reason),
        outcome=str(change.outcome),
        has_ended_hold=any(isinstance(record.event, events.HoldEnded) for record in change.records),
        waits_for_copy=change.running and bool(change.last_intent and change.last_intent.waits_for_copy),
        ended_at_s=change.ended_at.timestamp() if change.ended_at else None,
        client_impact=clean(change.client_impact),
    )


def _describe_position(run: RunState) -> str:
    for record in reversed(run.records):
        if isinstance(reached := record.event, events.StageReached):
            if reached.title:
                return f"stage {format_stage_number(get_rolled_back_key(reached.stage))} ({reached.title})"
            return describe_stage_key(reached.stage)
    return run.position
